//! Makes snapshots and policies, and compares states with those of the oracle.

use snapshot_engine::format::{Record, Sealer};
use snapshot_engine::{Policy, State, UnixMillis};
use snapshot_model::Model;

/// The wall clock time at which every simulated process starts.
pub const START: UnixMillis = UnixMillis(1_763_867_000_000);

/// Returns the default policy with some changes.
pub fn policy(change: impl FnOnce(&mut Policy)) -> Policy {
    let mut policy = Policy::default();
    change(&mut policy);
    policy
}

/// Returns the lines and their seal, which has the time [`START`].
pub fn sealed(lines: &[u8]) -> Vec<u8> {
    sealed_at(lines, START)
}

/// Returns the lines and their seal.
pub fn sealed_at(lines: &[u8], at: UnixMillis) -> Vec<u8> {
    let mut sealer = Sealer::new();
    sealer.update(lines);
    let mut batch = lines.to_vec();
    Record::Seal(sealer.seal(at)).encode(&mut batch);
    batch
}

/// Returns the whole lines that are comments of people.
pub fn comments(file: &[u8]) -> Vec<&[u8]> {
    let whole = &file[..file.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1)];
    // A byte order mark is not part of the first line.
    let whole = whole.strip_prefix(b"\xef\xbb\xbf").unwrap_or(whole);
    let lines = whole.split(|byte| *byte == b'\n');
    lines.filter(|line| line.starts_with(b"#") && !line.starts_with(b"#@")).collect()
}

/// Converts a state to that of the oracle, which has no coordinate.
pub fn model_of(state: &State) -> Model {
    let clocks = state.clocks();
    let failed = state
        .failed()
        .map(|(name, addr, at)| (name.as_bytes().to_vec(), (addr.as_bytes().to_vec(), at.0)));
    Model {
        alive: state
            .alive()
            .map(|(name, addr)| (name.as_bytes().to_vec(), addr.as_bytes().to_vec()))
            .collect(),
        failed: failed.collect(),
        clock: clocks.clock.0,
        event_clock: clocks.event_clock.0,
        query_clock: clocks.query_clock.0,
    }
}
