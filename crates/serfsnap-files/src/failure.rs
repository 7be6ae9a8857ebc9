//! Failures of commands and their exit code.

use std::error::Error;
use std::ffi::OsStr;
use std::fmt;
use std::io;
use std::path::Path;

use snapshot_io::{OpenError, TooLarge};

use crate::output::escape::shown_path;
use crate::snapshot::size;
use crate::system::files::is_closed_output;

/// The exit code of every failed command.
pub const CODE: u8 = 2;

const NO_SNAPSHOT: &str =
    "not a snapshot: no line is a record; the file was not changed; name another one";

/// An error of any type, or a sentence for people.
pub type Cause = Box<dyn Error + Send + Sync>;

/// Why a command could not do its job. It is printed as `path: context: cause; advice`.
///
/// There is no `From<io::Error>`: a `?` cannot know which file failed, or whether it was read or written.
#[derive(Debug)]
pub struct Failure {
    path: Option<Box<OsStr>>,
    context: Option<String>,
    cause: Cause,
    /// Printed in place of the cause.
    words: Option<String>,
    advice: Option<String>,
    is_closed_pipe: bool,
}

/// The exit code of a command that did its job.
pub type Outcome = Result<u8, Failure>;

impl Failure {
    pub fn new(cause: impl Into<Cause>) -> Self {
        let cause = cause.into();
        let is_too_large = cause.downcast_ref().and_then(TooLarge::of).is_some();
        Self {
            path: None,
            context: None,
            cause,
            words: None,
            advice: is_too_large.then(|| size::ADVICE.to_owned()),
            is_closed_pipe: false,
        }
    }

    /// Returns a failure that concerns one file.
    pub fn at(path: impl AsRef<OsStr>, cause: impl Into<Cause>) -> Self {
        Self { path: Some(path.as_ref().into()), ..Self::new(cause) }
    }

    /// Returns the failure to write the output of a command.
    pub fn output(error: io::Error) -> Self {
        let is_closed_pipe = is_closed_output(&error);
        Self { is_closed_pipe, ..Self::new(error).context("the output cannot be written") }
    }

    /// Says what failed, such as "cannot be replaced".
    pub fn context(self, context: impl Into<String>) -> Self {
        Self { context: Some(context.into()), ..self }
    }

    /// Replaces the message of the cause by a clearer one, and keeps the cause.
    pub fn in_other_words(self, words: String) -> Self {
        Self { words: Some(words), ..self }
    }

    /// Says what to do next.
    pub fn advice(self, advice: impl Into<String>) -> Self {
        Self { advice: Some(advice.into()), ..self }
    }

    /// Returns whether the reader of the output has closed the pipe, as `head` does. That is not an error.
    pub const fn is_closed_pipe(&self) -> bool {
        self.is_closed_pipe
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(path) = &self.path {
            write!(f, "{}: ", shown_path(path))?;
        }
        if let Some(context) = &self.context {
            write!(f, "{context}: ")?;
        }
        match &self.words {
            Some(words) => f.write_str(words)?,
            None => write!(f, "{}", self.cause)?,
        }
        self.advice.iter().try_for_each(|advice| write!(f, "; {advice}"))
    }
}

impl Error for Failure {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(&*self.cause)
    }
}

/// Returns the exit code of a command that has printed its output. A closed pipe does not change it.
pub fn printed(written: io::Result<()>, code: u8) -> Outcome {
    match written.map_err(Failure::output) {
        Err(failure) if !failure.is_closed_pipe() => Err(failure),
        _ => Ok(code),
    }
}

/// Explains why a snapshot cannot be opened for writing, and what to do next.
pub(crate) fn of_open(path: &Path, error: OpenError) -> Failure {
    let words = match error {
        OpenError::NotASnapshot { .. } => NO_SNAPSHOT.to_owned(),
        OpenError::Locked { .. } => {
            format!("another recorder holds its lock, {}.lock; stop it first", shown_path(path))
        }
        OpenError::ForeignCluster { ref found, ref expected, .. } => format!(
            "belongs to cluster {found:?}, not to {expected:?}; correct --cluster, leave it and --node out to continue the file, or \
             move the file away to begin a new one"
        ),
        OpenError::OtherOwner { ref cluster, ref owner, .. } => format!(
            "belongs to the node {owner:?} of cluster {cluster:?}; correct --node, add --cluster if this node is a member of \
             that cluster, or move the file away to begin a new one"
        ),
        OpenError::MountPoint { .. } => {
            "a mount point cannot be replaced; mount its directory instead".to_owned()
        }
        OpenError::TooLarge { path, limit } => return Failure::at(path, io::Error::from(limit)),
        _ => return Failure::at(path, error),
    };
    Failure::at(path, error).in_other_words(words)
}

/// Refuses to overwrite a file without records, which may be a document of the user.
pub fn no_snapshot(path: &OsStr) -> Failure {
    Failure::at(path, NO_SNAPSHOT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clearer_words_keep_the_cause() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("local.snapshot");
        let _first = snapshot_io::tools::Exclusive::lock(&path).unwrap();
        let failure = of_open(&path, snapshot_io::tools::Exclusive::lock(&path).unwrap_err());
        assert!(failure.to_string().ends_with("local.snapshot.lock; stop it first"), "{failure}");
        let cause = failure.source().unwrap().downcast_ref();
        assert!(matches!(cause, Some(OpenError::Locked { .. })), "{failure:?}");
    }
}
