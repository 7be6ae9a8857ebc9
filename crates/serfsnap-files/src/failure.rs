//! Failures of commands and their exit code.

use std::ffi::OsStr;
use std::fmt;
use std::io;
use std::path::Path;

use snapshot_io::OpenError;

use crate::output::escape::shown_path;
use crate::system::files::is_closed_output;

/// The exit code of every failed command.
pub const CODE: u8 = 2;

/// Why a command could not do its job.
#[derive(Debug)]
pub enum Failure {
    /// A sentence for people: what, where, and what to do next.
    Told(String),
    /// The output cannot be written.
    Output(io::Error),
}

/// The exit code of a command that did its job.
pub type Outcome = Result<u8, Failure>;

impl Failure {
    pub fn told(sentence: impl Into<String>) -> Self {
        Self::Told(sentence.into())
    }

    /// Returns whether the reader of the output has closed the pipe, as `head` does. That is not an error.
    pub fn is_closed_pipe(&self) -> bool {
        matches!(self, Self::Output(error) if is_closed_output(error))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Told(sentence) => f.write_str(sentence),
            Self::Output(error) => write!(f, "the output cannot be written: {error}"),
        }
    }
}

/// Returns the exit code of a command that has printed its output. A closed pipe does not change it.
pub fn printed(written: io::Result<()>, code: u8) -> Outcome {
    match written.map_err(Failure::from) {
        Err(failure) if !failure.is_closed_pipe() => Err(failure),
        _ => Ok(code),
    }
}

/// Only errors of the output are converted. All others need a sentence with the file and the place.
impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Output(error)
    }
}

/// Explains why a snapshot cannot be opened for writing, and what to do next.
pub(crate) fn of_open(path: &Path, error: &OpenError) -> Failure {
    if matches!(error, OpenError::NotASnapshot { .. }) {
        return no_snapshot(path.as_os_str());
    }
    let path = shown_path(path.as_os_str());
    Failure::told(match error {
        OpenError::Locked { .. } => {
            format!("{path}: another recorder holds its lock, {path}.lock; stop it first")
        }
        error => format!("{path}: {error}"),
    })
}

/// Refuses to overwrite a file without records, which may be a document of the user.
pub fn no_snapshot(path: &OsStr) -> Failure {
    let path = shown_path(path);
    Failure::told(format!(
        "{path}: not a snapshot: no line is a record; the file was not changed; name another one"
    ))
}
