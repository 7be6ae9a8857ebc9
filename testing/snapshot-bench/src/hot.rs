//! The hot paths, for criterion and for counting instructions.
//!
//! They use no files, threads or system clock, so that each run executes the same number of instructions.

use std::hint::black_box;
use std::time::Duration;

use snapshot_engine::{
    Engine, Event, Instant, LogStart, Member, Mode, Now, Outcome, Policy, Replay, State, UnixMillis,
};
use snapshot_format::{Lines, Record};

use crate::{Churn, Names};

const SEED: u64 = 1;
const NAMES: Names = Names { bytes: 39 };
const NODES: u64 = 10_000;
const LINES: u64 = 100_000;

/// A frequent operation of an agent or a reader.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "only this crate creates values")]
pub struct HotPath {
    /// The name in criterion and in `instructions.txt`.
    pub name: &'static str,
    /// Prepares the inputs and returns a function that does the work once. Its result depends on the work, so that the
    /// compiler cannot remove it.
    pub prepare: fn() -> Box<dyn FnMut() -> u64>,
}

/// Every hot path.
pub const HOT_PATHS: &[HotPath] = &[
    HotPath { name: "parse", prepare: parse },
    HotPath { name: "replay", prepare: replay },
    HotPath { name: "replay-sealed", prepare: replay_sealed },
    HotPath { name: "record", prepare: record },
    HotPath { name: "rewrite", prepare: rewrite },
];

/// Does the work once. It is not inlined, so that a profiler can count the instructions inside.
#[inline(never)]
pub fn counted(work: &mut dyn FnMut() -> u64) -> u64 {
    black_box(work())
}

/// Splits and parses 100,000 lines.
fn parse() -> Box<dyn FnMut() -> u64> {
    let file = churn();
    Box::new(move || parse_all(&file))
}

/// Splits and parses all lines: the minimum for any reader. Returns the number of records.
#[must_use]
pub fn parse_all(file: &[u8]) -> u64 {
    let is_record = |line: &snapshot_format::Line<'_>| {
        black_box(line.common()).is_some() || line.record().is_ok()
    };
    Lines::new(file).filter(is_record).count() as u64
}

/// Replays 100,000 lines into a state.
fn replay() -> Box<dyn FnMut() -> u64> {
    let file = churn();
    Box::new(move || replay_all(&file))
}

/// Replays 100,000 lines with seals, whose checksums are verified.
fn replay_sealed() -> Box<dyn FnMut() -> u64> {
    let mut file = Vec::new();
    let lines: Vec<_> =
        churn().split_inclusive(|&byte| byte == b'\n').map(<[u8]>::to_vec).collect();
    for batch in lines.chunks(1300) {
        let start = file.len();
        file.extend(batch.iter().flatten());
        let mut sealer = snapshot_format::Sealer::new();
        sealer.update(&file[start..]);
        Record::Seal(sealer.seal(UnixMillis(0))).encode(&mut file);
    }
    Box::new(move || replay_all(&file))
}

fn replay_all(file: &[u8]) -> u64 {
    let replay = Replay::new(Mode::Hardened, &Policy::default(), SEED);
    let (state, _) = snapshot_io::tools::replay(file, replay).expect("memory can be read");
    state.len() as u64
}

/// Records 100,000 events that all change the state, and encodes their lines.
fn record() -> Box<dyn FnMut() -> u64> {
    // Leaked, because the events borrow from it.
    let lines: &'static [u8] = NAMES.flapping(LINES, 10_000, SEED).leak();
    let events: Vec<_> =
        Lines::new(lines).map(|line| line.record().expect("a valid line")).collect();
    let mut engine = engine(&[]);
    let mut now = Now { instant: Instant::default(), wall: UnixMillis(0) };
    Box::new(move || {
        for some in events.chunks(1000) {
            for event in some {
                engine.handle_event(now, member_event(event).expect("a member"));
            }
            now.instant.0 += Duration::from_secs(1);
            write_all(&mut engine, now);
        }
        engine.stats().records
    })
}

/// Returns the event that leads to this line. This includes the validation of names and addresses from the network.
#[must_use]
pub fn member_event<'a>(line: &Record<'a>) -> Option<Event<'a>> {
    /// `not-alive` lines have no address, but events do.
    const ADDR: &[u8] = b"10.0.0.1:7946";
    match line {
        Record::Alive { name, addr } => {
            Member::new(name.as_bytes(), addr.as_bytes()).ok().map(Event::MemberJoin)
        }
        Record::NotAlive { name } => {
            Member::new(name.as_bytes(), ADDR).ok().map(Event::MemberLeave)
        }
        _ => None,
    }
}

/// Rewrites a log of 10,000 nodes.
fn rewrite() -> Box<dyn FnMut() -> u64> {
    let mut engine = engine(&NAMES.alive(NODES));
    let now = Now { instant: Instant::default(), wall: UnixMillis(0) };
    Box::new(move || {
        let due = engine.request_rewrite();
        write_all(&mut engine, now);
        assert_eq!(engine.stats().rewrites, due, "no call fails");
        engine.stats().log_bytes
    })
}

/// Returns the file that the hot paths read: 100,000 lines about 10,000 nodes.
#[must_use]
pub fn churn() -> Vec<u8> {
    Churn { lines: LINES, nodes: NODES, names: NAMES, clocks: 30 }.file(SEED)
}

/// Returns an engine that has read this file.
fn engine(file: &[u8]) -> Engine {
    let policy = Policy::default();
    let mut state = State::new(&policy, SEED);
    for line in Lines::new(file) {
        state.apply(&line.record().expect("a valid line"));
    }
    Engine::new(policy, state, LogStart::Sealed { bytes: file.len() as u64 })
}

/// Completes all effects at once, like an infinitely fast disk.
fn write_all(engine: &mut Engine, now: Now) {
    while let Some(effect) = engine.poll_effect(now) {
        engine.handle_outcome(now, effect, Outcome::Done);
    }
}

#[cfg(test)]
mod tests {
    use super::HOT_PATHS;

    #[test]
    fn hot_paths_are_deterministic() {
        for path in HOT_PATHS {
            let (mut once, mut again) = ((path.prepare)(), (path.prepare)());
            let (first, second) = (once(), again());
            assert!(first == second && first > 0, "{}: {first} and {second}", path.name);
        }
    }
}
