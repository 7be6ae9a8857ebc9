//! Interleaves the measurements that are compared, so that a temporary load on the machine affects all of them.

use std::array::from_fn;

use crate::Outcome;

/// The values of a measurement, one per round.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Samples(Vec<f64>);

impl Samples {
    pub(crate) fn new(figures: Vec<f64>) -> Self {
        assert!(!figures.is_empty(), "there was at least one round");
        Self(figures)
    }

    /// Returns the median; for an even number of samples, the higher of the two in the middle.
    pub(crate) fn median(&self) -> f64 {
        self.sorted()[self.0.len() / 2]
    }

    pub(crate) fn min(&self) -> f64 {
        self.sorted()[0]
    }

    pub(crate) fn max(&self) -> f64 {
        self.sorted()[self.0.len() - 1]
    }

    /// Returns the ratio to the other measurement in each round.
    pub(crate) fn over(&self, other: &Self) -> Self {
        Self(self.0.iter().zip(&other.0).map(|(this, other)| this / other).collect())
    }

    /// Divides each sample by a number.
    pub(crate) fn divided_by(&self, parts: u64) -> Self {
        Self(self.0.iter().map(|figure| figure / parts as f64).collect())
    }

    fn sorted(&self) -> Vec<f64> {
        let mut sorted = self.0.clone();
        sorted.sort_by(f64::total_cmp);
        sorted
    }
}

/// A function that measures some figures once.
pub(crate) type Measurement<'a, const FIGURES: usize> =
    &'a mut dyn FnMut() -> Outcome<[f64; FIGURES]>;

/// Runs all measurements once per round; returns the samples of each figure.
pub(crate) fn measure<const COUNT: usize, const FIGURES: usize>(
    rounds: usize,
    mut measurements: [Measurement<'_, FIGURES>; COUNT],
) -> Outcome<[[Samples; FIGURES]; COUNT]> {
    let mut figures: [[Vec<f64>; FIGURES]; COUNT] = from_fn(|_| from_fn(|_| Vec::new()));
    for _ in 0..rounds {
        for (measure, figures) in measurements.iter_mut().zip(&mut figures) {
            for (figure, figures) in measure()?.into_iter().zip(figures) {
                figures.push(figure);
            }
        }
    }
    Ok(figures.map(|figures| figures.map(Samples::new)))
}
