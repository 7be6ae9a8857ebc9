//! A snapshot that one tool has locked, to read, back up or replace it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use snapshot_engine::{Document, DocumentReader, Report};

use crate::disk::{Disk, Lock};
use crate::offline::read_document;
use crate::open::{Reader, failed, keep_aside, lock};
use crate::os::OsStorage;
use crate::storage::{Access, Storage};
use crate::{OpenError, time};

/// A snapshot that is locked for offline work, so that no snapshotter can open it.
///
/// Serf, Consul and Nomad take no lock: the caller must make sure that their agent is stopped.
#[derive(Debug)]
pub struct Exclusive {
    storage: Arc<dyn Storage>,
    path: PathBuf,
    /// The file whose owner and mode a new file gets.
    model: PathBuf,
    lock: Lock,
}

/// The mode of a new file if there is no file to copy it from.
const MODE: u32 = 0o644;

impl Exclusive {
    /// Locks the snapshot at `path`, which is resolved first.
    ///
    /// # Errors
    /// [`OpenError::Locked`] if a snapshotter holds the lock, [`OpenError::Io`] if the path cannot be resolved.
    pub fn lock(path: impl AsRef<Path>) -> Result<Self, OpenError> {
        Self::lock_on(OsStorage, path)
    }

    /// Does what [`lock`](Self::lock) does on another file system, for tests.
    ///
    /// # Errors
    /// As [`lock`](Self::lock).
    pub fn lock_on(
        storage: impl Storage + 'static,
        path: impl AsRef<Path>,
    ) -> Result<Self, OpenError> {
        let storage: Arc<dyn Storage> = Arc::new(storage);
        let path = path.as_ref();
        let path = storage.resolve(path).map_err(failed("find", path))?;
        let lock = Lock::new(lock(&storage, &path, &path, MODE)?);
        Ok(Self { storage, model: path.clone(), path, lock })
    }

    /// Locks a snapshot that may not exist yet. A new snapshot and its lock get the owner and mode of the file `model`,
    /// so that the owner of that file can continue with them.
    ///
    /// # Errors
    /// As [`lock`](Self::lock).
    pub fn lock_like(path: impl AsRef<Path>, model: impl AsRef<Path>) -> Result<Self, OpenError> {
        Self::lock_like_on(OsStorage, path, model)
    }

    /// Does what [`lock_like`](Self::lock_like) does on another file system, for tests.
    ///
    /// # Errors
    /// As [`lock`](Self::lock).
    pub fn lock_like_on(
        storage: impl Storage + 'static,
        path: impl AsRef<Path>,
        model: impl AsRef<Path>,
    ) -> Result<Self, OpenError> {
        let storage: Arc<dyn Storage> = Arc::new(storage);
        let path = path.as_ref();
        let path = storage.resolve(path).map_err(failed("find", path))?;
        let exists = storage.open(&path, Access::Read).is_ok();
        let model = if exists { path.clone() } else { model.as_ref().to_owned() };
        let lock = Lock::new(lock(&storage, &path, &model, MODE)?);
        Ok(Self { storage, path, model, lock })
    }

    /// Returns whether the path is locked. Without a lock, other snapshotters are not noticed.
    #[must_use]
    pub fn is_locked(&self) -> bool {
        self.lock.is_held()
    }

    /// Takes the lock again if it is missing, for example because the directory was removed and created again.
    ///
    /// A program that keeps the snapshot for long calls this regularly. [`is_locked`](Self::is_locked) has the result.
    pub fn renew_lock(&mut self) {
        self.lock.keep();
        self.lock.renew(&self.storage, &self.path, &self.model, MODE);
    }

    /// Returns the resolved path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Reads the file with both settings of `rejoin_after_leave`.
    ///
    /// # Errors
    /// The error of the operating system.
    pub fn read(&self, reader: DocumentReader) -> io::Result<(Document, Report)> {
        read_document(Reader(self.storage.open(&self.path, Access::Read)?), reader)
    }

    /// Durably gives the file a second name: `path` with `suffix`, and a number if that name exists. This is a hard
    /// link, which works on a full disk, or a copy if links are not supported.
    ///
    /// # Errors
    /// [`OpenError::Io`]; the file itself is unchanged.
    pub fn back_up(&self, suffix: &str) -> Result<PathBuf, OpenError> {
        keep_aside(&self.storage, &self.path, suffix, MODE)
    }

    /// Replaces the file by a document, atomically and durably. It keeps the old owner and mode. Returns the size in
    /// bytes.
    ///
    /// # Errors
    /// The error of the operating system. The path then has the old file or, if only the last step failed, the new one
    /// with a name that may not be durable. The temporary file is removed.
    pub fn replace(&self, document: &Document) -> io::Result<u64> {
        let disk = Disk::new(Arc::clone(&self.storage), self.path.clone(), MODE, None, None);
        disk.like(self.model.clone()).replace(document.batches(time::wall()).map(Ok))
    }
}
