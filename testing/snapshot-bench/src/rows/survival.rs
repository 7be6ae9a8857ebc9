//! Measures the time until an event survives a kill of its agent, which it does once its line is in the file.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Instant, SystemTime};

use snapshot_format::{Lines, Record};

use crate::bench::Bench;
use crate::rows::replay::faster_than_serf;
use crate::score::Results;
use crate::subprocess::{self, TIME_LIMIT};
use crate::{Outcome, interleaved};

/// For each row: its words, the milliseconds between two events, the number of events, and the goal.
///
/// Serf writes a line at once only if its last write is 500 ms old, so the first row is its best case.
const PACES: [(&str, u64, u64, f64); 2] =
    [("after a quiet time", 600, 5, 0.5), ("among 20 a second", 50, 40, 2.0)];

pub(super) fn survival(bench: &Bench) -> Outcome<Results> {
    let (log, mut scores) = (bench.path("log"), Vec::new());
    for (when, pause_ms, events, goal) in PACES {
        let (pause_ms, events) = (pause_ms.to_string(), usize::try_from(bench.size(events))?);
        let [[ours], [serf]] = interleaved::measure(
            bench.rounds(),
            [
                &mut || {
                    Ok([watch(subprocess::command("paced", &[&pause_ms, &log])?, &log, events)?])
                },
                &mut || Ok([watch(bench.serf("paced", &[&pause_ms, &log])?, &log, events)?]),
            ],
        )?;
        let what = format!("until an event survives a kill, {when}");
        scores.push(faster_than_serf(what, ours, serf, goal));
    }
    Ok(scores.into())
}

/// Runs an agent that names each node after the time of its join, and returns the mean delay of the first lines.
fn watch(mut agent: Command, log: &Path, events: usize) -> Outcome<f64> {
    let mut agent = agent.stdin(Stdio::piped()).spawn()?;
    let (start, mut size, mut delays) = (Instant::now(), 0, BTreeMap::new());
    while delays.len() < events && start.elapsed() < TIME_LIMIT {
        let new_size = fs::metadata(log).map_or(0, |file| file.len());
        if new_size == size {
            thread::yield_now();
            continue;
        }
        let now = SystemTime::UNIX_EPOCH.elapsed()?.as_nanos();
        size = new_size;
        let file = fs::read(log)?;
        // A later line may have come since the time was read.
        for line in Lines::new(&file[..usize::try_from(size)?.min(file.len())]) {
            if let Ok(Record::Alive { name, .. }) = line.record() {
                let joined: u128 = name.to_string().parse()?;
                delays.entry(joined).or_insert(now.saturating_sub(joined) as f64 / 1e9);
            }
        }
    }
    // The end of its input ends the agent.
    agent.wait()?;
    fs::remove_file(log)?;
    if delays.len() < events {
        return Err("the events do not reach the file".into());
    }
    Ok(delays.values().take(events).sum::<f64>() / events as f64)
}
