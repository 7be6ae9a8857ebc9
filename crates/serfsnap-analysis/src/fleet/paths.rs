//! Finds the files of a fleet from the paths on the command line.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::mem;
use std::path::PathBuf;

use serfsnap_files::failure::Failure;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::walk::{Walk, real};
use serfsnap_files::{layout, locate, tree};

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
    /// The real paths of the files so far.
    seen: BTreeSet<PathBuf>,
}

impl Sources {
    /// Returns the named files and all files in the named directories and archives, in the order of the arguments.
    pub(crate) fn new(arguments: &[OsString]) -> Self {
        let (mut sources, mut walk) = (Self::default(), Walk::default());
        for argument in arguments {
            let argument = FileArgument::new(argument);
            if let Err(failure) = sources.add_argument(argument, &mut walk) {
                sources.unreadable.push((argument.path.to_owned(), failure.to_string()));
            }
        }
        walk.follow_links();
        sources.add_found(&mut walk);
        let unreadable = walk.unreadable.into_iter().chain(walk.broken_links);
        sources.unreadable.extend(unreadable.map(|(path, why)| (path, why.to_string())));
        sources
    }

    fn add_argument(&mut self, argument: FileArgument<'_>, walk: &mut Walk) -> Result<(), Failure> {
        let FileArgument { node, path } = argument;
        if node.is_some() {
            for file in locate::of_node(path)? {
                self.add(file, node, false);
            }
        } else if layout::is_auxiliary(path) && !path.is_dir() {
            // A pattern of the shell also matches backups.
            self.skip(path.to_owned());
        } else if locate::is_folder(path)? {
            walk.add(path);
            self.add_found(walk);
        } else {
            self.add(path.to_owned(), None, false);
        }
        Ok(())
    }

    /// Takes the files that the walk has found so far.
    fn add_found(&mut self, walk: &mut Walk) {
        for file in mem::take(&mut walk.files) {
            if locate::is_backup(&file) {
                self.skip(file);
            } else {
                self.add(file, None, true);
            }
        }
    }

    fn add(&mut self, path: PathBuf, node: Option<&[u8]>, found: bool) {
        if self.seen.insert(real(&path)) || node.is_some() {
            let size = tree::size_bytes(&path);
            self.files.push(Source { path, node: node.map(<[u8]>::to_vec), found, size });
        }
    }

    fn skip(&mut self, backup: PathBuf) {
        self.skipped += 1;
        if locate::missing_original(&backup).is_some() {
            self.orphans.push(backup);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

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
        let sources = Sources::new(&arguments);
        let found: Vec<_> = sources.files.iter().map(|source| source.path.clone()).collect();
        assert_eq!(found, [path("a.snap"), path("b/serf/local.snapshot")]);
        assert_eq!((sources.skipped, sources.orphans), (2, vec![path("gone.compact")]));
    }
}
