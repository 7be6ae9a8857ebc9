//! Measures `fail_missing_after`, beside an agent that records the same failures itself.

use std::fs;

use snapshot_bench::Names;

use crate::Outcome;
use crate::bench::Bench;
use crate::interleaved::{self, Samples};
use crate::score::{Goal, Results, Score, Unit};
use crate::subprocess;

pub(super) fn missing(bench: &Bench) -> Outcome<Results> {
    let mut scores = Vec::new();
    for (nodes, words) in [(100_000, "100,000"), (1_000_000, "a million")] {
        let nodes = bench.size(nodes);
        let (file, log) =
            (bench.log("log", &Names { bytes: 39 }.alive(nodes))?, bench.path("copy"));
        let measure = |how: &str| {
            fs::copy(&file, &log)?;
            let figures = subprocess::run("missing", &[&how, &nodes.to_string(), &log])?;
            let [time, peak, after] =
                ["seconds", "peak_bytes", "bytes_after"].map(|it| figures.value(it));
            Ok([time?, peak?, after?])
        };
        let [[time, peak, after], [hand_time, hand_peak, hand_after]] = interleaved::measure(
            bench.rounds(),
            [&mut || measure("rule"), &mut || measure("by-hand")],
        )?;
        let score = |what: &str, unit: Unit, ours: Samples, (name, other), goal| Score {
            what: format!("{words} missing nodes: {what}"),
            reached: Unit::Times.of(ours.over(&other)),
            ours: unit.of(ours),
            baseline: Some((name, unit.of(other))),
            goal: Goal::AtMost(goal),
        };
        let hand = "by `record_failed`";
        scores.extend([
            score("failed and synced", Unit::Seconds, time, (hand, hand_time), 3.0),
            score("peak memory", Unit::Bytes, peak, (hand, hand_peak), 2.0),
            score("memory afterwards", Unit::Bytes, after, (hand, hand_after), 1.2),
        ]);
    }
    Ok(scores.into())
}
