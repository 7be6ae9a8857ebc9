//! The file of the incarnation number, which `docs/FORMAT.md` specifies.
//!
//! Its one line has the number twice. That reveals a flipped bit or a cut as a checksum would, and an operator can
//! still write the line by hand.

use std::io::{self, Read};
use std::sync::Arc;

use super::{Answer, IncarnationError};
use crate::disk::{Companion, Disk, Refused, Turn};
use crate::storage::{Reader, StorageFile};

/// Suffix of the file after the name of the snapshot.
const SUFFIX: &str = ".incarnation";

/// Maximum size of the file. Its longest line has 54 bytes, or about twice that in UTF-16.
const MAX_BYTES: usize = 256;

#[derive(Debug)]
pub(super) struct IncarnationFile {
    file: Companion,
    /// The highest number that this run has read or stored, in case another program deletes the file or restores an old copy.
    highest: u64,
}

impl IncarnationFile {
    /// Reads the number of the earlier runs. If that fails, the first request reports the error.
    pub(super) fn new(disk: &Disk) -> Self {
        let unread = Self { file: Companion::new(disk, SUFFIX), highest: 0 };
        let stored = unread.file.turn().ok().and_then(|turn| unread.read(&turn).ok());
        Self { highest: stored.unwrap_or(0), ..unread }
    }

    /// Stores the highest number again if the file is missing or has a lower one.
    ///
    /// A file that is damaged or unreadable stays as it is, because it makes each request fail, and so repeats no number.
    pub(super) fn restore(&self) -> io::Result<()> {
        if self.highest == 0 {
            return Ok(());
        }
        // The file may belong to another snapshotter by now.
        let Ok(mut turn) = self.file.turn() else { return Ok(()) };
        let is_behind = self.read(&turn).is_ok_and(|stored| stored < self.highest);
        if is_behind { turn.replace(line(self.highest)) } else { Ok(()) }
    }

    /// Returns a new number above each of `seen`, once the highest of them is durable.
    ///
    /// Every call writes a new file, so nothing depends on what an earlier failed write or sync has left.
    pub(super) fn advance(&mut self, seen: &[u64]) -> Result<Vec<Answer>, IncarnationError> {
        let mut turn = self.file.turn().map_err(|refused| match refused {
            Refused::Closed => IncarnationError::Closed,
            Refused::Locked => IncarnationError::Locked { path: self.file.path().to_owned() },
        })?;
        let mut last = self.read(&turn)?.max(self.highest);
        let next = |&seen: &u64| {
            last = last.max(seen).checked_add(1).ok_or(IncarnationError::Exhausted)?;
            Ok(last)
        };
        let answers: Vec<Answer> = seen.iter().map(next).collect();
        if answers.iter().any(Result::is_ok) {
            turn.replace(line(last)).map_err(|error| self.failed("write", error))?;
            self.highest = last;
        }
        Ok(answers)
    }

    /// Returns the stored number, or 0 if there is no file.
    fn read(&self, turn: &Turn<'_>) -> Result<u64, IncarnationError> {
        let number = match turn.open() {
            // On SMB, a crash between the two steps of a rename can leave only the new file.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Ok(turn.open_leftover().and_then(read_number).ok().flatten().unwrap_or(0));
            }
            opened => opened.and_then(read_number),
        };
        let number = number.map_err(|error| self.failed("read", error))?;
        number.ok_or_else(|| IncarnationError::Damaged { path: self.file.path().to_owned() })
    }

    fn failed(&self, action: &'static str, error: io::Error) -> IncarnationError {
        IncarnationError::Io { action, path: self.file.path().to_owned(), error: Arc::new(error) }
    }
}

fn line(number: u64) -> Vec<u8> {
    format!("incarnation {number} {number}\n").into_bytes()
}

/// Reads the number of a file. Returns `None` if the file is damaged.
fn read_number(file: Box<dyn StorageFile>) -> io::Result<Option<u64>> {
    // PowerShell writes UTF-16. `read_to_end` is not used, because it repeats an interrupted read without limit.
    let mut file = crate::tools::FromUtf16::new(Reader(file));
    let (mut bytes, mut len) = ([0; MAX_BYTES + 1], 0);
    while len <= MAX_BYTES {
        match file.read(&mut bytes[len..])? {
            0 => break,
            read => len += read,
        }
    }
    Ok(parse(&bytes[..len]).filter(|_| len <= MAX_BYTES))
}

/// Returns the number of a valid file. Editors may add a byte order mark and change the white space.
fn parse(bytes: &[u8]) -> Option<u64> {
    let text = str::from_utf8(bytes).ok()?.trim_start_matches('\u{feff}');
    match text.split_ascii_whitespace().collect::<Vec<_>>()[..] {
        ["incarnation", number, copy] if number == copy => number.parse().ok(),
        _ => None,
    }
}
