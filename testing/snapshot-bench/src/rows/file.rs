//! Opens, rewrites and inspects whole files.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

use snapshot_bench::{Churn, Names};

use super::replay::{churn_file, faster_than_serf, size};
use crate::Outcome;
use crate::bench::{Bench, SEED};
use crate::interleaved;
use crate::score::{Curve, Goal, Plot, Results, Score, Unit};
use crate::subprocess;

/// Compares a run of `serfsnap inspect` with a process in which Serf only replays the file.
pub(super) fn inspect(bench: &Bench) -> Outcome<Results> {
    let (lines, nodes) = (bench.size(1_700_000), bench.size(200_000));
    let long = Churn { lines, nodes, names: Names { bytes: 52 }, clocks: 30 }.file(SEED);
    let usual = inspect_one(bench, &churn_file(bench), "churn")?;
    Ok(vec![usual, inspect_one(bench, &long, "churn with long host names")?].into())
}

fn inspect_one(bench: &Bench, file: &[u8], kind: &str) -> Outcome<Score> {
    let path = bench.input("churn", file)?;
    let [[ours], [serf]] = interleaved::measure(
        bench.rounds(),
        [
            &mut || {
                let mut tool = Command::new(&bench.settings.serfsnap);
                time_of(tool.args(["inspect", "--format", "json"]).arg(&path))
            },
            &mut || time_of(&mut bench.serf("replay", &[&path, &"1"])?),
        ],
    )?;
    let what = format!("`serfsnap inspect --format json` of {} of {kind}", size(file));
    Ok(faster_than_serf(what, ours, serf, 6.0))
}

/// Runs a program without showing its output; returns the time in seconds.
fn time_of(program: &mut Command) -> Outcome<[f64; 1]> {
    let start = Instant::now();
    let status = program.stdout(Stdio::null()).status()?;
    let took = start.elapsed().as_secs_f64();
    if status.success() { Ok([took]) } else { Err(format!("{program:?}: {status}").into()) }
}

/// Compares a rewrite with a plain write and sync of the same bytes.
pub(super) fn rewrite(bench: &Bench) -> Outcome<Results> {
    const SIZES: [u64; 4] = [10_000, 100_000, 300_000, 1_000_000];
    let plain = bench.path("plain");
    let (mut ours, mut least) = (Vec::new(), Vec::new());
    for nodes in SIZES {
        let log = bench.log("log", &Names { bytes: 27 }.alive(bench.size(nodes)))?;
        let [[rewrite, write]] =
            interleaved::measure(bench.rounds(), [&mut || rewrite_once(&log, &plain)])?;
        ours.push((nodes, rewrite));
        least.push((nodes, write));
    }
    let (Some((_, rewrite)), Some((_, write))) = (ours.last(), least.last()) else {
        return Err("no rewrite was measured".into());
    };
    let score = Score {
        what: "rewrite of a million nodes".to_owned(),
        reached: Unit::Times.of(rewrite.over(write)),
        ours: Unit::Seconds.of(rewrite.clone()),
        baseline: Some(("the same bytes written and synced", Unit::Seconds.of(write.clone()))),
        goal: Goal::AtMost(1.5),
    };
    let plot = Plot {
        name: "rewrite",
        title: "Time to rewrite a snapshot",
        unit: Unit::Seconds,
        curves: vec![
            Curve { name: "rewrite", points: ours },
            Curve { name: "plain write and sync", points: least },
        ],
    };
    Ok(Results { scores: vec![score], plot: Some(plot) })
}

fn rewrite_once(log: &Path, plain: &Path) -> Outcome<[f64; 2]> {
    let figures = subprocess::run("rewrite", &[&log, &plain])?;
    Ok([figures.value("seconds")?, figures.value("plain_seconds")?])
}
