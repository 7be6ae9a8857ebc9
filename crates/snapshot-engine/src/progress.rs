//! Positions in the log, and counters.

use core::time::Duration;

/// A position in the sequence of accepted events. It covers this event and all earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position(pub(crate) u64);

/// How far the log has been accepted, written and synced.
///
/// If another program changes the file, `written` and `durable` start again from the beginning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Progress {
    /// Applied to the state in memory.
    pub accepted: Position,
    /// Written to the file: survives a crash of the process.
    pub written: Position,
    /// Synced: survives a power failure.
    pub durable: Position,
}

/// Counters since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(default))]
#[non_exhaustive]
pub struct Stats {
    /// The size of the log in bytes.
    pub log_bytes: u64,
    /// The length of the write buffer in bytes.
    pub pending_bytes: u64,
    /// Records accepted.
    pub records: u64,
    /// Events refused, see [`Policy::admit`](crate::Policy::admit).
    pub refused: u64,
    /// Batches written to the log.
    pub writes: u64,
    /// Syncs of the log that succeeded.
    pub syncs: u64,
    /// Completed rewrites.
    pub rewrites: u64,
    /// Total duration of the rewrites, from the creation of the new file until it was in place.
    pub rewriting: Duration,
    /// System calls that failed.
    pub failures: u64,
    /// How often the write buffer overflowed.
    pub overflows: u64,
    /// How often another program was found to have changed the file.
    pub foreign_writes: u64,
}
