//! Lets our recorder and the real library use the same file alternately.
//!
//! Each session opens the file that the other left, with its own settings, appends to it, may compact it and may leave.

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::path::Path;

use snapshot_engine::{Mode, State};
use snapshot_io::Options;
use snapshot_io::sim::Stepper;

use crate::events::{self, AgentEvent};
use crate::judge::{Judge, Recording};
use crate::random::Random;
use crate::view::{View, read};
use crate::writing::{FileChecker, START, policy_of, record};
use crate::{Outcome, hex};

/// Number of sessions per file.
const SESSIONS: usize = 14;
/// A compaction size that no file reaches.
const NEVER: u32 = 1 << 30;

/// The number of comparisons.
#[derive(Debug, Default)]
pub(crate) struct Figures {
    files: u64,
    serf_to_ours: u64,
    ours_to_serf: u64,
    serf_to_serf: u64,
    compactions: u64,
    departures: u64,
    readings: u64,
}

/// Returns the number of files to hand over in a run with `generated` generated files.
pub(crate) const fn files(generated: u64) -> u64 {
    let files = generated / 500;
    if files < 5 { 5 } else { files }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Writer {
    Ours,
    Serf,
}

/// Runs the sessions of one file.
pub(crate) fn alternate(
    judge: &mut Judge,
    path: &Path,
    seed: u64,
    figures: &mut Figures,
) -> Outcome {
    let mut random = Random::new(seed);
    figures.files += 1;
    let mut last = None;
    for session in 0..SESSIONS {
        // Mostly alternating. Two sessions of Serf in a row show how it reads its own files.
        let writer = match last {
            Some(Writer::Serf) if !random.one_in(4) => Writer::Ours,
            None if random.one_in(2) => Writer::Ours,
            _ => Writer::Serf,
        };
        let outcome = match writer {
            Writer::Ours => ours(judge, path, &mut random, figures),
            Writer::Serf => serf(judge, path, &mut random, figures),
        };
        outcome.map_err(|error| format!("session {session}, {writer:?}: {error}"))?;
        match (last, writer) {
            (Some(Writer::Ours), Writer::Serf) => figures.ours_to_serf += 1,
            (Some(Writer::Serf), Writer::Ours) => figures.serf_to_ours += 1,
            (Some(Writer::Serf), Writer::Serf) => figures.serf_to_serf += 1,
            _ => {}
        }
        last = Some(writer);
    }
    Ok(())
}

/// Runs a session of our recorder, which must recover the same as the library and leave a file that the library can read.
fn ours(judge: &mut Judge, path: &Path, random: &mut Random, figures: &mut Figures) -> Outcome {
    let policy = policy_of(random)?;
    let rejoin = policy.rejoin_after_leave;
    let options = Options::from(policy.clone());
    let before = if path.exists() { fs::read(path)? } else { Vec::new() };
    let expected = judge.replay(&before, rejoin)?.view;
    let (mut stepper, _) = Stepper::open(&options, path, START)?;
    let recovered = View::from(stepper.engine().state());
    if recovered != expected {
        return Err(format!("recovered {recovered}; the library {expected}").into());
    }
    // Until the first rewrite, the file is the one that the other left.
    let mut checker = FileChecker { judge, path, policy, left: false, last: before, readings: 0 };
    for _ in 0..random.below(12) {
        record(&mut stepper, &events::any(random))?;
        if random.one_in(3) {
            stepper.engine().request_sync();
            checker.run(&mut stepper)?;
        }
        if random.one_in(10) {
            stepper.engine().request_rewrite();
        }
    }
    if random.one_in(5) {
        record(&mut stepper, &events::depart(random))?;
        checker.left = true;
        figures.departures += 1;
    }
    stepper.engine().request_sync();
    checker.run(&mut stepper)?;
    checker.check_end(&mut stepper)?;
    figures.readings += checker.readings;
    Ok(())
}

/// Runs a session of Serf. Both modes must read its file as the library does, without findings.
fn serf(judge: &mut Judge, path: &Path, random: &mut Random, figures: &mut Figures) -> Outcome {
    let rejoin = random.one_in(2);
    let before = if path.exists() { fs::read(path)? } else { Vec::new() };
    let mut events: Vec<AgentEvent> =
        (0..random.below(12)).map(|_| events::shared(random)).collect();
    let departs = random.one_in(5);
    if departs {
        events.push(events::depart(random));
        figures.departures += 1;
    }
    let recording = Recording {
        path: path.to_str().ok_or("the path of the temporary directory is not UTF-8")?.to_owned(),
        min_compact_size: if random.one_in(2) { 1 } else { NEVER },
        events: events.iter().filter_map(AgentEvent::for_serf).collect(),
    };
    let in_memory = judge.record(&recording, rejoin)?;
    figures.compactions += u64::from(in_memory.compacted);
    let after = fs::read(path)?;
    for setting in [false, true] {
        let shown = || format!("with rejoin {setting}: {}", hex::encode(&after));
        let answer = judge.replay(&after, setting)?;
        if !departs && setting == rejoin && answer.view != in_memory.view {
            let (memory, file) = (&in_memory.view, &answer.view);
            let text = format!("the library had {memory} in memory and reads {file} {}", shown());
            return Err(text.into());
        }
        for mode in [Mode::Serf, Mode::Hardened] {
            let (state, report) = read(&after, mode, setting)?;
            let view = View::from(&state);
            if view != answer.view || report.findings_total > 0 || !answer.warnings.is_empty() {
                let found = &report.findings;
                let expected = &answer.view;
                let text =
                    format!("{mode:?}: {view}, {found:?}; the library {expected} {}", shown());
                return Err(text.into());
            }
            figures.readings += 1;
        }
    }
    if !departs || rejoin {
        check_failed(&before, &after, rejoin, &events, in_memory.compacted)?;
    }
    Ok(())
}

/// Checks the failed nodes after a session of Serf. Appending keeps those that no event was about, compaction removes all.
fn check_failed(
    before: &[u8],
    after: &[u8],
    rejoin: bool,
    events: &[AgentEvent],
    compacted: bool,
) -> Outcome {
    let mut expected = failed(&read(before, Mode::Hardened, rejoin)?.0);
    expected.retain(|name, _| {
        !compacted && !events.iter().any(|one| one.member() == Some(name.as_slice()))
    });
    let found = failed(&read(after, Mode::Hardened, rejoin)?.0);
    if found == expected {
        return Ok(());
    }
    Err(format!("the failed nodes are {found:?}, expected {expected:?}").into())
}

fn failed(state: &State) -> BTreeMap<Vec<u8>, (Vec<u8>, u64)> {
    let owned = |bytes: &[u8]| bytes.to_vec();
    let nodes = state.failed();
    nodes.map(|(name, addr, at)| (owned(name.as_bytes()), (owned(addr.as_bytes()), at.0))).collect()
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            files,
            serf_to_ours,
            ours_to_serf,
            serf_to_serf,
            compactions,
            departures,
            readings,
        } = self;
        writeln!(f, "{:>9}  hand-overs of {files} files", serf_to_ours + ours_to_serf)?;
        writeln!(f, "{ours_to_serf:>9}    from our recorder to Serf")?;
        writeln!(f, "{serf_to_ours:>9}    from Serf to our recorder")?;
        writeln!(f, "{serf_to_serf:>9}  restarts of Serf with its own file")?;
        writeln!(f, "{compactions:>9}  compactions by Serf, {departures} leaves")?;
        writeln!(f, "{readings:>9}  readings, 0 differ, 0 warnings, 0 findings")?;
        Ok(())
    }
}
