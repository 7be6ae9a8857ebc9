//! Measures recording.

use std::ffi::OsStr;
use std::fs;

use snapshot_bench::Names;

use super::replay::faster_than_serf;
use crate::Outcome;
use crate::bench::{Bench, SEED};
use crate::interleaved::{self, Samples};
use crate::score::{Goal, Results, Score, Unit};
use crate::subprocess::{self, Figures};

/// Records a burst of events from one thread, and checks the file afterwards.
pub(super) fn burst(bench: &Bench) -> Outcome<Results> {
    let (events, nodes) = (bench.size(1_000_000), bench.size(200_000));
    let events = Names { bytes: 39 }.flapping(events, nodes, SEED);
    let events = bench.input("events", &events)?;
    let log = bench.path("log");
    let judge = |figures: Figures| {
        let wrong = subprocess::run("wrong", &[&events, &log])?.value("share")?;
        fs::remove_file(&log)?;
        Ok([figures.value("events")? / figures.value("seconds")?, wrong])
    };
    let ours = |at_a_time: &str| judge(subprocess::run("record", &[&events, &log, &at_a_time])?);
    let [[ours, wrong], [together, also_wrong], [serf, wrong_in_serf]] = interleaved::measure(
        bench.rounds(),
        [&mut || ours("1"), &mut || ours("64"), &mut || {
            judge(Figures::of(&mut bench.serf("burst", &[&events, &log])?)?)
        }],
    )?;
    let wrong = if also_wrong.max() > wrong.max() { also_wrong } else { wrong };
    let scores = vec![
        Score {
            what: "events recorded without a pause".to_owned(),
            reached: Unit::PerSecond.of(ours.clone()),
            ours: Unit::PerSecond.of(ours),
            baseline: Some(("accepted by Serf", Unit::PerSecond.of(serf.clone()))),
            goal: Goal::AtLeast(3e6),
        },
        Score {
            what: "events recorded without a pause, 64 per call".to_owned(),
            reached: Unit::PerSecond.of(together.clone()),
            ours: Unit::PerSecond.of(together),
            baseline: Some(("accepted by Serf", Unit::PerSecond.of(serf))),
            goal: Goal::AtLeast(3e6),
        },
        Score {
            what: "nodes with a wrong state in the file after a burst".to_owned(),
            reached: Unit::Share.of(wrong.clone()),
            ours: Unit::Share.of(wrong),
            baseline: Some(("Serf", Unit::Share.of(wrong_in_serf))),
            goal: Goal::AtMost(0.0),
        },
    ];
    Ok(scores.into())
}

/// Stores a million joins, 1,000 in each event. Serf's queue has room for these events, so it loses none.
pub(super) fn joins(bench: &Bench) -> Outcome<Results> {
    let joins = bench.size(1_000_000);
    let events = bench.input("events", &Names { bytes: 39 }.alive(joins))?;
    let log = bench.path("log");
    let stored = |figures: Figures| {
        fs::remove_file(&log)?;
        if figures.value("kept")? < joins as f64 {
            return Err("some joins are not in the file".into());
        }
        Ok([figures.value("seconds")?])
    };
    let [[ours], [serf]] = interleaved::measure(
        bench.rounds(),
        [&mut || stored(subprocess::run("joins", &[&events, &log])?), &mut || {
            stored(Figures::of(&mut bench.serf("joins", &[&events, &log])?)?)
        }],
    )?;
    let what = "a million joins, 1,000 in each event, stored".to_owned();
    Ok(vec![faster_than_serf(what, ours, serf, 6.0)].into())
}

/// Stores a million joins and leaves in a snapshot and in databases.
pub(super) fn databases(bench: &Bench) -> Outcome<Results> {
    let (events, nodes) = (bench.size(1_000_000), bench.size(200_000));
    let events = Names { bytes: 39 }.flapping(events, nodes, SEED);
    let events = bench.input("events", &events)?;
    let store = |kind: &str| {
        // A new name for each, because a database may leave other files beside its own.
        let directory = bench.path(kind);
        fs::create_dir(&directory)?;
        let figures = subprocess::run("store", &[&kind, &events, &directory.join("nodes")])?;
        fs::remove_dir_all(&directory)?;
        Ok([figures.value("seconds")?, figures.value("alive")?])
    };
    let [[ours, alive], [redb, in_redb], [sqlite, in_sqlite]] = interleaved::measure(
        bench.rounds(),
        [&mut || store("snapshot"), &mut || store("redb"), &mut || store("sqlite")],
    )?;
    if in_redb != alive || in_sqlite != alive {
        return Err("the stores have different nodes".into());
    }
    let compare = |name, other: Samples| Score {
        what: "a million joins and leaves, stored".to_owned(),
        reached: Unit::Times.of(other.over(&ours)),
        ours: Unit::Seconds.of(ours.clone()),
        baseline: Some((name, Unit::Seconds.of(other))),
        goal: Goal::AtLeast(5.0),
    };
    Ok(vec![compare("redb", redb), compare("SQLite", sqlite)].into())
}

