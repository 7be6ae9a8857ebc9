//! Carries out effects on a storage. The engine decides what to do.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use snapshot_engine::{Cause, Effect, Health, LogFile, Outcome, Warning};
use snapshot_format::Seal;

use crate::incarnation::Incarnations;
use crate::open::aside::{KeptFiles, UNKNOWN_TEXT, exists};
use crate::storage::{Access, Comparison, Storage, StorageFile};

mod any_file;
mod directory;
mod lock;
mod open_file;
mod own_seals;

pub use any_file::{NotReplaced, replace_file};
use directory::Directory;
pub(crate) use directory::{Companion, Refused, Turn};
pub(crate) use lock::{Lock, lock_path};
pub(crate) use open_file::{Left, OpenFile};
use own_seals::OwnSeals;
pub(crate) use own_seals::is_distinctive;

/// Suffix of a new file until it replaces the old one.
pub(crate) const NEXT: &str = ".rewrite";

/// The files of one snapshot.
#[derive(Debug)]
pub(crate) struct Disk {
    storage: Arc<dyn Storage>,
    path: PathBuf,
    next_path: PathBuf,
    /// The file whose owner and mode new files get.
    model: PathBuf,
    mode: u32,
    log: Option<OpenFile>,
    next: Option<OpenFile>,
    /// The replaced log, kept open until the name of its successor is durable.
    old: Option<OpenFile>,
    /// The replaced log, kept open until all waiters are notified.
    replaced: Option<OpenFile>,
    /// Holds the lock as long as the files are open.
    directory: Directory,
    /// Whether the file at the path must be kept under another name before it is replaced.
    lacks_copy: bool,
    own_seals: OwnSeals,
    last_writer: LastWriter,
    inherited: Inherited,
    incarnations: Incarnations,
}

/// Which snapshotter has written the log last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LastWriter {
    This,
    /// The lock was missing for a time.
    Unknown,
    Another,
}

/// What a log of an earlier run still needs.
#[derive(Clone, Copy, Debug, Default)]
struct Inherited {
    /// A power cut may have left bytes beyond its end. They must be durably erased before the first write.
    needs_erasing: bool,
    /// The earlier run may have ended between its rename and its sync of the directory. Whatever is synced into a file
    /// without a durable name can be lost with that name.
    needs_durable_name: bool,
}

/// The warnings of which the engine does not know.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DiskWarnings {
    is_unlocked: bool,
    compares_lengths: bool,
    obstacle: Option<Obstacle>,
}

/// What prevents a rewrite before its first byte.
#[derive(Clone, Copy, Debug)]
enum Obstacle {
    Superseded,
    MissingCopy,
}

impl DiskWarnings {
    /// Returns whether each attempt to rewrite first reads or copies the whole log.
    pub(crate) const fn has_costly_attempts(self) -> bool {
        self.obstacle.is_some()
    }

    pub(crate) const fn add_to(self, mut health: Health) -> Health {
        if matches!(self.obstacle, Some(Obstacle::Superseded)) {
            health.stale = Some(Cause::Superseded);
        }
        let health = if self.is_unlocked { health.with(Warning::Unlocked) } else { health };
        if self.compares_lengths { health.with(Warning::CheckOff) } else { health }
    }
}

impl Disk {
    /// Creates the disk. `log` is the file at the path, opened for appending, with its length, or `None` if there is
    /// none to append to.
    pub(crate) fn new(
        storage: Arc<dyn Storage>,
        path: PathBuf,
        mode: u32,
        log: Option<(Box<dyn StorageFile>, u64)>,
        lock: Option<Box<dyn StorageFile>>,
    ) -> Self {
        let next_path = beside(&path, NEXT);
        let model = path.clone();
        let log = log.map(|(file, len)| OpenFile::new(file, len));
        let inherited =
            Inherited { needs_erasing: log.is_some(), needs_durable_name: log.is_some() };
        let directory = Directory::new(Lock::new(lock));
        let (next, old, replaced) = (None, None, None);
        Self {
            storage,
            path,
            next_path,
            model,
            mode,
            log,
            next,
            old,
            replaced,
            directory,
            lacks_copy: false,
            own_seals: OwnSeals::default(),
            last_writer: LastWriter::This,
            inherited,
            incarnations: Incarnations::default(),
        }
    }

    /// Sets the last seal of the file from which the state was recovered.
    pub(crate) fn after(self, last_seal: Option<Seal>) -> Self {
        Self { own_seals: OwnSeals::new(last_seal, self.is_locked()), ..self }
    }

    /// Sets whether the file at the path must be kept under another name before it is replaced.
    pub(crate) fn lacking_copy(self, lacks_copy: bool) -> Self {
        Self { lacks_copy, ..self }
    }

