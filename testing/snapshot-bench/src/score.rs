//! The results of a row, and whether they meet its goals.

use std::fmt;

use crate::interleaved::Samples;

/// The results of a row.
#[derive(Debug)]
pub(crate) struct Results {
    pub(crate) scores: Vec<Score>,
    pub(crate) plot: Option<Plot>,
}

/// Time or memory against the number of nodes.
#[derive(Debug)]
pub(crate) struct Plot {
    /// The name of its file.
    pub(crate) name: &'static str,
    pub(crate) title: &'static str,
    pub(crate) unit: Unit,
    pub(crate) curves: Vec<Curve>,
}

/// The samples for each number of nodes.
#[derive(Debug)]
pub(crate) struct Curve {
    pub(crate) name: &'static str,
    pub(crate) points: Vec<(u64, Samples)>,
}

/// Samples with their unit.
#[derive(Clone, Debug)]
pub(crate) struct Amount {
    pub(crate) samples: Samples,
    pub(crate) unit: Unit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Seconds,
    Bytes,
    PerSecond,
    /// A ratio.
    Times,
    /// A part of a whole; 1 is 100 %.
    Share,
    /// A count.
    Number,
}

/// A measurement, what it is compared with, and its goal.
#[derive(Debug)]
pub(crate) struct Score {
    /// What is measured: the first column of the table.
    pub(crate) what: String,
    pub(crate) ours: Amount,
    /// The measurement to compare with, and its name.
    pub(crate) baseline: Option<(&'static str, Amount)>,
    /// The value that the goal is for: `ours`, or its ratio to the baseline.
    pub(crate) reached: Amount,
    pub(crate) goal: Goal,
}

/// A limit for [`Score::reached`], in the same unit.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Goal {
    AtLeast(f64),
    AtMost(f64),
}

impl From<Vec<Score>> for Results {
    fn from(scores: Vec<Score>) -> Self {
        Self { scores, plot: None }
    }
}

impl Score {
    /// Returns whether the median meets the goal.
    pub(crate) fn is_met(&self) -> bool {
        let reached = self.reached.samples.median();
        match self.goal {
            Goal::AtLeast(goal) => reached >= goal,
            Goal::AtMost(goal) => reached <= goal,
        }
    }

    /// Returns the last column of the table: whether the goal is met.
    pub(crate) fn verdict(&self) -> &'static str {
        if self.is_met() { "met" } else { "**not met**" }
    }

    pub(crate) fn goal(&self) -> String {
        let (word, goal) = match self.goal {
            Goal::AtLeast(goal) => ("at least", goal),
            Goal::AtMost(goal) => ("at most", goal),
        };
        format!("{word} {}", self.reached.unit.show(goal))
    }
}

/// Shows the measurement and the baseline, without the goal.
impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.ours)?;
        self.baseline.as_ref().map_or(Ok(()), |(name, amount)| write!(f, ", {name}: {amount}"))
    }
}

impl Unit {
    pub(crate) const fn of(self, samples: Samples) -> Amount {
        Amount { samples, unit: self }
    }
}

impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let show = |figure| self.unit.show(figure);
        let (median, min, max) = (self.samples.median(), self.samples.min(), self.samples.max());
        write!(f, "{} ({} to {})", show(median), show(min), show(max))
    }
}

impl Unit {
    /// Formats a power of ten for an axis.
    pub(crate) fn show_round(self, figure: f64) -> String {
        self.show(figure).replace(".00", "").replace(".0 ", " ")
    }

    /// Formats a figure with three significant digits and its unit.
    pub(crate) fn show(self, figure: f64) -> String {
        match self {
            Self::Seconds if figure.abs() >= 1.0 => digits(figure, " s"),
            Self::Seconds if figure.abs() >= 1e-3 => digits(figure * 1e3, " ms"),
            Self::Seconds if figure.abs() >= 1e-6 => digits(figure * 1e6, " µs"),
            Self::Seconds => digits(figure * 1e9, " ns"),
            Self::Bytes => digits(figure / 1e6, " MB"),
            Self::PerSecond if figure >= 1e6 => digits(figure / 1e6, " M/s"),
            Self::PerSecond if figure >= 1e3 => digits(figure / 1e3, " k/s"),
            Self::PerSecond => digits(figure, "/s"),
            Self::Times => digits(figure, "×"),
            Self::Share => digits(figure * 100.0, " %"),
            Self::Number => format!("{figure:.0}"),
        }
    }
}

fn digits(figure: f64, unit: &str) -> String {
    let decimals = match figure.abs() {
        large if large >= 99.95 => 0,
        middle if middle >= 9.995 => 1,
        _ => 2,
    };
    format!("{figure:.decimals$}{unit}")
}

#[cfg(test)]
mod tests {
    use super::Unit;

    #[test]
    fn figures_have_three_digits_and_a_unit() {
        for (unit, figure, expect) in [
            (Unit::Seconds, 1.234, "1.23 s"),
            (Unit::Seconds, 0.0999, "99.9 ms"),
            (Unit::Seconds, 0.0005, "500 µs"),
            (Unit::Seconds, -12.34e-9, "-12.3 ns"),
            (Unit::Bytes, 97_200_000.0, "97.2 MB"),
            (Unit::PerSecond, 3e6, "3.00 M/s"),
            (Unit::Times, 9.996, "10.0×"),
            (Unit::Share, 0.972, "97.2 %"),
            (Unit::Number, 3.0, "3"),
        ] {
            assert_eq!(unit.show(figure), expect);
        }
        assert_eq!(Unit::Seconds.show_round(0.01), "10 ms");
        assert_eq!(Unit::Bytes.show_round(1e8), "100 MB");
        assert_eq!(Unit::Seconds.show_round(1.0), "1 s");
    }
}
