//! Finds the snapshots that an argument names: a file, a data directory, an archive, or a path in an archive.
//!
//! Only commands that do not change their FILE use it.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::path::{Path, PathBuf};

use crate::archive::{self, Member};
use crate::failure::Failure;
use crate::layout;
use crate::output::escape::shown_path;
use crate::output::stdio::complain;
use crate::snapshot::file_type;
use crate::snapshot::input::why_not_open;
use crate::snapshot::subject::Subject;

/// The maximum number of levels down to a directory with snapshots, as in `backup/s1/var/lib/nomad/server/serf`.
const MAX_DEPTH: usize = 8;
/// The maximum number of snapshots that a message lists.
const MAX_LISTED: usize = 10;

/// A snapshot that an argument names.
pub struct Located<'a> {
    node: Option<&'a [u8]>,
    path: PathBuf,
    /// Why the path, which may be that of a directory or an archive, cannot be read.
    error: Option<String>,
}

impl Located<'_> {
    pub fn subject(&self) -> Subject<'_> {
        Subject { node: self.node, path: &self.path }
    }

    /// Fails if this is a directory or an archive that cannot be read.
    pub fn readable(&self) -> Result<(), Failure> {
        self.error.as_ref().map_or(Ok(()), |why| Err(Failure::told(why)))
    }
}

/// Returns all snapshots that `FILE` or `NODE=FILE` names. There is at least one item, if only for an error.
pub fn all(argument: &OsStr) -> Vec<Located<'_>> {
    let Subject { node, path } = Subject::new(argument);
    let itself = |error| vec![Located { node, path: path.to_owned(), error }];
    let found = match search(path) {
        Ok(None) => return itself(None),
        Ok(Some(found)) => found,
        Err(failure) => return itself(Some(failure.to_string())),
    };
    if node.is_some() && !found.is_of_one_agent() {
        return itself(Some(found.ambiguous(path).to_string()));
    }
    let snapshots = found.snapshots.into_iter().map(|path| (path, None));
    let all = snapshots.chain(found.unreadable.into_iter().map(|(path, why)| (path, Some(why))));
    all.map(|(path, error)| Located { node, path, error }).collect()
}

/// Returns the snapshot of one agent: of a Consul server, that of the LAN.
pub fn of_agent(path: &Path) -> Result<PathBuf, Failure> {
    let Some(found) = search(path)? else { return Ok(path.to_owned()) };
    let is_lan = |path: &&PathBuf| path.ends_with("local.snapshot") && found.is_of_one_agent();
    found.choose(path, found.only().or_else(|| found.snapshots.iter().find(is_lan)))
}

/// Returns the file, or the snapshots in an archive that has those of a single agent.
pub fn of_node(path: &Path) -> Result<Vec<PathBuf>, Failure> {
    match search_archive(path)? {
        None => Ok(vec![path.to_owned()]),
        Some(found) if found.is_of_one_agent() => Ok(found.snapshots),
        Some(found) => Err(found.ambiguous(path)),
    }
}

/// Returns the file, or the only snapshot in an archive.
pub fn only(path: impl AsRef<Path>) -> Result<PathBuf, Failure> {
    let path = path.as_ref();
    let Some(found) = search_archive(path)? else { return Ok(path.to_owned()) };
    found.choose(path, found.only())
}

/// Returns the snapshot if the arguments are one file, or one archive with a single snapshot.
pub fn single(arguments: &[OsString]) -> Result<Option<Located<'_>>, Failure> {
    let [argument] = arguments else { return Ok(None) };
    let Subject { node, path } = Subject::new(argument);
    let path = match search_archive(path)? {
        Some(found) => found.only().cloned(),
        None => (!path.is_dir()).then(|| path.to_owned()),
    };
    Ok(path.map(|path| Located { node, path, error: None }))
}

