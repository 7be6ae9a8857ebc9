//! A snapshot that one tool has locked, to read, back up, replace or continue it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use snapshot_engine::{Document, DocumentReader, Report};
use snapshot_format::seal_batch;

use crate::disk::{Disk, Left, Lock, OpenFile, beside, partial_write};
use crate::open::aside::{exists, keep_aside};
use crate::open::{lock, resolve};
use crate::os::OsStorage;
use crate::storage::{Access, Reader, Storage};
use crate::tools::offline::read_document;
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
    /// How the last write left the file, if lines may be appended to it.
    left: Option<Left>,
}

/// The mode of a new file if there is no file to copy it from.
const MODE: u32 = 0o644;
/// Suffix of a new file that replaces none. After a crash, `open` would adopt one with the usual suffix.
const FIRST: &str = ".new.rewrite";
/// The length in bytes at which a batch is sealed. Damage costs the trust in a whole batch.
const BATCH_BYTES: usize = 64 * 1024;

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
        let path = resolve(&storage, path.as_ref())?;
        let lock = Lock::new(lock(&storage, &path, &path, MODE)?);
        Ok(Self { storage, model: path.clone(), path, lock, left: None })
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
        let path = resolve(&storage, path.as_ref())?;
        let exists = storage.open(&path, Access::Read).is_ok();
        let model = if exists { path.clone() } else { model.as_ref().to_owned() };
        let lock = Lock::new(lock(&storage, &path, &model, MODE)?);
        Ok(Self { storage, path, model, lock, left: None })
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
    /// Until the file is [replaced](Self::replace), a hard link also gets all that is appended to the file.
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
        self.replace_batches(document.batches(time::wall()))
    }

    /// Replaces the file by a document and further lines, which need not be in memory together. More lines can then be
    /// [appended](Self::append). Returns the size in bytes.
    ///
    /// Each item has whole lines with their newlines, and at most 128 KiB. They are sealed, but not checked.
    ///
    /// # Errors
    /// As [`replace`](Self::replace).
    pub fn rewrite(
        &mut self,
        document: &Document,
        lines: impl IntoIterator<Item = Vec<u8>>,
    ) -> io::Result<u64> {
        self.left = None;
        let bytes = self.replace_batches(document.batches(time::wall()).chain(sealed(lines)))?;
        let file = self.storage.open(&self.path, Access::Read)?;
        self.left = Some(OpenFile::new(file, bytes).close());
        Ok(bytes)
    }

    /// Durably appends lines as for [`rewrite`](Self::rewrite), if the file [is unchanged](Self::is_unchanged). Returns
    /// whether it is. The file is open only during the call, so that tools do not take the caller for an agent.
    ///
    /// # Errors
    /// The error of the operating system. The file may then have a torn tail, and nothing is appended before the next
    /// rewrite.
    pub fn append(&mut self, lines: impl IntoIterator<Item = Vec<u8>>) -> io::Result<bool> {
        let Some(mut log) = self.reopen(Access::Append)? else { return Ok(false) };
        for batch in sealed(lines) {
            if !log.write(&batch)?.is_empty() {
                return Err(partial_write());
            }
        }
        log.file.sync()?;
        self.left = Some(log.close());
        Ok(true)
    }

    /// Returns whether the path has the file as the last [`rewrite`](Self::rewrite) or [`append`](Self::append) left it.
    ///
    /// # Errors
    /// The error of the operating system. Nothing is then appended before the next rewrite.
    pub fn is_unchanged(&mut self) -> io::Result<bool> {
        self.left = self.reopen(Access::Read)?.map(OpenFile::close);
        Ok(self.left.is_some())
    }

    /// Opens the file if it is unchanged. It counts as changed until the caller has set `left` again.
    fn reopen(&mut self, access: Access) -> io::Result<Option<OpenFile>> {
        let Some(left) = self.left.take() else { return Ok(None) };
        let mut file = match self.storage.open(&self.path, access) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => OpenFile::resume(opened?, left),
        };
        Ok(file.is_unchanged(&self.storage, &self.path)?.then_some(file))
    }

    fn replace_batches(&self, batches: impl Iterator<Item = Vec<u8>>) -> io::Result<u64> {
        let disk = Disk::new(Arc::clone(&self.storage), self.path.clone(), MODE, None, None);
        let is_new = matches!(exists(&self.storage, &self.path), Ok(false));
        let disk = if is_new { disk.next_at(beside(&self.path, FIRST)) } else { disk };
        disk.like(self.model.clone()).replace(batches.map(Ok))
    }
}

/// Returns the lines in sealed batches.
fn sealed(lines: impl IntoIterator<Item = Vec<u8>>) -> impl Iterator<Item = Vec<u8>> {
    let (mut lines, wall) = (lines.into_iter().fuse(), time::wall());
    std::iter::from_fn(move || {
        let mut batch = lines.next()?;
        while batch.len() < BATCH_BYTES
            && let Some(more) = lines.next()
        {
            batch.extend(more);
        }
        Some(seal_batch(batch, wall))
    })
}
