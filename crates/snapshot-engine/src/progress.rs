//! Positions in the log, and counters.

use core::time::Duration;

/// A position in the sequence of accepted events. It covers this event and all earlier ones.
///
/// It holds only for the [`Engine`](crate::Engine) or `Snapshotter` that returned it, and for the clones of that one.
/// Another `Snapshotter` never reaches it, and its wait fails at once. So after you have opened the snapshot again, record
/// the event again.
///
/// An event that was [dropped](Self::dropped) has a position that is never reached. It is higher than all others, so
/// the maximum of several positions is reached only if none of their events was dropped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position(pub(crate) u64);

/// Why an event was not recorded. It is in no file, so after a restart it is not recognised as old.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case"))]
#[non_exhaustive]
pub enum Dropped {
    /// The snapshot was closed, or is being closed.
    #[error("the event was dropped, because the snapshot is closed")]
    Closed,
    /// The owner has left the cluster.
    #[error("the event was dropped, because this node has left the cluster")]
    Left,
    /// The Lamport time is higher than [`Policy::max_clock`](crate::Policy::max_clock).
    #[error("the event was dropped, because its Lamport time is higher than max_clock")]
    ClockTooHigh,
}

/// Keeps the cause inside. The kind is `InvalidInput` for a clock that is too high, and otherwise `BrokenPipe`.
#[cfg(feature = "std")]
impl From<Dropped> for std::io::Error {
    fn from(cause: Dropped) -> Self {
        let kind = match cause {
            Dropped::Closed | Dropped::Left => std::io::ErrorKind::BrokenPipe,
            Dropped::ClockTooHigh => std::io::ErrorKind::InvalidInput,
        };
        Self::new(kind, cause)
    }
}

impl Position {
    /// Returns the first position of a run.
    ///
    /// The runs descend, so a position of an earlier run is never reached, like that of a dropped event. Each run has room
    /// for 2^44 positions, which is 500 years of a thousand a second. The ranges repeat after 2^19 runs.
    pub(crate) const fn first_of(run: u64) -> Self {
        const RUNS: u64 = 1 << 19;
        Self((RUNS - run % RUNS) << 44)
    }

    /// Returns why the event was dropped, if this position is never reached.
    #[must_use]
    pub fn dropped(self) -> Option<Dropped> {
        [Dropped::Closed, Dropped::Left, Dropped::ClockTooHigh]
            .into_iter()
            .find(|cause| Self::from(*cause) == self)
    }
}

impl From<Dropped> for Position {
    /// Returns the position of an event that was dropped for this reason.
    fn from(cause: Dropped) -> Self {
        Self(u64::MAX - cause as u64)
    }
}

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
    /// File operations that failed.
    pub failures: u64,
    /// How often the write buffer overflowed.
    pub overflows: u64,
    /// How often another program was found to have changed the file.
    pub foreign_writes: u64,
    /// How often a logger, a listener or a waker of the host has panicked. Only snapshot-io calls these.
    pub callback_panics: u64,
}
