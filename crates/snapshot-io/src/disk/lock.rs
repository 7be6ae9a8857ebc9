//! The lock of a snapshot, which is taken again if its file has disappeared.

use std::path::{Path, PathBuf};

use super::beside;
use crate::storage::{Storage, StorageFile};

#[derive(Debug)]
pub(crate) struct Lock {
    file: Option<Box<dyn StorageFile>>,
    /// Whether a missing lock is taken again.
    is_kept: bool,
    /// Whether another snapshotter held the lock at the last attempt that had a result.
    is_taken: bool,
    /// Whether the lock was taken anew, and the writer does not know yet.
    pub(super) has_lapsed: bool,
}

impl Lock {
    pub(crate) const fn new(file: Option<Box<dyn StorageFile>>) -> Self {
        Self { file, is_kept: false, is_taken: false, has_lapsed: false }
    }

    pub(crate) const fn keep(&mut self) {
        self.is_kept = true;
    }

    pub(crate) const fn is_held(&self) -> bool {
        self.file.is_some()
    }

    pub(crate) const fn is_taken(&self) -> bool {
        self.is_taken
    }

    /// Takes the lock again if it is lost.
    ///
    /// Another process can lock the path once the lock file was removed, for example together with its directory. A new
    /// lock file gets the owner and mode of `like`.
    pub(crate) fn renew(&mut self, storage: &dyn Storage, path: &Path, like: &Path, mode: u32) {
        if !self.is_kept {
            return;
        }
        let path = lock_path(path);
        // An error proves nothing: the lock may still be valid.
        if self.file.as_ref().is_some_and(|file| file.is_at(&path).unwrap_or(true)) {
            return;
        }
        let locked = storage.lock(&path, like, mode);
        self.is_taken = locked.as_ref().map_or(self.is_taken, Option::is_none);
        self.file = locked.ok().flatten();
        self.has_lapsed |= self.file.is_some();
    }
}

/// Returns the path of the lock file of a snapshot.
pub(crate) fn lock_path(path: &Path) -> PathBuf {
    beside(path, ".lock")
}
