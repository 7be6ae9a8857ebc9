//! The file `RECORD.forget`, through which `guard --forget` passes names to a running guard.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

use snapshot_io::tools::{Exclusive, OsStorage};
use snapshot_io::{OpenError, Storage};

use super::atomic;
use crate::failure::Failure;
use crate::output::escape::shown_path;

/// The names come from a command line, which is shorter.
const MAX_BYTES: u64 = 4 << 20;

/// A JSON list of names beside the record of a guard. Displays as its path.
pub struct Request {
    record: PathBuf,
    path: PathBuf,
}

impl Request {
    pub fn beside(record: &Path) -> Result<Self, Failure> {
        let record =
            OsStorage.resolve(record).map_err(|error| atomic::not_written(record, error))?;
        Ok(Self { path: atomic::beside(&record, ".forget"), record })
    }

    /// Creates the file with the owner of the record, so that the guard can read a request of root.
    pub fn write(&self, names: &[String]) -> Result<(), Failure> {
        let written =
            atomic::replace(&self.path, &self.record, |out| Ok(serde_json::to_writer(out, names)?));
        written.map_err(|error| atomic::not_written(&self.path, error))
    }

    pub fn exists(&self) -> bool {
        self.path.is_file()
    }

    /// Returns whether a guard has the lock of the record.
    pub fn has_reader(&self) -> bool {
        matches!(Exclusive::lock(&self.record), Err(OpenError::Locked { .. }))
    }

    pub fn read(&self) -> io::Result<Vec<String>> {
        Ok(serde_json::from_reader(BufReader::new(File::open(&self.path)?.take(MAX_BYTES)))?)
    }

    pub fn remove(&self) -> io::Result<()> {
        fs::remove_file(&self.path)
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", shown_path(&self.path))
    }
}