    /// Returns the incarnation numbers. From now on, their file is restored before each new log if it is missing.
    pub(crate) fn keep_incarnations(&mut self) -> Incarnations {
        self.incarnations = Incarnations::new(self);
        self.incarnations.clone()
    }

    /// Writes the file of the incarnation again if it was deleted or set back.
    pub(crate) fn restore_incarnation(&self) -> io::Result<()> {
        self.incarnations.restore()
    }

    /// Gives new files the owner and mode of `model`.
    pub(crate) fn like(self, model: PathBuf) -> Self {
        Self { model, ..self }
    }

    /// Sets the path at which new files are written before they replace the old one.
    pub(crate) fn next_at(self, next_path: PathBuf) -> Self {
        Self { next_path, ..self }
    }

    /// Replaces the file at the path by one consisting of `pieces`, atomically and durably. Returns its size in bytes.
    ///
    /// After an error the path has either the complete old file or the complete new one, and no temporary file is left.
    pub(crate) fn replace(
        mut self,
        pieces: impl Iterator<Item = io::Result<Vec<u8>>>,
    ) -> io::Result<u64> {
        self.replace_by(|disk| disk.write_next(pieces))
    }

    /// Does what [`replace`](Self::replace) does, with the bytes that `write` gives to the new file.
    fn replace_by<T>(&mut self, write: impl FnOnce(&mut Self) -> io::Result<T>) -> io::Result<T> {
        let written = self.call(&Effect::Create).and_then(|()| write(self));
        let replaced = written.and_then(|value| self.commit().map(|()| value));
        if replaced.is_err() {
            // The leftover would use space that other programs need.
            let _ = self.call(&Effect::Discard);
        }
        replaced
    }

    /// Moves a file of another program from the path of new files to that of the log, where no file may exist. After an
    /// error it is at its old path.
    pub(crate) fn adopt(mut self, file: Box<dyn StorageFile>) -> io::Result<()> {
        self.next = Some(OpenFile::new(file, 0));
        let adopted = self.commit();
        let is_renamed = self.next.is_none();
        if adopted.is_err() && is_renamed {
            // The new name may not be durable: whatever is written to the file could be lost with the name.
            let _ = self.storage.rename(&self.path, &self.next_path);
        }
        adopted
    }

    fn write_next(&mut self, pieces: impl Iterator<Item = io::Result<Vec<u8>>>) -> io::Result<u64> {
        let mut bytes = 0;
        for piece in pieces {
            let piece = piece?;
            bytes += piece.len() as u64;
            self.call(&Effect::Write(LogFile::Next, piece))?;
        }
        Ok(bytes)
    }

    fn commit(&mut self) -> io::Result<()> {
        Effect::COMMIT.iter().try_for_each(|effect| self.call(effect))
    }

    /// Carries out an effect. The error is present unless the outcome is `Done` or `Gone`.
    pub(crate) fn carry_out(&mut self, effect: &Effect) -> (Outcome, Option<io::Error>) {
        use io::ErrorKind::{QuotaExceeded, StorageFull};
        if *effect == Effect::Check {
            return self.check();
        }
        match self.call(effect) {
            Ok(()) if self.is_gone_after(effect) => (Outcome::Gone, None),
            Ok(()) => (Outcome::Done, None),
            Err(error) if matches!(error.kind(), StorageFull | QuotaExceeded) => {
                (Outcome::NoSpace, Some(error))
            }
            Err(error) => (Outcome::Failed, Some(error)),
        }
    }

    /// Closes the replaced log once all waiters are notified. The system then frees its space, which for a large file
    /// takes up to a third of the time of the rewrite.
    pub(crate) fn close_replaced_log(&mut self) {
        self.replaced = None;
    }

    /// Removes the new file of a rewrite that will not be completed. If that fails, the next rewrite removes it.
    pub(crate) fn abandon_rewrite(&mut self) {
        if self.next.is_some() {
            let _ = self.carry_out(&Effect::Discard);
        }
    }

    /// Removes a log that was just created, so that the next open creates it and its name again.
    pub(crate) fn take_back(&mut self) {
        if self.log.take().is_some() {
            let _ = self.storage.remove(&self.path);
        }
    }

    /// Returns whether the snapshot is locked against other snapshotters.
    pub(crate) const fn is_locked(&self) -> bool {
        self.directory.is_locked()
    }

    /// Returns whether the snapshot is locked, and nothing suggests that another snapshotter has written it.
    pub(crate) fn is_sole_writer(&self) -> bool {
        self.is_locked() && self.last_writer == LastWriter::This
    }

