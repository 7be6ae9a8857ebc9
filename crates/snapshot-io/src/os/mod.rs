//! The file system of the operating system: what all systems have in common.
//!
//! The module `system` has the rest: there is one file for each kind of system, with the same functions.

#[cfg(unix)]
mod attributes;
mod file;
mod lock;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod system;

use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

use file::OsFile;

use crate::storage::{Access, Storage, StorageFile, names_no_file};

/// Maximum number of links in a path, as in Linux.
const MAX_LINKS: usize = 40;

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
        Ok(Box::new(OsFile::new(system::open_regular(path, &mut options)?)))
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

#[cfg(test)]
mod tests;