/// Measures the memory of an agent after 20 million nodes, with at most 100,000 alive at a time.
pub(super) fn memory(bench: &Bench) -> Outcome<Results> {
    /// Allowed memory in addition to twice the live bytes: two write buffers, the program and unused heap.
    const OVERHEAD: f64 = 32e6;
    let (names, log) = (bench.size(20_000_000).to_string(), bench.path("log"));
    let [[peak, live]] = interleaved::measure(
        bench.rounds(),
        [&mut || {
            let figures = subprocess::run("names", &[&names, &log])?;
            fs::remove_file(&log)?;
            Ok([figures.value("peak_bytes")?, figures.value("live_bytes")?])
        }],
    )?;
    let goal = Goal::AtMost(2.0 * live.median() + OVERHEAD);
    let score = Score {
        what: "memory after 20 million nodes of which 100,000 are alive".to_owned(),
        reached: Unit::Bytes.of(peak.clone()),
        ours: Unit::Bytes.of(peak),
        baseline: Some(("bytes of the live nodes", Unit::Bytes.of(live))),
        goal,
    };
    Ok(vec![score].into())
}

/// Measures the latency of `record` during a rewrite of a million nodes.
pub(super) fn latency(bench: &Bench) -> Outcome<Results> {
    let nodes = bench.size(1_000_000);
    let log = bench.log("log", &Names { bytes: 39 }.alive(nodes))?;
    let nodes = nodes.to_string();
    let [[idle, busy, beyond, longest_idle, longest]] = interleaved::measure(
        bench.rounds(),
        [&mut || {
            let figures = subprocess::run("latency", &[&nodes, &log])?;
            let (idle, busy) = (figures.value("idle_p999")?, figures.value("busy_p999")?);
            Ok([idle, busy, busy - idle, figures.value("idle_max")?, figures.value("busy_max")?])
        }],
    )?;
    let scores = vec![
        Score {
            what: "`record` during a rewrite, p99.9".to_owned(),
            reached: Unit::Seconds.of(beyond),
            ours: Unit::Seconds.of(busy),
            baseline: Some(("idle", Unit::Seconds.of(idle))),
            goal: Goal::AtMost(20e-6),
        },
        Score {
            what: "`record` during a rewrite, maximum".to_owned(),
            reached: Unit::Seconds.of(longest.clone()),
            ours: Unit::Seconds.of(longest),
            baseline: Some(("idle", Unit::Seconds.of(longest_idle))),
            goal: Goal::AtMost(5e-3),
        },
    ];
    Ok(scores.into())
}

/// Measures one thread that waits for each of its events, beside plain appends to a file.
pub(super) fn waits(bench: &Bench) -> Outcome<Results> {
    let log = bench.path("log");
    let measure = |work: &str, arguments: &[&dyn AsRef<OsStr>]| {
        let rate = subprocess::run(work, arguments)?.value("per_second")?;
        fs::remove_file(&log)?;
        Ok([rate, 1.0 / rate])
    };
    let [[_, durable], [_, synced], [written, _], [appended, _]] = interleaved::measure(
        bench.rounds(),
        [
            &mut || measure("durable", &[&log]),
            &mut || measure("appends", &[&"fdatasync", &log]),
            &mut || measure("written", &[&log]),
            &mut || measure("appends", &[&"no-sync", &log]),
        ],
    )?;
    Ok(vec![
        Score {
            what: "an event, waited for with `durable`".to_owned(),
            reached: Unit::Times.of(durable.over(&synced)),
            ours: Unit::Seconds.of(durable),
            baseline: Some(("an append and `fdatasync`", Unit::Seconds.of(synced))),
            goal: Goal::AtMost(2.0),
        },
        Score {
            what: "events, each waited for with `written`".to_owned(),
            reached: Unit::PerSecond.of(written.clone()),
            ours: Unit::PerSecond.of(written),
            // A file system that is too slow for the goal lowers it.
            goal: Goal::AtLeast(f64::min(10_000.0, appended.median() / 10.0)),
            baseline: Some(("appends", Unit::PerSecond.of(appended))),
        },
    ]
    .into())
}

/// Measures the rate of durable events with one and with many threads.
pub(super) fn commits(bench: &Bench) -> Outcome<Results> {
    let log = bench.path("log");
    let rate =
        |threads: &str| Ok([subprocess::run("commits", &[&threads, &log])?.value("per_second")?]);
    let [[many], [one]] =
        interleaved::measure(bench.rounds(), [&mut || rate("64"), &mut || rate("1")])?;
    let score = Score {
        what: "durable events of 64 threads".to_owned(),
        reached: Unit::Times.of(many.over(&one)),
        ours: Unit::PerSecond.of(many),
        baseline: Some(("of one thread", Unit::PerSecond.of(one))),
        goal: Goal::AtLeast(20.0),
    };
    Ok(vec![score].into())
}