    pub(crate) fn warnings(&self) -> DiskWarnings {
        let compares_lengths = self.log.as_ref().is_some_and(OpenFile::compares_lengths);
        let obstacle = match self.last_writer {
            LastWriter::Another => Some(Obstacle::Superseded),
            _ => self.lacks_copy.then_some(Obstacle::MissingCopy),
        };
        DiskWarnings { is_unlocked: !self.is_locked(), compares_lengths, obstacle }
    }

    /// From now on, takes a missing lock again with each [`Check`](Effect::Check) and each new file.
    pub(crate) fn keep_locked(&mut self) {
        self.directory.keep_locked();
    }

    fn call(&mut self, effect: &Effect) -> io::Result<()> {
        match effect {
            Effect::Check | Effect::Pause => Ok(()),
            Effect::Create => {
                self.refuse_log_of_another()?;
                self.make_missing_copy()?;
                // The directory may be a new one. A snapshot there without its incarnation would repeat numbers.
                self.restore_incarnation()?;
                // It may be left over from an interrupted rewrite. If it cannot be removed, the next call fails.
                let _ = self.storage.remove(&self.next_path);
                let file = self.storage.create(&self.next_path, &self.model, self.mode)?;
                self.next = Some(OpenFile::new(file, 0));
                // The disk may have been read-only until after the attempt to lock.
                if self.is_locked() { Ok(()) } else { self.refuse_log_of_another() }
            }
            Effect::Write(file, bytes) => {
                if *file == LogFile::Log && self.inherited.needs_erasing {
                    self.erase_and_sync_log()?;
                }
                self.own_seals.handle_batch(bytes);
                let open = self.file(*file)?;
                let mut rest = open.write(bytes)?;
                // After a partial write to a new file, writes the rest to learn the reason: a full disk is handled
                // differently from a broken one. The log gets no further bytes.
                if !rest.is_empty() && *file == LogFile::Next {
                    rest = open.write(rest)?;
                }
                if !rest.is_empty() {
                    return Err(partial_write());
                }
                self.confirm_write(*file)
            }
            Effect::Sync(LogFile::Log) => {
                if std::mem::take(&mut self.inherited.needs_durable_name) {
                    self.directory.sync(&self.storage, &self.path)?;
                }
                self.erase_and_sync_log()
            }
            Effect::Sync(LogFile::Next) => self.file(LogFile::Next)?.file.sync(),
            Effect::Replace => {
                self.directory.begin_rename();
                if let Err(error) = self.rename_over_log() {
                    // The rename may have happened, and the new file can be as long as the log.
                    self.log.iter_mut().for_each(OpenFile::require_inode);
                    return Err(error);
                }
                self.next.iter_mut().for_each(OpenFile::renamed);
                self.inherited = Inherited::default();
                self.old = std::mem::replace(&mut self.log, self.next.take());
                Ok(())
            }
            Effect::SyncDir => {
                let synced = self.directory.sync(&self.storage, &self.path);
                self.replaced = self.old.take();
                synced
            }
            Effect::Discard => {
                self.next = None;
                if self.directory.is_taken() {
                    // The file may be the rewrite of the other snapshotter.
                    return Ok(());
                }
                match self.storage.remove(&self.next_path) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
                    _ => Ok(()),
                }
            }
        }
    }

    /// Syncs the log. The first sync of an inherited one also erases what lies beyond its end.
    fn erase_and_sync_log(&mut self) -> io::Result<()> {
        if std::mem::take(&mut self.inherited.needs_erasing) {
            self.file(LogFile::Log)?.file.erase_beyond_end()?;
        }
        self.file(LogFile::Log)?.file.sync()
    }

    /// Makes sure that a write has reached the path, if the log is known only by its length: a copy has that, too.
    fn confirm_write(&mut self, file: LogFile) -> io::Result<()> {
        let Some(log) =
            self.log.as_mut().filter(|log| file == LogFile::Log && log.compares_lengths())
        else {
            return Ok(());
        };
        if log.is_at(&self.storage, &self.path)? { Ok(()) } else { Err(not_ours()) }
    }

    /// Returns whether this effect has synced a log that is no longer at its path. A failed comparison proves nothing.
    fn is_gone_after(&mut self, effect: &Effect) -> bool {
        let Some(log) = &mut self.log else { return false };
        match effect {
            Effect::Sync(LogFile::Log) => {
                matches!(log.is_unchanged(&self.storage, &self.path), Ok(false))
            }
            // Right after our rename, another inode number may be the fault of the file system.
            Effect::SyncDir => matches!(log.file.compare(&self.path, 0), Ok(Comparison::Missing)),
            _ => false,
        }
    }

    fn check(&mut self) -> (Outcome, Option<io::Error>) {
        self.renew_lock();
        let Some(log) = &mut self.log else { return (Outcome::Gone, None) };
        match log.is_unchanged(&self.storage, &self.path) {
            Ok(true) => {
                self.last_writer = LastWriter::This;
                (Outcome::Done, None)
            }
            Ok(false) => (Outcome::Gone, None),
            Err(error) => (Outcome::Failed, Some(error)),
        }
    }

    /// Takes a missing lock. Fails if another snapshotter holds it, or has written while it was missing: a new file would
    /// replace the log of that snapshotter.
    fn refuse_log_of_another(&mut self) -> io::Result<()> {
        let refuse = |why: &str| Err(io::Error::new(io::ErrorKind::ResourceBusy, why));
        self.renew_lock();
        if self.directory.is_taken() {
            return refuse("another snapshotter holds the lock; stop one of the two");
        }
        if self.last_writer != LastWriter::This
            && self.own_seals.are_superseded_at(&self.storage, &self.path)?
        {
            self.last_writer = LastWriter::Another;
            return refuse(
                "the file has newer records from another snapshotter; close it and open it again",
            );
        }
        self.last_writer = LastWriter::This;
        Ok(())
    }

    /// Makes the copy that the disk has refused when the snapshot was opened.
    fn make_missing_copy(&mut self) -> io::Result<()> {
        if self.lacks_copy && exists(&self.storage, &self.path)? {
            KeptFiles::find(&self.storage, &self.path, UNKNOWN_TEXT)?.add(self.mode)?;
        }
        self.lacks_copy = false;
        Ok(())
    }

    fn renew_lock(&mut self) {
        if self.directory.renew_lock(&self.storage, &self.path, self.mode) {
            self.last_writer = LastWriter::Unknown;
        }
    }

    /// Renames the new file over the log.
    ///
    /// Some systems refuse this while the log is open, so the log is then closed and the rename repeated. No record can
    /// be lost meanwhile, because only the caller writes to the log.
    ///
    /// The path always has a complete file, except on NFS and SMB. There a rename over an open file takes two steps, so
    /// a crash between them leaves only the new file, which `open` adopts. The SMB client of older Linux kernels even
    /// deletes the open log, and refuses with `NotFound`. Only the second rename gives the path a file again.
    ///
    /// If the second rename fails, too, the log is opened again and continues. That needs evidence that the path still
    /// has the log: a failed rename may have happened, and the name of the new file is then not durable. Without the
    /// evidence, or if opening fails, the next check finds no log, and a rewrite follows.
    fn rename_over_log(&mut self) -> io::Result<()> {
        let renamed = self.storage.rename(&self.next_path, &self.path);
        let Err(error) = &renamed else { return renamed };
        if self.storage.replaces_open_files() && error.kind() != io::ErrorKind::NotFound {
            return renamed;
        }
        // If this check fails, the rename is still repeated, because the path may have no file.
        let may_have_next = || !matches!(exists(&self.storage, &self.next_path), Ok(false));
        let Some(mut log) = self.log.take_if(|_| may_have_next()) else { return renamed };
        // The failed rename of an earlier rewrite may have replaced the log by a file of the same length.
        log.require_inode();
        let was_at_path = matches!(log.is_at(&self.storage, &self.path), Ok(true));
        let left = log.close();
        let renamed = self.storage.rename(&self.next_path, &self.path);
        if renamed.is_err() && was_at_path && self.is_not_renamed() {
            self.log = OpenFile::reopen(&self.storage, &self.path, left).ok();
        }
        renamed
    }

    /// Returns whether the new file is known to have its temporary name still.
    fn is_not_renamed(&self) -> bool {
        self.storage.open(&self.next_path, Access::Read).is_ok()
    }

    fn file(&mut self, file: LogFile) -> io::Result<&mut OpenFile> {
        let open = match file {
            LogFile::Log => &mut self.log,
            LogFile::Next => &mut self.next,
        };
        open.as_mut().ok_or_else(|| io::Error::other("the file is not open"))
    }
}

/// Returns `path` with a suffix after its name.
pub(crate) fn beside(path: &Path, suffix: &str) -> PathBuf {
    let mut name = OsString::from(path);
    name.push(suffix);
    name.into()
}

/// Returns the directory of a resolved path.
pub(crate) fn parent(path: &Path) -> &Path {
    path.parent().unwrap_or(Path::new("/"))
}

pub(crate) fn partial_write() -> io::Error {
    io::Error::new(io::ErrorKind::WriteZero, "only some of the bytes were written")
}

fn not_ours() -> io::Error {
    io::Error::other("the file at the path is not ours any more")
}
