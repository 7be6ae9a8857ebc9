//! The walk through a folder on the disk or in an archive, with which every command finds its inputs.

use std::collections::{BTreeSet, VecDeque};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use cluster_recovery::read::FileKind;

use crate::failure::Failure;
use crate::{archive, layout, tree};

/// The maximum number of levels below an argument. Backups have about ten, but a path in an archive can have thousands.
const MAX_DEPTH: usize = 64;
/// The maximum number of files and folders in one walk: the data directories of some ten thousand agents.
pub(crate) const MAX_ENTRIES: usize = 500_000;

/// What was found below some folders, depth first and by name.
#[derive(Default)]
pub struct Walk {
    pub files: Vec<PathBuf>,
    /// The folders that were read, with the named ones.
    pub(crate) folders: Vec<PathBuf>,
    /// What cannot be read, and so may hide an agent.
    pub unreadable: Vec<(PathBuf, Failure)>,
    /// Links directly in a named folder that lead nowhere. Each may be an agent whose disk is not mounted.
    pub broken_links: Vec<(PathBuf, Failure)>,
    /// The real paths of `folders`.
    seen: BTreeSet<PathBuf>,
    /// The number of entries in `folders`.
    entries: usize,
    /// The folder that was added last, which a refusal names.
    named: PathBuf,
    /// Links to folders that have not been followed yet, with their depth.
    links: VecDeque<(PathBuf, usize)>,
}

impl Walk {
    /// Walks through one folder.
    pub(crate) fn of(folder: &Path) -> Self {
        let mut walk = Self::default();
        walk.add(folder);
        walk.follow_links();
        walk
    }

    /// Adds what is below a folder. Call [`Self::follow_links`] after the last one.
    pub fn add(&mut self, folder: &Path) {
        folder.clone_into(&mut self.named);
        self.folder(folder, 0);
    }

    /// Adds the folders behind links. They come last, because the real name of a folder is likelier to name its agent.
    pub fn follow_links(&mut self) {
        while let Some((link, depth)) = self.links.pop_front() {
            self.folder(&link, depth);
        }
    }

    fn folder(&mut self, folder: &Path, depth: usize) {
        if self.entries > MAX_ENTRIES || !self.seen.insert(real(folder)) {
            return;
        }
        if depth > MAX_DEPTH {
            return self.refuse(
                folder,
                &format!("not read, because it is more than {MAX_DEPTH} folders deep; name it"),
            );
        }
        let entries = match tree::entries(folder) {
            Ok(entries) => entries,
            Err(error) => {
                return self.unreadable.push((folder.into(), tree::failure(folder, error)));
            }
        };
        self.entries += entries.len();
        if self.entries > MAX_ENTRIES {
            return self.give_up();
        }
        self.folders.push(folder.to_owned());
        let ends_search = layout::ends_search(|name| has(folder, &entries, name));
        for path in entries.into_iter().filter(|path| !layout::is_never_searched(path)) {
            match kind(&path) {
                _ if self.entries > MAX_ENTRIES => return,
                Ok(FileKind::File) => self.files.push(path),
                _ if ends_search
                    && !layout::leads_to_snapshots(&path)
                    && !layout::is_agents(&path) => {}
                // A link upwards would add everything around the named folder.
                Ok(FileKind::Folder) if path.is_symlink() => {
                    if !real(folder).starts_with(real(&path)) {
                        self.links.push_back((path, depth + 1));
                    }
                }
                Ok(FileKind::Folder) => self.folder(&path, depth + 1),
                Ok(_) if layout::is_agents(&path) => {
                    self.refuse(&path, "this is a pipe or a device, not a snapshot");
                }
                Err(error) if path.is_symlink() => self.broken_link(path, &error, depth),
                // An agent that runs renames its temporary files.
                Err(error) if error.kind() != ErrorKind::NotFound => {
                    self.unreadable.push((path.clone(), tree::failure(&path, error)));
                }
                Ok(_) | Err(_) => {}
            }
        }
    }

    /// Drops what was found, so that no command spends time on a part that it cannot judge.
    fn give_up(&mut self) {
        *self = Self {
            entries: self.entries,
            named: std::mem::take(&mut self.named),
            ..Self::default()
        };
        let why = format!(
            "not read, because the search has more than {MAX_ENTRIES} files and folders; name the data directories or snapshots"
        );
        self.refuse(&self.named.clone(), &why);
    }

    fn broken_link(&mut self, link: PathBuf, error: &io::Error, depth: usize) {
        let why =
            format!("this symbolic link cannot be followed: {error}; correct it or remove it");
        if link.ends_with(layout::SERF) || layout::is_agents(&link) {
            self.refuse(&link, &why);
        } else if depth == 0 && !layout::is_auxiliary(&link) {
            // Deeper down, broken links are usual: a backup has those of a whole system.
            let failure = Failure::at(&link, why);
            self.broken_links.push((link, failure));
        }
    }

    fn refuse(&mut self, path: &Path, why: &str) {
        self.unreadable.push((path.to_owned(), Failure::at(path, why)));
    }
}

/// Returns the path without links. It is unchanged for `-`, in archives, and for missing files.
pub fn real(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

/// Returns whether a folder with these entries has a relative path. In a fleet, most answers need no system call.
fn has(folder: &Path, entries: &[PathBuf], name: &str) -> bool {
    let first = Path::new(name).iter().next();
    entries.binary_search_by_key(&first, |entry| entry.file_name()).is_ok()
        && tree::has(folder)(name)
}

/// Returns what is at a path. A link in an archive counts as a file, whose error explains it when it is opened.
fn kind(path: &Path) -> io::Result<FileKind> {
    if archive::member(path).is_some() { Ok(FileKind::File) } else { tree::of(path).kind(path) }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_search_with_too_many_entries_finds_nothing() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("b")).unwrap();
        for file in ["a", "b/a", "c"] {
            fs::write(folder.path().join(file), "").unwrap();
        }
        let walk = |room: usize| {
            let mut walk = Walk { entries: MAX_ENTRIES - room, ..Walk::default() };
            walk.add(folder.path());
            (
                walk.files.len(),
                walk.unreadable.into_iter().map(|(path, _)| path).collect::<Vec<_>>(),
            )
        };
        assert_eq!(walk(4), (3, vec![]));
        assert_eq!(walk(3), (0, vec![folder.path().to_owned()]));
    }
}