/// Returns all files below a path if it is an archive or a directory in one, and fails if none is a snapshot.
pub fn members(path: &Path) -> Result<Option<Vec<PathBuf>>, Failure> {
    let files = |_| files_below(path).map(|(path, _)| path).collect();
    Ok(search_archive(path)?.map(files))
}

/// The snapshots in a directory or an archive.
#[derive(Default)]
struct Found {
    snapshots: Vec<PathBuf>,
    /// Directories that cannot be read, and why.
    unreadable: Vec<(PathBuf, String)>,
}

impl Found {
    fn only(&self) -> Option<&PathBuf> {
        self.snapshots.first().filter(|_| self.snapshots.len() == 1)
    }

    fn is_of_one_agent(&self) -> bool {
        let is_beside = |pair: &[PathBuf]| pair[0].parent() == pair[1].parent();
        self.snapshots.len() < 2
            || self.snapshots.iter().all(|path| layout::is_usual(path))
                && self.snapshots.windows(2).all(is_beside)
    }

    /// Says on standard error which file is read and which are not, or fails without a choice.
    fn choose(&self, place: &Path, choice: Option<&PathBuf>) -> Result<PathBuf, Failure> {
        if let Some((_, why)) = self.unreadable.first() {
            return Err(Failure::told(why));
        }
        let choice = choice.ok_or_else(|| self.ambiguous(place))?;
        let others: Vec<_> = self.snapshots.iter().filter(|path| *path != choice).collect();
        let rest = if others.is_empty() {
            format!("the only snapshot in {}", shown_path(place.as_os_str()))
        } else {
            format!("the snapshot of the LAN; to see another one, name it: {}", listed(&others))
        };
        complain(&format_args!("reading {}, {rest}", shown_path(choice.as_os_str())));
        Ok(choice.clone())
    }

    fn ambiguous(&self, place: &Path) -> Failure {
        let how = if place == Path::new("-") {
            "save it as a file, and write that name in place of `-`"
        } else {
            "name one"
        };
        let (place, count) = (shown_path(place.as_os_str()), self.snapshots.len());
        Failure::told(format!(
            "{place}: it has {count} snapshots; {how}: {}",
            listed(&self.snapshots)
        ))
    }

    /// Searches a directory, and if it is not that of an agent, the directories in it.
    fn walk(&mut self, directory: &Path, depth: usize, seen: &mut BTreeSet<PathBuf>) {
        if !seen.insert(fs::canonicalize(directory).unwrap_or_else(|_| directory.to_owned())) {
            return;
        }
        let entries = fs::read_dir(directory).and_then(|entries| {
            entries.map(|entry| entry.map(|entry| entry.path())).collect::<Result<BTreeSet<_>, _>>()
        });
        let entries = match entries {
            Ok(entries) => entries,
            Err(error) => {
                let why = why_not_open(directory.as_os_str(), &error);
                return self.unreadable.push((directory.to_owned(), why));
            }
        };
        let (mut directories, files): (Vec<_>, Vec<_>) =
            entries.iter().partition(|path| path.is_dir());
        let is_agents = |path: &Path| layout::is_agents(path) || path.ends_with("snapshot");
        let snapshots = files.into_iter().filter_map(|path| in_use(path, is_agents));
        self.snapshots.extend(snapshots);
        // The rest of a data directory can be large, and has the files of Nomad's tasks.
        if ["raft", "node-id", "alloc"].iter().any(|name| entries.contains(&directory.join(name))) {
            directories.retain(|path| path.ends_with("serf") || path.ends_with("server"));
        }
        // Only root can read lost+found.
        directories.retain(|path| !layout::is_undo_data(path) && !path.ends_with("lost+found"));
        // Links come last, because the real name of a directory is more likely to name its agent.
        directories.sort_by_key(|path| path.is_symlink());
        for below in directories.into_iter().filter(|_| depth < MAX_DEPTH) {
            let leads_up =
                || fs::canonicalize(below).is_ok_and(|target| is_above(&target, directory));
            if !(below.is_symlink() && leads_up()) {
                self.walk(below, depth + 1, seen);
            }
        }
    }
}

