//! Compressed snapshots, and tar and zip archives, read into memory.
//!
//! An archive counts as a directory, so `backup.tgz/s1/serf/local.snapshot` is the path of a file in it.
//! Commands find owners and pools by path and open a file several times, so the process has one table of these files.
//! Only `load` and `load_directories` add to it. The edits load nothing and `recover` refuses the
//! directories in an archive, so no command mistakes such a file for one that it can change.

mod gzip;
mod meter;
mod sparse;
mod stored;
#[cfg(test)]
mod tests;
mod unpack;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

pub use self::stored::Stored;
use self::unpack::{Format, Unpacked, Unpacker};
use crate::failure::Failure;
use crate::layout;
use crate::limits::ARCHIVE;
use crate::output::escape::{count, shown_path};
use crate::output::stdio::print_error;
use crate::snapshot::file_type;
use crate::system::files;

/// A file in an archive, or the content of a compressed file.
#[derive(Clone)]
pub enum Member {
    /// A file that may be a snapshot.
    Snapshot(Stored),
    /// Another file that `doctor` needs: a part of a data directory, or the output of `facts`.
    State(Stored),
    /// A directory. It is listed only for `doctor`, to which an empty one matters.
    Directory,
    /// Any other file. Its content is not kept.
    Other,
    /// A file whose content is not available, with the rest of the sentence "this is …".
    Unreadable(&'static str),
}

/// The files of an archive whose content is kept.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Wanted {
    Snapshots,
    /// Also Raft's data, which can be large, ids, keyrings and facts.
    Directories,
}

/// An open pipe.
pub type Pipe = Box<dyn Read + Send>;

/// What the process has loaded.
struct Loaded {
    /// The paths of the archives and compressed files.
    archives: BTreeMap<PathBuf, Wanted>,
    members: BTreeMap<PathBuf, Member>,
    /// Pipes that turned out to have no archive, with their first bytes put back.
    pipes: BTreeMap<PathBuf, Pipe>,
}

/// Reads the archive or compressed file that the path names or leads into, and returns whether there is one.
///
/// The whole archive is read and checked, so no result comes from one that is cut off or corrupt.
/// A file that cannot be opened is no archive; the caller gets the error when it opens the file.
pub(crate) fn load(path: &Path) -> Result<bool, Failure> {
    load_files(path, Wanted::Snapshots)
}

/// Reads an archive as `load` does, with all files that `doctor` needs.
pub fn load_directories(path: &Path) -> Result<bool, Failure> {
    load_files(path, Wanted::Directories)
}

/// Returns the loaded file with this path.
pub fn member(path: &Path) -> Option<Member> {
    loaded().members.get(path).filter(|member| member.is_file()).cloned()
}

/// Returns the paths of all files in a loaded archive or in one of its directories.
pub(crate) fn files_below(directory: &Path) -> Vec<PathBuf> {
    let loaded = loaded();
    let files = loaded.below(directory).filter(|(_, member)| member.is_file());
    files.map(|(path, _)| path.clone()).collect()
}

/// Returns the paths of the files and directories that are directly in a loaded archive or in one of its directories.
pub(crate) fn children(directory: &Path) -> Vec<PathBuf> {
    let (loaded, depth) = (loaded(), directory.iter().count());
    let mut names: Vec<_> =
        loaded.below(directory).filter_map(|(path, _)| path.iter().nth(depth)).collect();
    names.dedup();
    names.into_iter().map(|name| directory.join(name)).collect()
}

/// Returns whether the path is that of a loaded archive, or leads into one.
pub fn contains(path: &Path) -> bool {
    let loaded = loaded();
    path.ancestors().any(|above| loaded.archives.contains_key(above))
}

/// Returns whether the path is that of a loaded archive, or of a directory in one.
pub(crate) fn is_directory(path: &Path) -> bool {
    contains(path) && loaded().below(path).any(|(entry, member)| entry != path || !member.is_file())
}

/// Returns whether these bytes begin an archive or a compressed file, also one that cannot be loaded.
pub(crate) fn is_packed(head: &[u8]) -> bool {
    Format::of(head).is_some() || file_type::other_compression(head).is_some()
}

/// Returns whether a path can be opened again, which one in an archive from a pipe cannot.
pub fn can_be_named(path: &Path) -> bool {
    member(path).is_none() && !is_directory(path) || file_on(path).is_some()
}

/// Returns a pipe that [`load`] has opened. It must be read from here, because its first bytes were taken.
pub(crate) fn take_pipe(path: &Path) -> Option<Pipe> {
    loaded().pipes.remove(path)
}

/// Returns the beginning of a pipe that [`load`] has opened, and puts it back. Any other path gives `None`.
pub(crate) fn peek_pipe(path: &Path, max_bytes: usize) -> Option<io::Result<Vec<u8>>> {
    let (mut pipe, mut head) = (take_pipe(path)?, Vec::new());
    let read = pipe.by_ref().take(max_bytes as u64).read_to_end(&mut head);
    // A terminal would wait for a second end of its input.
    let rest = if head.len() < max_bytes { Box::new(io::empty()) } else { pipe };
    loaded().pipes.insert(path.to_owned(), Box::new(Cursor::new(head.clone()).chain(rest)));
    Some(read.map(|_| head))
}

