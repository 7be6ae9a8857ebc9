//! Finds what an argument names: a file, a data directory, a folder above some, an archive, or a path in an archive.
//!
//! This file finds snapshots, and [`agents()`] the inputs of `doctor` and `recover`. Both choose from the same
//! [walk](crate::walk), so a folder and its archive give the same results. The edits take only files, and use neither.

mod agents;

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::archive::{self, Member};
use crate::failure::Failure;
use crate::layout::{self, SnapshotKind};
use crate::output::escape::{self, shown_path};
use crate::output::stdio::print_error;
use crate::snapshot::file_argument::FileArgument;
use crate::snapshot::file_type;
use crate::tree;
use crate::walk::Walk;

pub use self::agents::{Agents, Contents, agents, contents};

/// The maximum number of paths that a message lists.
const MAX_LISTED: usize = 10;

/// A snapshot that an argument names.
pub struct Located<'a> {
    node: Option<&'a [u8]>,
    path: PathBuf,
    /// Why the path, which may be that of a directory or an archive, cannot be read.
    error: Option<Arc<Failure>>,
}

impl Located<'_> {
    pub fn argument(&self) -> FileArgument<'_> {
        FileArgument { node: self.node, path: &self.path }
    }

    /// Fails if this is a directory or an archive that cannot be read.
    pub fn readable(&self) -> Result<(), Failure> {
        self.error.as_ref().map_or(Ok(()), |why| Err(Failure::new(Arc::clone(why))))
    }
}

/// Returns all snapshots that `FILE` or `NODE=FILE` names. There is at least one item, if only for an error.
pub fn all(argument: &OsStr) -> Vec<Located<'_>> {
    let FileArgument { node, path } = FileArgument::new(argument);
    let found = if node.is_some() { Found::of_one_agent(path) } else { Found::in_folder(path) };
    let found = match found {
        Ok(Some(found)) => found,
        other => {
            return vec![Located { node, path: path.to_owned(), error: other.err().map(Arc::new) }];
        }
    };
    let snapshots = found.snapshots.into_iter().map(|path| (path, None));
    let all = snapshots
        .chain(found.unreadable.into_iter().map(|(path, why)| (path, Some(Arc::new(why)))));
    all.map(|(path, error)| Located { node, path, error }).collect()
}

/// Returns the file, or the snapshot of one agent: of a Consul server, that of the LAN. Standard error names a choice.
pub fn of_agent(path: impl AsRef<Path>) -> Result<PathBuf, Failure> {
    let place = path.as_ref();
    let Some(found) = Found::of_one_agent(place)? else { return Ok(place.to_owned()) };
    let Found { mut snapshots, mut others, .. } = found.readable()?;
    let is_lan = |path: &PathBuf| layout::snapshot_kind(path) == Some(SnapshotKind::Lan);
    let (at, reason) = match snapshots.iter().position(is_lan) {
        Some(at) => (at, "the snapshot of the LAN"),
        None if snapshots.len() == 1 => (0, "the snapshot of the agent"),
        None => return Err(ambiguous(place, &snapshots)),
    };
    let choice = snapshots.remove(at);
    snapshots.append(&mut others);
    let rest = if snapshots.is_empty() {
        format!("the only snapshot in {}", shown_path(place))
    } else {
        format!("{reason}; to see another one, name it: {}", listed(&snapshots))
    };
    print_error(&format_args!("reading {}, {rest}", shown_path(&choice)));
    Ok(choice)
}

/// Returns the file, or the snapshots of all pools of one agent.
pub fn of_node(path: &Path) -> Result<Vec<PathBuf>, Failure> {
    Found::of_one_agent(path)?
        .map_or_else(|| Ok(vec![path.into()]), |found| Ok(found.readable()?.snapshots))
}

/// Returns the snapshot if the arguments are one file, or one folder with a single snapshot.
pub fn single(arguments: &[OsString]) -> Result<Option<Located<'_>>, Failure> {
    let [argument] = arguments else { return Ok(None) };
    let FileArgument { node, path } = FileArgument::new(argument);
    if !is_folder(path)? {
        return Ok(Some(Located { node, path: path.to_owned(), error: None }));
    }
    let walk = Walk::of(path);
    let is_whole = walk.unreadable.is_empty() && walk.broken_links.is_empty();
    let mut snapshots = walk.files.iter().filter_map(|file| snapshot_in_use(file));
    let only = snapshots.next().filter(|_| is_whole && snapshots.next().is_none());
    Ok(only.map(|path| Located { node, path, error: None }))
}

/// Returns whether a path is a folder, an archive, or a folder in one. It loads an archive, and fails if that has no
/// snapshot there.
pub fn is_folder(path: &Path) -> Result<bool, Failure> {
    if path != Path::new("-") && path.is_dir() {
        return Ok(true);
    }
    if !archive::load(path)? || archive::member(path).is_some() {
        return Ok(false);
    }
    let has_snapshot = Walk::of(path).files.iter().any(|file| snapshot_in_use(file).is_some());
    if has_snapshot { Ok(true) } else { Err(not_in_archive(path)) }
}

/// The snapshots in a folder.
struct Found {
    snapshots: Vec<PathBuf>,
    /// Further snapshots, which are not the agent's.
    others: Vec<PathBuf>,
    unreadable: Vec<(PathBuf, Failure)>,
}

