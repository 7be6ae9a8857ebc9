//! The health of the log, for the host and its operator.

use core::fmt;

/// The health of the log.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Health {
    /// Why the log is stale; `None` if it is good. A stale log lacks records and gets no writes until it is rewritten.
    pub stale: Option<Cause>,
    warnings: u8,
}

/// Why a log is stale.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case"))]
#[non_exhaustive]
pub enum Cause {
    /// There is no log yet.
    Missing,
    /// The file was not sealed to its last byte when it was opened: another agent wrote it, or a crash cut it off.
    NotSealed,
    /// The write buffer overflowed, because records came faster than the disk took them.
    Overflow,
    /// A write failed or was incomplete.
    WriteFailed,
    /// A sync failed. Data written since the last sync may be lost.
    SyncFailed,
    /// The directory could not be synced after the new log was renamed into place.
    DirSyncFailed,
    /// Another program removed, replaced or modified the file.
    ForeignWriter,
    /// A rename over the log failed, and it is unknown whether it took effect.
    InDoubt,
    /// The host runs without a disk.
    Disabled,
    /// The snapshot was closed, and records nothing any more.
    Closed,
    /// The writer has stopped after a panic in the storage or in the library. Only a new snapshot writes again.
    WriterStopped,
    /// The disk was read-only or full when the snapshot was opened. The state is recovered, and is written once the
    /// disk allows.
    NotWritable,
    /// Another snapshotter has written the file while this one lacked the lock. The state in memory would undo its
    /// records, so nothing is written. Close the snapshot and open it again.
    Superseded,
}

/// A problem that does not make the log stale.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
#[repr(u8)]
pub enum Warning {
    /// The path cannot be locked: a second agent on it would go unnoticed.
    Unlocked = 1,
    /// The inode number of the file keeps changing, so changes by other programs can go unnoticed.
    CheckOff = 4,
    /// The disk has no space for a new log.
    NoSpace = 8,
    /// The last rewrite failed and will be retried.
    RewriteFailed = 16,
    /// A function of the host has panicked. Recording continues, and the warning ends with the next sync, or after 30 s.
    /// [`Stats::callback_panics`](crate::Stats::callback_panics) has the count.
    CallbackPanicked = 32,
    /// A call of the disk, or a waker of the host, has not returned for 30 s. Nothing is written meanwhile.
    Stalled = 64,
    /// A Lamport time above [`Policy::max_clock`](crate::Policy::max_clock) was dropped since the start. Its event is not
    /// recognised as old after a restart.
    ClockTooHigh = 128,
}

impl Health {
    /// Returns the current warnings.
    pub fn warnings(self) -> impl Iterator<Item = Warning> {
        use Warning::{
            CallbackPanicked, CheckOff, ClockTooHigh, NoSpace, RewriteFailed, Stalled, Unlocked,
        };
        [Unlocked, CheckOff, NoSpace, RewriteFailed, CallbackPanicked, Stalled, ClockTooHigh]
            .into_iter()
            .filter(move |warning| self.warnings & *warning as u8 != 0)
    }

    /// Returns whether the log is good and there are no warnings.
    #[must_use]
    pub const fn is_good(self) -> bool {
        self.stale.is_none() && self.warnings == 0
    }

    /// Returns this health with one more warning.
    #[must_use]
    pub const fn with(mut self, warning: Warning) -> Self {
        self.warnings |= warning as u8;
        self
    }

    pub(crate) const fn stale(cause: Option<Cause>) -> Self {
        Self { stale: cause, warnings: 0 }
    }

    pub(crate) const fn set(&mut self, warning: Warning, on: bool) {
        if on {
            self.warnings |= warning as u8;
        } else {
            self.warnings &= !(warning as u8);
        }
    }
}

impl fmt::Display for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        snapshot_format::formatting::pad_with(f, |f| {
            match self.stale {
                None if self.is_good() => f.write_str("good")?,
                None => f.write_str("impaired")?,
                Some(cause) => write!(f, "stale: {cause}")?,
            }
            self.warnings().try_for_each(|warning| write!(f, "; {warning}"))
        })
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Missing => "there is no log yet",
            Self::NotSealed => "the file was not sealed to its last byte",
            Self::Overflow => "the write buffer overflowed",
            Self::WriteFailed => "a write failed",
            Self::SyncFailed => "a sync failed",
            Self::DirSyncFailed => "the directory could not be synced",
            Self::ForeignWriter => "another program removed, replaced or modified the file",
            Self::InDoubt => "a rename failed and may have taken effect",
            Self::Disabled => "the snapshot is kept in memory only",
            Self::Closed => "the snapshot is closed",
            Self::WriterStopped => "the writer has stopped after a panic",
            Self::NotWritable => "the disk was read-only or full when the snapshot was opened",
            Self::Superseded => "another snapshotter has written the file",
        })
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Unlocked => "the path cannot be locked",
            Self::CheckOff => "changes by other programs can go unnoticed on this file system",
            Self::NoSpace => "no space for a new log",
            Self::RewriteFailed => "the last rewrite failed",
            Self::CallbackPanicked => "a callback of the host has panicked",
            Self::Stalled => "the disk or a callback of the host does not answer",
            Self::ClockTooHigh => "a Lamport time above max_clock was dropped",
        })
    }
}
