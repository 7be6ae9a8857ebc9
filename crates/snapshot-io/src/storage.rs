//! The interface to the file system.
//!
//! The crate accesses files only through these calls. Tests can therefore simulate the disk, fail any call, and cut the
//! power between two calls.

use std::fmt::Debug;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

/// The file system calls that a snapshot needs.
///
/// Only [`resolve`](Storage::resolve) follows a symbolic link in the last component of a path; opening one fails. Calls
/// block until the operating system answers. An implementation repeats a read or write that a signal interrupted before
/// any byte was transferred. The caller treats [`io::ErrorKind::Interrupted`] like any other error.
///
/// Report a timeout of the disk with its error number ([`io::Error::from_raw_os_error`]), or with another kind than
/// [`io::ErrorKind::TimedOut`]. Otherwise [`NotDurable::is_timeout`](crate::NotDurable::is_timeout) is true for a
/// request that stays failed. This also holds for the calls of [`StorageFile`].
pub trait Storage: Debug + Send + Sync {
    /// Makes `path` absolute and follows the symbolic links of its directory and of the file itself.
    ///
    /// The directory must exist, but the file may be missing. A dangling link resolves to its target.
    ///
    /// # Errors
    ///
    /// [`io::ErrorKind::InvalidInput`] if `path` cannot name a file (`/`, `..`, the empty path), `ELOOP` if links form
    /// a cycle, otherwise the error for the directory.
    fn resolve(&self, path: &Path) -> io::Result<PathBuf>;

    /// Takes an exclusive lock on the lock file `path` without waiting.
    ///
    /// The file is opened for writing, because NFS requires this for an exclusive lock, or read-only if writing is not
    /// permitted. If it is missing, it is created as by [`create`](Storage::create) with `like` and `mode`. It is never
    /// written, and only the holder of the lock removes it, since a second process could otherwise lock another inode
    /// with the same name. For the same reason, the inode at `path` is checked again once the lock is held.
    ///
    /// Returns `None` if this or another process holds the lock. The lock lasts until the returned file is dropped; the
    /// file has no other use.
    ///
    /// # Errors
    ///
    /// Locking is impossible: no permission, no support by the file system, a link or special file at `path`
    /// ([`io::ErrorKind::InvalidInput`]), or a name that another process keeps replacing. Nothing is locked then, but
    /// an empty lock file may have been created.
    fn lock(&self, path: &Path, like: &Path, mode: u32)
    -> io::Result<Option<Box<dyn StorageFile>>>;

    /// Opens the regular file at `path`, which must exist.
    ///
    /// # Errors
    ///
    /// [`io::ErrorKind::NotFound`], or [`io::ErrorKind::InvalidInput`] with an explanation if `path` is not a regular
    /// file. A FIFO never blocks the call.
    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn StorageFile>>;

    /// Creates an empty file at `path` for appending. It gets the owner and mode of the regular file at `like`, or
    /// `mode` minus the umask if there is none.
    ///
    /// [`OsStorage`](crate::tools::OsStorage) also copies a POSIX access list and, within one directory, extended attributes.
    /// Execute and set-id bits are not copied. Owner, group and mode are copied as far as
    /// permissions and the file system allow; if the group cannot be kept, the new group gets no more access than all
    /// users. Until then, only the owner can open the file. The name is not durable before
    /// [`sync_dir`](Storage::sync_dir).
    ///
    /// # Errors
    ///
    /// [`io::ErrorKind::AlreadyExists`] if the name exists, even as a dangling link. After any other error an empty
    /// file may be left.
    fn create(&self, path: &Path, like: &Path, mode: u32) -> io::Result<Box<dyn StorageFile>>;

    /// `rename(2)`: atomically gives the file at `from` the name `to` and replaces an existing file there.
    ///
    /// # Errors
    ///
    /// After an error `to` is the old file or the new one. It may be missing only after [`io::ErrorKind::NotFound`],
    /// see [`replaces_open_files`](Storage::replaces_open_files).
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Returns whether [`rename`](Storage::rename) can be expected to replace a file that is open.
    ///
    /// If it returns `false`, a caller that has the file at `to` open closes it after any failed rename, and tries
    /// again. The default is `false` only on Windows: some of its file systems, versions before 10, and Wine refuse
    /// such a rename.
    ///
    /// If it returns `true`, the caller does that only after [`io::ErrorKind::NotFound`]. Before a fix of September
    /// 2025, the SMB client of Linux answers a rename over an open file with that error, and deletes the open file.
    /// We have only read this, and have not run SMB.
    fn replaces_open_files(&self) -> bool {
        !cfg!(windows)
    }

    /// `link(2)`: gives the file at `from` a second name.
    ///
    /// # Errors
    ///
    /// [`io::ErrorKind::AlreadyExists`] if `to` exists; it is unchanged.
    fn link(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// `unlink(2)`: removes the name `path`. Open files stay usable.
    ///
    /// # Errors
    ///
    /// [`io::ErrorKind::NotFound`] if it does not exist. Directories are refused.
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// `fsync(2)` on a directory: makes its created, renamed and removed names durable.
    ///
    /// Returns `Ok` if the file system does not support the call (`EINVAL`, `ENOTSUP`).
    ///
    /// # Errors
    ///
    /// Each change of a name since the last success may or may not be durable, and no later call repairs that reliably.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;
}

/// The access with which an existing file is opened.
///
/// Exhaustive: the log is read once and then only appended to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Access {
    /// Reading from the start.
    Read,
    /// Appending at the end that the file has at the time of each write (`O_APPEND`).
    Append,
}

