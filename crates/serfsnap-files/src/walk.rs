//! The walk through a folder on the disk or in an archive, with which every command finds its inputs.

use std::collections::{BTreeSet, VecDeque};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use cluster_recovery::read::FileKind;

use crate::failure::Failure;
use crate::{archive, layout, tree};

/// The maximum number of levels below an argument. Backups have about ten, but a path in an archive can have thousands.
const MAX_DEPTH: usize = 64;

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
        self.folder(folder, 0);
    }

    /// Adds the folders behind links. They come last, because the real name of a folder is likelier to name its agent.
    pub fn follow_links(&mut self) {
        while let Some((link, depth)) = self.links.pop_front() {
            self.folder(&link, depth);
        }
    }

    fn folder(&mut self, folder: &Path, depth: usize) {
        if !self.seen.insert(real(folder)) {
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
        self.folders.push(folder.to_owned());
        let ends_search = layout::ends_search(|name| has(folder, &entries, name));
        for path in entries.into_iter().filter(|path| !layout::is_never_searched(path)) {
            match kind(&path) {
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
