//! Errors of opening a snapshot and of waiting for it.
//!
//! Each message contains that of the operating system, so the chain of causes continues with the cause of *that* error.
//! thiserror, which derives all other errors, can only return the field itself or nothing.

use std::error::Error;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use snapshot_format::formatting::{pad, pad_with};

use crate::TooLarge;
use crate::disk::NEXT;

/// Why a snapshot could not be opened. Nothing was changed unless the variant says otherwise.
#[derive(Debug)]
#[non_exhaustive]
pub enum OpenError {
    /// Another process, or another part of this one, has the snapshot open.
    ///
    /// The lock is on the file `PATH.lock`, and can outlast a killed agent: a child that was forked without `exec`
    /// keeps it, and so can a lost machine on NFS, which we have not run. Delete that file only if the other agent is
    /// surely gone.
    Locked {
        /// The snapshot.
        path: PathBuf,
    },
    /// No line of the file is a record. It may be another document and was not changed.
    NotASnapshot {
        /// The file.
        path: PathBuf,
    },
    /// The file belongs to another cluster. [`OnForeignCluster`](crate::OnForeignCluster) has the other choices.
    ForeignCluster {
        /// The file.
        path: PathBuf,
        /// The cluster that the file names.
        found: String,
        /// The cluster that the host belongs to.
        expected: String,
    },
    /// The file belongs to another node and names its cluster, but the host names no cluster. The disk may be a copy from
    /// another cluster. [`OnForeignCluster`](crate::OnForeignCluster) has the other choices.
    OtherOwner {
        /// The file.
        path: PathBuf,
        /// The cluster that the file names.
        cluster: String,
        /// The node that the file names.
        owner: String,
    },
    /// The file is itself a mount point, as in a container that mounts only this file. No rewrite could replace it, and
    /// the files beside it would be lost with the container. Mount its directory instead.
    MountPoint {
        /// The file.
        path: PathBuf,
    },
    /// The name of the file leaves no room for the suffix `.rewrite`, so no rewrite could succeed.
    NameTooLong {
        /// The file.
        path: PathBuf,
    },
    /// The file is past the [`size_limit`](crate::Options::size_limit). It opens with a higher one.
    TooLarge {
        /// The snapshot, or the file of an interrupted compaction if the snapshot is missing.
        path: PathBuf,
        /// The limit that it exceeds.
        limit: TooLarge,
    },
    /// A call to the operating system failed.
    ///
    /// If a file was to be kept aside or an orphan adopted, it may already have its new name.
    Io {
        /// The action, as a verb.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
}

impl fmt::Display for OpenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        pad_with(f, |f| match self {
            Self::Locked { path } => {
                write!(f, "{} is in use: another snapshotter holds its lock", path.display())
            }
            Self::NotASnapshot { path } => {
                write!(f, "{} is no snapshot: none of its lines is a record", path.display())
            }
            Self::ForeignCluster { path, found, expected } => write!(
                f,
                "{} belongs to cluster {found:?}, not to {expected:?}: correct the name, or set `on_foreign_cluster` to \
                 `Adopt` if the cluster was renamed, or to `SetAside` to start without the file",
                path.display()
            ),
            Self::OtherOwner { path, cluster, owner } => write!(
                f,
                "{} belongs to the node {owner:?} of cluster {cluster:?}: name that cluster with `in_cluster` if this node \
                 is a member of it, or else move the file away",
                path.display()
            ),
            Self::MountPoint { path } => write!(
                f,
                "{} is a mount point, which cannot be replaced: mount its directory instead",
                path.display()
            ),
            Self::NameTooLong { path } => write!(
                f,
                "the name of {} leaves no room for the suffix `{NEXT}`: give the file a shorter name",
                path.display()
            ),
            Self::TooLarge { path, limit } => write!(
                f,
                "cannot open {}: {limit}; raise the option `size_limit`, or shrink the file with \
                 `serfsnap compact --no-size-limit` or `serfsnap prune --no-size-limit`",
                path.display()
            ),
            Self::Io { action, path, source } => {
                write!(f, "cannot {action} {}: {source}", path.display())
            }
        })
    }
}

impl Error for OpenError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        let Self::Io { source, .. } = self else { return None };
        source.source()
    }
}

/// Keeps the error inside, where `downcast` finds it. The kind is that of the operating system's error, `ResourceBusy`
/// for a locked snapshot, `InvalidData` for a file that was refused, and `InvalidInput` for a path that was refused.
impl From<OpenError> for io::Error {
    fn from(error: OpenError) -> Self {
        let kind = match &error {
            OpenError::Locked { .. } => io::ErrorKind::ResourceBusy,
            OpenError::NotASnapshot { .. }
            | OpenError::ForeignCluster { .. }
            | OpenError::OtherOwner { .. }
            | OpenError::TooLarge { .. } => io::ErrorKind::InvalidData,
            OpenError::MountPoint { .. } | OpenError::NameTooLong { .. } => {
                io::ErrorKind::InvalidInput
            }
            OpenError::Io { source, .. } => source.kind(),
        };
        Self::new(kind, error)
    }
}

/// Describes the failure of an action on a file.
pub(crate) fn failed(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> OpenError {
    let path = path.to_owned();
    move |source| OpenError::Io { action, path, source }
}

/// Something is not known to be durable: an attempt failed, or none ended in time.
///
/// Unless [`is_timeout`](Self::is_timeout) is true, the request stays failed. The log keeps retrying, so make a new
/// request, which may succeed.
#[derive(Clone, Debug)]
pub struct NotDurable {
    /// The error of the operating system, or [`io::ErrorKind::TimedOut`] if the time limit was reached.
    pub source: Arc<io::Error>,
}

impl fmt::Display for NotDurable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        pad(f, format_args!("not durable: {}", self.source))
    }
}

impl Error for NotDurable {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.source.source()
    }
}

/// Keeps the error inside, where `downcast` finds it. The kind is that of its [`source`](NotDurable::source).
impl From<NotDurable> for io::Error {
    fn from(error: NotDurable) -> Self {
        Self::new(error.source.kind(), error)
    }
}

impl NotDurable {
    pub(crate) fn new(kind: io::ErrorKind, why: &'static str) -> Self {
        Self::because(io::Error::new(kind, why))
    }

    pub(crate) fn because(error: io::Error) -> Self {
        Self { source: Arc::new(error) }
    }

    /// Returns whether the time limit was reached before any attempt ended. Nothing has failed in that case.
    ///
    /// A timeout of the disk, such as `ETIMEDOUT` of a network file system, is a failed attempt, and gives `false`.
    /// Only its error number shows that it is from the disk. So if your own [`Storage`](crate::Storage) returns
    /// [`io::ErrorKind::TimedOut`] without a number, this returns `true`, although the request stays failed.
    #[must_use]
    pub fn is_timeout(&self) -> bool {
        // If the copy of a kept file has failed, an `OpenError` wraps the error of the disk.
        let is_of_disk = self.source.raw_os_error().is_some()
            || matches!(self.source.get_ref(), Some(inner) if inner.is::<OpenError>());
        self.source.kind() == io::ErrorKind::TimedOut && !is_of_disk
    }
}
