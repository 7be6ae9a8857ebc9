//! Keeps files under other names before they are replaced, and limits their number.

use std::io::{self, Read};
use std::iter;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::OpenError;
use crate::disk::{Disk, NEXT, beside, parent};
use crate::open::{Reader, failed};
use crate::storage::{Access, Storage};

/// Maximum number of files that are kept for each reason. An agent that ends before its first rewrite and is restarted
/// again and again would otherwise keep another one each time.
const MAX_KEPT: usize = 10;

/// Number of bytes per read and write when a file is copied.
const COPIED_AT_ONCE: usize = 64 * 1024;

/// Makes room for one more file beside `path`, whose name ends in `suffix` and a number.
///
/// The file without a number is the first one, which has what the host has not written itself. It is never removed. Of
/// the others, the oldest ones go, and those that stay are numbered from 1 on.
pub(crate) fn make_room(
    storage: &Arc<dyn Storage>,
    path: &Path,
    suffix: &str,
) -> Result<(), OpenError> {
    let first = beside(path, suffix);
    if is_missing(storage, &first) {
        return Ok(());
    }
    let name = |number: usize| beside(path, &format!("{suffix}.{number}"));
    let mut kept = Vec::new();
    for number in 1.. {
        // A crash during the renames below leaves a gap.
        match is_missing(storage, &name(number)) {
            false => kept.push(name(number)),
            true if number >= MAX_KEPT => break,
            true => {}
        }
    }
    // The first file and the new one count, too.
    let excess = kept.len().saturating_sub(MAX_KEPT - 2);
    for old in kept.drain(..excess) {
        storage.remove(&old).map_err(failed("remove", &old))?;
    }
    for (file, number) in kept.iter().zip(1..) {
        let lowest = name(number);
        if *file != lowest {
            storage.rename(file, &lowest).map_err(failed("rename", file))?;
        }
    }
    Ok(())
}

/// Gives the file a second name, which keeps it when the path is replaced: a hard link, or a copy if links are not
/// supported.
pub(crate) fn keep_aside(
    storage: &Arc<dyn Storage>,
    path: &Path,
    suffix: &str,
    mode: u32,
) -> Result<PathBuf, OpenError> {
    const NAMES: usize = 1000;
    for number in 0..NAMES {
        let aside = beside(
            path,
            &if number == 0 { suffix.to_owned() } else { format!("{suffix}.{number}") },
        );
        let kept = match storage.link(path, &aside) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => continue,
            // If links are not supported, the error may hide that the name exists.
            Err(_) => match storage.open(&aside, Access::Read) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    copy(storage, path, &aside, mode)
                }
                Err(error) if error.kind() != io::ErrorKind::InvalidInput => Err(error),
                _ => continue,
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

pub(crate) fn is_missing(storage: &Arc<dyn Storage>, path: &Path) -> bool {
    let opened = storage.open(path, Access::Read);
    matches!(opened, Err(error) if error.kind() == io::ErrorKind::NotFound)
}
