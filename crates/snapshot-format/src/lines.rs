//! Splits a file at its newlines.

use crate::{Addr, CommonLine, CommonLines, LineSorter, Name, ParseError, Problem, Record};

/// Maximum length of a line that is kept and parsed, in bytes without the newline. It is far longer than any name that
/// fits a gossip message, and short enough to keep in memory.
pub const MAX_LINE: usize = 1024 * 1024;

/// Number of bytes that are kept of a longer line, for messages about it.
pub(crate) const KEPT_OF_LONG: usize = 256;

/// A complete line, or the torn end of a file.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Line<'a> {
    /// The line number, starting at 1.
    pub number: u64,
    /// The offset of the first byte in the file, starting at 0.
    pub offset: u64,
    /// The length in bytes, without the newline.
    pub len: u64,
    /// The bytes without the newline; only the first ones if the line is longer than [`MAX_LINE`].
    pub bytes: &'a [u8],
}

impl<'a> Line<'a> {
    /// Parses the line.
    ///
    /// # Errors
    /// [`ParseError`] if the line is not a record of the format, or is longer than [`MAX_LINE`].
    pub fn record(&self) -> Result<Record<'a>, ParseError> {
        if self.len > MAX_LINE as u64 {
            return Err(ParseError { problem: Problem::TooLong, span: 0..self.bytes.len() });
        }
        Record::parse(self.bytes)
    }

    /// Parses the line if it is a common one. `None` does not mean that it is invalid.
    #[doc(hidden)]
    #[must_use]
    #[inline]
    pub fn common(&self) -> Option<CommonLine<'a>> {
        if self.len > MAX_LINE as u64 { None } else { CommonLine::read(self.bytes) }
    }

    /// Creates a line, with only the first bytes if it is too long. So the result does not depend on whether the reader
    /// held the whole line.
    pub(crate) fn new(number: u64, offset: u64, bytes: &'a [u8]) -> Self {
        let kept = if bytes.len() > MAX_LINE { &bytes[..KEPT_OF_LONG] } else { bytes };
        Self { number, offset, len: bytes.len() as u64, bytes: kept }
    }
}

/// Iterates over the complete lines of a slice.
///
/// Bytes after the last newline are not a line: see [`remainder`](Self::remainder).
#[derive(Clone)]
pub struct Lines<'a> {
    bytes: &'a [u8],
    /// The start of the next line.
    at: usize,
    ends: Ends<'a>,
    number: u64,
    /// The offset of `bytes` in the file, modulo 2^64: of a line that was too long, only the first bytes are here.
    base: u64,
}

/// What is known about the ends of the lines.
#[derive(Clone, Debug)]
pub(crate) enum Ends<'a> {
    Unknown,
    /// The positions of all newlines.
    Newlines(&'a [u32]),
    /// A single line of this length, of which only the first bytes are kept.
    LongLine(u64),
}

impl<'a> Lines<'a> {
    /// Iterates over the lines of a whole file.
    #[must_use]
    pub const fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, at: 0, ends: Ends::Unknown, number: 1, base: 0 }
    }

    /// Iterates over the lines of a part of a file. The first one has this number and offset in the file.
    pub(crate) const fn part(bytes: &'a [u8], number: u64, offset: u64) -> Self {
        Self { bytes, at: 0, ends: Ends::Unknown, number, base: offset }
    }

    /// Iterates over the lines that start at `at` and end at these newlines. The first one has this number and offset
    /// in the file.
    pub(crate) const fn ending(
        bytes: &'a [u8],
        at: usize,
        newlines: &'a [u32],
        number: u64,
        offset: u64,
    ) -> Self {
        let base = offset.wrapping_sub(at as u64);
        Self { bytes, at, ends: Ends::Newlines(newlines), number, base }
    }

    /// Returns a single line that is too long to be held: its first bytes and its length.
    pub(crate) const fn of_long(kept: &'a [u8], number: u64, offset: u64, len: u64) -> Self {
        Self { bytes: kept, at: 0, ends: Ends::LongLine(len), number, base: offset }
    }

    /// Returns the start of the next line, and what is known about the ends, in positions of the same slice.
    pub(crate) const fn ends(&self) -> (usize, &Ends<'a>) {
        (self.at, &self.ends)
    }

    /// Returns the number of the next line, even if there is none.
    #[must_use]
    pub const fn number(&self) -> u64 {
        self.number
    }

    /// Returns the offset of the next line in the file.
    #[must_use]
    pub const fn offset(&self) -> u64 {
        self.base.wrapping_add(self.at as u64)
    }

    /// Takes the next lines, up to the first that is not [common](CommonLine). Calls `each` for every member, with its
    /// address if it is alive.
    ///
    /// It takes nothing unless the lines come from a [`Decoder`](crate::Decoder).
    #[doc(hidden)]
    pub fn take_common(
        &mut self,
        sorter: &mut LineSorter,
        each: impl FnMut(Name<'a>, Option<Addr<'a>>),
    ) -> CommonLines {
        let Ends::Newlines(newlines) = &mut self.ends else { return CommonLines::default() };
        let common = sorter.read(self.bytes, self.at, newlines, each);
        if let Some(last) = common.count.checked_sub(1) {
            self.at = newlines[last] as usize + 1;
            *newlines = &newlines[common.count..];
            self.number += common.count as u64;
        }
        common
    }

    /// Returns the bytes that were not iterated over yet; at the end, those after the last newline.
    #[must_use]
    pub fn remainder(&self) -> &'a [u8] {
        &self.bytes[self.at..]
    }
}

impl<'a> Iterator for Lines<'a> {
    type Item = Line<'a>;

    #[inline]
    fn next(&mut self) -> Option<Line<'a>> {
        let end = match &mut self.ends {
            Ends::Newlines(newlines) => {
                let (&end, behind) = newlines.split_first()?;
                *newlines = behind;
                end as usize
            }
            Ends::Unknown => self.at + memchr::memchr(b'\n', &self.bytes[self.at..])?,
            &mut Ends::LongLine(len) => {
                let line =
                    Line { number: self.number, offset: self.offset(), len, bytes: self.bytes };
                (self.bytes, self.ends) = (b"", Ends::Unknown);
                self.number += 1;
                self.base += len + 1;
                return Some(line);
            }
        };
        let line = Line::new(self.number, self.offset(), &self.bytes[self.at..end]);
        self.at = end + 1;
        self.number += 1;
        Some(line)
    }
}
