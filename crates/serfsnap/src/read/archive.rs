//! Compressed snapshots, and tar and zip archives, read into memory.
//!
//! An archive counts as a directory, so `backup.tgz/s1/serf/local.snapshot` is the path of a file in it.
//! Commands find owners and pools by path and open a file several times, so the process has one table of these files.
//! Only [`load`] adds to it. Commands that write never call it, so they cannot mistake such a file for a real one.

mod gzip;
mod meter;
mod stored;
#[cfg(test)]
mod tests;
mod unpack;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

pub(crate) use self::stored::Stored;
use self::unpack::{Format, Unpacker};
use crate::failure::Failure;
use crate::output::escape::shown_path;
use crate::output::stdio::complain;
use crate::read::limits::ARCHIVE;
use crate::read::{file_type, names};
use crate::system::files;

/// A file in an archive, or the content of a compressed file.
#[derive(Clone)]
pub(crate) enum Member {
    /// A file that may be a snapshot.
    Snapshot(Stored),
    /// A file that is not a snapshot. Its content is not kept.
    Other,
    /// A file whose content is not available, with the rest of the sentence "this is …".
    Unreadable(&'static str),
}

/// An open pipe.
pub(crate) type Pipe = Box<dyn Read + Send>;

/// What the process has loaded.
struct Loaded {
    /// The paths of the archives and compressed files.
    archives: BTreeSet<PathBuf>,
    members: BTreeMap<PathBuf, Member>,
    /// Pipes that turned out to have no archive, with their first bytes put back.
    pipes: BTreeMap<PathBuf, Pipe>,
}

/// Reads the archive or compressed file that the path names or leads into, and returns whether there is one.
///
/// The whole archive is read and checked, so no result comes from one that is cut off or corrupt.
/// A file that cannot be opened is no archive; the caller gets the error when it opens the file.
pub(crate) fn load(path: &Path) -> Result<bool, Failure> {
    let is_pipe = is_open_pipe(path);
    let Some(archive) = (if is_pipe { Some(path) } else { file_on(path) }) else {
        return Ok(false);
    };
    if loaded().archives.contains(archive) {
        return Ok(true);
    }
    // An agent would have to read this file as it is, so its unpacked content would give a wrong verdict.
    if names::is_in_place(archive) || loaded().pipes.contains_key(archive) {
        return Ok(false);
    }
    let unpacked = if is_pipe { unpack_pipe(archive) } else { unpack_file(archive) };
    let shown = shown_path(archive.as_os_str());
    let unpacked = unpacked.map_err(|why| Failure::told(format!("{shown}: {why}")))?;
    let Some(members) = unpacked else { return Ok(false) };
    warn_of_unread(archive, &members);
    let mut loaded = loaded();
    loaded.archives.insert(archive.to_owned());
    loaded.members.extend(members);
    Ok(true)
}

/// Returns the loaded file with this path.
pub(crate) fn member(path: &Path) -> Option<Member> {
    loaded().members.get(path).cloned()
}

/// Returns the loaded files in an archive or in one of its directories, sorted by path.
pub(crate) fn members_below(directory: &Path) -> Vec<(PathBuf, Member)> {
    let loaded = loaded();
    let from = loaded.members.range(directory.to_owned()..);
    let below = from.take_while(|(path, _)| path.starts_with(directory));
    below.map(|(path, member)| (path.clone(), member.clone())).collect()
}

/// Returns whether the path is that of a file on the disk or of a loaded one.
pub(crate) fn is_file(path: &Path) -> bool {
    member(path).is_some() || path.is_file()
}

/// Returns a pipe that [`load`] has opened. It must be read from here, because its first bytes were taken.
pub(crate) fn take_pipe(path: &Path) -> Option<Pipe> {
    loaded().pipes.remove(path)
}

/// Returns the archive on the disk that a path leads into.
pub(crate) fn around(path: &Path) -> Option<&Path> {
    let archive = file_on(path).filter(|file| *file != path)?;
    Format::of(&head(&mut File::open(archive).ok()?).ok()?).map(|_| archive)
}

type Members = BTreeMap<PathBuf, Member>;

fn unpack_file(path: &Path) -> Result<Option<Members>, String> {
    let Ok(mut file) = File::open(path) else { return Ok(None) };
    let Some(format) = head(&mut file).ok().and_then(|head| Format::of(&head)) else {
        return Ok(None);
    };
    Unpacker::new(path, ARCHIVE).file(format, file).map(Some)
}

fn unpack_pipe(path: &Path) -> Result<Option<Members>, String> {
    let mut pipe: Pipe = if path == Path::new("-") {
        Box::new(io::stdin())
    } else {
        let Ok(file) = File::open(path) else { return Ok(None) };
        Box::new(file)
    };
    let head = head(&mut pipe).map_err(|error| format!("cannot be read: {error}"))?;
    let format = Format::of(&head);
    // A terminal would wait for a second end of its input.
    let rest = if head.len() < file_type::HEAD { Box::new(io::empty()) } else { pipe };
    let pipe = Cursor::new(head).chain(rest);
    let Some(format) = format else {
        loaded().pipes.insert(path.to_owned(), Box::new(pipe));
        return Ok(None);
    };
    Unpacker::new(path, ARCHIVE).pipe(format, pipe).map(Some)
}

/// Names files that may hide an agent. Those with the name of a snapshot are reported when they are opened.
fn warn_of_unread(archive: &Path, members: &Members) {
    let mut unread = members.iter().filter_map(|(path, member)| match member {
        Member::Unreadable(what) if !names::is_agents(path) => Some((path, what)),
        _ => None,
    });
    let Some((path, what)) = unread.next() else { return };
    complain(&format_args!("{}: skipped, because this is {what}", shown_path(path.as_os_str())));
    let more = unread.count();
    if more > 0 {
        let archive = shown_path(archive.as_os_str());
        complain(&format_args!("{archive}: skipped {more} more of its links and archives"));
    }
}

/// Returns whether this is standard input or a pipe of the shell. Opening a named pipe early could block its writer.
fn is_open_pipe(path: &Path) -> bool {
    let is_special = || path.metadata().is_ok_and(|file| !file.is_file() && !file.is_dir());
    path == Path::new("-") || (path.starts_with("/dev") || files::is_device(path)) && is_special()
}

/// Returns the regular file that a path names or leads through.
fn file_on(path: &Path) -> Option<&Path> {
    path.components().as_path().ancestors().find(|path| path.exists()).filter(|path| path.is_file())
}

fn head(source: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut head = Vec::with_capacity(file_type::HEAD);
    source.take(file_type::HEAD as u64).read_to_end(&mut head)?;
    Ok(head)
}

fn loaded() -> MutexGuard<'static, Loaded> {
    static LOADED: Mutex<Loaded> = Mutex::new(Loaded {
        archives: BTreeSet::new(),
        members: BTreeMap::new(),
        pipes: BTreeMap::new(),
    });
    LOADED.lock().unwrap_or_else(PoisonError::into_inner)
}
