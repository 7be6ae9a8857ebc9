//! The size above which a file is refused, so that a wrong or runaway file costs neither minutes nor all memory.

use std::fmt;
use std::io::{self, Read};

use snapshot_engine::State;
use snapshot_format::formatting::pad;

use crate::storage::StorageFile;

const MIB: u64 = 1024 * 1024;

/// The largest snapshot that is opened. See [`Options::size_limit`](crate::Options::size_limit).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_structs, reason = "they bound the time and the memory of a replay")]
pub struct SizeLimit {
    /// The maximum size of the file.
    pub bytes: u64,
    /// The maximum number of alive and failed nodes that a replay holds.
    pub nodes: usize,
}

/// The part of a [`SizeLimit`] that a file exceeds, with its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[expect(clippy::exhaustive_enums, reason = "a limit has these two parts")]
pub enum TooLarge {
    /// The file has more than this many bytes.
    Bytes(u64),
    /// The file has more than this many nodes.
    Nodes(usize),
}

impl SizeLimit {
    /// 1 GiB and 4 million nodes. That is several times the log of a million nodes, and is read within seconds.
    pub const DEFAULT: Self = Self { bytes: 1024 * MIB, nodes: 4_000_000 };
    /// Opens a file of any size. If the memory runs out, the process may abort.
    pub const NONE: Self = Self { bytes: u64::MAX, nodes: usize::MAX };

    /// Fails for a file of too many bytes.
    #[doc(hidden)]
    pub fn check_bytes(self, bytes: u64) -> io::Result<()> {
        if bytes > self.bytes { Err(TooLarge::Bytes(self.bytes).into()) } else { Ok(()) }
    }

    /// Fails for a file of too many nodes.
    #[doc(hidden)]
    pub fn check_nodes(self, nodes: usize) -> io::Result<()> {
        if nodes > self.nodes { Err(TooLarge::Nodes(self.nodes).into()) } else { Ok(()) }
    }

    /// Fails if a replay holds too many nodes. Call it after each block.
    #[doc(hidden)]
    pub fn check_state(self, state: &State) -> io::Result<()> {
        self.check_nodes(state.held_nodes())
    }
}

impl Default for SizeLimit {
    fn default() -> Self {
        Self::DEFAULT
    }
}

impl TooLarge {
    /// Returns the cause of an error of the checks of [`SizeLimit`].
    #[doc(hidden)]
    #[must_use]
    pub fn of(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref().copied()
    }
}

impl fmt::Display for TooLarge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (limit, unit) = match *self {
            Self::Bytes(bytes) if bytes >= MIB && bytes.is_multiple_of(MIB) => (bytes / MIB, "MiB"),
            Self::Bytes(bytes) => (bytes, "bytes"),
            Self::Nodes(nodes) => (nodes as u64, "nodes"),
        };
        pad(f, format_args!("it has more than {limit} {unit}, the limit for a snapshot"))
    }
}

/// Keeps the error inside, where `downcast` finds it. The kind is `FileTooLarge`.
impl From<TooLarge> for io::Error {
    fn from(error: TooLarge) -> Self {
        Self::new(io::ErrorKind::FileTooLarge, error)
    }
}

/// Reads a file, and fails as soon as it is known to have too many bytes.
pub(crate) struct Limited {
    file: Box<dyn StorageFile>,
    limit: SizeLimit,
    read_bytes: u64,
}

impl Limited {
    pub(crate) fn new(file: Box<dyn StorageFile>, limit: SizeLimit) -> Self {
        Self { file, limit, read_bytes: 0 }
    }
}

impl Read for Limited {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        /// The usual file ends before this many bytes, and so needs no system call for its size.
        const ASK_AT: u64 = MIB;
        let (before, read) = (self.read_bytes, self.file.read(buffer)?);
        self.read_bytes += read as u64;
        self.limit.check_bytes(self.read_bytes)?;
        if before < ASK_AT && self.read_bytes >= ASK_AT {
            self.limit.check_bytes(self.file.size()?)?;
        }
        Ok(read)
    }
}
