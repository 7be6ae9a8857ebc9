//! Finds the files of a fleet from the paths on the command line.

use std::collections::{BTreeSet, VecDeque};
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use serfsnap_files::archive::{self, Member, is_packed_copy};
use serfsnap_files::failure::Failure;
use serfsnap_files::layout::{is_agents, is_auxiliary, is_undo_data};
use serfsnap_files::locate;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::snapshot::input::why_not_open;
use serfsnap_files::snapshot::subject::Subject;

/// A file to read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Source {
    pub path: PathBuf,
    /// The owner, if the command line names it.
    pub node: Option<Vec<u8>>,
    /// Whether it was found in a directory or an archive, so that it may be no snapshot.
    pub found: bool,
    /// In bytes; 0 if unknown.
    pub size: u64,
}

/// The files that the arguments name.
#[derive(Debug, Default)]
pub(crate) struct Sources {
    pub files: Vec<Source>,
    /// Number of backups, locks and temporary files.
    pub skipped: u64,
    /// Files of interrupted compactions of Serf whose snapshots are missing.
    pub(crate) orphans: Vec<PathBuf>,
    /// Directories, archives and links that cannot be read, and why.
    pub unreadable: Vec<(PathBuf, String)>,
    /// The real paths of the files and directories so far.
    seen: BTreeSet<PathBuf>,
    /// Symbolic links to directories that have not been followed yet.
    links: VecDeque<PathBuf>,
}

impl Sources {
    /// Returns the named files and all files in the named directories and archives, in the order of the arguments.
    pub(crate) fn new(paths: &[OsString]) -> Result<Self, Failure> {
        let mut sources = Self::default();
        for argument in paths {
            let Subject { node, path } = Subject::new(argument);
            let is_directory = path.is_dir();
            if let Some(node) = node.filter(|_| is_directory) {
                let node = serfsnap_files::output::escape::shown_name(node);
                let path = shown_path(path.as_os_str());
                return Err(Failure::told(format!(
                    "{node}={path}: this is a directory; name the file of {node} in it"
                )));
            }
            if is_directory {
                sources.walk(path, true);
            } else if let Err(failure) = sources.file_or_archive(path, node) {
                sources.unreadable.push((path.to_owned(), failure.to_string()));
            }
        }
        // Links come last, because the real name of a directory is more likely to name its agent.
        while let Some(link) = sources.links.pop_front() {
            sources.walk(&link, false);
        }
        Ok(sources)
    }

    fn file_or_archive(&mut self, path: &Path, node: Option<&[u8]>) -> Result<(), Failure> {
        if node.is_some() {
            for file in locate::of_node(path)? {
                self.take(file, node, false);
            }
        } else if is_auxiliary(path) {
            self.take(path.to_owned(), None, false);
        } else if let Some(files) = locate::members(path)? {
            for file in files {
                self.take(file, None, true);
            }
        } else {
            self.take(path.to_owned(), None, false);
        }
        Ok(())
    }

    fn walk(&mut self, directory: &Path, is_argument: bool) {
        if !self.seen.insert(real(directory)) {
            return;
        }
        let entries = fs::read_dir(directory).and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let mut entries = match entries {
            Ok(entries) => entries,
            Err(error) => {
                let why = why_not_open(directory.as_os_str(), &error);
                return self.unreadable.push((directory.to_owned(), why));
            }
        };
        entries.sort_unstable_by_key(fs::DirEntry::file_name);
        for entry in entries {
            let path = entry.path();
            match entry.file_type() {
                // The copies in it would count as further agents.
                Ok(_) if is_undo_data(&path) => {}
                Ok(kind) if kind.is_dir() => self.walk(&path, false),
                Ok(_) if path.is_file() => self.take(path, None, true),
                Ok(kind) if kind.is_symlink() => self.link(directory, path, is_argument),
                _ => {}
            }
        }
    }

    /// Notes a symbolic link that does not lead to a file.
    fn link(&mut self, directory: &Path, link: PathBuf, is_below_argument: bool) {
        // Deeper down, broken links are usual: the directories of Nomad's tasks have many.
        let may_hide_agent = is_below_argument || link.ends_with("serf") || is_agents(&link);
        match fs::metadata(&link) {
            // A link upwards would add everything around the named directory.
            Ok(target) if target.is_dir() && !real(directory).starts_with(real(&link)) => {
                self.links.push_back(link);
            }
            Err(error) if may_hide_agent && !is_auxiliary(&link) => {
                let path = shown_path(link.as_os_str());
                let why = format!(
                    "{path}: this symbolic link cannot be followed: {error}; correct it or remove it"
                );
                self.unreadable.push((link, why));
            }
            _ => {}
        }
    }

    fn take(&mut self, path: PathBuf, node: Option<&[u8]>, found: bool) {
        if node.is_none() && (is_auxiliary(&path) || found && is_packed_copy(&path)) {
            self.skipped += 1;
            let owner = path.with_extension("");
            if path.extension().is_some_and(|extension| extension == "compact")
                && !archive::is_file(&owner)
            {
                self.orphans.push(path);
            }
            return;
        }
        if self.seen.insert(real(&path)) || node.is_some() {
            let size = match archive::member(&path) {
                Some(Member::Snapshot(stored)) => stored.len(),
                _ => fs::metadata(&path).map_or(0, |metadata| metadata.len()),
            };
            self.files.push(Source { path, node: node.map(<[u8]>::to_vec), found, size });
        }
    }
}

/// Returns the path without links. It is unchanged for `-` and for missing files, which are reported when they are opened.
fn real(path: &Path) -> PathBuf {
    fs::canonicalize(path).unwrap_or_else(|_| path.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_file_is_read_once() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        fs::create_dir_all(path("b/serf")).unwrap();
        for name in ["a.snap", "a.snap.lock", "b/serf/local.snapshot", "gone.compact"] {
            fs::write(path(name), "").unwrap();
        }
        #[cfg(unix)]
        std::os::unix::fs::symlink("..", path("b/up")).unwrap();
        let arguments = [path(""), path("b/../a.snap")].map(PathBuf::into_os_string);
        let sources = Sources::new(&arguments).unwrap();
        let found: Vec<_> = sources.files.iter().map(|source| source.path.clone()).collect();
        assert_eq!(found, [path("a.snap"), path("b/serf/local.snapshot")]);
        assert_eq!((sources.skipped, sources.orphans), (2, vec![path("gone.compact")]));
    }
}