/// Returns the archive on the disk that a path names or leads into, without loading it.
pub fn on(path: &Path) -> Option<&Path> {
    let archive = file_on(path)?;
    Format::of(&head(&mut File::open(archive).ok()?).ok()?).map(|_| archive)
}

/// Returns the archive on the disk that a path leads into.
pub fn around(path: &Path) -> Option<&Path> {
    on(path).filter(|archive| *archive != path)
}

impl Member {
    const fn is_file(&self) -> bool {
        !matches!(self, Self::Directory)
    }
}

impl Loaded {
    fn below<'a>(&'a self, top: &'a Path) -> impl Iterator<Item = (&'a PathBuf, &'a Member)> {
        self.members.range(top.to_owned()..).take_while(move |(path, _)| path.starts_with(top))
    }
}

type Members = BTreeMap<PathBuf, Member>;

fn load_files(path: &Path, wanted: Wanted) -> Result<bool, Failure> {
    let is_pipe = is_open_pipe(path);
    let Some(archive) = (if is_pipe { Some(path) } else { file_on(path) }) else {
        return Ok(false);
    };
    let earlier = loaded().archives.get(archive).copied();
    // A pipe can be read only once.
    if earlier >= Some(wanted) || (is_pipe && earlier.is_some()) {
        return Ok(true);
    }
    // An agent would have to read this file as it is, so its unpacked content would give a wrong verdict.
    if layout::is_in_place(archive) || loaded().pipes.contains_key(archive) {
        return Ok(false);
    }
    let unpacked =
        if is_pipe { unpack_pipe(archive, wanted) } else { unpack_file(archive, wanted) };
    let unpacked = unpacked.map_err(|why| Failure::at(archive, why))?;
    let Some(Unpacked { members, repeated }) = unpacked else { return Ok(false) };
    if earlier.is_none() {
        warn_of_unread(archive, &members);
        warn_of_repeated(archive, &repeated);
    }
    let mut loaded = loaded();
    loaded.archives.insert(archive.to_owned(), wanted);
    loaded.members.extend(members);
    Ok(true)
}

fn unpack_file(path: &Path, wanted: Wanted) -> Result<Option<Unpacked>, Failure> {
    let Ok(mut file) = File::open(path) else { return Ok(None) };
    let Some(format) = head(&mut file).ok().and_then(|head| Format::of(&head)) else {
        return Ok(None);
    };
    Unpacker::new(path, wanted, ARCHIVE).file(format, file).map(Some)
}

fn unpack_pipe(path: &Path, wanted: Wanted) -> Result<Option<Unpacked>, Failure> {
    let mut pipe: Pipe = if path == Path::new("-") {
        Box::new(io::stdin())
    } else {
        let Ok(file) = File::open(path) else { return Ok(None) };
        Box::new(file)
    };
    let head = head(&mut pipe).map_err(|error| Failure::new(error).context("cannot be read"))?;
    let format = Format::of(&head);
    // A terminal would wait for a second end of its input.
    let rest = if head.len() < file_type::HEAD { Box::new(io::empty()) } else { pipe };
    let pipe = Cursor::new(head).chain(rest);
    let Some(format) = format else {
        loaded().pipes.insert(path.to_owned(), Box::new(pipe));
        return Ok(None);
    };
    Unpacker::new(path, wanted, ARCHIVE).pipe(format, pipe).map(Some)
}

/// Names files that may hide an agent. Those with the name of a snapshot are reported when they are opened.
fn warn_of_unread(archive: &Path, members: &Members) {
    let mut unread = members.iter().filter_map(|(path, member)| match member {
        Member::Unreadable(what) if !layout::is_agents(path) => Some((path, what)),
        _ => None,
    });
    let Some((path, what)) = unread.next() else { return };
    print_error(&format_args!("{}: skipped, because this is {what}", shown_path(path)));
    let more = unread.count();
    if more > 0 {
        let archive = shown_path(archive);
        print_error(&format_args!("{archive}: skipped {more} more of its links and archives"));
    }
}

/// Names paths that several files have. `tar -C s1 . -C s2 .` mixes the files of two agents in this way.
fn warn_of_repeated(archive: &Path, repeated: &BTreeSet<PathBuf>) {
    let Some(first) = repeated.first() else { return };
    print_error(&format_args!(
        "{}: it has {} more than once, such as {}; only the last file of each is read, so pack each agent in a folder \
         of its own",
        shown_path(archive),
        count(repeated.len() as u64, "path"),
        shown_path(first),
    ));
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
        archives: BTreeMap::new(),
        members: BTreeMap::new(),
        pipes: BTreeMap::new(),
    });
    LOADED.lock().unwrap_or_else(PoisonError::into_inner)
}
