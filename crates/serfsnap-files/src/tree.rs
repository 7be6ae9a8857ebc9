//! The disk and the loaded archives as one tree of files, so that no caller asks which of them has a path.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Seek};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use cluster_recovery::read::{Content, Disk, FileKind, Files};

use crate::archive::{self, Member, Stored};
use crate::failure::Failure;
use crate::layout;
use crate::snapshot::input::not_open;
use crate::system::files::is_read_only;
use crate::walk::MAX_ENTRIES;

/// The files of the archives that have been loaded.
struct Packed;

/// An open regular file.
pub trait Seekable: Read + Seek {}

impl<T: Read + Seek> Seekable for T {}

/// Returns the part of the tree that has a path, for cluster-recovery.
pub fn of(path: &Path) -> &'static dyn Files {
    if archive::contains(path) { &Packed } else { &Disk }
}

pub fn is_file(path: &Path) -> bool {
    archive::member(path).is_some() || path.is_file()
}

pub fn is_folder(path: &Path) -> bool {
    archive::is_directory(path) || path.is_dir()
}

/// Returns the test whether a folder has something at a relative path, which [`layout`] needs.
pub fn has(folder: &Path) -> impl Fn(&str) -> bool {
    move |name| {
        let path = folder.join(name);
        archive::member(&path).is_some() || of(folder).kind(&path).is_ok()
    }
}

pub fn is_data_directory(folder: &Path) -> bool {
    layout::is_data_directory(has(folder))
}

/// Returns whether a folder has nothing but what remains of a data directory when its files are deleted.
pub fn is_wiped(folder: &Path) -> bool {
    let is_emptied =
        |path: &Path| layout::is_agents_folder(path) && !path.is_symlink() && is_wiped(path);
    entries(folder)
        .is_ok_and(|all| all.iter().all(|path| layout::survives_wipe(path) || is_emptied(path)))
}

/// Returns the first folder of a data directory that the agent writes to, but that is on a read-only file system.
///
/// The directory itself is `.`. An archive does not show how the original is mounted.
pub fn read_only_folder(directory: &Path) -> Result<Option<&'static str>, Failure> {
    for name in ["."].into_iter().chain(layout::WRITTEN_FOLDERS) {
        let path = directory.join(name);
        if path.is_dir() && is_read_only(&path).map_err(|error| failure(&path, error))? {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// Returns the paths in a folder, sorted by name.
pub fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut entries = of(folder).list(folder, MAX_ENTRIES + 1)?;
    if entries.len() > MAX_ENTRIES {
        let why = format!(
            "it has more than {MAX_ENTRIES} files and folders; name the data directories or snapshots"
        );
        return Err(io::Error::other(why));
    }
    entries.sort_unstable_by(|one, other| one.file_name().cmp(&other.file_name()));
    Ok(entries)
}

/// Opens a file. Its error is for [`failure`].
pub fn open(path: &Path) -> io::Result<Box<dyn Seekable>> {
    Ok(if archive::contains(path) { Box::new(stored(path)?) } else { Box::new(File::open(path)?) })
}

/// Returns at most this many bytes from the beginning of a regular file.
pub(crate) fn head(path: &Path, max_bytes: usize) -> io::Result<Vec<u8>> {
    // Files such as those in /proc have no size, and a read of one can wait for ever.
    let len = size_bytes(path).min(max_bytes as u64);
    let mut head = Vec::new();
    open(path)?.take(len).read_to_end(&mut head)?;
    Ok(head)
}

/// Returns the size of a file, or 0 if it is unknown. An error is reported when the file is read.
pub fn size_bytes(path: &Path) -> u64 {
    match archive::member(path) {
        Some(Member::Snapshot(stored) | Member::State(stored)) => stored.len(),
        _ => path.metadata().map_or(0, |metadata| metadata.len()),
    }
}

/// Returns the Unix time at which a file on the disk was last written, if it is known.
pub fn modified_seconds(path: &Path) -> Option<u64> {
    Some(path.metadata().ok()?.modified().ok()?.duration_since(UNIX_EPOCH).ok()?.as_secs())
}

/// Explains why a path cannot be read.
pub fn failure(path: &Path, error: io::Error) -> Failure {
    if archive::contains(path) { Failure::at(path, error) } else { not_open(path, error) }
}

impl Files for Packed {
    fn kind(&self, path: &Path) -> io::Result<FileKind> {
        refuse_unreadable(path)?;
        match archive::member(path) {
            Some(_) => Ok(FileKind::File),
            None if archive::is_directory(path) => Ok(FileKind::Folder),
            None => Err(ErrorKind::NotFound.into()),
        }
    }

    fn list(&self, folder: &Path, max: usize) -> io::Result<Vec<PathBuf>> {
        if self.kind(folder)? != FileKind::Folder {
            return Err(ErrorKind::NotADirectory.into());
        }
        Ok(archive::children(folder).into_iter().take(max).collect())
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn Content>> {
        Ok(Box::new(stored(path)?))
    }
}

fn stored(path: &Path) -> io::Result<Stored> {
    refuse_unreadable(path)?;
    match archive::member(path).ok_or(ErrorKind::NotFound)? {
        Member::Snapshot(stored) | Member::State(stored) => Ok(stored),
        _ => Err(io::Error::other("this file of the archive was not kept; unpack the archive")),
    }
}

/// Fails for a path that is or leads through a link, which must not count as a missing file.
fn refuse_unreadable(path: &Path) -> io::Result<()> {
    let unreadable = |path| match archive::member(path)? {
        Member::Unreadable(what) => Some(io::Error::other(format!("this is {what}"))),
        _ => None,
    };
    path.ancestors().find_map(unreadable).map_or(Ok(()), Err)
}
