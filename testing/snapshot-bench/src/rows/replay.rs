//! Measures the replay of a snapshot, as at the start of an agent.

use std::path::{Path, PathBuf};

use snapshot_bench::{Churn, Names};

use crate::Outcome;
use crate::bench::{Bench, SEED};
use crate::interleaved::{self, Samples};
use crate::score::{Curve, Goal, Plot, Results, Score, Unit};
use crate::subprocess::{self, Figures};

/// Returns a file of 97 MB: 2 million lines about 200,000 nodes, half `alive`, a fifth `not-alive`, the rest clocks.
pub(super) fn churn_file(bench: &Bench) -> Vec<u8> {
    let (lines, nodes) = (bench.size(2_000_000), bench.size(200_000));
    Churn { lines, nodes, names: Names { bytes: 39 }, clocks: 30 }.file(SEED)
}

pub(super) fn churn(bench: &Bench) -> Outcome<Results> {
    let file = churn_file(bench);
    let what = format!("replay of {} of churn", size(&file));
    let path = bench.input("churn", &file)?;
    let [[ours], [serf], [parse]] = interleaved::measure(
        bench.rounds(),
        [
            &mut || Ok([ours(&path, 1)?.value("seconds")?]),
            &mut || Ok([serf(bench, &path, 1)?.value("seconds")?]),
            &mut || Ok([subprocess::run("parse", &[&path])?.value("seconds")?]),
        ],
    )?;
    let parsed = Score {
        what: what.clone(),
        reached: Unit::Times.of(ours.over(&parse)),
        ours: Unit::Seconds.of(ours.clone()),
        baseline: Some(("only split and parsed", Unit::Seconds.of(parse))),
        goal: Goal::AtMost(3.0),
    };
    Ok(vec![faster_than_serf(what, ours, serf, 8.0), parsed].into())
}

/// Replays a file of `alive` lines only, as after a compaction.
pub(super) fn alive(bench: &Bench) -> Outcome<Results> {
    let file = Names { bytes: 27 }.alive(bench.size(1_000_000));
    let what = format!("replay of {} of alive nodes", size(&file));
    let path = bench.input("alive", &file)?;
    let [[ours], [serf]] = interleaved::measure(
        bench.rounds(),
        [&mut || Ok([ours(&path, 1)?.value("seconds")?]), &mut || {
            Ok([serf(bench, &path, 1)?.value("seconds")?])
        }],
    )?;
    Ok(vec![faster_than_serf(what, ours, serf, 8.0)].into())
}

/// Checks whether the time per node grows with the file. Small files are read many times, to exclude constant costs.
pub(super) fn growth(bench: &Bench) -> Outcome<Results> {
    const MANY: u64 = 1_000_000;
    const SIZES: [u64; 4] = [10_000, 100_000, MANY, 4_000_000];
    let files = files(bench, SIZES, Names { bytes: 27 })?;
    let serf = |path: &Path, times| serf(bench, path, times);
    let each = |replay: &dyn Fn(&Path, u64) -> Outcome<Figures>| {
        let mut seconds = [0.0; SIZES.len()];
        for ((nodes, path), seconds) in files.iter().zip(&mut seconds) {
            let times = (bench.size(MANY) / nodes).max(1);
            *seconds = replay(path, times)?.value("seconds")?;
        }
        Ok(seconds)
    };
    let [ours, serf] =
        interleaved::measure(bench.rounds(), [&mut || each(&ours), &mut || each(&serf)])?;
    let (few, many) = (ours[0].divided_by(files[0].0), ours[3].divided_by(files[3].0));
    let score = Score {
        what: "replay of a node among 4 million".to_owned(),
        reached: Unit::Times.of(many.over(&few)),
        ours: Unit::Seconds.of(many),
        baseline: Some(("among 10,000", Unit::Seconds.of(few))),
        goal: Goal::AtMost(2.5),
    };
    let plot = Plot {
        name: "replay",
        title: "Time to replay a snapshot",
        unit: Unit::Seconds,
        curves: curves(SIZES, ours, serf),
    };
    Ok(Results { scores: vec![score], plot: Some(plot) })
}

/// Measures the peak memory of a process that only replays, with long names.
pub(super) fn memory(bench: &Bench) -> Outcome<Results> {
    const SIZES: [u64; 4] = [10_000, 100_000, 300_000, 1_000_000];
    let files = files(bench, SIZES, Names { bytes: 45 })?;
    let serf = |path: &Path, times| serf(bench, path, times);
    let each = |replay: &dyn Fn(&Path, u64) -> Outcome<Figures>| {
        let mut peaks = [0.0; SIZES.len()];
        for ((_, path), peak) in files.iter().zip(&mut peaks) {
            *peak = replay(path, 1)?.value("peak_bytes")?;
        }
        Ok(peaks)
    };
    let [ours, serf] =
        interleaved::measure(bench.rounds(), [&mut || each(&ours), &mut || each(&serf)])?;
    let ([.., million], [.., serfs]) = (ours.clone(), serf.clone());
    let what = "memory of a million nodes replayed";
    let scores = vec![
        Score {
            what: what.to_owned(),
            reached: Unit::Bytes.of(million.clone()),
            ours: Unit::Bytes.of(million.clone()),
            baseline: None,
            goal: Goal::AtMost(130e6),
        },
        Score {
            what: what.to_owned(),
            reached: Unit::Times.of(million.over(&serfs)),
            ours: Unit::Bytes.of(million),
            baseline: Some(("Serf", Unit::Bytes.of(serfs))),
            goal: Goal::AtMost(0.5),
        },
    ];
    let plot = Plot {
        name: "memory",
        title: "Peak memory of a replay",
        unit: Unit::Bytes,
        curves: curves(SIZES, ours, serf),
    };
    Ok(Results { scores, plot: Some(plot) })
}

/// Returns a comparison of times with the real Serf library.
pub(super) fn faster_than_serf(what: String, ours: Samples, serf: Samples, goal: f64) -> Score {
    Score {
        what,
        reached: Unit::Times.of(serf.over(&ours)),
        ours: Unit::Seconds.of(ours),
        baseline: Some(("Serf", Unit::Seconds.of(serf))),
        goal: Goal::AtLeast(goal),
    }
}

pub(super) fn size(file: &[u8]) -> String {
    Unit::Bytes.show(file.len() as f64)
}

/// Writes a file of live nodes for each size.
fn files<const SIZES: usize>(
    bench: &Bench,
    sizes: [u64; SIZES],
    names: Names,
) -> Outcome<Vec<(u64, PathBuf)>> {
    let file = |nodes| {
        let nodes = bench.size(nodes);
        Ok((nodes, bench.input(&nodes.to_string(), &names.alive(nodes))?))
    };
    sizes.into_iter().map(file).collect()
}

fn curves<const SIZES: usize>(
    sizes: [u64; SIZES],
    ours: [Samples; SIZES],
    serf: [Samples; SIZES],
) -> Vec<Curve> {
    let curve = |name, spreads: [Samples; SIZES]| Curve {
        name,
        points: sizes.into_iter().zip(spreads).collect(),
    };
    vec![curve("this project", ours), curve("Serf", serf)]
}

fn ours(path: &Path, times: u64) -> Outcome<Figures> {
    subprocess::run("replay", &[&path, &times.to_string()])
}

fn serf(bench: &Bench, path: &Path, times: u64) -> Outcome<Figures> {
    Figures::of(&mut bench.serf("replay", &[&path, &times.to_string()])?)
}