/// An open file.
///
/// Dropping it closes it. Errors of `close(2)` are ignored: callers that need durable bytes call
/// [`sync`](StorageFile::sync).
pub trait StorageFile: Debug + Send {
    /// `read(2)`: fills the start of `buffer` and returns the number of bytes; 0 means the end of the file.
    ///
    /// # Errors
    ///
    /// The error of the operating system; `EBADF` if the file was not opened for reading.
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize>;

    /// `write(2)`, called once: appends the start of `bytes` and returns the number of bytes written.
    ///
    /// # Errors
    ///
    /// The file may contain some of the bytes despite the error.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize>;

    /// `fsync(2)`: makes contents, length, owner and mode durable, but not the name.
    ///
    /// # Errors
    ///
    /// Any byte since the last success may be lost, even if it can still be read. A later success does not cover those
    /// bytes.
    fn sync(&mut self) -> io::Result<()>;

    /// `fstat(2)`: returns the length in bytes.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    fn size(&self) -> io::Result<u64>;

    /// Checks whether `at` still names this file and whether it has `len` bytes. Links are not followed.
    ///
    /// # Errors
    ///
    /// The error for the name. A missing file is not an error.
    fn compare(&self, at: &Path, len: u64) -> io::Result<Comparison>;

    /// Checks whether `at` still names this file, whatever its length.
    ///
    /// The default asks [`compare`](StorageFile::compare).
    ///
    /// # Errors
    ///
    /// As [`compare`](StorageFile::compare).
    fn is_at(&self, at: &Path) -> io::Result<bool> {
        Ok(!matches!(self.compare(at, 0)?, Comparison::Missing | Comparison::Replaced))
    }

    /// Returns the time of the last write to the file by any program, which is compared with that of our own last write.
    ///
    /// The default returns `None`: the time is unknown, and writes that keep the length go unnoticed.
    ///
    /// # Errors
    ///
    /// The error of the operating system.
    fn modified(&self) -> io::Result<Option<SystemTime>> {
        Ok(None)
    }

    /// Sets the time of the last write back by the smallest step that the file system stores.
    ///
    /// The clock of a file system advances in ticks of up to seconds. After this call, even a write within the same tick
    /// changes [`modified`](StorageFile::modified). The default does nothing.
    ///
    /// # Errors
    ///
    /// The error of the operating system, for example if another user owns the file.
    fn backdate(&self) -> io::Result<()> {
        Ok(())
    }

    /// Returns whether this file, which was opened at `at`, is itself a mount point.
    ///
    /// The default returns `false`, which also stands for a system that cannot tell.
    fn is_mount_point(&self, _at: &Path) -> bool {
        false
    }

    /// Erases what the disk has beyond the end of this file, which was opened for appending. A [`sync`](StorageFile::sync)
    /// follows.
    ///
    /// A power cut can keep the bytes of an append without the new length, and the next one the length of another append
    /// without its bytes. The first bytes would then become part of the file. The default does nothing.
    ///
    /// # Errors
    ///
    /// As [`sync`](StorageFile::sync).
    fn erase_beyond_end(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The result of [`StorageFile::compare`].
///
/// Exhaustive: it covers every combination of name, inode and length.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Comparison {
    /// This file, with the expected length.
    Same,
    /// There is no file.
    Missing,
    /// Another file, or not a regular file.
    Replaced,
    /// This file, but shorter: another program has truncated it.
    Shorter,
    /// This file, but longer: another program has appended to it.
    Longer,
}

impl<S: Storage + ?Sized> Storage for Arc<S> {
    fn resolve(&self, path: &Path) -> io::Result<PathBuf> {
        (**self).resolve(path)
    }

    fn lock(
        &self,
        path: &Path,
        like: &Path,
        mode: u32,
    ) -> io::Result<Option<Box<dyn StorageFile>>> {
        (**self).lock(path, like, mode)
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn StorageFile>> {
        (**self).open(path, access)
    }

    fn create(&self, path: &Path, like: &Path, mode: u32) -> io::Result<Box<dyn StorageFile>> {
        (**self).create(path, like, mode)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        (**self).rename(from, to)
    }

    fn replaces_open_files(&self) -> bool {
        (**self).replaces_open_files()
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        (**self).link(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        (**self).remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        (**self).sync_dir(dir)
    }
}

/// Reads from a file of a storage.
pub(crate) struct Reader(pub(crate) Box<dyn StorageFile>);

impl Read for Reader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }
}

/// Returns the error for opening something other than a regular file; `what` is a noun with its article.
pub(crate) fn not_regular(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, format!("this is {what}, not a regular file"))
}

/// Returns the error for a path that cannot name a file.
pub(crate) fn names_no_file() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, "the path names no file")
}
