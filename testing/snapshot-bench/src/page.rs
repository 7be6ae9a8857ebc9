//! Writes the results of a run into the marked blocks of `docs/PERFORMANCE.md`.

use std::fs;
use std::ops::Range;
use std::path::Path;

use crate::Outcome;
use crate::machine;
use crate::plot;
use crate::score::{Amount, Results, Score, Unit};

const PAGE: &str = "docs/PERFORMANCE.md";
const PLOTS: &str = "docs/performance";

/// Writes the results of all rows.
pub(crate) fn write(results: &[Results]) -> Outcome {
    let mut page = fs::read_to_string(PAGE).map_err(|error| format!("{PAGE}: {error}"))?;
    let scores: Vec<&Score> = results.iter().flat_map(|results| &results.scores).collect();
    for (name, text) in [("figures", table(&scores)), ("machine", machine::describe())] {
        let place = block(&page, name).ok_or_else(|| format!("{PAGE} has no block {name}"))?;
        page.replace_range(place, &text);
    }
    fs::write(PAGE, page)?;
    fs::create_dir_all(PLOTS)?;
    for plot in results.iter().filter_map(|results| results.plot.as_ref()) {
        fs::write(Path::new(PLOTS).join(plot.name).with_extension("svg"), plot::svg(plot)?)?;
    }
    println!("updated {PAGE} and {PLOTS}");
    Ok(())
}

/// Returns the range between `<!-- NAME -->` and the next `<!-- end -->`.
fn block(page: &str, name: &str) -> Option<Range<usize>> {
    let mark = format!("<!-- {name} -->\n");
    let start = page.find(&mark)? + mark.len();
    Some(start..start + page[start..].find("<!-- end -->")?)
}

fn table(scores: &[&Score]) -> String {
    let row = |score: &&Score| {
        let Score { what, ours, baseline, .. } = score;
        let has_ratio = |other: &Amount| other.unit == ours.unit && ours.samples.median() > 0.0;
        let compared = baseline.as_ref().filter(|(_, other)| has_ratio(other));
        let ratio = compared.map(|(_, other)| advantage(ours, other).to_string());
        let baseline = baseline.as_ref().map(|(name, amount)| format!("{name}: {amount}"));
        let [baseline, ratio] = [baseline, ratio].map(Option::unwrap_or_default);
        format!("| {what} | {ours} | {baseline} | {ratio} |\n")
    };
    // A figure with two goals has two scores. The page shows no goals, so it needs only the one with the comparison.
    let is_repeated = |score: &Score| {
        score.baseline.is_none()
            && scores.iter().any(|other| other.what == score.what && other.baseline.is_some())
    };
    let rows: String = scores.iter().filter(|score| !is_repeated(score)).map(row).collect();
    format!("| work | this library | compared with | ratio |\n|---|---|---|---|\n{rows}")
}

/// Returns the ratio that is above 1 if our figure is the better one: a higher rate, or less time or memory.
fn advantage(ours: &Amount, other: &Amount) -> Amount {
    let (dividend, divisor) =
        if ours.unit == Unit::PerSecond { (ours, other) } else { (other, ours) };
    Unit::Times.of(dividend.samples.over(&divisor.samples))
}

#[cfg(test)]
mod tests {
    use super::{block, table};
    use crate::interleaved::Samples;
    use crate::score::{Goal, Score, Unit};

    #[test]
    fn a_block_is_between_its_mark_and_the_next_end() {
        let page = "a\n<!-- b -->\nc\n<!-- end -->\n<!-- d -->\n<!-- end -->\n";
        assert_eq!(block(page, "b").map(|place| &page[place]), Some("c\n"));
        assert_eq!(block(page, "d").map(|place| &page[place]), Some(""));
        assert_eq!(block(page, "a"), None);
        assert_eq!(block("<!-- a -->\nb\n", "a"), None);
    }

    #[test]
    fn the_median_decides_whether_a_goal_is_met() {
        let score = |goal| Score {
            what: "work".to_owned(),
            ours: Unit::Seconds.of(Samples::new(vec![0.004, 0.001, 0.002])),
            baseline: None,
            reached: Unit::Times.of(Samples::new(vec![9.0, 1.0, 5.0])),
            goal,
        };
        let (met, missed) = (score(Goal::AtLeast(5.0)), score(Goal::AtMost(4.9)));
        assert!(met.is_met() && !missed.is_met());
        assert!(table(&[&met]).ends_with("| work | 2.00 ms (1.00 ms to 4.00 ms) |  |  |\n"));
    }

    #[test]
    fn a_ratio_above_1_always_means_that_our_figure_is_better() {
        for (unit, ours, other, ratio) in [
            (Unit::Seconds, [1.0, 2.0, 4.0], 8.0, "4.00× (2.00× to 8.00×)"),
            (Unit::Seconds, [2.0, 4.0, 5.0], 1.0, "0.25× (0.20× to 0.50×)"),
            (Unit::Bytes, [1.0, 2.0, 4.0], 8.0, "4.00× (2.00× to 8.00×)"),
            (Unit::PerSecond, [2.0, 4.0, 5.0], 1.0, "4.00× (2.00× to 5.00×)"),
        ] {
            let (ours, other) = (Samples::new(ours.into()), Samples::new(vec![other; 3]));
            // The goal of a row may be for either direction.
            for reached in [ours.over(&other), other.over(&ours)] {
                let score = Score {
                    what: "work".to_owned(),
                    ours: unit.of(ours.clone()),
                    baseline: Some(("other", unit.of(other.clone()))),
                    reached: Unit::Times.of(reached),
                    goal: Goal::AtMost(1.0),
                };
                assert!(table(&[&score]).ends_with(&format!("| {ratio} |\n")), "{score}");
            }
        }
    }

    #[test]
    fn figures_of_one_unit_have_a_ratio_whatever_their_goal() {
        let amount = |unit: Unit, figure| unit.of(Samples::new(vec![figure]));
        for (unit, ratio) in [(Unit::PerSecond, "0.04× (0.04× to 0.04×)"), (Unit::Share, "")] {
            let score = Score {
                what: "work".to_owned(),
                ours: amount(Unit::PerSecond, 1.0),
                baseline: Some(("other", amount(unit, 25.0))),
                reached: amount(Unit::PerSecond, 1.0),
                goal: Goal::AtLeast(1.0),
            };
            assert!(table(&[&score]).ends_with(&format!("| {ratio} |\n")), "{score}");
        }
    }

    #[test]
    fn a_figure_of_zero_has_no_ratio() {
        let amount = |figure| Unit::Share.of(Samples::new(vec![figure]));
        let score = Score {
            what: "loss".to_owned(),
            ours: amount(0.0),
            baseline: Some(("other", amount(0.5))),
            reached: amount(0.0),
            goal: Goal::AtMost(0.0),
        };
        assert!(table(&[&score]).ends_with(") |  |\n"), "{}", table(&[&score]));
    }

    #[test]
    fn a_figure_with_two_goals_has_one_row() {
        let amount = || Unit::Bytes.of(Samples::new(vec![1.0]));
        let score = |baseline| Score {
            what: "memory".to_owned(),
            ours: amount(),
            baseline,
            reached: amount(),
            goal: Goal::AtMost(1.0),
        };
        let (alone, compared) = (score(None), score(Some(("Serf", amount()))));
        assert_eq!(table(&[&alone, &compared]), table(&[&compared]));
    }
}
