//! The file that is followed.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io;
use std::path::Path;

use serfsnap_files::failure::{Cause, Failure};
use serfsnap_files::snapshot::input::{Input, not_open};
use serfsnap_files::snapshot::rules::Reader;
use serfsnap_files::system::files::Identity;
use serfsnap_files::system::growing::Growing;
use serfsnap_files::system::signals::{Pipe, Signals};

/// Number of bytes before the current position that are read again each time. If they differ, the file was rewritten in
/// place.
const COMPARED: usize = 64;

/// An open file or pipe, and the position in it.
pub(crate) struct Source {
    path: OsString,
    from: From,
    position: u64,
    /// The last bytes that were read.
    last: Vec<u8>,
    /// Whether the file no longer has these bytes.
    changed: bool,
    /// Space for the last bytes and the new ones after them.
    buffer: Vec<u8>,
}

enum From {
    File(Growing),
    Pipe(Pipe),
}

/// What is at the path now.
pub(crate) enum Look {
    /// The open file, perhaps with new bytes.
    Same,
    /// Nothing.
    Gone,
    /// Another file, or the same one from its start.
    Other(Source),
}

impl Source {
    pub(crate) fn open(path: &OsStr, reader: Reader, signals: &Signals) -> Result<Self, Failure> {
        let failure = |error: io::Error| not_open(path, error);
        let from = if path == "-" {
            From::Pipe(Pipe::new(io::stdin(), signals).map_err(failure)?)
        } else {
            // Refuses files that are not snapshots. The first bytes of a pipe cannot be read twice.
            if fs::metadata(path).map_or(true, |metadata| metadata.is_file() || metadata.is_dir()) {
                drop(Input::open(path, reader)?);
            }
            let file = File::open(path).map_err(failure)?;
            let metadata = file.metadata().map_err(failure)?;
            let from = if metadata.is_file() {
                Growing::new(file, &metadata, Path::new(path)).map(From::File)
            } else {
                Pipe::new(file, signals).map(From::Pipe)
            };
            from.map_err(failure)?
        };
        Ok(Self::new(path.to_owned(), from))
    }

    fn new(path: OsString, from: From) -> Self {
        Self { path, from, position: 0, last: Vec::new(), changed: false, buffer: Vec::new() }
    }

    /// Compares the file at the path with the open one.
    pub(crate) fn look(&self) -> Result<Look, Failure> {
        let From::File(open) = &self.from else { return Ok(Look::Same) };
        let failure = |error: io::Error| not_open(&self.path, error);
        let (id, len) = match Identity::at(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Look::Gone),
            found => found.map_err(failure)?,
        };
        if id == open.id {
            if !self.changed && len >= self.position {
                return Ok(Look::Same);
            }
            return Ok(Look::Other(self.anew(open.try_clone().map_err(failure)?)));
        }
        let file = match File::open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Look::Gone),
            file => file.map_err(failure)?,
        };
        let metadata = file.metadata().map_err(failure)?;
        if !metadata.is_file() {
            return Err(Failure::at(&self.path, "this is no longer a regular file"));
        }
        let file = Growing::new(file, &metadata, Path::new(&self.path));
        Ok(Look::Other(self.anew(file.map_err(failure)?)))
    }

    fn anew(&self, file: Growing) -> Self {
        Self::new(self.path.clone(), From::File(file))
    }

    pub(crate) fn is_same_file(&self, other: &Self) -> bool {
        match (&self.from, &other.from) {
            (From::File(file), From::File(other)) => file.id == other.id,
            _ => false,
        }
    }

    /// Returns whether this is a file, which may grow after its end was reached.
    pub(crate) const fn is_file(&self) -> bool {
        matches!(self.from, From::File(_))
    }

    /// Returns the path, unless this is a pipe.
    pub(crate) fn file(&self) -> Option<&OsStr> {
        self.is_file().then_some(&self.path)
    }

    /// Returns the number of bytes that were read.
    pub(crate) const fn position(&self) -> u64 {
        self.position
    }

    /// Returns the pipe to wait for.
    pub(crate) const fn pipe(&self) -> Option<&Pipe> {
        match &self.from {
            From::File(_) => None,
            From::Pipe(pipe) => Some(pipe),
        }
    }

    /// Reads some bytes; an error contains the position.
    pub(crate) fn read(&mut self, space: &mut [u8]) -> Result<usize, Failure> {
        let read = loop {
            let read = match &mut self.from {
                From::File(_) => self.read_on(space),
                From::Pipe(pipe) => pipe.read(space),
            };
            match read {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                read => break read,
            }
        };
        let read = read.map_err(|error| self.failure(error))?;
        self.position += read as u64;
        Ok(read)
    }

    /// Describes an error with the file and the position.
    pub(crate) fn failure(&self, cause: impl Into<Cause>) -> Failure {
        Failure::at(&self.path, cause).context(format!("cannot be read at byte {}", self.position))
    }

    /// Reads the last bytes again and the new ones after them, in one call. Returns nothing if the last bytes have
    /// changed.
    fn read_on(&mut self, space: &mut [u8]) -> io::Result<usize> {
        let From::File(file) = &self.from else { return Ok(0) };
        let again = self.last.len();
        self.buffer.resize(again + space.len(), 0);
        let read = file.read_at(&mut self.buffer, self.position - again as u64)?;
        let bytes = &self.buffer[..read];
        let Some(new) = bytes.strip_prefix(&*self.last) else {
            self.changed = true;
            return Ok(0);
        };
        space[..new.len()].copy_from_slice(new);
        self.last = bytes[read.saturating_sub(COMPARED)..].to_vec();
        Ok(read - again)
    }
}
