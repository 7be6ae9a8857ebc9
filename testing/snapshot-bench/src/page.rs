//! Writes the results of a run into the marked blocks of `docs/PERFORMANCE.md`.

use std::fs;
use std::ops::Range;
use std::path::Path;

use crate::Outcome;
use crate::machine;
use crate::plot;
use crate::score::{Results, Score, Unit};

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
        let Score { what, ours, baseline, reached, .. } = score;
        let baseline = baseline.as_ref().map(|(name, amount)| format!("{name}: {amount}"));
        let ratio = (reached.unit == Unit::Times).then(|| reached.to_string());
        let [baseline, ratio] = [baseline, ratio].map(Option::unwrap_or_default);
        format!("| {what} | {ours} | {baseline} | {ratio} |\n")
    };
    // A figure with two goals has two scores. The page shows no goals, so it needs only the one with the comparison.
    let is_repeated = |score: &Score| {
        score.baseline.is_none()
            && scores.iter().any(|other| other.what == score.what && other.baseline.is_some())
    };
    let rows: String = scores.iter().filter(|score| !is_repeated(score)).map(row).collect();
    format!("| work | here | beside it | ratio |\n|---|---|---|---|\n{rows}")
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
        let row = "| work | 2.00 ms (1.00 ms to 4.00 ms) |  | 5.00× (1.00× to 9.00×) |\n";
        assert!(table(&[&met]).ends_with(row));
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
