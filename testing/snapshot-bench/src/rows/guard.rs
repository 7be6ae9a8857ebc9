//! Runs `serfsnap guard` in large clusters, whose agents are mocks.

use std::env;
use std::path::Path;
use std::process::Command;
use std::thread;

use crate::Outcome;
use crate::bench::Bench;
use crate::interleaved::Samples;
use crate::score::{Goal, Results, Score, Unit};
use crate::subprocess::Figures;

/// The numbers of dead clients that the servers have on record.
const SILENT_CLIENTS: [u64; 3] = [0, 500, 5000];
/// The numbers of members, and the goals for them: bytes of memory, and the share of a core.
const SIZES: [(u64, f64, f64); 2] = [(5000, 15e6, 0.002), (50_000, 150e6, 0.02)];
/// A cluster needs servers, a guarded client and some others, also in a quick run.
const MIN_MEMBERS: u64 = 20;
/// How long servers may take to find each other. A run that takes longer counts with this time.
const LIMIT_SECONDS: f64 = 300.0;
/// How long the cost is measured: long enough to include the rare work of a guard.
const WINDOW_SECONDS: f64 = 300.0;
/// How long the cost of the peer is measured. It may take most of the machine.
const PEER_WINDOW_SECONDS: f64 = 60.0;
const QUICK_WINDOW_SECONDS: f64 = 0.5;

/// Measures the guard, and the peer if one is given. The peer has one round, which can take minutes.
pub(super) fn guard(bench: &Bench) -> Outcome<Results> {
    let mut baselines = Vec::new();
    if let Some(peer) = &bench.settings.peer {
        baselines = scores(bench, peer, 1, PEER_WINDOW_SECONDS)?;
    }
    let mut scores = scores(bench, &bench.settings.serfsnap, bench.rounds(), WINDOW_SECONDS)?;
    for (score, peer) in scores.iter_mut().zip(baselines) {
        score.baseline = Some(("peer", peer.ours));
    }
    Ok(scores.into())
}

/// Returns whether this user can create a network namespace with a loopback device.
pub(crate) fn has_namespaces() -> bool {
    in_namespace().arg("true").output().is_ok_and(|output| output.status.success())
}

fn scores(bench: &Bench, program: &Path, rounds: usize, window: f64) -> Outcome<Vec<Score>> {
    let program = std::path::absolute(program)?;
    let window = if bench.settings.is_quick { QUICK_WINDOW_SECONDS } else { window };
    let mut scores =
        at_once(&SILENT_CLIENTS, |clients| together(bench, &program, *clients, rounds))?;
    let mut cases = Vec::new();
    for size in SIZES {
        for role in ["client", "server"] {
            cases.extend(["quiet", "churn"].map(|load| (size, role, load)));
        }
    }
    scores.extend(at_once(&cases, |&((members, max_bytes, max_share), role, load)| {
        let size = bench.size(members).max(MIN_MEMBERS).to_string();
        let figures =
            run(bench, "guard-cost", &program, &[&size, role, load, &window.to_string()])?;
        let one = |what: &str, name: &str, unit, goal| -> Outcome<Score> {
            let what = format!("{what} of a {role}'s guard, {members} members, {load}");
            Ok(score(what, unit, vec![figures.value(name)?], goal))
        };
        let mut scores = vec![
            one("memory", "peak_bytes", Unit::Bytes, max_bytes)?,
            one("share of a core", "share", Unit::Share, max_share)?,
        ];
        if load == "churn" {
            scores.push(one("bytes per change", "bytes_per_change", Unit::Number, 1000.0)?);
        }
        Ok(scores)
    })?);
    Ok(scores)
}

fn together(bench: &Bench, program: &Path, clients: u64, rounds: usize) -> Outcome<Vec<Score>> {
    let [size, limit] = [bench.size(clients).to_string(), LIMIT_SECONDS.to_string()];
    let round = |_| run(bench, "guard-together", program, &[&size, &limit])?.value("seconds");
    let seconds: Vec<f64> = (0..rounds).map(round).collect::<Outcome<_>>()?;
    if bench.settings.is_quick && seconds.contains(&LIMIT_SECONDS) {
        return Err("the guards did not join the mock servers".into());
    }
    let what = format!("three servers together, {clients} silent clients on record");
    Ok(vec![score(what, Unit::Seconds, seconds, 5.0)])
}

fn score(what: String, unit: Unit, figures: Vec<f64>, goal: f64) -> Score {
    let ours = unit.of(Samples::new(figures));
    Score { what, reached: ours.clone(), ours, baseline: None, goal: Goal::AtMost(goal) }
}

/// Measures all cases at the same time, because guards mostly wait.
fn at_once<T: Sync>(
    cases: &[T],
    measure: impl Fn(&T) -> Outcome<Vec<Score>> + Sync,
) -> Outcome<Vec<Score>> {
    let measure = |case| measure(case).map_err(|error| error.to_string());
    thread::scope(|scope| {
        let threads: Vec<_> = cases.iter().map(|case| scope.spawn(move || measure(case))).collect();
        let mut scores = Vec::new();
        for thread in threads {
            scores.extend(thread.join().map_err(|_| "a measurement has panicked")??);
        }
        Ok(scores)
    })
}

fn run(bench: &Bench, work: &str, program: &Path, arguments: &[&str]) -> Outcome<Figures> {
    let mut command = in_namespace();
    command.arg(env::current_exe()?).args(["alone", work]).arg(program).args(arguments);
    Figures::of(command.current_dir(bench.path("")))
}

/// Returns a command that runs its arguments in a network that has only loopback addresses.
fn in_namespace() -> Command {
    let mut command = Command::new("unshare");
    let script = r#"PATH=$PATH:/usr/sbin:/sbin ip link set lo up && exec "$@""#;
    command.args(["--map-root-user", "--net", "sh", "-c", script, "sh"]);
    command
}
