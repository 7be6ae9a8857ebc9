//! Splits a file that arrives in pieces into lines, and checks their seals.

use alloc::vec;
use alloc::vec::Vec;

use crate::common_lines::Newlines;
use crate::lines::KEPT_OF_LONG;
use crate::{Line, Lines, MAX_BATCH, MAX_LINE, Record, Seal, SealFault};

const SEAL: &[u8] = b"#@seal: ";

/// Initial size of the buffer: a run counts as unsealed once it is longer than a batch, and the next read must fit,
/// too.
const CAPACITY: usize = PAGE + MAX_BATCH + READ;
/// Maximum size of the buffer, reached only for a very long line.
const MAX_CAPACITY: usize = PAGE + MAX_LINE + READ;
/// The operating system copies whole pages.
const PAGE: usize = 4096;
/// Maximum number of bytes per read.
const READ: usize = 64 * 1024;

/// Whether the bytes are known to be those that were written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case"))]
#[expect(clippy::exhaustive_enums, reason = "a reader must handle each, and there is no fourth")]
pub enum Trust {
    /// A seal covers them and is valid.
    Sealed(Seal),
    /// No seal covers them: another agent wrote them, or a crash prevented the seal.
    Unsealed,
    /// The seal after them is invalid.
    Damaged(SealFault),
}

/// Lines covered by one checksum, or consecutive lines without one.
#[derive(Clone, Debug)]
pub struct Block<'a> {
    /// The result of checking their seal.
    pub trust: Trust,
    /// The lines, including the seal line.
    pub lines: Lines<'a>,
}

/// Splits a file into blocks of lines, however it is divided into reads.
///
/// The decoder holds at most one batch or one line of up to [`MAX_LINE`] bytes, and the positions of its newlines. The
/// same bytes give the same lines with the same trust, whatever the size of each read.
///
/// ```
/// # use snapshot_format::{Decoder, Trust};
/// let mut file = &b"alive: a 10.0.0.1:7946\nclock: 3\ncl"[..];
/// let mut decoder = Decoder::new();
/// let mut numbers = Vec::new();
/// loop {
///     let space = decoder.space();
///     let n = file.len().min(space.len()).min(5);
///     space[..n].copy_from_slice(&file[..n]);
///     file = &file[n..];
///     decoder.filled(n);
///     while let Some(block) = decoder.next_block() {
///         assert_eq!(block.trust, Trust::Unsealed);
///         numbers.extend(block.lines.map(|line| line.number));
///     }
///     if n == 0 { break }
/// }
/// assert_eq!(numbers, [1, 2]);
/// assert_eq!(decoder.torn().unwrap().offset, 32);
/// ```
#[derive(Clone)]
pub struct Decoder {
    buffer: Vec<u8>,
    /// The part of the buffer that was filled and not returned yet. `start` is the start of a line, except inside a
    /// line that is too long.
    start: usize,
    end: usize,
    /// The newlines of the buffer. Those before index `taken` were returned.
    newlines: Newlines,
    taken: usize,
    /// No seal line starts before this position.
    searched: usize,
    /// Number and offset of the line at `start`.
    number: u64,
    offset: u64,
    /// Bytes of the current run that were already returned as unsealed.
    handed_out: u64,
    /// Inside a line that is too long: the number of its bytes that were dropped.
    long: Option<u64>,
    /// The first bytes of the last line that was too long.
    kept_of_long: Vec<u8>,
    at_end: bool,
}

impl Default for Decoder {
    fn default() -> Self {
        Self::new()
    }
}

impl Decoder {
    /// Creates a decoder for the start of a file.
    #[must_use]
    pub fn new() -> Self {
        Self {
            buffer: vec![0; CAPACITY],
            start: 0,
            end: 0,
            newlines: Newlines::default(),
            taken: 0,
            searched: 0,
            number: 1,
            offset: 0,
            handed_out: 0,
            long: None,
            kept_of_long: Vec::new(),
            at_end: false,
        }
    }

    /// Returns the buffer for the next bytes of the file. It is never empty.
    ///
    /// # Panics
    /// If [`next_block`](Self::next_block) was not called until it returned `None`.
    pub fn space(&mut self) -> &mut [u8] {
        // Smaller gaps are kept: otherwise a line that arrives in small pieces would be moved for each piece.
        if self.start >= PAGE {
            // Aligns the next read to a page: some processors copy at less than half the speed to an address a few
            // bytes after the start of a page.
            let to_page = self.buffer.as_ptr().align_offset(PAGE);
            let front = to_page.wrapping_sub(self.end - self.start) % PAGE;
            let moved = self.start - front;
            self.buffer.copy_within(self.start..self.end, front);
            self.newlines.forget(self.taken, moved);
            self.end -= moved;
            self.searched -= moved;
            (self.start, self.taken) = (front, 0);
        }
        if self.end == self.buffer.len() {
            assert!(self.end < MAX_CAPACITY, "call `next_block` until it returns `None`");
            self.buffer.resize((self.end * 2).min(MAX_CAPACITY), 0);
        }
        // A larger read would leave the nearest caches before it is parsed.
        let end = self.buffer.len().min(self.end + READ);
        &mut self.buffer[self.end..end]
    }

    /// Reports that the first `n` bytes of [`space`](Self::space) were filled; 0 means the end of the file.
    ///
    /// # Panics
    /// If `n` is larger than the buffer returned by [`space`](Self::space).
    pub fn filled(&mut self, n: usize) {
        assert!(n <= self.buffer.len() - self.end, "more bytes were filled than `space` returned");
        self.at_end |= n == 0;
        let from = self.end;
        self.end += n;
        self.newlines.find(&self.buffer[..self.end], from);
    }

