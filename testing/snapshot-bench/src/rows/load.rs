//! Measures what a steady rate of events costs the processor and the disk.

use std::fs;

use crate::Outcome;
use crate::bench::Bench;
use crate::interleaved::Samples;
use crate::score::{Goal, Results, Score, Unit};
use crate::subprocess;

pub(super) fn load(bench: &Bench) -> Outcome<Results> {
    let (log, seconds) = (bench.path("log"), bench.size(60));
    let mut scores = Vec::new();
    for rate in [0_u32, 1, 100, 10_000] {
        let figures = subprocess::run("load", &[&rate.to_string(), &seconds.to_string(), &log])?;
        fs::remove_file(&log)?;
        // A write for each pause, a sync each 5 s, and a rewrite for each 128 KiB.
        let (seconds, rate) = (seconds as f64, f64::from(rate));
        for (name, unit, at_most) in [
            ("cpu_seconds", Unit::Seconds, seconds / 20.0),
            ("writes", Unit::Number, seconds * rate.min(110.0)),
            ("syncs", Unit::Number, seconds / 5.0 + 1.0),
            ("rewrites", Unit::Number, seconds * rate / 1000.0 + 1.0),
        ] {
            let ours = unit.of(Samples::new(vec![figures.value(name)?]));
            let what = format!("{rate} events a second for {seconds} s, {name}");
            let goal = Goal::AtMost(at_most);
            scores.push(Score { what, reached: ours.clone(), ours, baseline: None, goal });
        }
    }
    Ok(scores.into())
}
