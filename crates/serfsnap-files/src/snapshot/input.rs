//! Opens FILE for reading: a path, a pipe, `-`, or a file of an archive that has been loaded.

use std::ffi::{OsStr, OsString};
use std::fs::{self, Metadata};
use std::io::{self, Read};
use std::path::Path;

use snapshot_engine::Mode;
use snapshot_io::TooLarge;
use snapshot_io::tools::FromUtf16;

use crate::archive::{self, Member};
use crate::failure::Failure;
use crate::layout;
use crate::limits::{Bounded, PIPED_SNAPSHOT};
use crate::output::escape::shown_path;
use crate::output::progress::Progress;
use crate::snapshot::rules::Reader;
use crate::snapshot::size::NodeCount;
use crate::snapshot::{file_type, size};
use crate::system::files;

/// The unchanged bytes, or UTF-16 converted to UTF-8.
enum Source {
    Raw(Box<dyn Read>),
    Text(FromUtf16<Box<dyn Read>>),
}

impl Read for Source {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Raw(source) => source.read(space),
            Self::Text(source) => source.read(space),
        }
    }
}

/// An open file whose first bytes have been checked.
pub struct Input {
    /// The path as it was given.
    pub path: OsString,
    source: Source,
    /// The first bytes, which `read` returns before those of `source`.
    head: Vec<u8>,
    /// How many bytes of `head` were returned.
    returned: usize,
    /// The size, unless it is a pipe or a device.
    size: Option<u64>,
    progress: Progress,
}

impl Input {
    /// Opens FILE, and refuses it if it cannot be a snapshot.
    ///
    /// Serf's library reads any file, so `Reader::Serf` does, too, and only warns on standard error.
    pub fn open(path: &OsStr, reader: Reader) -> Result<Self, Failure> {
        let text = |source| Source::Text(FromUtf16::new(source));
        let wrap = if reader.mode() == Mode::Hardened { text } else { Source::Raw };
        let input = Self::with(path, wrap)?;
        input.check_type(reader)?;
        input.within_limit()
    }

    /// Opens a file among others, and returns `None` if it cannot be a snapshot.
    pub fn open_if_snapshot(path: &Path) -> Result<Option<Self>, Failure> {
        if archive::member(path).is_some_and(|member| !matches!(member, Member::Snapshot(_))) {
            return Ok(None);
        }
        let input = Self::with(path.as_os_str(), |source| Source::Text(FromUtf16::new(source)))?;
        // Skipping a snapshot in these encodings would hide its agent.
        if file_type::is_unmarked_utf16(&input.head) || file_type::is_utf32(&input.head) {
            input.check_type(Reader::Ours)?;
        }
        file_type::recognise(&input.head).is_none().then(|| input.within_limit()).transpose()
    }

    /// Opens FILE without checking its type.
    pub fn of_any_kind(path: &OsStr) -> Result<Self, Failure> {
        Self::with(path, Source::Raw)?.within_limit()
    }

    fn with(path: &OsStr, wrap: fn(Box<dyn Read>) -> Source) -> Result<Self, Failure> {
        let (source, total) = open(path)?;
        let regular = total.is_some();
        let source = if regular { source } else { Box::new(Bounded::new(source, PIPED_SNAPSHOT)) };
        let progress = Progress::new(total);
        let (path, source) = (path.to_owned(), wrap(source));
        let mut input = Self { path, source, head: Vec::new(), returned: 0, size: total, progress };
        input.read_head()?;
        Ok(input)
    }

    fn within_limit(self) -> Result<Self, Failure> {
        size::limit().check_bytes(self.size.unwrap_or(0)).map_err(|error| self.failure(error))?;
        Ok(self)
    }

    /// Refuses a regular file with too many nodes, which it reads a second time. Returns the count for the blocks of a pipe.
    pub(crate) fn count_nodes(&self) -> Result<Option<NodeCount>, Failure> {
        match NodeCount::if_needed(self.size) {
            Some(count) if self.is_regular() => {
                count.read(open(&self.path)?.0).map_err(|error| self.failure(error))?;
                Ok(None)
            }
            count => Ok(count),
        }
    }

