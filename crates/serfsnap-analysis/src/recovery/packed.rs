//! Finds data directories in archives, and gives cluster-recovery their files.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use cluster_recovery::read::{Content, Disk, FileKind, Files};
use serfsnap_files::archive::{self, Member, Stored};
use serfsnap_files::failure::Failure;
use serfsnap_files::layout;
use serfsnap_files::output::escape::shown_path;

/// Paths that show a data directory of Consul or Nomad, or the folder `server` in one of Nomad.
const MARKS: [&str; 7] = [
    "client/client-id",
    "client/state.db",
    "serf/local.snapshot",
    "serf/local.keyring",
    "raft/raft.db",
    "raft/wal",
    "node-id",
];

/// The files of the archives that have been loaded.
struct Packed;

/// Returns the data directories in an archive or in a directory of it, and `None` for any other path.
pub(super) fn directories(path: &Path) -> Result<Option<Vec<PathBuf>>, Failure> {
    if !archive::load_directories(path)? {
        return Ok(None);
    }
    let entries = archive::entries_below(path);
    let marked: BTreeSet<_> =
        entries.iter().filter_map(|entry| directory_of(entry, path)).collect();
    // The tasks of Nomad may be agents with data directories of their own.
    let is_inner = |directory: &Path| directory.ancestors().skip(1).any(|up| marked.contains(up));
    let mut found: BTreeSet<_> =
        marked.iter().filter(|directory| !is_inner(directory)).map(PathBuf::from).collect();
    let parents = found.iter().filter(|found| *found != path).filter_map(|found| found.parent());
    let parents: BTreeSet<_> = parents.map(PathBuf::from).collect();
    for parent in parents {
        // A wiped server has an empty directory, but among other directories that could be anything.
        let others = children(&parent).into_iter().filter(|other| !found.contains(other));
        let others: Vec<_> = others.filter(|other| archive::is_directory(other)).collect();
        if others.iter().all(|other| is_wiped(other)) {
            found.extend(others);
        }
    }
    if found.is_empty() && archive::around(path).is_some() && is_wiped(path) {
        found.insert(path.to_owned());
    }
    if found.is_empty() {
        return Err(Failure::told(format!(
            "{}: no data directory of Consul or Nomad is here; pack the agent's whole data_dir, with `node-id`, `raft` \
             and `serf`, or give the output of `serfsnap facts`",
            shown_path(path.as_os_str())
        )));
    }
    Ok(Some(found.into_iter().collect()))
}

/// Returns the tree that has a directory: the loaded archives, or the disk.
pub(super) fn files(directory: &Path) -> &'static dyn Files {
    if archive::is_directory(directory) { &Packed } else { &Disk }
}

/// Opens a file in an archive, if it exists.
pub(super) fn open(path: &Path) -> io::Result<Option<Stored>> {
    refuse_unreadable(path)?;
    match archive::member(path) {
        Some(Member::Snapshot(stored) | Member::State(stored)) => Ok(Some(stored)),
        Some(_) => {
            Err(io::Error::other("this file of the archive was not kept; unpack the archive"))
        }
        None => Ok(None),
    }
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
        Ok(children(folder).into_iter().take(max).collect())
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn Content>> {
        Ok(Box::new(open(path)?.ok_or(ErrorKind::NotFound)?))
    }
}

/// Returns the data directory at or below `top` that an entry shows.
fn directory_of<'a>(entry: &'a Path, top: &Path) -> Option<&'a Path> {
    let is_inside = |directory: &&Path| directory.starts_with(top);
    if entry.ancestors().take_while(is_inside).any(layout::is_undo_data) {
        return None;
    }
    let above = |mark: &str| {
        let marked = entry.ancestors().take(2).find(|path| path.ends_with(mark))?;
        marked.ancestors().nth(mark.split('/').count())
    };
    let directory = above("server/serf/snapshot").or_else(|| MARKS.into_iter().find_map(above))?;
    // A Consul server may be named like the folder of a Nomad server.
    let is_consul = || archive::member(&directory.join("serf/local.snapshot")).is_some();
    let of_nomad = directory.parent().filter(|_| directory.ends_with("server") && !is_consul());
    of_nomad.filter(is_inside).or(Some(directory).filter(is_inside))
}

fn is_wiped(directory: &Path) -> bool {
    archive::is_directory(directory)
        && children(directory)
            .iter()
            .all(|path| layout::is_undo_data(path) || path.ends_with("lost+found"))
}

fn children(folder: &Path) -> BTreeSet<PathBuf> {
    let child = |entry: &PathBuf| {
        entry.ancestors().find(|path| path.parent() == Some(folder)).map(PathBuf::from)
    };
    archive::entries_below(folder).iter().filter_map(child).collect()
}

/// Fails for a path that is or leads through a link, which must not count as a missing file.
fn refuse_unreadable(path: &Path) -> io::Result<()> {
    let unreadable = |path| match archive::member(path)? {
        Member::Unreadable(what) => Some(io::Error::other(format!("this is {what}"))),
        _ => None,
    };
    path.ancestors().find_map(unreadable).map_or(Ok(()), Err)
}
