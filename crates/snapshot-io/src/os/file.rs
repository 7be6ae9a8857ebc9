//! An open file of the operating system.

use std::cmp::Ordering;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::Path;
use std::time::SystemTime;

use super::system::{self, Status};
use crate::storage::{Comparison, StorageFile};
use crate::tools::offline::MAX_INTERRUPTIONS;

/// Number of unsynced bytes after which write-back starts early. While the system writes, it sometimes delays recording
/// threads, so smaller files are left to their sync.
const EARLY: u64 = 20 * 1024 * 1024;

#[derive(Debug)]
pub(super) struct OsFile {
    file: File,
    is_lock: bool,
    /// Number of bytes written since the last sync or the last early write-back.
    waiting: u64,
}

impl OsFile {
    pub(super) const fn new(file: File) -> Self {
        Self { file, is_lock: false, waiting: 0 }
    }

    /// Wraps a file that is locked. Dropping it unlocks the file.
    pub(super) const fn lock(file: File) -> Self {
        Self { file, is_lock: true, waiting: 0 }
    }
}

impl Drop for OsFile {
    fn drop(&mut self) {
        if self.is_lock {
            // Unlocks before closing. A child that the host has just forked shares the lock until it executes its
            // program, and opening the path would fail until then.
            let _ = self.file.unlock();
        }
    }
}

impl StorageFile for OsFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        uninterrupted(|| self.file.read(buffer))
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = uninterrupted(|| self.file.write(bytes))?;
        self.waiting += written as u64;
        if self.waiting >= EARLY {
            // The disk works while more is produced, and the next sync has little left to do. Nothing is durable before
            // that sync, which also reports errors.
            system::start_writing(&self.file, std::mem::take(&mut self.waiting));
        }
        Ok(written)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.waiting = 0;
        // `sync_data` is not enough: the mode and owner of a new file must be durable, too. It would not be faster,
        // since every append changes the length.
        system::sync(&self.file)
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn compare(&self, at: &Path, len: u64) -> io::Result<Comparison> {
        let Some(there) = Status::at(at)? else {
            return Ok(Comparison::Missing);
        };
        if !Status::of(&self.file)?.is_same_file(&there) {
            return Ok(Comparison::Replaced);
        }
        Ok(match there.len().cmp(&len) {
            Ordering::Less => Comparison::Shorter,
            Ordering::Equal => Comparison::Same,
            Ordering::Greater => Comparison::Longer,
        })
    }

    fn modified(&self) -> io::Result<Option<SystemTime>> {
        self.file.metadata()?.modified().map(Some)
    }

    // On Windows, later writes through this handle might no longer set the time.
    #[cfg(unix)]
    fn backdate(&self) -> io::Result<()> {
        let modified = self.file.metadata()?.modified()?;
        // The system rounds down to a time that it can store.
        let earlier = modified.checked_sub(std::time::Duration::from_nanos(1));
        self.file.set_modified(earlier.unwrap_or(modified))
    }

    #[cfg(target_os = "linux")]
    fn is_mount_point(&self, at: &Path) -> bool {
        super::mount::is_mount_point(&self.file, at)
    }

    // Windows cannot truncate through a handle for appending, and NTFS reads zeros beyond the bytes that it has stored.
    #[cfg(unix)]
    fn erase_beyond_end(&mut self) -> io::Result<()> {
        let before = self.file.metadata()?;
        // A truncation zeroes the rest of the last block and frees later ones, even if the length stays.
        if system::kept(self.file.set_len(before.len()))? {
            // No byte has changed. If another user owns the file, the new time only costs a check of its seals.
            let _ = self.file.set_modified(before.modified()?);
        }
        Ok(())
    }
}

/// Repeats a call that a signal interrupted before it had an effect. Fails if this happens every time.
pub(super) fn uninterrupted(mut call: impl FnMut() -> io::Result<usize>) -> io::Result<usize> {
    for _ in 0..MAX_INTERRUPTIONS {
        match call() {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            result => return result,
        }
    }
    call()
}
