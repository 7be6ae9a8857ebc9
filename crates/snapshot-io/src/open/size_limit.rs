//! The size above which a file is refused, so that a wrong or runaway file costs neither minutes nor all memory.

use std::cell::Cell;
use std::fmt;
use std::io::{self, Read};

use snapshot_engine::State;
use snapshot_format::formatting::pad;
use snapshot_format::{Block, Decoder, MAX_BATCH, MAX_SEAL_LINE, Record, Trust};

use crate::storage::StorageFile;
use crate::tools::offline::try_read_blocks;

const MIB: u64 = 1024 * 1024;

/// The largest file of another program that is opened. See [`Options::size_limit`](crate::Options::size_limit).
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

/// Calls `each` for every block of a file, and fails as soon as the file is known to exceed the limit. `each` returns
/// the number of nodes that it holds.
///
/// If the file begins with our header, only what follows its last valid seal counts. The limit never stops a running
/// snapshot from recording, and so must not refuse what that has written.
pub(crate) fn read_within(
    file: Box<dyn StorageFile>,
    limit: SizeLimit,
    mut each: impl FnMut(Block<'_>) -> usize,
) -> io::Result<Decoder> {
    let (own_bytes, mut own_nodes, mut is_ours) = (Cell::new(0), 0, None);
    try_read_blocks(Limited { file, limit, read_bytes: 0, own_bytes: &own_bytes }, |block| {
        let (trust, start) = (block.trust, block.lines.offset());
        let is_ours = *is_ours.get_or_insert_with(|| is_header(block.clone()));
        let nodes = each(block);
        if is_ours && let Trust::Sealed(seal) = trust {
            // The next batch is read before its seal is known.
            own_bytes.set(start + seal.len + (MAX_SEAL_LINE + MAX_BATCH) as u64);
            own_nodes = nodes;
        }
        limit.check_nodes(nodes.saturating_sub(own_nodes))
    })
}

fn is_header(mut block: Block<'_>) -> bool {
    let first = block.lines.next().map(|line| line.record());
    matches!((block.trust, first), (Trust::Sealed(_), Some(Ok(Record::Format(_)))))
}

/// A file that fails as soon as it is known to have too many bytes.
struct Limited<'a> {
    file: Box<dyn StorageFile>,
    limit: SizeLimit,
    read_bytes: u64,
    /// The number of bytes that do not count.
    own_bytes: &'a Cell<u64>,
}

impl Read for Limited<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        /// The usual file ends before this many bytes, and so needs no system call for its size.
        const ASK_AT: u64 = MIB;
        // Only now have the blocks of the last read shown whose bytes they are.
        let (before, own_bytes) = (self.read_bytes, self.own_bytes.get());
        self.limit.check_bytes(before.saturating_sub(own_bytes))?;
        let read = self.file.read(buffer)?;
        self.read_bytes += read as u64;
        if own_bytes == 0 && before < ASK_AT && self.read_bytes >= ASK_AT {
            self.limit.check_bytes(self.file.size()?)?;
        }
        Ok(read)
    }
}