impl Found {
    /// Returns the snapshots in a folder, and `None` for a file. Fails if there are none.
    fn in_folder(folder: &Path) -> Result<Option<Self>, Failure> {
        if !is_folder(folder)? {
            return Ok(None);
        }
        let Walk { files, unreadable, broken_links, .. } = Walk::of(folder);
        for (_, why) in &broken_links {
            print_error(why);
        }
        let all = files.iter().filter_map(|file| snapshot_in_use(file));
        let (others, snapshots): (Vec<_>, Vec<_>) = all.partition(|path| is_copy(path));
        if snapshots.is_empty() && others.is_empty() && unreadable.is_empty() {
            let why = format!(
                "this is a directory without a snapshot of Consul or Nomad: {}; name the data directory of an agent, \
                 or the file itself",
                layout::USUAL_PLACES,
            );
            return Err(Failure::at(folder, why));
        }
        if snapshots.is_empty() && unreadable.is_empty() {
            return Err(Failure::at(
                folder,
                format!(
                    "the agent's snapshot is missing; to read a copy, name it: {}",
                    listed(&others)
                ),
            ));
        }
        Ok(Some(Self { snapshots, others, unreadable }))
    }

    /// Returns the snapshots in a folder as [`Self::in_folder`] does, but fails if they are those of several agents.
    fn of_one_agent(folder: &Path) -> Result<Option<Self>, Failure> {
        let Some(mut found) = Self::in_folder(folder)? else { return Ok(None) };
        let is_beside = |pair: &[&PathBuf]| pair[0].parent() == pair[1].parent();
        let named: Vec<_> = found.snapshots.iter().filter(|path| has_agents_name(path)).collect();
        let is_of_one = named.len() == 1
            || (!named.is_empty()
                && named.iter().all(|path| layout::is_usual(path))
                && named.windows(2).all(is_beside));
        if is_of_one {
            found.others.extend(found.snapshots.extract_if(.., |path| !has_agents_name(path)));
        } else if found.snapshots.len() > 1 {
            return Err(ambiguous(folder, &found.snapshots));
        }
        Ok(Some(found))
    }

    fn readable(mut self) -> Result<Self, Failure> {
        if self.unreadable.is_empty() { Ok(self) } else { Err(self.unreadable.swap_remove(0).1) }
    }
}

/// Returns the path of a file if it is a snapshot, and not a backup.
///
/// For the remains of an interrupted compaction, it returns the missing snapshot, whose error explains them.
fn snapshot_in_use(file: &Path) -> Option<PathBuf> {
    let path = match missing_original(file) {
        Some(original) => original,
        None if is_backup(file) => return None,
        None => file.to_owned(),
    };
    (has_agents_name(&path) || looks_like_snapshot(file)).then_some(path)
}

/// Returns whether a file in a folder is a backup, a lock, a temporary file, or the compressed copy of another one.
pub fn is_backup(file: &Path) -> bool {
    layout::is_auxiliary(file)
        || layout::unpacked(file).is_some_and(|original| tree::is_file(&original))
}

/// Returns the snapshot that is missing if this file remains from an interrupted compaction of Serf.
pub fn missing_original(file: &Path) -> Option<PathBuf> {
    let is_remnant = file.extension().is_some_and(|extension| extension == "compact");
    Some(file.with_extension("")).filter(|original| is_remnant && !tree::is_file(original))
}

fn has_agents_name(path: &Path) -> bool {
    layout::is_agents(path) || layout::is_usual(path)
}

fn looks_like_snapshot(file: &Path) -> bool {
    match archive::member(file) {
        Some(member) => matches!(member, Member::Snapshot(_)),
        // If the file cannot be read, its name decides, and the command reports the error.
        None => {
            file_type::may_be_snapshot(file, &tree::head(file, file_type::HEAD).unwrap_or_default())
        }
    }
}

/// Returns whether an operator has left this snapshot among the files of an agent, such as `serf/local.snapshot.2`.
fn is_copy(path: &Path) -> bool {
    let Some(folder) = path.parent().filter(|_| !has_agents_name(path)) else { return false };
    let has = tree::has(folder);
    layout::has_state(&has)
        || (folder.ends_with(layout::SERF) && layout::SNAPSHOT_NAMES.into_iter().any(&has))
}

fn ambiguous(place: &Path, snapshots: &[PathBuf]) -> Failure {
    let how = if place == Path::new("-") {
        "save it as a file, and write that name in place of `-`"
    } else {
        "name one"
    };
    Failure::at(
        place,
        format!("it has {} snapshots; {how}: {}", snapshots.len(), listed(snapshots)),
    )
}

/// Explains that an archive has no snapshot at or below a path.
fn not_in_archive(path: &Path) -> Failure {
    let everywhere =
        archive::around(path).map(|archive| Walk::of(archive).files).unwrap_or_default();
    let elsewhere: Vec<_> = everywhere.iter().filter_map(|file| snapshot_in_use(file)).collect();
    let files = archive::files_below(path);
    let why = if !elsewhere.is_empty() {
        format!(
            "the archive has no snapshot with this path; name one of these: {}",
            listed(&elsewhere)
        )
    } else if tree::is_file(&path.join(layout::RAFT_STATE)) {
        format!("this is {}", file_type::RAFT_ARCHIVE)
    } else if files.is_empty() {
        "the archive has no files here".to_owned()
    } else {
        format!("the archive has no snapshot, or only backups; its files are {}", listed(&files))
    };
    Failure::at(path, why)
}

/// Lists the first paths and the number of the others.
pub fn listed(paths: &[impl AsRef<Path>]) -> String {
    let first = paths.iter().take(MAX_LISTED);
    escape::listed(first.map(|path| shown_path(path.as_ref())), paths.len())
}