    /// Returns the next lines whose trust is known, or `None` if more bytes are needed or the file is complete.
    ///
    /// Call it after each [`filled`](Self::filled) until it returns `None`.
    pub fn next_block(&mut self) -> Option<Block<'_>> {
        if let Some(dropped) = self.long {
            return self.rest_of_long(dropped);
        }
        if let Some((line, seal)) = self.find_seal() {
            return Some(self.sealed(line, seal));
        }
        let len = self.end - self.start;
        let unsealed = self.handed_out > 0 || len > MAX_BATCH || self.at_end;
        if !unsealed {
            return None;
        }
        if self.taken < self.newlines.len() {
            return Some(self.unsealed(self.newlines.len()));
        }
        if len > MAX_LINE {
            self.kept_of_long = self.buffer[self.start..][..KEPT_OF_LONG].to_vec();
            self.long = Some(len as u64);
            self.start = self.end;
            self.searched = self.end;
        }
        None
    }

    /// Returns the bytes after the last newline once the end of the file was reported. They are a torn record, even if
    /// they look complete.
    #[must_use]
    pub fn torn(&self) -> Option<Line<'_>> {
        if let Some(len) = self.long {
            let (number, offset) = (self.number, self.offset);
            return Some(Line { number, offset, len, bytes: &self.kept_of_long });
        }
        let data = &self.buffer[self.start..self.end];
        (!data.is_empty()).then(|| Line::new(self.number, self.offset, data))
    }

    /// Returns the number and the offset of the next line.
    pub(crate) const fn position(&self) -> (u64, u64) {
        (self.number, self.offset)
    }

    /// Returns whether the end of the file was reported.
    pub(crate) const fn is_at_end(&self) -> bool {
        self.at_end
    }

    /// Finds the first complete seal line. Returns the index of its newline and its contents.
    fn find_seal(&mut self) -> Option<(usize, Seal)> {
        let behind = self.begin_of(self.newlines.len());
        while let Some(at) = memchr::memchr(SEAL[0], &self.buffer[self.searched..behind]) {
            let begin = self.searched + at;
            self.searched = begin;
            if begin == self.start || self.buffer[begin - 1] == b'\n' {
                let newline = self.newlines.partition_point(|&newline| (newline as usize) < begin);
                if let Some(seal) = self.seal(begin, newline) {
                    return Some((newline, seal));
                }
            }
            self.searched += 1;
        }
        self.searched = behind;
        None
    }

    /// Returns the start of the line that ends with this newline.
    fn begin_of(&self, newline: usize) -> usize {
        if newline == self.taken { self.start } else { self.newlines[newline - 1] as usize + 1 }
    }

    fn end_of(&self, newline: usize) -> usize {
        self.newlines[newline] as usize
    }

    fn seal(&self, begin: usize, newline: usize) -> Option<Seal> {
        let line = &self.buffer[begin..self.end_of(newline)];
        if !line.starts_with(SEAL) || line.len() > MAX_LINE {
            return None;
        }
        match Record::parse(line) {
            Ok(Record::Seal(seal)) => Some(seal),
            _ => None,
        }
    }

    /// Returns a run with the seal line that ends with this newline, or only the lines before the seal if the run is
    /// longer than a batch.
    fn sealed(&mut self, newline: usize, seal: Seal) -> Block<'_> {
        let (begin, behind) = (self.begin_of(newline), self.end_of(newline) + 1);
        let short = self.handed_out == 0 && behind - self.start <= MAX_BATCH;
        if !short && begin > self.start {
            return self.unsealed(newline);
        }
        let trust = if short {
            let run_and_line = &self.buffer[self.start..behind];
            seal.judge(run_and_line, behind - begin)
                .map_or_else(Trust::Damaged, |()| Trust::Sealed(seal))
        } else {
            Trust::Damaged(SealFault::Length)
        };
        self.handed_out = 0;
        Block { trust, lines: self.take(newline + 1) }
    }

    /// Returns the lines before the one that ends with this newline, as unsealed.
    fn unsealed(&mut self, newline: usize) -> Block<'_> {
        self.handed_out += (self.begin_of(newline) - self.start) as u64;
        Block { trust: Trust::Unsealed, lines: self.take(newline) }
    }

    /// Removes the lines before this newline from the buffer.
    fn take(&mut self, newline: usize) -> Lines<'_> {
        let (start, number, offset) = (self.start, self.number, self.offset);
        self.start = self.begin_of(newline);
        self.number += (newline - self.taken) as u64;
        self.offset += (self.start - start) as u64;
        let newlines = &self.newlines[self.taken..newline];
        self.taken = newline;
        self.searched = self.searched.max(self.start);
        Lines::ending(&self.buffer[..self.start], start, newlines, number, offset)
    }

    /// Drops the rest of a line that is too long. Once its newline is found, the line is returned as a block.
    fn rest_of_long(&mut self, dropped: u64) -> Option<Block<'_>> {
        let Some(&newline) = self.newlines.get(self.taken) else {
            self.long = Some(dropped + (self.end - self.start) as u64);
            self.start = self.end;
            self.searched = self.end;
            return None;
        };
        let len = dropped + (newline as usize - self.start) as u64;
        let lines = Lines::of_long(&self.kept_of_long, self.number, self.offset, len);
        self.start = newline as usize + 1;
        self.searched = self.start;
        self.taken += 1;
        self.long = None;
        self.number += 1;
        self.offset += len + 1;
        self.handed_out += len + 1;
        Some(Block { trust: Trust::Unsealed, lines })
    }
}
