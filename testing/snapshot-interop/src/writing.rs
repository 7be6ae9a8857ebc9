//! Checks the files of our recorder: after every change, the library must recover the recorder's state from the file, with
//! and without `rejoin_after_leave`, and log no warning.

use std::fmt;
use std::fs;
use std::io;
use std::path::Path;
use std::time::Duration;

use snapshot_engine::{Durability, Identity, Mode, Policy, Replay, State, UnixMillis};
use snapshot_io::Options;
use snapshot_io::sim::Stepper;
use snapshot_io::tools::replay;

use crate::events::{self, AgentEvent};
use crate::judge::Judge;
use crate::random::Random;
use crate::view::{View, policy, read};
use crate::{Outcome, hex};

/// The start time of every recorder.
pub(crate) const START: UnixMillis = UnixMillis(1_763_867_000_000);

/// The number of comparisons.
#[derive(Debug, Default)]
pub(crate) struct Figures {
    streams: u64,
    events: u64,
    readings: u64,
    rewrites: u64,
    departures: u64,
    failed_nodes: u64,
}

/// Returns the number of event streams in a run with `files` generated files. Each stream gives more than ten files.
pub(crate) const fn streams(files: u64) -> u64 {
    let streams = files / 100;
    if streams < 10 { 10 } else { streams }
}

/// Records one random event stream.
pub(crate) fn record_stream(
    judge: &mut Judge,
    path: &Path,
    seed: u64,
    figures: &mut Figures,
) -> Outcome {
    let mut random = Random::new(seed);
    let policy = policy_of(&mut random)?;
    let options = Options::from(policy.clone());
    let (mut stepper, _) = Stepper::open(&options, path, START)?;
    let mut checker =
        FileChecker { judge, path, policy, left: false, last: Vec::new(), readings: 0 };
    figures.streams += 1;
    for _ in 0..20 + random.below(60) {
        match random.below(16) {
            0 => drop(stepper.engine().request_sync()),
            1 => drop(stepper.engine().request_rewrite()),
            2 | 15 => stepper.wait(Duration::from_millis(500)),
            3 if random.one_in(10) => stepper.wait(Duration::from_secs(80 * 3600)),
            4 if random.one_in(6) && !checker.left => {
                record(&mut stepper, &events::depart(&mut random))?;
                figures.departures += 1;
                checker.left = true;
            }
            5..8 => checker.step(&mut stepper)?,
            _ => {
                record(&mut stepper, &events::any(&mut random))?;
                figures.events += 1;
            }
        }
    }
    stepper.engine().request_sync();
    checker.run(&mut stepper)?;
    checker.check_end(&mut stepper)?;
    figures.readings += checker.readings;
    figures.rewrites += stepper.engine().stats().rewrites;
    figures.failed_nodes += stepper.engine().state().failed_len() as u64;
    Ok(())
}

/// Returns a random policy with small limits, so that few events reach them.
pub(crate) fn policy_of(random: &mut Random) -> Outcome<Policy> {
    let mut policy = policy(random.one_in(2));
    policy.min_compact_size = [0, 600, 4000, 128 * 1024][random.below(4)];
    policy.durability = [Durability::Always, Durability::Os, policy.durability][random.below(3)];
    if random.one_in(4) {
        policy.max_failed = 1 + random.below(3);
    }
    if random.one_in(2) {
        policy.identity = Identity::new(Some(b"east"), Some(b"web-1"))?;
    }
    Ok(policy)
}

pub(crate) fn record(stepper: &mut Stepper, event: &AgentEvent) -> Outcome {
    event.record(|event| stepper.record(event))?;
    Ok(())
}

/// Checks the file after every system call that may have changed it.
pub(crate) struct FileChecker<'a> {
    pub(crate) judge: &'a mut Judge,
    pub(crate) path: &'a Path,
    /// The policy of the recorder.
    pub(crate) policy: Policy,
    /// Whether the agent has left. Then the file has no nodes for a reader without `rejoin_after_leave`.
    pub(crate) left: bool,
    pub(crate) last: Vec<u8>,
    pub(crate) readings: u64,
}

impl FileChecker<'_> {
    /// Runs the next system call, if one is due.
    fn step(&mut self, stepper: &mut Stepper) -> Outcome {
        if stepper.step().is_some() {
            self.check(stepper)?;
        }
        Ok(())
    }

    /// Runs all system calls that are due.
    pub(crate) fn run(&mut self, stepper: &mut Stepper) -> Outcome {
        while stepper.step().is_some() {
            self.check(stepper)?;
        }
        Ok(())
    }

    /// Checks that all events are durable, and checks the file once more.
    pub(crate) fn check_end(&mut self, stepper: &mut Stepper) -> Outcome {
        let progress = stepper.engine().progress();
        if progress.durable != progress.accepted {
            return Err(format!("not all events are durable: {:?}", stepper.health()).into());
        }
        self.last.clear();
        self.check(stepper)
    }

    fn check(&mut self, stepper: &mut Stepper) -> Outcome {
        let file = match fs::read(self.path) {
            // The first rewrite creates the file.
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            file => file?,
        };
        if file == self.last {
            return Ok(());
        }
        let progress = stepper.engine().progress();
        let all_written = progress.written == progress.accepted;
        let live = all_written.then(|| stepper.engine().state());
        self.readings += check_file(self.judge, &file, &self.policy, live)?;
        if all_written && self.left && !read(&file, Mode::Hardened, false)?.0.is_empty() {
            return Err(format!("nodes remain after the leave: {}", hex::encode(&file)).into());
        }
        self.last = file;
        Ok(())
    }
}

/// Checks a file; returns how often it was read. `live` is the state that it must give with the recorder's policy.
fn check_file(
    judge: &mut Judge,
    file: &[u8],
    policy: &Policy,
    live: Option<&State>,
) -> Outcome<u64> {
    for rejoin in [false, true] {
        let mut reader = policy.clone();
        reader.rejoin_after_leave = rejoin;
        let (ours, report) = replay(file, Replay::new(Mode::Hardened, &reader, 7))?;
        let shown = || format!("with rejoin {rejoin}: {}", hex::encode(file));
        if report.findings_total > 0 || !report.is_wholly_sealed() {
            return Err(
                format!("the hardened mode reports {:?} {}", report.findings, shown()).into()
            );
        }
        let answer = judge.replay(file, rejoin)?;
        let view = View::from(&ours);
        if answer.view != view || !answer.warnings.is_empty() {
            let (serf, warnings) = (answer.view, answer.warnings);
            return Err(format!("ours {view}; the library {serf} {warnings:?} {}", shown()).into());
        }
        if let Some(live) = live.filter(|_| policy.rejoin_after_leave == rejoin) {
            let same = View::from(live) == view && live.failed().eq(ours.failed());
            if !same {
                let live = View::from(live);
                return Err(format!("in memory {live}; in the file {view} {}", shown()).into());
            }
        }
    }
    Ok(2)
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:>9}  streams of {} events", self.streams, self.events)?;
        writeln!(f, "{:>9}    rewrites, {} leaves", self.rewrites, self.departures)?;
        writeln!(f, "{:>9}    failed nodes at the end", self.failed_nodes)?;
        writeln!(f, "{:>9}  readings by the library, 0 differ, 0 warnings", self.readings)?;
        Ok(())
    }
}