    /// Returns the first bytes of the file.
    pub fn head(&self) -> &[u8] {
        &self.head
    }

    /// Returns whether FILE is UTF-16 and converted. Agents cannot read any line of such a file.
    pub const fn is_utf16(&self) -> bool {
        matches!(&self.source, Source::Text(source) if source.is_utf16())
    }

    /// Returns whether FILE is UTF-16 and not converted, as an agent reads it.
    pub fn is_raw_utf16(&self) -> bool {
        file_type::is_utf16(&self.head)
    }

    /// Returns whether FILE can be opened and read again.
    pub const fn is_regular(&self) -> bool {
        self.size.is_some()
    }

    /// Returns the size of FILE in bytes, unless it is a pipe or a device.
    pub const fn size(&self) -> Option<u64> {
        self.size
    }

    /// Disables the progress bar.
    pub fn silence(&mut self) {
        self.progress.silence();
    }

    /// Returns at most this many bytes from the beginning, without consuming them.
    pub fn first(&mut self, bytes: usize) -> Result<&[u8], Failure> {
        let missing = bytes.saturating_sub(self.head.len()) as u64;
        let read = self.source.by_ref().take(missing).read_to_end(&mut self.head);
        read.map_err(|error| self.failure(error))?;
        Ok(&self.head[..bytes.min(self.head.len())])
    }

    /// Describes a read error with the file and the place.
    pub fn failure(&self, error: io::Error) -> Failure {
        if TooLarge::of(&error).is_some() {
            return Failure::at(&self.path, error);
        }
        Failure::at(&self.path, error)
            .context(format!("cannot be read at byte {}", self.progress.done()))
            .advice("no results, because the file was not read to its end")
    }

    fn read_head(&mut self) -> Result<(), Failure> {
        let mut head = Vec::with_capacity(file_type::HEAD);
        let read = self.source.by_ref().take(file_type::HEAD as u64).read_to_end(&mut head);
        read.map_err(|error| self.failure(error))?;
        self.head = head;
        Ok(())
    }

    fn check_type(&self, reader: Reader) -> Result<(), Failure> {
        let Some(what) = file_type::recognise(&self.head) else { return Ok(()) };
        let sentence = format!("{}: this is {what}", shown_path(&self.path));
        if reader != Reader::Serf && !self.is_raw_utf16() {
            return Err(Failure::new(sentence));
        }
        crate::output::stdio::print_error(&format_args!(
            "{sentence}. Reading it anyway, as Serf would"
        ));
        Ok(())
    }
}

impl Read for Input {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        let mut head = &self.head[self.returned..];
        let read = if head.is_empty() { self.source.read(space)? } else { head.read(space)? };
        self.returned = (self.returned + read).min(self.head.len());
        self.progress.advance(read);
        Ok(read)
    }
}

/// Opens FILE, and returns its size unless it is a pipe or a device.
fn open(path: &OsStr) -> Result<(Box<dyn Read>, Option<u64>), Failure> {
    let refused = |what| Err(Failure::at(path, format!("this is {what}")));
    match archive::member(Path::new(path)) {
        Some(Member::Snapshot(stored)) => {
            let total = stored.len();
            return Ok((Box::new(stored), Some(total)));
        }
        Some(Member::State(_) | Member::Directory | Member::Other) => {
            return refused("not a snapshot: it does not begin with records");
        }
        Some(Member::Unreadable(what)) => return refused(what),
        None => {}
    }
    if let Some(pipe) = archive::take_pipe(Path::new(path)) {
        return Ok((pipe, None));
    }
    if path == "-" {
        return Ok((Box::new(io::stdin()), None));
    }
    refuse_empty(path)?;
    let file = files::open(path).map_err(|error| not_open(path, error))?;
    // On Windows, a device such as NUL has no metadata. It is then read like a pipe.
    let metadata = file.metadata().ok();
    metadata.as_ref().map_or(Ok(()), |metadata| refuse_directory(path, metadata))?;
    Ok((Box::new(file), metadata.filter(Metadata::is_file).map(|metadata| metadata.len())))
}

