//! A simulated file system that distinguishes cached bytes from durable ones.
//!
//! [`SimStorage`] behaves like [`OsStorage`](crate::tools::OsStorage). For every write, owner, mode and name it knows whether
//! a crash could undo it:
//!
//! - [`sync`](crate::StorageFile::sync) makes the bytes, owner and mode of one file durable, but not its name.
//! - [`sync_dir`](crate::Storage::sync_dir) makes the names in one directory durable, but not the contents of the
//!   files.
//!
//! [`SimStorage::crash_images`] returns the possible disks after a power failure, and [`SimStorage::process_crash`] the
//! disk after the process was killed. [`SimStorage::kill_after`] stops a run at any call, and [`SimStorage::fail`] lets
//! calls fail. Calls are numbered from 1 and listed in the [`Journal`]; print it when a test fails. The simulation is
//! deterministic: the same calls give the same numbers and images.
//!
//! # What the simulated disk may do
//!
//! The disk writes blocks of [`BLOCK`] bytes in any order. An *operation* is the part of a write in one block, a change
//! of owner and mode, or a change of a name. A power failure keeps any subset of the unsynced operations, within these
//! limits:
//!
//! - Synced bytes stay, even if a later write changes the same block.
//! - A lost write does not shift later bytes.
//! - A name leads to the old or the new file. A rename may leave both names, but never none.
//!
//! The length of a file may reach the disk before its bytes, see [`Fill`].
//!
//! Permissions are not checked: the simulated process is root with umask 022.

mod calls;
mod crash;
mod disk;
pub mod errno;
mod fault;
mod file;
mod images;
mod inode;
mod journal;
mod stepper;

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

pub use crash::{CrashImage, Fill};
pub use fault::{At, Fault, SyncFailure};
pub use images::{CrashImages, EXHAUSTIVE};
pub use inode::{Attributes, BLOCK};
pub use journal::{Call, Entry, Journal};
pub use stepper::Stepper;

use disk::Disk;
use fault::{Faults, Killed};

/// A simulated file system. Clones share one disk.
///
/// The calls of [`Storage`](crate::Storage) are numbered, listed in the journal and may fail. The methods below act
/// outside the simulated process: they are not counted, and their changes are durable at once. Relative paths start at
/// `/`, which is the only directory at first.
#[derive(Clone, Default)]
pub struct SimStorage {
    world: Arc<Mutex<World>>,
}

#[derive(Default)]
struct World {
    disk: Disk,
    faults: Faults,
    journal: Journal,
}

impl SimStorage {
    /// Creates an empty file system.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates the directory `path` and its parents.
    pub fn create_dir(&self, path: impl AsRef<Path>) {
        self.world.lock().disk.plant_dir(path.as_ref());
    }

    /// Creates a file with these bytes at `path`, with mode 0644 and owner root.
    ///
    /// An existing file is replaced, as by a rename of another program.
    pub fn plant(&self, path: impl AsRef<Path>, bytes: impl Into<Vec<u8>>) {
        self.world.lock().disk.plant(path.as_ref(), bytes.into());
    }

    /// Creates a symbolic link to `target` at `path`.
    pub fn plant_link(&self, target: impl AsRef<Path>, path: impl AsRef<Path>) {
        self.world.lock().disk.plant_link(target.as_ref(), path.as_ref());
    }

    /// Removes the name `path`, as another program would. A missing name is ignored.
    pub fn unplant(&self, path: impl AsRef<Path>) {
        self.world.lock().disk.unplant(path.as_ref());
    }

    /// Changes the bytes of the file at `path` in place, as another program would.
    ///
    /// # Panics
    ///
    /// If there is no file at `path`.
    pub fn edit(&self, path: impl AsRef<Path>, edit: impl FnOnce(&mut Vec<u8>)) {
        self.world.lock().disk.inode_at(path.as_ref()).edit(edit);
    }

    /// Sets the owner and mode of the file at `path`.
    ///
    /// # Panics
    ///
    /// If there is no file at `path`.
    pub fn set_attributes(&self, path: impl AsRef<Path>, attributes: Attributes) {
        self.world.lock().disk.inode_at(path.as_ref()).plant_attributes(attributes);
    }

    /// Limits the total size of all files in bytes; `None` removes the limit.
    ///
    /// A write beyond the limit is partial, and fails with `ENOSPC` if no byte fits.
    pub fn limit_space(&self, bytes: Option<u64>) {
        self.world.lock().disk.limit_space(bytes);
    }

