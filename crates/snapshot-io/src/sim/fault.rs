//! Planned failures of calls, and the end of the process.

use std::collections::BTreeMap;
use std::io;

use super::disk::os_error;
use super::journal::Call;

/// Selects a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum At {
    /// The call with this number in the [`Journal`](super::Journal).
    Number(u64),
    /// The n-th call of this kind, counted from 1 since the start of the journal.
    Nth(Call, u64),
}

/// How a call fails.
///
/// By default the call fails once and has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[must_use]
pub struct Fault {
    pub(super) error: Option<i32>,
    pub(super) bytes: usize,
    pub(super) done: bool,
    pub(super) sync: SyncFailure,
    lasting: bool,
}

impl Fault {
    /// Creates a fault with an error number of the operating system, such as
    /// [`EIO`](super::errno::EIO).
    ///
    /// After a failed sync the pages are [`Dropped`](SyncFailure::Dropped).
    pub const fn error(error: i32) -> Self {
        Self {
            error: Some(error),
            bytes: 0,
            done: false,
            sync: SyncFailure::Dropped,
            lasting: false,
        }
    }

    /// Limits a read or write to this number of bytes, and lets it succeed. Other calls are not affected.
    pub const fn short(bytes: usize) -> Self {
        Self { error: None, bytes, ..Self::error(0) }
    }

    /// Leaves this number of bytes in the file although the write fails. Other calls are not affected.
    pub const fn leaving(self, bytes: usize) -> Self {
        Self { bytes, ..self }
    }

    /// Carries out the call completely but reports the error, as may happen over a network.
    pub const fn although_done(self) -> Self {
        Self { done: true, ..self }
    }

    /// Sets what the failed sync does to the pages. Other calls are not affected.
    pub const fn pages(self, sync: SyncFailure) -> Self {
        Self { sync, ..self }
    }

    /// Applies the fault to all calls from this one on, counted as in [`At`], until
    /// [`clear_faults`](super::SimStorage::clear_faults).
    pub const fn lasting(self) -> Self {
        Self { lasting: true, ..self }
    }

    /// Applies the fault to a call that has either its full effect or none.
    pub(super) fn of<T>(fault: Option<Self>, act: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        match fault {
            Some(Self { error: Some(error), done, .. }) => {
                if done {
                    act()?;
                }
                Err(os_error(error))
            }
            _ => act(),
        }
    }
}

/// What a failed sync does to the bytes that it should have made durable.
///
/// Each variant occurs on real systems. For a directory, `Retained` works as described and all others count as
/// `Dropped`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SyncFailure {
    /// They stay dirty: a later sync makes them durable.
    Retained,
    /// They are marked clean. They can still be read, and a later sync succeeds without writing them, so they may or
    /// may not be on the disk.
    Dropped,
    /// As `Dropped`, but reading returns zeros immediately.
    Zeroed,
    /// The file immediately gets the length and contents that it has on the disk.
    Reverted,
    /// As `Dropped`, but this sync succeeds. The next write or sync of the file reports the error, whatever else fails
    /// in it.
    Deferred,
}

/// The planned faults and the number of calls.
#[derive(Default)]
pub(super) struct Faults {
    plan: Vec<(At, Fault)>,
    last_call: Option<u64>,
    refused: bool,
    calls: u64,
    counts: BTreeMap<Call, u64>,
}

impl Faults {
    pub(super) fn plan(&mut self, at: At, fault: Fault) {
        self.plan.push((at, fault));
    }

    pub(super) fn clear(&mut self) {
        self.plan.clear();
    }

    pub(super) fn kill_after(&mut self, calls: u64) {
        self.last_call = Some(calls);
    }

    pub(super) fn calls(&self) -> u64 {
        self.calls
    }

    pub(super) fn has_died(&self) -> bool {
        self.refused
    }

    /// Counts a call and returns its fault, if one is planned.
    pub(super) fn begin(&mut self, call: Call) -> io::Result<Option<Fault>> {
        if self.last_call.is_some_and(|last| self.calls >= last) {
            self.refused = true;
            return Err(io::Error::other(Killed));
        }
        self.calls += 1;
        let count = self.counts.entry(call).or_default();
        *count += 1;
        let (number, count) = (self.calls, *count);
        let due = |(at, fault): &&(At, Fault)| {
            let (now, due) = match *at {
                At::Number(due) => (number, due),
                At::Nth(kind, due) if kind == call => (count, due),
                At::Nth(..) => return false,
            };
            now == due || (fault.lasting && now > due)
        };
        Ok(self.plan.iter().find(due).map(|(_, fault)| *fault))
    }
}

/// The error of every call after the process was killed.
#[derive(Debug, thiserror::Error)]
#[error("the simulated process is dead")]
pub(super) struct Killed;
