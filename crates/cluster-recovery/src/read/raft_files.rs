//! Opens the files of a Raft directory, with errors that name them.

use std::io;
use std::path::{Path, PathBuf};

use super::files::{Content, FileKind, Files, sorted_entries};
use super::window::{Fault, unknown};

/// The reason why a Raft directory gives no [`Log`](crate::Log). No file was changed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RaftError {
    /// The server would not start, or has lost entries.
    #[error("{} is damaged: {cause}", path.display())]
    Damaged {
        /// The damaged file.
        path: PathBuf,
        /// What is wrong with it.
        cause: String,
    },
    /// The files may be intact, but this crate does not know how the server reads them.
    #[error("{} has an unknown layout: {cause}", path.display())]
    UnknownLayout {
        /// The file or folder.
        path: PathBuf,
        /// What is unknown about it.
        cause: String,
    },
    /// The system refused to read a file, or it exceeds a limit, so nothing is known about its content.
    #[error("cannot read {}: {error}", path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The error of the system.
        error: io::Error,
    },
}

pub(super) fn has_extension(path: &Path, extensions: &[&str]) -> bool {
    path.extension().is_some_and(|own| extensions.iter().any(|extension| own == *extension))
}

/// Opens a regular file, if it exists. Opening a named pipe would block.
pub(super) fn open(files: &dyn Files, path: &Path) -> Result<Option<Box<dyn Content>>, RaftError> {
    match files.kind(path) {
        Ok(FileKind::File) => files.open(path).map(Some).map_err(Fault::Io),
        Ok(_) => Err(unknown("it is not a regular file")),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error.into()),
    }
    .map_err(at(path))
}

/// Returns the sorted content of a folder, which is empty if it does not exist.
pub(super) fn list(files: &dyn Files, folder: &Path) -> Result<Vec<PathBuf>, RaftError> {
    match sorted_entries(files, folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        paths => paths.map_err(Fault::Io).map_err(at(folder)),
    }
}

/// Returns a function that adds the path to a fault.
pub(super) fn at(path: &Path) -> impl Fn(Fault) -> RaftError {
    move |fault| match (path.to_owned(), fault) {
        (path, Fault::Damaged(cause)) => RaftError::Damaged { path, cause },
        (path, Fault::Unknown(cause)) => RaftError::UnknownLayout { path, cause },
        (path, Fault::Io(error)) => RaftError::Io { path, error },
    }
}
