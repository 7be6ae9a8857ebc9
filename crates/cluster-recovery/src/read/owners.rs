//! Finds the files that the user of an agent cannot use.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use super::directory::{DirectoryError, at};
use super::files::{FileKind, Files, Ownership};
use crate::details::{Owners, Unusable};
use crate::facts::{Facts, Product};
use crate::plan::loaded_paths;

const READ: u32 = 0o4;
const WRITE: u32 = 0o2;
const SEARCH: u32 = 0o1;
/// The bits of a volume that Kubernetes gives to the `fsGroup` of a pod, with all its files, at each start.
const GROUP_VOLUME: u32 = 0o2070;
/// The maximum number of entries of a folder that are looked at. An agent has one for each of its services.
const MAX_ENTRIES: usize = 4096;
/// The maximum number of unusable files in the facts, which keeps them small. A later run names the rest.
const MAX_UNUSABLE: usize = 64;

/// A file or folder that the agent uses.
struct Entry {
    ownership: Ownership,
    is_folder: bool,
    /// The permissions that the agent needs at every start.
    needs: u32,
}

/// The entries by their paths from the data directory, which itself is `.`.
type Entries = BTreeMap<String, Entry>;

/// Compares the owners and modes in a data directory with what its agent needs.
pub(super) fn owners(
    files: &dyn Files,
    directory: &Path,
    facts: &Facts,
    product: Product,
) -> Result<Owners, DirectoryError> {
    let mut entries = Entries::new();
    for (pattern, writes) in loaded_paths(facts, product) {
        collect(files, directory, &pattern, writes, &mut entries)?;
    }
    let Some(top) = entries.get(".").map(|top| top.ownership) else { return Ok(Owners::Unknown) };
    let content = || entries.iter().filter(|(path, _)| *path != ".").map(|(_, entry)| entry);
    let is_read_only_copy =
        content().count() > 0 && content().all(|entry| entry.ownership.mode & 0o222 == 0);
    if is_read_only_copy || top.mode & GROUP_VOLUME == GROUP_VOLUME {
        return Ok(Owners::Unknown);
    }
    let users: Vec<_> = content().map(|entry| entry.ownership.user).collect();
    let Some(user) = agents_user(top.user, &users) else {
        // Packages give the directory to a user even if the agent runs as root. But a restore as root looks the same.
        let is_doubtful = top.user != 0 && !users.is_empty();
        return Ok(if is_doubtful { Owners::Unknown } else { Owners::Usable });
    };
    let is_in_roots_group =
        content().any(|entry| (entry.ownership.user, entry.ownership.group) == (user, 0));
    let unusable = entries.iter().filter_map(|(path, entry)| {
        let granted = granted(entry.ownership, user, is_in_roots_group);
        let wanted = if entry.is_folder { READ | WRITE | SEARCH } else { entry.needs };
        (wanted & !granted != 0).then(|| Unusable {
            path: path.clone(),
            is_folder: entry.is_folder,
            only_changes_fail: entry.needs & !granted == 0,
            is_behind_link: entry.ownership.is_link,
        })
    });
    let files: Vec<_> = unusable.take(MAX_UNUSABLE).collect();
    Ok(if files.is_empty() { Owners::Usable } else { Owners::Unusable { user, files } })
}

/// Returns the user as which the agent runs, or `None` for root, which can use every file.
///
/// That is the owner of the directory, if it also owns a file there. A mount point often stays with root, so next comes
/// the owner of at least half of the files. One file that an operator has copied there does not make a user the agent.
fn agents_user(of_directory: u32, of_content: &[u32]) -> Option<u32> {
    if of_directory != 0 && of_content.contains(&of_directory) {
        return Some(of_directory);
    }
    let mut counts = BTreeMap::<u32, usize>::new();
    for user in of_content.iter().filter(|user| **user != 0) {
        *counts.entry(*user).or_default() += 1;
    }
    counts.into_iter().find(|(_, count)| count * 2 >= of_content.len()).map(|(user, _)| user)
}

/// Returns the permissions that a user may have.
///
/// No file shows its groups. So it may be in any, but in that of root only if one of its own files is.
const fn granted(file: Ownership, user: u32, is_in_roots_group: bool) -> u32 {
    if file.user == user {
        file.mode >> 6
    } else if file.group != 0 || is_in_roots_group {
        file.mode >> 3 | file.mode
    } else {
        file.mode
    }
}

/// Adds what matches a pattern such as `raft/snapshots/*/meta.json`, and the folders on the way there.
fn collect(
    files: &dyn Files,
    directory: &Path,
    pattern: &str,
    writes: bool,
    entries: &mut Entries,
) -> Result<(), DirectoryError> {
    let mut found = vec![(".".to_owned(), false)];
    let mut parts = pattern.split('/').filter(|part| !part.is_empty());
    loop {
        let part = parts.next();
        let mut below = Vec::new();
        for (name, is_below_link) in found {
            let path = directory.join(&name);
            let Some(mut ownership) = ownership(files, &path)? else { continue };
            ownership.is_link |= is_below_link;
            let is_folder = files.kind(&path).map_err(at(&path))? == FileKind::Folder;
            let needs = match part {
                // The agent skips a file among folders, and a folder among files.
                _ if is_folder != (part.is_some() || pattern.ends_with('/')) => continue,
                Some(part) if part.starts_with('*') => READ | SEARCH,
                Some(_) => SEARCH,
                None => READ | if writes { WRITE } else { 0 } | if is_folder { SEARCH } else { 0 },
            };
            let children = part.map_or(Ok(Vec::new()), |part| matching(files, &path, part))?;
            let prefix = if name == "." { String::new() } else { format!("{name}/") };
            below.extend(
                children.iter().map(|child| (format!("{prefix}{child}"), ownership.is_link)),
            );
            entries.entry(name).or_insert(Entry { ownership, is_folder, needs }).needs |= needs;
        }
        if below.is_empty() {
            return Ok(());
        }
        found = below;
    }
}

/// Returns the name itself, or for `*END` the names in the folder that end so.
fn matching(files: &dyn Files, folder: &Path, part: &str) -> Result<Vec<String>, DirectoryError> {
    let Some(end) = part.strip_prefix('*') else { return Ok(vec![part.to_owned()]) };
    let paths = match files.list(folder, MAX_ENTRIES) {
        // The mode of the folder itself shows this fault.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Vec::new(),
        paths => paths.map_err(at(folder))?,
    };
    let names = paths.iter().filter_map(|path| path.file_name()?.to_str());
    // The agents skip what they have not finished writing.
    Ok(names.filter(|name| name.ends_with(end) && !name.ends_with("tmp")).map(Into::into).collect())
}

fn ownership(files: &dyn Files, path: &Path) -> Result<Option<Ownership>, DirectoryError> {
    match files.ownership(path) {
        // The mode of a folder above it shows why it is denied.
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => {
            Ok(None)
        }
        found => found.map_err(at(path)),
    }
}
