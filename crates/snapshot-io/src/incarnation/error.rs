//! Errors of a request for an incarnation number.

use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;

/// Why a request for an incarnation number has no result. Later numbers are still higher than all that were returned.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum IncarnationError {
    /// The file is empty, damaged or wrongly edited, so the last number is unknown. It was not changed, and the next
    /// request reads it again.
    #[error(
        "{path} is damaged: replace its content by the line `incarnation N N`, \
         where N is at least the highest incarnation that this node has used"
    )]
    Damaged {
        /// The file of the number.
        path: PathBuf,
    },
    /// The number would exceed [`u64::MAX`]. Nothing was stored for this request.
    #[error("no incarnation is left: the next one would have more than 64 bits")]
    Exhausted,
    /// The lock file was removed, and another snapshotter has opened the snapshot. Nothing was changed.
    #[error("cannot change {path}: another snapshotter holds the lock; stop one of the two")]
    Locked {
        /// The file of the number.
        path: PathBuf,
    },
    /// The snapshot was closed before the request was served. Nothing was changed.
    #[error("no incarnation can be stored: the snapshot is closed")]
    Closed,
    /// The snapshot is [in memory](crate::Snapshotter::in_memory), so any number could repeat.
    #[error("no incarnation can be stored: the snapshot is kept in memory only")]
    InMemory,
    /// The time limit of the wait was reached. The request continues.
    #[error("the time limit was reached before the incarnation was durable")]
    TimedOut,
    /// A call to the operating system failed. The file has the old or the new number, and a new request may succeed.
    #[error("cannot {action} {path}: {error}")]
    Io {
        /// The action, as a verb.
        action: &'static str,
        /// The file of the number.
        path: PathBuf,
        /// The error of the operating system.
        error: Arc<io::Error>,
    },
    /// The thread that stores the number could not start, or the [`Storage`](crate::Storage) has panicked. The file
    /// has the old or the new number, and a new request may succeed.
    #[error("the thread that stores the incarnation has failed: {0}")]
    Thread(Arc<io::Error>),
}

impl IncarnationError {
    pub(super) fn thread(error: io::Error) -> Self {
        Self::Thread(Arc::new(error))
    }
}

impl From<IncarnationError> for io::Error {
    fn from(error: IncarnationError) -> Self {
        let kind = match &error {
            IncarnationError::Damaged { .. } => ErrorKind::InvalidData,
            IncarnationError::Exhausted => ErrorKind::Other,
            IncarnationError::Locked { .. } => ErrorKind::ResourceBusy,
            IncarnationError::Closed => ErrorKind::BrokenPipe,
            IncarnationError::InMemory => ErrorKind::Unsupported,
            IncarnationError::TimedOut => ErrorKind::TimedOut,
            IncarnationError::Io { error, .. } | IncarnationError::Thread(error) => error.kind(),
        };
        Self::new(kind, error)
    }
}
