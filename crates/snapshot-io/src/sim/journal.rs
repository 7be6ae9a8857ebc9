//! The calls and their results.

use std::fmt;
use std::io;
use std::path::PathBuf;

use crate::storage::Comparison;

/// A kind of call, named after the method of [`Storage`](crate::Storage) or [`StorageFile`](crate::StorageFile).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[expect(missing_docs, reason = "the methods are documented")]
pub enum Call {
    Resolve,
    Lock,
    Open,
    Create,
    Rename,
    Link,
    Remove,
    SyncDir,
    Read,
    Write,
    Sync,
    Size,
    Compare,
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Resolve => "resolve",
            Self::Lock => "lock",
            Self::Open => "open",
            Self::Create => "create",
            Self::Rename => "rename",
            Self::Link => "link",
            Self::Remove => "remove",
            Self::SyncDir => "sync_dir",
            Self::Read => "read",
            Self::Write => "write",
            Self::Sync => "sync",
            Self::Size => "size",
            Self::Compare => "compare",
        })
    }
}

/// One call. Its `Display` is one line without a newline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The number of the call, starting at 1.
    pub number: u64,
    /// The kind of the call.
    pub call: Call,
    /// The file or directory. For an open file, the name by which it was opened.
    pub path: PathBuf,
    /// The second path of a rename, a link or a comparison.
    pub to: Option<PathBuf>,
    /// The result or the error, as text.
    pub outcome: Result<String, String>,
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        snapshot_format::formatting::pad_with(f, |f| {
            write!(f, "{:4} {:8} {}", self.number, self.call, self.path.display())?;
            if let Some(to) = &self.to {
                write!(f, " {}", to.display())?;
            }
            match &self.outcome {
                Ok(words) => write!(f, ": {words}"),
                Err(words) => write!(f, ": failed, {words}"),
            }
        })
    }
}

/// All calls in order. Its `Display` has one line per call.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Journal {
    entries: Vec<Entry>,
}

impl Journal {
    /// Returns the calls, oldest first.
    #[must_use]
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Returns the number of calls of this kind, including failed ones.
    #[must_use]
    pub fn count(&self, call: Call) -> usize {
        self.entries.iter().filter(|entry| entry.call == call).count()
    }

    pub(super) fn push(&mut self, entry: Entry) {
        self.entries.push(entry);
    }
}

/// Shows only the last entry. `Display` lists all.
impl fmt::Debug for Journal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Journal")
            .field("len", &self.entries.len())
            .field("last", &self.entries.last())
            .finish_non_exhaustive()
    }
}

impl fmt::Display for Journal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.entries.iter().try_for_each(|entry| writeln!(f, "{entry}"))
    }
}

/// Describes the result of a call for the journal.
pub(super) trait Words {
    fn words(&self) -> String;
}

pub(super) fn outcome<T: Words>(result: &io::Result<T>) -> Result<String, String> {
    result.as_ref().map(Words::words).map_err(ToString::to_string)
}

impl Words for () {
    fn words(&self) -> String {
        "done".to_owned()
    }
}

impl Words for usize {
    fn words(&self) -> String {
        format!("{self} bytes")
    }
}

impl Words for u64 {
    fn words(&self) -> String {
        format!("{self} bytes")
    }
}

/// The result of a call that opens or locks a file: its inode number, or `None` if the file is already locked.
impl Words for Option<u64> {
    fn words(&self) -> String {
        self.map_or_else(|| "held by another".to_owned(), |ino| format!("file {ino}"))
    }
}

impl Words for PathBuf {
    fn words(&self) -> String {
        self.display().to_string()
    }
}

impl Words for Comparison {
    fn words(&self) -> String {
        match self {
            Self::Same => "same",
            Self::Missing => "missing",
            Self::Replaced => "replaced",
            Self::Shorter => "shorter",
            Self::Longer => "longer",
        }
        .to_owned()
    }
}
