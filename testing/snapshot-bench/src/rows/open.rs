//! Opens the snapshot of an agent in a new process.

use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use snapshot_bench::Names;

use super::replay::faster_than_serf;
use crate::Outcome;
use crate::bench::Bench;
use crate::interleaved;
use crate::score::{Results, Score};
use crate::subprocess::{self, Figures};

/// A snapshot of these nodes is nearly as large as one that Serf compacts.
const NODES: u64 = 2400;
const FAILED: u64 = 500;
const NAMES: Names = Names { bytes: 27 };

pub(super) fn open(bench: &Bench) -> Outcome<Results> {
    let usual = bench.log("usual", &NAMES.alive(NODES))?;
    let after_outage = bench.log("outage", &with_failed_nodes()?)?;
    let mut scores = vec![
        compare(bench, &usual, "", 2.0)?,
        compare(bench, &after_outage, ", of which 500 have failed", 1.0)?,
    ];
    let is_over = AtomicBool::new(false);
    scores.push(thread::scope(|scope| {
        let busy = scope.spawn(|| keep_busy(&bench.path("busy"), &is_over));
        let score = compare(bench, &usual, ", on a busy disk", 1.0);
        is_over.store(true, Ordering::Relaxed);
        busy.join().map_err(|_| "a thread has panicked")??;
        score
    })?);
    Ok(scores.into())
}

fn compare(bench: &Bench, log: &Path, condition: &str, goal: f64) -> Outcome<Score> {
    /// A run is so short that it varies much.
    const MORE_ROUNDS: usize = 15;
    let [[ours], [serf]] = interleaved::measure(
        bench.rounds() * MORE_ROUNDS,
        [&mut || Ok([subprocess::run("open", &[&log])?.value("seconds")?]), &mut || {
            Ok([Figures::of(&mut bench.serf("replay", &[&log, &"1"])?)?.value("seconds")?])
        }],
    )?;
    Ok(faster_than_serf(format!("opening a snapshot of 2,400 nodes{condition}"), ours, serf, goal))
}

fn with_failed_nodes() -> io::Result<Vec<u8>> {
    let mut file = NAMES.alive(NODES - FAILED);
    for node in NODES - FAILED..NODES {
        file.extend(b"#@failed: ");
        NAMES.write(node, &mut file);
        // Failures come in no order of the names.
        let at = 1_800_000_000_000 + node * 7919 % FAILED;
        writeln!(file, " 10.0.{}.{}:7946 {at}", node / 256, node % 256)?;
    }
    Ok(file)
}

/// Writes and syncs a file again and again, as a database does.
fn keep_busy(path: &Path, is_over: &AtomicBool) -> io::Result<()> {
    let (mut file, bytes) = (File::create_new(path)?, vec![1; 16 << 20]);
    while !is_over.load(Ordering::Relaxed) {
        file.rewind()?;
        file.write_all(&bytes)?;
        file.sync_all()?;
    }
    fs::remove_file(path)
}