/// Refuses a FILE that cannot be written as a snapshot. A missing file is allowed if its directory exists.
pub(crate) fn refuse_to_write(path: &Path) -> Result<(), Failure> {
    let path = path.as_os_str();
    refuse_empty(path)?;
    if path == "-" {
        return Err(Failure::new(
            "FILE cannot be standard input, because it is written; for a file named `-`, write ./-",
        ));
    }
    if let Some(archive) = archive::around(Path::new(path)) {
        return Err(Failure::at(path, inside_archive(archive)));
    }
    let metadata = match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return refuse_missing_parent(path);
        }
        metadata => metadata.map_err(|error| not_open(path, error))?,
    };
    refuse_directory(path, &metadata)?;
    if !metadata.is_file() {
        let path = shown_path(path);
        return Err(Failure::new(format!(
            "{path}: this is a pipe or a device; name a regular file"
        )));
    }
    Input::open(path, Reader::Ours).map(drop)
}

/// Refuses to create a file in a missing directory.
pub(crate) fn refuse_missing_parent(path: &OsStr) -> Result<(), Failure> {
    let parent = Path::new(path).parent().filter(|parent| !parent.as_os_str().is_empty());
    let Some(parent) = parent.filter(|parent| !parent.exists()) else { return Ok(()) };
    let (path, parent) = (shown_path(path), shown_path(parent));
    Err(Failure::new(format!("{path}: there is no directory {parent}; create it first")))
}

fn refuse_empty(path: &OsStr) -> Result<(), Failure> {
    if !path.is_empty() {
        return Ok(());
    }
    Err(Failure::new(
        "the path of FILE is empty; if it comes from a variable in a script, set the variable",
    ))
}

fn refuse_directory(path: &OsStr, metadata: &Metadata) -> Result<(), Failure> {
    if !metadata.is_dir() {
        return Ok(());
    }
    let usual = layout::SNAPSHOTS.iter().chain(&layout::SNAPSHOT_NAMES);
    let found = usual.map(|usual| Path::new(path).join(usual)).filter(|path| path.is_file());
    let found: Vec<_> = found.map(shown_path).collect();
    let next = if found.is_empty() {
        "name the snapshot in it".to_owned()
    } else {
        format!("use {}", found.join(" or "))
    };
    Err(Failure::at(path, format!("this is a directory; {next}")))
}

/// Explains why FILE cannot be opened, and what to do next.
pub fn not_open(path: impl AsRef<OsStr>, error: io::Error) -> Failure {
    let path = Path::new(&path);
    let mut orphan = path.as_os_str().to_owned();
    orphan.push(".compact");
    let is_missing = files::is_missing(&error) || error.kind() == io::ErrorKind::NotADirectory;
    let words = if TooLarge::of(&error).is_some() {
        return Failure::at(path, error);
    } else if is_missing && crate::tree::is_file(Path::new(&orphan)) {
        format!(
            "there is no such file, but an interrupted compaction of Serf has left {}; look at that file with \
             `serfsnap inspect`",
            shown_path(&orphan)
        )
    } else if let Some(archive) = archive::around(path) {
        inside_archive(archive)
    } else if files::is_missing(&error) {
        "there is no such file".to_owned()
    } else if error.kind() == io::ErrorKind::PermissionDenied {
        format!("permission denied{}", files::why_denied(path))
    } else {
        return Failure::at(path, error).context("cannot be opened");
    };
    Failure::at(path, error).in_other_words(words)
}

/// Explains that a path leads into this archive, which the command or option does not open.
fn inside_archive(archive: &Path) -> String {
    let archive = shown_path(archive);
    format!(
        "this is inside the archive {archive}, whose snapshots can only be read; unpack it first"
    )
}
