//! Measures how soon a partition heals, and the memory of an agent with its rejoiner.

use snapshot_bench::Names;
use test_support::partitions::Healing;

use super::replay::faster_than_serf;
use crate::Outcome;
use crate::bench::Bench;
use crate::interleaved;
use crate::score::{Goal, Results, Score, Unit};
use crate::subprocess::{self, Figures};

/// The time is virtual, so each round has other histories.
pub(super) fn partitions(bench: &Bench) -> Outcome<Results> {
    let (count, mut end) = (if bench.settings.is_quick { 10 } else { 300 }, 0);
    let mut next_histories = || {
        end += count;
        Ok(Healing::of(end - count..end).means())
    };
    let [[ours, serf]] = interleaved::measure(bench.rounds(), [&mut next_histories])?;
    let what = "until a partition has healed, simulated".to_owned();
    Ok(vec![faster_than_serf(what, ours, serf, 3.0)].into())
}

pub(super) fn memory(bench: &Bench) -> Outcome<Results> {
    let mut scores = Vec::new();
    for (nodes, words) in [(100_000, "100,000"), (1_000_000, "a million")] {
        let file = Names { bytes: 45 }.alive(bench.size(nodes));
        let (sealed, plain) = (bench.log("sealed", &file)?, bench.input("plain", &file)?);
        let [[ours], [serf]] = interleaved::measure(
            bench.rounds(),
            [
                &mut || Ok([subprocess::run("rejoiner", &[&sealed])?.value("peak_bytes")?]),
                &mut || {
                    Ok([Figures::of(&mut bench.serf("rejoin", &[&plain])?)?.value("peak_bytes")?])
                },
            ],
        )?;
        scores.push(Score {
            what: format!("memory of an agent with {words} nodes and its rejoiner"),
            reached: Unit::Times.of(ours.over(&serf)),
            ours: Unit::Bytes.of(ours),
            baseline: Some(("Serf", Unit::Bytes.of(serf))),
            goal: Goal::AtMost(1.0),
        });
    }
    Ok(scores.into())
}
