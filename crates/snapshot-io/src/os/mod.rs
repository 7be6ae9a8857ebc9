//! The file system of the operating system: what all systems have in common.
//!
//! The module `system` has the rest: there is one file for each kind of system, with the same functions.

#[cfg(unix)]
mod attributes;
mod file;
mod lock;
#[cfg(target_os = "linux")]
mod mount;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod system;

use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use file::OsFile;

use crate::storage::{Access, Storage, StorageFile, names_no_file};

/// Maximum number of links in a path, as in Linux.
const MAX_LINKS: usize = 40;

/// The number and the length of the pauses for another program's lease, a second in all. A file server gives its lease up
/// within milliseconds, and the kernel would wait 45 s for one that hangs.
const LEASE_PAUSES: usize = 100;
const LEASE_PAUSE: Duration = Duration::from_millis(10);

/// The file system of the operating system.
#[derive(Clone, Copy, Debug, Default)]
pub struct OsStorage;

impl Storage for OsStorage {
    fn resolve(&self, path: &Path) -> io::Result<PathBuf> {
        let mut path = path.to_path_buf();
        for _ in 0..=MAX_LINKS {
            let name = path.file_name().ok_or_else(names_no_file)?;
            let dir = match path.parent() {
                Some(dir) if !dir.as_os_str().is_empty() => system::canonicalize(dir)?,
                _ => system::canonicalize(Path::new("."))?,
            };
            let resolved = dir.join(name);
            match fs::symlink_metadata(&resolved) {
                Ok(there) if there.is_symlink() => path = dir.join(fs::read_link(&resolved)?),
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => return Ok(resolved),
            }
        }
        Err(io::Error::from_raw_os_error(system::TOO_MANY_LINKS))
    }

    fn lock(
        &self,
        path: &Path,
        like: &Path,
        mode: u32,
    ) -> io::Result<Option<Box<dyn StorageFile>>> {
        let file = lock::lock_current(path, || lock::open_or_create(path, like, mode))?;
        Ok(file.map(|file| Box::new(OsFile::lock(file)) as Box<dyn StorageFile>))
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn StorageFile>> {
        let mut options = OpenOptions::new();
        match access {
            Access::Read => options.read(true),
            Access::Append => options.append(true),
        };
        Ok(Box::new(OsFile::new(open_after_lease(path, &mut options)?)))
    }

    fn create(&self, path: &Path, like: &Path, mode: u32) -> io::Result<Box<dyn StorageFile>> {
        let file = system::create_like(path, OpenOptions::new().append(true), like, mode)?;
        Ok(Box::new(OsFile::new(file)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::hard_link(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        system::sync_dir(dir)
    }
}

/// Opens a file once another program has given up its lease, which `open(2)` with `O_NONBLOCK` only requests.
///
/// The lock file is opened without this wait, because the writer tries to take a missing lock before each write.
fn open_after_lease(path: &Path, options: &mut OpenOptions) -> io::Result<fs::File> {
    for _ in 0..LEASE_PAUSES {
        match system::open_regular(path, options) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => thread::sleep(LEASE_PAUSE),
            opened => return opened,
        }
    }
    system::open_regular(path, options)
}

#[cfg(test)]
mod tests;
