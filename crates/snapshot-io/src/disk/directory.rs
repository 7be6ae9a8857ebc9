//! What the writer of a snapshot shares with the thread that replaces a file beside it: the lock, and the syncs of the
//! directory.
//!
//! A failed sync of a directory can lose the renames of both threads, but only the calling thread gets the error. So
//! the other file is replaced under a mutex that the writer needs for its own sync, and a failure is passed on to it.

use std::io;
use std::iter;
use std::path::{Path, PathBuf};
use std::sync::Arc;

// Not the types of the model checker: its tests have only the writer, and would explore each use of the mutex.
use parking_lot::{Mutex, MutexGuard};

use super::{Disk, Lock, NEXT, beside, parent};
use crate::storage::{Access, Storage, StorageFile};

/// The writer's access to the directory of a snapshot. Dropping it waits for the current [`Turn`], and then releases
/// the lock.
#[derive(Debug)]
pub(super) struct Directory {
    shared: Arc<Mutex<Shared>>,
    /// Copies of the state of the lock, which can be read without waiting for a turn.
    is_locked: bool,
    is_taken: bool,
}

#[derive(Debug)]
struct Shared {
    /// `None` once the snapshot is closed.
    lock: Option<Lock>,
    /// Whether a sync of the directory for the other file has failed since the writer's last rename.
    has_failed: bool,
}

/// A small file beside a snapshot, which is used only while the snapshot is open.
#[derive(Debug)]
pub(crate) struct Companion {
    storage: Arc<dyn Storage>,
    path: PathBuf,
    snapshot: PathBuf,
    mode: u32,
    shared: Arc<Mutex<Shared>>,
}

/// Exclusive access to a [`Companion`]. The snapshot keeps its lock until this is dropped.
#[derive(Debug)]
pub(crate) struct Turn<'a> {
    file: &'a Companion,
    shared: MutexGuard<'a, Shared>,
}

/// Why a [`Companion`] must not be used.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Refused {
    Closed,
    /// The lock file was removed, and another snapshotter has locked a new one.
    Locked,
}

impl Directory {
    pub(super) fn new(lock: Lock) -> Self {
        let is_locked = lock.is_held();
        let shared = Shared { lock: Some(lock), has_failed: false };
        Self { shared: Arc::new(Mutex::new(shared)), is_locked, is_taken: false }
    }

    /// From now on, a lost lock is taken again.
    pub(super) fn keep_locked(&mut self) {
        if let Some(lock) = &mut self.shared.lock().lock {
            lock.keep();
        }
    }

    /// Takes the lock of the snapshot at `path` again if it is lost. Returns whether any thread has taken it anew since the
    /// last call.
    pub(super) fn renew_lock(&mut self, storage: &dyn Storage, path: &Path, mode: u32) -> bool {
        let Some(lock) = &mut self.shared.lock().lock else { return false };
        lock.renew(storage, path, path, mode);
        (self.is_locked, self.is_taken) = (lock.is_held(), lock.is_taken());
        std::mem::take(&mut lock.has_lapsed)
    }

    /// Notes that a rename follows, which earlier failures cannot have lost.
    pub(super) fn begin_rename(&self) {
        self.shared.lock().has_failed = false;
    }

    /// Makes the rename to `path` durable.
    pub(super) fn sync(&self, storage: &dyn Storage, path: &Path) -> io::Result<()> {
        let shared = self.shared.lock();
        if shared.has_failed {
            return Err(io::Error::other("a sync of the directory has failed for another file"));
        }
        storage.sync_dir(parent(path))
    }

    pub(super) const fn is_locked(&self) -> bool {
        self.is_locked
    }

    /// Returns whether another snapshotter held the lock when it was last renewed.
    pub(super) const fn is_taken(&self) -> bool {
        self.is_taken
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        self.shared.lock().lock = None;
    }
}

impl Companion {
    /// Creates the access to the file whose name is that of the snapshot of `disk` with `suffix`.
    pub(crate) fn new(disk: &Disk, suffix: &str) -> Self {
        let path = beside(&disk.path, suffix);
        let (storage, shared) = (Arc::clone(&disk.storage), Arc::clone(&disk.directory.shared));
        Self { storage, path, snapshot: disk.path.clone(), mode: disk.mode, shared }
    }

    /// Returns exclusive access to the file. Blocks while the writer thread syncs the directory or renews the lock file.
    ///
    /// Fails if the snapshot is closed, or if another snapshotter has locked it. If the lock file cannot be locked for
    /// another reason, access is granted, because the writer then also works without the lock.
    pub(crate) fn turn(&self) -> Result<Turn<'_>, Refused> {
        let mut shared = self.shared.lock();
        let lock = shared.lock.as_mut().ok_or(Refused::Closed)?;
        lock.renew(&self.storage, &self.snapshot, &self.snapshot, self.mode);
        if lock.is_taken() {
            return Err(Refused::Locked);
        }
        Ok(Turn { file: self, shared })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

impl Turn<'_> {
    pub(crate) fn open(&self) -> io::Result<Box<dyn StorageFile>> {
        self.file.storage.open(&self.file.path, Access::Read)
    }

    /// Opens the new file of a replacement that a crash has interrupted.
    pub(crate) fn open_leftover(&self) -> io::Result<Box<dyn StorageFile>> {
        self.file.storage.open(&beside(&self.file.path, NEXT), Access::Read)
    }

    /// Replaces the file as [`Disk::replace`] does. It gets the owner and mode of the snapshot.
    pub(crate) fn replace(&mut self, bytes: Vec<u8>) -> io::Result<()> {
        let Companion { storage, path, snapshot, mode, .. } = self.file;
        let disk = Disk::new(Arc::clone(storage), path.clone(), *mode, None, None);
        let mut disk = disk.like(snapshot.clone());
        let replaced = disk.replace_by(|disk| disk.write_next(iter::once(Ok(bytes))));
        // After the rename, only the sync of the directory can fail. No earlier failure concerns the writer.
        let is_renamed = disk.log.is_some();
        self.shared.has_failed |= replaced.is_err() && is_renamed;
        replaced.map(drop)
    }
}
