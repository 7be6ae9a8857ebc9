//! Where the files of a data directory come from: the disk, or a copy such as an archive.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

/// The maximum number of entries of a folder. An agent has a few; the limit bounds the memory.
const MAX_ENTRIES: usize = 1 << 16;

/// A tree of files that can be read.
pub trait Files {
    /// Returns what is at a path, after following links.
    ///
    /// # Errors
    ///
    /// Fails with [`ErrorKind::NotFound`] only if nothing is there, because a missing file is a fact.
    fn kind(&self, path: &Path) -> io::Result<FileKind>;

    /// Returns the paths of at most `max` entries of a folder, in any order.
    ///
    /// # Errors
    ///
    /// Fails with [`ErrorKind::NotFound`] only if there is no such folder.
    fn list(&self, folder: &Path, max: usize) -> io::Result<Vec<PathBuf>>;

    /// Opens a regular file.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be read.
    fn open(&self, path: &Path) -> io::Result<Box<dyn Content>>;

    /// Returns the owner and the mode of what is at a path, or `None` if this tree has no such thing as owners.
    ///
    /// # Errors
    ///
    /// Fails with [`ErrorKind::NotFound`] only if nothing is there.
    fn ownership(&self, _path: &Path) -> io::Result<Option<Ownership>> {
        Ok(None)
    }

    /// Returns whether a path is itself a symbolic link, also one that leads nowhere.
    fn is_link(&self, _path: &Path) -> bool {
        false
    }

    /// Returns whether two paths are known to lead to the same folder. A copy is not the same.
    fn is_same(&self, _one: &Path, _other: &Path) -> bool {
        false
    }
}

/// The owner and the mode of a file on Unix, after following links.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Ownership {
    /// The id of the user.
    pub user: u32,
    /// The id of the group.
    pub group: u32,
    /// The permission bits, such as `0o600`.
    pub mode: u32,
    /// Whether the path itself is a symbolic link.
    pub is_link: bool,
}

/// What a path leads to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FileKind {
    /// A regular file.
    File,
    /// A folder.
    Folder,
    /// A pipe, a socket or a device.
    Special,
}

/// An open file. Several threads can read it at once.
pub trait Content: Sync {
    /// Returns the size in bytes.
    ///
    /// # Errors
    ///
    /// Fails if the system does not report it.
    fn size_bytes(&self) -> io::Result<u64>;

    /// Fills the buffer with the bytes from the offset `at`.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be read, or ends too early.
    fn fill(&self, buffer: &mut [u8], at: u64) -> io::Result<()>;

    /// Returns whether an agent has the lock of the file. A copy has no lock.
    ///
    /// # Errors
    ///
    /// Fails if the system does not report it.
    fn is_locked(&self) -> io::Result<bool> {
        Ok(false)
    }
}

/// The file system of this machine.
#[derive(Clone, Copy, Debug)]
pub struct Disk;

impl Files for Disk {
    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        Ok(match fs::metadata(path)? {
            found if found.is_file() => FileKind::File,
            found if found.is_dir() => FileKind::Folder,
            _ => FileKind::Special,
        })
    }

    fn list(&self, folder: &Path, max: usize) -> io::Result<Vec<PathBuf>> {
        fs::read_dir(folder)?.take(max).map(|entry| Ok(entry?.path())).collect()
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn Content>> {
        Ok(Box::new(File::open(path)?))
    }

    #[cfg(unix)]
    fn ownership(&self, path: &Path) -> io::Result<Option<Ownership>> {
        use std::os::unix::fs::MetadataExt;
        let (found, is_link) = (fs::metadata(path)?, fs::symlink_metadata(path)?.is_symlink());
        Ok(Some(Ownership {
            user: found.uid(),
            group: found.gid(),
            mode: found.mode() & 0o7777,
            is_link,
        }))
    }

    fn is_link(&self, path: &Path) -> bool {
        path.is_symlink()
    }

    fn is_same(&self, one: &Path, other: &Path) -> bool {
        matches!((fs::canonicalize(one), fs::canonicalize(other)), (Ok(one), Ok(other)) if one == other)
    }
}

impl Content for File {
    fn size_bytes(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    #[cfg(unix)]
    fn fill(&self, buffer: &mut [u8], at: u64) -> io::Result<()> {
        std::os::unix::fs::FileExt::read_exact_at(self, buffer, at)
    }

    #[cfg(windows)]
    fn fill(&self, buffer: &mut [u8], at: u64) -> io::Result<()> {
        use std::os::windows::fs::FileExt;
        let mut done = 0;
        while done < buffer.len() {
            match self.seek_read(&mut buffer[done..], at + done as u64)? {
                0 => return Err(ErrorKind::UnexpectedEof.into()),
                len => done += len,
            }
        }
        Ok(())
    }

    /// An agent that starts while this file is open waits for its lock.
    fn is_locked(&self) -> io::Result<bool> {
        match self.try_lock_shared() {
            Ok(()) => Ok(false),
            Err(TryLockError::WouldBlock) => Ok(true),
            // No agent can run on such a file system.
            Err(TryLockError::Error(error)) if error.kind() == ErrorKind::Unsupported => Ok(false),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}

impl Content for &[u8] {
    fn size_bytes(&self) -> io::Result<u64> {
        Ok(self.len() as u64)
    }

    fn fill(&self, buffer: &mut [u8], at: u64) -> io::Result<()> {
        let rest = usize::try_from(at).ok().and_then(|at| self.get(at..));
        io::Read::read_exact(&mut rest.unwrap_or_default(), buffer)
    }
}

/// Returns the content of a file of at most `max_bytes`.
pub(super) fn whole(file: &dyn Content, max_bytes: u64) -> io::Result<Vec<u8>> {
    let len = usize::try_from(size_within(file, max_bytes)?).map_err(io::Error::other)?;
    let mut bytes = vec![0; len];
    file.fill(&mut bytes, 0).map(|()| bytes)
}

/// Returns the size of a file, or an error if it exceeds `max_bytes`, which is a power of two from 1 KiB on.
///
/// Such a file is not known to be damaged, so no plan may move it away.
pub(super) fn size_within(file: &dyn Content, max_bytes: u64) -> io::Result<u64> {
    let size_bytes = file.size_bytes()?;
    if size_bytes <= max_bytes {
        return Ok(size_bytes);
    }
    let (unit, shift) = match max_bytes.ilog2() {
        30.. => ("GiB", 30),
        20.. => ("MiB", 20),
        _ => ("KiB", 10),
    };
    Err(io::Error::other(format!(
        "it has {size_bytes} bytes, and the limit is {} {unit}; if damage has made it so large, move it out of the \
         data directory",
        max_bytes >> shift
    )))
}

/// Returns the sorted paths in a folder, or an error if they are too many.
pub(super) fn sorted_entries(files: &dyn Files, folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = files.list(folder, MAX_ENTRIES + 1)?;
    if paths.len() > MAX_ENTRIES {
        return Err(io::Error::other(format!(
            "it has more than {MAX_ENTRIES} files, which is the limit; move those that are not the agent's out of it"
        )));
    }
    paths.sort_unstable();
    Ok(paths)
}
