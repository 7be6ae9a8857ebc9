//! Finds the data directories or the files of facts that an argument of `doctor`, `recover` or `facts` names.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::{is_backup, listed};
use crate::archive::{self, Member};
use crate::failure::Failure;
use crate::lists::facts;
use crate::output::stdio::print_error;
use crate::walk::Walk;
use crate::{layout, tree};

/// What describes the agents of an argument.
pub enum Agents {
    Directories(Vec<PathBuf>),
    /// Files or pipes with the output of `facts`.
    Facts(Vec<PathBuf>),
}

/// Returns the data directories at or below a path, or else the files of facts. Standard error names what is left out.
pub fn agents(path: &Path) -> Result<Agents, Failure> {
    let is_packed = archive::load_directories(path)?;
    match archive::member(path) {
        Some(Member::Other) => return Err(Failure::at(path, facts::NEITHER)),
        None if is_packed && !tree::is_folder(path) => return Err(nothing_in_archive(path)),
        None if is_packed || path != Path::new("-") && path.is_dir() => {}
        _ => return Ok(Agents::Facts(vec![path.to_owned()])),
    }
    let itself = Agents::Directories(vec![path.to_owned()]);
    if tree::is_data_directory(path) || tree::is_wiped(path) {
        return Ok(itself);
    }
    let walk = Walk::of(path);
    let mut directories = data_directories(&walk.folders);
    if is_partly_wiped(path, &walk.folders, &directories) {
        return Ok(itself);
    }
    // A verdict or a plan must not rest on a part of the servers by accident.
    if let Some((_, failure)) = walk.unreadable.into_iter().chain(walk.broken_links).next() {
        return Err(failure);
    }
    add_wiped(&mut directories, &walk.folders);
    let is_outside = |file: &PathBuf| !file.ancestors().any(|above| directories.contains(above));
    let files = walk.files.into_iter().filter(|file| is_outside(file) && !is_backup(file));
    let Files { facts, packed, others } = Files::sort(files);
    warn_of_skipped(&packed, "archives in a folder are read only if they are arguments");
    if !directories.is_empty() {
        // Facts beside data directories are often those of the same agents.
        warn_of_skipped(
            &facts,
            "facts beside data directories are read only if they are arguments",
        );
        return Ok(Agents::Directories(directories.into_iter().collect()));
    }
    if facts.is_empty() {
        // cluster-recovery has the last word on a folder of the disk.
        return if is_packed { Err(nothing_in_archive(path)) } else { Ok(itself) };
    }
    warn_of_skipped(&others, "no facts found; check that `serfsnap facts` has run on each machine");
    Ok(Agents::Facts(facts))
}

/// What a path has, for a command that takes the arguments of both `doctor` and `fleet`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Contents {
    /// Data directories with more than snapshots.
    Directories,
    Facts,
    /// Anything else, which is read as snapshots.
    Other,
}

/// Looks at what a path has. It prints nothing, and leaves a pipe unread.
pub fn contents(path: &Path) -> Result<Contents, Failure> {
    archive::load_directories(path)?;
    let has_facts = if let Some(head) = archive::peek_pipe(path, facts::HEAD_BYTES) {
        facts::are_in(&head.map_err(|error| Failure::at(path, error))?)
    } else if tree::is_folder(path) {
        let walk = Walk::of(path);
        let has_more =
            |folder: &Path| [layout::NODE_ID, layout::RAFT].into_iter().any(tree::has(folder));
        if has_more(path) || walk.folders.iter().any(|it| has_more(it)) {
            return Ok(Contents::Directories);
        }
        !Files::sort(walk.files.into_iter()).facts.is_empty()
    } else {
        tree::is_file(path) && !Files::sort([path.to_owned()].into_iter()).facts.is_empty()
    };
    Ok(if has_facts { Contents::Facts } else { Contents::Other })
}

/// The files that are in no data directory.
#[derive(Default)]
struct Files {
    facts: Vec<PathBuf>,
    packed: Vec<PathBuf>,
    others: Vec<PathBuf>,
}

impl Files {
    fn sort(paths: impl Iterator<Item = PathBuf>) -> Self {
        let mut files = Self::default();
        for path in paths {
            match tree::head(&path, facts::HEAD_BYTES) {
                Ok(head) if archive::is_packed(&head) => files.packed.push(path),
                Ok(head) if facts::are_in(&head) => files.facts.push(path),
                Ok(_) | Err(_) => files.others.push(path),
            }
        }
        files
    }
}

/// Returns the data directories among folders, without those inside another one, such as Nomad's `server`.
fn data_directories(folders: &[PathBuf]) -> BTreeSet<PathBuf> {
    let mut found = BTreeSet::<PathBuf>::new();
    // The walk lists a folder before those in it.
    for folder in folders {
        let is_inner = folder.ancestors().any(|above| found.contains(above));
        if !is_inner && !layout::is_set_aside(folder) && tree::is_data_directory(folder) {
            found.insert(folder.clone());
        }
    }
    found
}

/// Returns whether `top` is a data directory that has lost the files by which one is known.
///
/// It still has a folder such as `raft`. A data directory elsewhere in it, such as `old`, is what an operator has moved
/// away. But with several, or with one at or in `server`, it is the folder above some agents.
fn is_partly_wiped(top: &Path, folders: &[PathBuf], found: &BTreeSet<PathBuf>) -> bool {
    let mut own = folders
        .iter()
        .filter(|folder| folder.parent() == Some(top) && layout::is_agents_folder(folder))
        .peekable();
    own.peek().is_some()
        && found.len() < 2
        && own.all(|folder| found.iter().all(|directory| !directory.starts_with(folder)))
}

/// Adds the empty folders of wiped servers, and names the other folders beside the data directories.
///
/// An empty folder counts only if all beside it are data directories or empty: among others, it could be anything.
fn add_wiped(directories: &mut BTreeSet<PathBuf>, folders: &[PathBuf]) {
    let parents: BTreeSet<_> = directories.iter().filter_map(|found| found.parent()).collect();
    let above: BTreeSet<_> =
        directories.iter().flat_map(|found| found.ancestors().skip(1)).collect();
    let is_beside = |folder: &&PathBuf| {
        !directories.contains(*folder)
            && folder.parent().is_some_and(|parent| parents.contains(parent))
    };
    let (mut wiped, mut skipped): (Vec<_>, Vec<_>) = folders
        .iter()
        .filter(is_beside)
        .filter(|folder| !layout::survives_wipe(folder))
        .partition(|folder| tree::is_wiped(folder));
    let mixed: BTreeSet<_> = skipped.iter().map(|folder| folder.parent()).collect();
    skipped.retain(|folder| !above.contains(folder.as_path()));
    skipped.extend(wiped.extract_if(.., |folder| mixed.contains(&folder.parent())));
    warn_of_skipped(
        &skipped,
        "no data directory found; name the folder of a wiped server as an argument",
    );
    directories.extend(wiped.into_iter().cloned());
}

fn warn_of_skipped(paths: &[impl AsRef<Path>], why: &str) {
    if !paths.is_empty() {
        print_error(&format_args!("skipped {}: {why}", listed(paths)));
    }
}

fn nothing_in_archive(path: &Path) -> Failure {
    Failure::at(
        path,
        "no data directory of Consul or Nomad is here, and no facts; pack the agent's whole data_dir, with `node-id`, \
         `raft` and `serf`, or the output of `serfsnap facts`",
    )
}