/// Returns the snapshots in a directory or an archive, and `None` for a file. Fails if there are none.
fn search(path: &Path) -> Result<Option<Found>, Failure> {
    if path == Path::new("-") || !path.is_dir() {
        return search_archive(path);
    }
    let mut found = Found::default();
    found.walk(path, 0, &mut BTreeSet::new());
    if found.snapshots.is_empty() && found.unreadable.is_empty() {
        return Err(Failure::told(format!(
            "{}: this is a directory without a snapshot of Consul or Nomad: {}; name the data directory of an agent, \
             or the file itself",
            shown_path(path.as_os_str()),
            layout::USUAL_PLACES,
        )));
    }
    Ok(Some(found))
}

/// Returns the snapshots in an archive or in one of its directories, and `None` for any other path.
fn search_archive(path: &Path) -> Result<Option<Found>, Failure> {
    if !archive::load(path)? || archive::member(path).is_some() {
        return Ok(None);
    }
    let snapshots = snapshots_below(path);
    if !snapshots.is_empty() {
        return Ok(Some(Found { snapshots, unreadable: Vec::new() }));
    }
    let members = archive::members_below(path);
    let elsewhere = archive::around(path).map(snapshots_below).unwrap_or_default();
    let why = if !elsewhere.is_empty() {
        format!(
            "the archive has no snapshot with this path; name one of these: {}",
            listed(&elsewhere)
        )
    } else if archive::member(&path.join("state.bin")).is_some() {
        format!("this is {}", file_type::RAFT_ARCHIVE)
    } else if members.is_empty() {
        "the archive has no files here".to_owned()
    } else {
        let files: Vec<_> = members.into_iter().map(|(path, _)| path).collect();
        format!("the archive has no snapshot, or only backups; its files are {}", listed(&files))
    };
    Err(Failure::told(format!("{}: {why}", shown_path(path.as_os_str()))))
}

fn snapshots_below(directory: &Path) -> Vec<PathBuf> {
    let snapshots = files_below(directory).filter_map(|(path, member)| {
        in_use(&path, |path| matches!(member, Member::Snapshot(_)) || layout::is_agents(path))
    });
    snapshots.collect()
}

/// Returns the files in a directory of an archive, without the undo data of `recover`.
fn files_below(directory: &Path) -> impl Iterator<Item = (PathBuf, Member)> {
    archive::members_below(directory).into_iter().filter(move |(path, _)| {
        !path.ancestors().take_while(|above| *above != directory).any(layout::is_undo_data)
    })
}

/// Returns the path unless it is that of a backup or of another kind of file.
///
/// For the remains of an interrupted compaction, it returns the missing snapshot, whose error explains them.
fn in_use(path: &Path, is_snapshot: impl Fn(&Path) -> bool) -> Option<PathBuf> {
    let original = path.with_extension("");
    if path.extension().is_some_and(|extension| extension == "compact") {
        return (is_snapshot(&original) && !archive::is_file(&original)).then_some(original);
    }
    let is_backup = layout::is_auxiliary(path) || archive::is_packed_copy(path);
    (is_snapshot(path) && !is_backup).then(|| path.to_owned())
}

/// Returns whether a real path is that of a directory or of one above it.
fn is_above(real: &Path, directory: &Path) -> bool {
    fs::canonicalize(directory).is_ok_and(|directory| directory.starts_with(real))
}

fn listed(paths: &[impl AsRef<Path>]) -> String {
    let first = paths.iter().take(MAX_LISTED);
    let mut shown: Vec<_> = first.map(|path| shown_path(path.as_ref().as_os_str())).collect();
    if paths.len() > MAX_LISTED {
        shown.push(format!("and {} more", paths.len() - MAX_LISTED));
    }
    shown.join(", ")
}
