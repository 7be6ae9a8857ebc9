//! File operations as values.

use alloc::vec::Vec;

/// A file operation to carry out. Pass its result to [`Engine::handle_outcome`](crate::Engine::handle_outcome).
///
/// A host may need several system calls for it: after a write, snapshot-io also sets the file's modification time.
///
/// Carry out each effect exactly once. A clone is for a clone of the [`Engine`](crate::Engine), which waits for the same result.
#[derive(Clone, PartialEq, Eq, Hash)]
#[must_use = "the engine waits for the result of this call"]
#[expect(clippy::exhaustive_enums, reason = "a host must make each of these calls")]
pub enum Effect {
    /// Compare the path with the open log: it must be the same file, with the length that we wrote.
    ///
    /// Some file systems report another inode number for the same file after a rename. The host must recognise the log
    /// there in another way, such as by its length, because each [`Outcome::Gone`] causes a rewrite.
    Check,
    /// Create an empty new file beside the log. Replace a leftover one.
    Create,
    /// Append bytes to a file.
    Write(LogFile, Vec<u8>),
    /// Make all writes to a file durable.
    ///
    /// Before the first sync of a log from an earlier run, sync its directory: that run may have ended between
    /// [`Replace`](Self::Replace) and [`SyncDir`](Self::SyncDir).
    Sync(LogFile),
    /// Rename the new file over the log. It is the log from now on.
    Replace,
    /// Make the rename durable. The old log may be closed afterwards.
    SyncDir,
    /// Close and remove the new file.
    Discard,
    /// No system call. The engine has read a few nodes for a rewrite, or failed a few missing ones; let its other users
    /// go first.
    Pause,
}

impl Effect {
    /// The calls that replace the log by a complete new file, in this order.
    ///
    /// After a crash between any two of them, the path has the old file or the new one, each complete.
    /// The new file is synced twice because some file systems report a failed write only with the next call.
    /// If a call fails, skip the remaining ones and [`Discard`](Self::Discard) the new file.
    pub const COMMIT: [Self; 4] =
        [Self::Sync(LogFile::Next), Self::Sync(LogFile::Next), Self::Replace, Self::SyncDir];
}

/// One of the two files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "there are never more than two files")]
pub enum LogFile {
    /// The log at the snapshot's path.
    Log,
    /// The new file that will replace it.
    Next,
}

/// The result of an [`Effect`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "a host must report one of these")]
pub enum Outcome {
    /// The call succeeded. A write was complete.
    Done,
    /// The call failed, possibly after taking effect.
    Failed,
    /// The disk or the quota is full (ENOSPC, EDQUOT).
    NoSpace,
    /// [`Effect::Check`] found another file, another length, or no file.
    ///
    /// A host should compare the path after a successful sync of the log or its directory, too, and then report this
    /// instead of [`Done`](Self::Done). Otherwise records count as durable in a file that was deleted before the sync.
    Gone,
}
