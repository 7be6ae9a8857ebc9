//! Reads ranges of a file through one buffer, and says why a store cannot be read.

use std::io;

use ring::digest::{Context, SHA256};

use super::files::Content;
use crate::Head;

/// The size of the largest value that is read. It is the limit of raft-wal; agents write at most a few MiB.
const MAX_VALUE_BYTES: u64 = 64 << 20;
/// The size up to which consecutive reads grow. Larger reads save no time, because they leave the CPU's cache.
const MAX_READ_AHEAD_BYTES: u64 = 128 << 10;
/// The distance up to which two reads count as consecutive. Copying it takes as long as a system call.
const MAX_GAP_BYTES: u64 = 16 << 10;
/// The alignment of the range in memory. Some CPUs copy several times slower to an address just after a page boundary,
/// which is where the allocator puts a large buffer.
const ALIGNMENT_BYTES: usize = 4096;

/// A file of which one range is in memory.
#[derive(Clone)]
pub(super) struct Window<'a> {
    file: &'a dyn Content,
    file_bytes: u64,
    buffer: Vec<u8>,
    /// The number of bytes of the buffer before the range.
    padding: usize,
    start: u64,
    end: u64,
}

impl<'a> Window<'a> {
    pub(super) fn new(file: &'a dyn Content) -> Result<Self, Fault> {
        let file_bytes = file.size_bytes()?;
        Ok(Self { file, file_bytes, buffer: Vec::new(), padding: 0, start: 0, end: 0 })
    }

    pub(super) fn file_bytes(&self) -> u64 {
        self.file_bytes
    }

    /// Returns `len` bytes from the offset `at`.
    #[inline]
    #[expect(clippy::cast_possible_truncation, reason = "both numbers are within the buffer")]
    pub(super) fn bytes(&mut self, at: u64, len: u64) -> Result<&[u8], Fault> {
        if at < self.start || at.saturating_add(len) > self.end {
            self.load(at, len)?;
        }
        Ok(&self.buffer[self.padding + (at - self.start) as usize..][..len as usize])
    }

    /// Describes the beginning of the file, up to `max_bytes`.
    pub(super) fn head(&mut self, max_bytes: u64) -> Result<Head, Fault> {
        let (len_bytes, mut hash, mut at) =
            (max_bytes.min(self.file_bytes), Context::new(&SHA256), 0);
        while at < len_bytes {
            hash.update(self.bytes(at, MAX_READ_AHEAD_BYTES.min(len_bytes - at))?);
            at += MAX_READ_AHEAD_BYTES;
        }
        let first = hash.finish().as_ref().first_chunk().copied().unwrap_or_default();
        Ok(Head { len_bytes, sum: u32::from_be_bytes(first) })
    }

    #[inline(never)]
    fn load(&mut self, at: u64, len: u64) -> Result<(), Fault> {
        if at.saturating_add(len) > self.file_bytes {
            return Err(damaged("the file is cut"));
        }
        if len > MAX_VALUE_BYTES {
            return Err(unknown("a value is larger than 64 MiB"));
        }
        let is_consecutive = (self.start..=self.end + MAX_GAP_BYTES).contains(&at);
        let ahead = if is_consecutive { 2 * (self.end - self.start) } else { 0 };
        let len = ahead.min(MAX_READ_AHEAD_BYTES).max(len).min(self.file_bytes - at) as usize;
        self.buffer.resize(self.buffer.len().max(len + ALIGNMENT_BYTES), 0);
        self.padding = self.buffer.as_ptr().addr().wrapping_neg() % ALIGNMENT_BYTES;
        self.end = self.start;
        self.file.fill(&mut self.buffer[self.padding..][..len], at)?;
        (self.start, self.end) = (at, at + len as u64);
        Ok(())
    }
}

/// The reason why a file cannot be read. The caller adds the path.
#[derive(Debug)]
pub(super) enum Fault {
    Damaged(String),
    Unknown(String),
    Io(io::Error),
}

impl From<io::Error> for Fault {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

#[cold]
pub(super) fn damaged(cause: impl Into<String>) -> Fault {
    Fault::Damaged(cause.into())
}

#[cold]
pub(super) fn unknown(cause: impl Into<String>) -> Fault {
    Fault::Unknown(cause.into())
}

/// Returns the little-endian number of `N` bytes at `at`. The caller has checked the length.
pub(super) fn number<const N: usize>(bytes: &[u8], at: usize) -> u64 {
    let mut number = [0; 8];
    number[..N].copy_from_slice(&bytes[at..at + N]);
    u64::from_le_bytes(number)
}