    /// Lets a rename fail if it would replace a file that is open, as Windows does on some file systems.
    pub fn keep_open_files(&self, keep: bool) {
        self.world.lock().disk.keeps_open_files = keep;
    }

    /// Lets the call `at` fail as `fault` describes. If a call has two faults, the first one planned applies.
    pub fn fail(&self, at: At, fault: Fault) {
        self.world.lock().faults.plan(at, fault);
    }

    /// Removes all planned faults. Bytes that a failed sync has lost stay lost.
    pub fn clear_faults(&self) {
        self.world.lock().faults.clear();
    }

    /// Kills the process after the call with number `calls`: all later calls fail without an effect. Continue the test
    /// with one of the crash images.
    ///
    /// [`SimStorage::is_killed`] recognises the error. These calls are neither numbered nor listed in the journal.
    pub fn kill_after(&self, calls: u64) {
        self.world.lock().faults.kill_after(calls);
    }

    /// Returns whether this is the error after [`kill_after`](SimStorage::kill_after).
    #[must_use]
    pub fn is_killed(error: &io::Error) -> bool {
        error.get_ref().is_some_and(<dyn std::error::Error + Send + Sync>::is::<Killed>)
    }

    /// Returns whether the process has made a call after the last one allowed by
    /// [`kill_after`](SimStorage::kill_after). Ignore what it has done since then.
    #[must_use]
    pub fn has_died(&self) -> bool {
        self.world.lock().faults.has_died()
    }

    /// Returns the disk after a crash of the process but not of the system: all written bytes and names, without open
    /// files and locks.
    ///
    /// The new file system still distinguishes durable bytes, and starts a journal without faults. It is independent of
    /// this one.
    #[must_use]
    pub fn process_crash(&self) -> Self {
        self.world.lock().disk.after_process_crash().into()
    }

    /// Returns the file systems that a power failure could leave now, each once.
    ///
    /// With up to [`EXHAUSTIVE`] unsynced operations the images are complete: every subset with every [`Fill`]. They
    /// also include the last unsynced write cut at every byte, combined with every subset of the other operations if
    /// that gives at most some 16,000 images, otherwise with every prefix.
    ///
    /// With more operations, `samples` random images are drawn with `seed`, and duplicates are skipped. The first two
    /// keep everything and nothing. All images are independent of this file system.
    #[must_use]
    pub fn crash_images(&self, seed: u64, samples: usize) -> CrashImages {
        CrashImages::new(self.world.lock().disk.clone(), seed, samples)
    }

    /// Returns a random one of the [crash images](SimStorage::crash_images), however many there are.
    #[must_use]
    pub fn crash_image(&self, seed: u64) -> CrashImage {
        CrashImage::random(self.world.lock().disk.clone(), seed)
    }

    /// Returns the number of operations that a power failure could undo.
    #[must_use]
    pub fn unsynced(&self) -> usize {
        self.world.lock().disk.unsynced().len()
    }

    /// Returns whether a failed sync has left operations that no later sync makes durable. Only the process that got
    /// the error knows.
    #[must_use]
    pub fn is_in_doubt(&self) -> bool {
        self.world.lock().disk.is_in_doubt()
    }

    /// Returns the bytes of the file at `path` as a process reads them, or `None` if there is no file.
    #[must_use]
    pub fn contents(&self, path: impl AsRef<Path>) -> Option<Vec<u8>> {
        self.world.lock().disk.contents(path.as_ref())
    }

    /// Returns the owner and mode of the file at `path`, or `None` if there is no file.
    #[must_use]
    pub fn attributes(&self, path: impl AsRef<Path>) -> Option<Attributes> {
        self.world.lock().disk.attributes(path.as_ref())
    }

    /// Returns the names of all files, sorted.
    #[must_use]
    pub fn paths(&self) -> Vec<PathBuf> {
        self.world.lock().disk.paths()
    }

    /// Returns the number of open files, including locks.
    #[must_use]
    pub fn open_files(&self) -> usize {
        self.world.lock().disk.open_files()
    }

    /// Returns the number of calls so far.
    #[must_use]
    pub fn calls(&self) -> u64 {
        self.world.lock().faults.calls()
    }

    /// Returns the calls so far.
    #[must_use]
    pub fn journal(&self) -> Journal {
        self.world.lock().journal.clone()
    }
}

impl From<Disk> for SimStorage {
    fn from(disk: Disk) -> Self {
        Self { world: Arc::new(Mutex::new(World { disk, ..World::default() })) }
    }
}

impl fmt::Debug for SimStorage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SimStorage")
            .field("calls", &self.calls())
            .field("paths", &self.paths())
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
