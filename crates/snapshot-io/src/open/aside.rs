//! Keeps files under other names before they are replaced, and limits their number.

use std::io::{self, Read};
use std::iter;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::OpenError;
use crate::disk::{Disk, NEXT, beside, parent};
use crate::error::failed;
use crate::storage::{Access, Reader, Storage};

/// Suffix of a file that is kept because its rewrite drops text.
pub(crate) const UNKNOWN_TEXT: &str = ".kept";

/// Maximum number of files that are kept for each reason. An agent that ends before its first rewrite and is restarted
/// again and again would otherwise keep another one each time.
const MAX_KEPT: usize = 10;

/// Number of bytes per read and write when a file is copied.
const COPIED_AT_ONCE: usize = 64 * 1024;

/// Maximum number of names that are tried for one suffix, so that a search ends whatever the disk answers.
const MAX_NAMES: usize = 1000;

/// The earlier versions of a snapshot that `open` has kept under one suffix, such as `PATH.kept`, `PATH.kept.1`, and so
/// on. Each reason for keeping a file has its own suffix.
///
/// The first file has no number. It is never removed, because it has the text that the host has not written itself. If
/// there are too many files, the oldest numbered ones are removed, and the remaining ones are renumbered from 1.
pub(crate) struct KeptFiles<'a> {
    storage: &'a Arc<dyn Storage>,
    path: &'a Path,
    suffix: &'a str,
    /// Oldest first. It is empty if the first file is missing.
    files: Vec<PathBuf>,
    /// The newest name, if it is a link to the snapshot itself. It does not count, or restarts on a full disk would push
    /// out the other files.
    link: Option<PathBuf>,
}

impl<'a> KeptFiles<'a> {
    pub(crate) fn find(
        storage: &'a Arc<dyn Storage>,
        path: &'a Path,
        suffix: &'a str,
    ) -> Result<Self, OpenError> {
        let mut files = Vec::new();
        for number in 0..MAX_NAMES {
            let name = numbered(path, suffix, number);
            // A crash during the renames of `add` leaves a gap.
            match exists(storage, &name).map_err(failed("keep a copy at", &name))? {
                true => files.push(name),
                false if number == 0 || number >= MAX_KEPT => break,
                false => {}
            }
        }
        let is_link = |name: &Path| storage.open(path, Access::Read)?.is_at(name);
        let link = files.pop_if(|newest| is_link(newest).unwrap_or(false));
        Ok(Self { storage, path, suffix, files, link })
    }

    /// Keeps the snapshot, too, and removes the oldest files if there are too many. Returns its new name.
    pub(crate) fn add(self, mode: u32) -> Result<PathBuf, OpenError> {
        let Self { storage, path, suffix, .. } = self;
        // An earlier attempt may have failed to make this name durable, which no later sync repairs.
        if let Some(link) = &self.link {
            storage.remove(link).map_err(failed("remove", link))?;
        }
        let others = self.files.get(1..).unwrap_or_default();
        // The first file and the new one count, too.
        let (excess, staying) = others.split_at(others.len().saturating_sub(MAX_KEPT - 2));
        for old in excess {
            storage.remove(old).map_err(failed("remove", old))?;
        }
        for (file, number) in staying.iter().zip(1..) {
            let lowest = numbered(path, suffix, number);
            if *file != lowest {
                storage.rename(file, &lowest).map_err(failed("rename", file))?;
            }
        }
        keep_aside(storage, path, suffix, mode)
    }

    /// Returns the name that [`add`](Self::add) will return.
    pub(crate) fn next_name(&self) -> PathBuf {
        numbered(self.path, self.suffix, self.files.len().min(MAX_KEPT - 1))
    }
}

/// Gives the file a second name, which keeps it when the path is replaced: a hard link, or a copy if links are not
/// supported.
pub(crate) fn keep_aside(
    storage: &Arc<dyn Storage>,
    path: &Path,
    suffix: &str,
    mode: u32,
) -> Result<PathBuf, OpenError> {
    for number in 0..MAX_NAMES {
        let aside = numbered(path, suffix, number);
        let kept = match storage.link(path, &aside) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => continue,
            // If links are not supported, the error may hide that the name exists.
            Err(_) => match exists(storage, &aside) {
                Ok(true) => continue,
                Ok(false) => copy(storage, path, &aside, mode),
                Err(error) => Err(error),
            },
            Ok(()) => storage.sync_dir(parent(path)),
        };
        kept.map_err(failed("keep a copy at", &aside))?;
        return Ok(aside);
    }
    let error = io::Error::new(
        io::ErrorKind::AlreadyExists,
        "too many files were kept aside already; remove some",
    );
    Err(failed("keep a copy of", path)(error))
}

/// Copies a file to a new name.
fn copy(storage: &Arc<dyn Storage>, from: &Path, to: &Path, mode: u32) -> io::Result<()> {
    let mut source = Reader(storage.open(from, Access::Read)?);
    let pieces = iter::from_fn(|| {
        let mut piece = vec![0; COPIED_AT_ONCE];
        match source.read(&mut piece) {
            Ok(0) => None,
            read => Some(read.map(|len| {
                piece.truncate(len);
                piece
            })),
        }
    });
    let disk = Disk::new(Arc::clone(storage), to.to_owned(), mode, None, None);
    // If the copy is interrupted, the next rewrite removes the leftover.
    disk.next_at(beside(from, NEXT)).like(from.to_owned()).replace(pieces).map(drop)
}

/// Returns whether the name is taken, even by a directory or by a file that this user may not read.
pub(crate) fn exists(storage: &dyn Storage, path: &Path) -> io::Result<bool> {
    let Err(error) = storage.open(path, Access::Read) else { return Ok(true) };
    match error.kind() {
        // No file has a name that is too long.
        io::ErrorKind::NotFound | io::ErrorKind::InvalidFilename => Ok(false),
        io::ErrorKind::InvalidInput | io::ErrorKind::PermissionDenied => Ok(true),
        _ => Err(error),
    }
}

fn numbered(path: &Path, suffix: &str, number: usize) -> PathBuf {
    if number == 0 { beside(path, suffix) } else { beside(path, &format!("{suffix}.{number}")) }
}
