//! The lock file, which keeps a second snapshotter from the same path.

use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::path::Path;

use super::system::{self, Status};

/// Maximum number of attempts to lock. A failed `open` removes the lock file that it has created, and another program
/// may clean up, but each does so once. A name that changes more often is being replaced on purpose.
pub(super) const MAX_LOCK_ATTEMPTS: usize = 16;

/// Locks the file that `open` opens or creates at `path`, and checks that the name still leads to it.
///
/// Another process may replace the file between opening and locking. Without the check, both processes would hold a
/// lock, on different inodes, and both would write.
pub(super) fn lock_current(
    path: &Path,
    mut open: impl FnMut() -> io::Result<File>,
) -> io::Result<Option<File>> {
    for _ in 0..MAX_LOCK_ATTEMPTS {
        let file = match open() {
            Ok(file) => file,
            // Another process has created it since we looked.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => continue,
            Err(error) => return Err(error),
        };
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
        }
        let here = Status::of(&file)?;
        if Status::at(path)?.is_some_and(|there| here.is_same_file(&there)) {
            return Ok(Some(file));
        }
    }
    Err(io::Error::other("another process keeps replacing the lock file"))
}

/// Opens the lock file, or creates it like `like`.
///
/// NFS grants an exclusive lock only on a file that is open for writing. Local file systems do not require that, so a
/// file that may only be read is locked, too.
pub(super) fn open_or_create(path: &Path, like: &Path, mode: u32) -> io::Result<File> {
    match system::open_regular(path, OpenOptions::new().read(true).write(true)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            system::create_like(path, OpenOptions::new().read(true).write(true), like, mode)
        }
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem
            ) =>
        {
            system::open_regular(path, OpenOptions::new().read(true))
        }
        result => result,
    }
}
