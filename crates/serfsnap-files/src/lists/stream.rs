//! Splits text into lines and JSON documents, and returns each as soon as it is complete.

use std::io::{self, Read};
use std::time::Duration;

use encoding_rs::Decoder;
use memchr::memchr2;

use super::encoding::{self, MARK_BYTES};
use super::json::{self, Extent};
use super::source::{Arrived, Source};
use crate::limits::{MIB, SKIPPED_BYTES};
use crate::snapshot::file_type;

/// The maximum number of bytes per read.
const CHUNK: usize = 64 * 1024;
/// How much longer a text can become when it is decoded: two bytes of UTF-16 are up to three of UTF-8, and the decoder
/// needs some room in addition.
const MAX_GROWTH: usize = 4;
/// The mark at the beginning of a saved text. Joined files have it in the middle, too.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The problem of a truncated JSON document.
const CUT: &str = "it ends in the middle";

/// A text that is returned piece by piece. Lines end in LF, CRLF or CR.
pub struct Stream<S> {
    source: S,
    /// `None` unless the text is in UTF-16.
    decoder: Option<Decoder>,
    /// The maximum length of a piece in bytes.
    max_len: usize,
    raw: Vec<u8>,
    /// The number of bytes in `raw` that wait for more, because they are too few for a byte-order mark.
    held: usize,
    /// Whether the first bytes were checked for the type of the file and its encoding.
    has_begun: bool,
    text: Vec<u8>,
    /// The beginning of the text that was not returned yet.
    start: usize,
    /// The number of bytes after `start` that have no line end.
    searched: usize,
    /// The last line ended in CR, so an LF that follows belongs to it.
    after_cr: bool,
    /// The rest of the line is dropped.
    dropping: Option<Dropping>,
    /// Whether a long line is read to its end, so that the next piece can be returned.
    skips_long_lines: bool,
    /// The number of bytes that were dropped from this line.
    skipped: usize,
    state: State,
    lines: u64,
    first_line: u64,
}

/// What comes next in a text.
#[derive(Debug, PartialEq, Eq)]
pub enum Piece<'a> {
    /// A line without its line end, or the rest of the last line of a document.
    Line(&'a [u8]),
    /// A JSON array or object.
    Json(&'a [u8]),
    /// Truncated or invalid JSON, with the line that shows it and the reason. The next piece begins after it.
    BadJson(u64, String),
    /// A line or document above the limit, which was skipped.
    TooLong,
    /// Nothing arrived in time, and no line is unfinished.
    Quiet,
    End,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Dropping {
    TooLong,
    BadJson,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Open,
    Ended,
    /// Ended by a signal; an unfinished piece is ignored.
    Interrupted,
}

/// The place of a line in the text. It is not a slice, because the search needs a mutable borrow.
enum Found {
    Line(usize, usize),
    TooLong,
    Nothing,
}

impl<S: Source> Stream<S> {
    pub fn new(source: S, max_len: usize) -> Self {
        Self {
            source,
            decoder: None,
            max_len,
            raw: vec![0; CHUNK],
            held: 0,
            has_begun: false,
            text: Vec::new(),
            start: 0,
            searched: 0,
            after_cr: false,
            dropping: None,
            skips_long_lines: true,
            skipped: 0,
            state: State::Open,
            lines: 0,
            first_line: 0,
        }
    }

    /// Reports a long line without waiting for its end, for callers that stop there.
    pub(crate) const fn without_skipping(mut self) -> Self {
        self.skips_long_lines = false;
        self
    }

    /// Returns whether a signal has ended the text, so that its end may be missing.
    pub(crate) fn is_interrupted(&self) -> bool {
        self.state == State::Interrupted
    }

    /// Returns the number of lines that were returned completely.
    pub const fn lines(&self) -> u64 {
        self.lines
    }

    /// Returns the number of the line in which the last piece began, from 1.
    pub const fn first_line(&self) -> u64 {
        self.first_line
    }

    /// Returns the capacity of the buffer for text.
    #[cfg(test)]
    pub(crate) const fn capacity(&self) -> usize {
        self.text.capacity()
    }

    /// Returns the next line, even if a document begins there.
    pub fn line(&mut self) -> io::Result<Piece<'_>> {
        self.line_within(None)
    }

    /// Returns the next document or, if none begins here, the next line. Returns `Quiet` only if `patience` is given.
    pub fn piece(&mut self, patience: Option<Duration>) -> io::Result<Piece<'_>> {
        while self.dropping.is_none() {
            self.end_crlf();
            let rest = &self.text[self.start..];
            let indent = rest.iter().position(|byte| !b" \t\xef\xbb\xbf".contains(byte));
            let is_open = self.state == State::Open;
            match indent.map(|at| (at, &rest[at..])) {
                // The next byte shows whether this is a prompt, such as `[root@s1 ~]#`.
                Some((_, b"[")) if is_open => {}
                Some((_, [b'[', next, ..])) if next.is_ascii_alphabetic() => break,
                Some((at, [b'[' | b'{', ..])) => {
                    self.start += at;
                    return self.json();
                }
                // Endless spaces are read as a line, which has a limit.
                None if is_open && rest.len() < CHUNK => {}
                _ => break,
            }
            if !self.fill(patience.filter(|_| rest.is_empty()))? {
                return Ok(Piece::Quiet);
            }
        }
        self.line_within(patience)
    }

    fn line_within(&mut self, patience: Option<Duration>) -> io::Result<Piece<'_>> {
        self.first_line = self.lines + 1;
        loop {
            match self.find_line() {
                Found::Line(start, end) => {
                    let line = &self.text[start..end];
                    return Ok(Piece::Line(line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(line)));
                }
                Found::TooLong => return Ok(Piece::TooLong),
                Found::Nothing if self.state != State::Open => return Ok(Piece::End),
                Found::Nothing => {}
            }
            if self.skipped > SKIPPED_BYTES {
                let (line, limit) = (self.first_line, SKIPPED_BYTES / MIB);
                let why = format!(
                    "line {line} has more than {limit} MiB; check the program that writes it"
                );
                return Err(io::Error::other(why));
            }
            // The rest of an unfinished line will arrive, unless it belongs to a broken document.
            let is_between =
                self.start == self.text.len() && self.dropping != Some(Dropping::TooLong);
            if !self.fill(patience.filter(|_| is_between))? {
                self.dropping = None;
                return Ok(Piece::Quiet);
            }
        }
    }

    fn find_line(&mut self) -> Found {
        self.end_crlf();
        let rest = &self.text[self.start..];
        let Some(at) = memchr2(b'\n', b'\r', &rest[self.searched..]) else {
            self.searched = rest.len();
            if self.searched > self.max_len {
                self.dropping.get_or_insert(Dropping::TooLong);
            }
            if self.dropping.is_some() {
                if !self.skips_long_lines {
                    return Found::TooLong;
                }
                self.skipped += self.searched;
                self.start = self.text.len();
                self.searched = 0;
            }
            // The last line needs no line end, unless a signal has cut it off.
            let is_left = self.dropping.is_some() || self.start < self.text.len();
            let last = self.state == State::Ended && is_left;
            return if last {
                self.take_line(self.text.len() - self.start, 0)
            } else {
                Found::Nothing
            };
        };
        let len = self.searched + at;
        self.after_cr = rest[len] == b'\r';
        self.take_line(len, 1)
    }

    fn take_line(&mut self, len: usize, end: usize) -> Found {
        let start = self.start;
        self.start += len + end;
        self.searched = 0;
        self.skipped = 0;
        self.lines += 1;
        match self.dropping.take() {
            Some(Dropping::BadJson) => Found::Line(start, start),
            None if len <= self.max_len => Found::Line(start, start + len),
            _ => Found::TooLong,
        }
    }

    /// Skips the LF of a CRLF if its CR has already ended a line.
    fn end_crlf(&mut self) {
        if let Some(&next) = self.text.get(self.start)
            && std::mem::take(&mut self.after_cr)
            && next == b'\n'
        {
            self.start += 1;
        }
    }

    /// Reads the document that begins at `start`.
    fn json(&mut self) -> io::Result<Piece<'_>> {
        self.first_line = self.lines + 1;
        self.searched = 0;
        let mut ahead = Ahead { stream: self, taken: 0 };
        let extent = json::extent(&mut ahead)?;
        let taken = ahead.taken;
        match extent {
            Extent::Whole(len) => {
                let begin = self.start;
                self.start += len;
                self.lines += line_ends(&self.text[begin..self.start]);
                Ok(Piece::Json(&self.text[begin..self.start]))
            }
            Extent::Cut if self.state == State::Interrupted => Ok(Piece::End),
            Extent::Cut if taken > self.max_len => {
                self.dropping = Some(Dropping::TooLong);
                self.line_within(None)
            }
            Extent::Cut => Ok(self.bad_json(taken, CUT)),
            Extent::Wrong { at, why } => Ok(self.bad_json(at, &why)),
        }
    }

    /// Continues after a truncated document, or one with a wrong last byte.
    ///
    /// The next piece begins at the first line that begins like the document, or else at the next line.
    fn bad_json(&mut self, len: usize, why: &str) -> Piece<'static> {
        let text = &self.text[self.start..self.start + len];
        let begins = |at: &usize| text[*at] == text[0] && matches!(text[*at - 1], b'\n' | b'\r');
        let restart = (1..len).find(begins);
        let wrong = restart.unwrap_or(len - 1);
        let (lines, place) = (line_ends(&text[..wrong]), line_ends(&text[..len - 1]));
        let column =
            text[..len - 1].iter().rev().take_while(|byte| !b"\r\n".contains(*byte)).count();
        // A string cannot contain a line end, so it was truncated there.
        let why = if b"\r\n".contains(&text[len - 1]) { CUT } else { why };
        let why = format!("byte {}: {why}", column + 1);
        self.lines += lines;
        self.start += wrong;
        self.dropping = restart.is_none().then_some(Dropping::BadJson);
        Piece::BadJson(self.first_line + place, why)
    }

    /// Makes room for the next bytes. Without this, a lack of memory would end the process, and records would be lost.
    fn reserve(&mut self, len: usize) -> io::Result<()> {
        let len = len * MAX_GROWTH;
        // Asks for less if the system cannot double the buffer.
        let reserved = self.text.try_reserve(len).or_else(|_| self.text.try_reserve_exact(len));
        reserved.map_err(|_| out_of_memory(self.max_len))
    }

    /// Waits for more text. Returns `false` if nothing arrived in time.
    fn fill(&mut self, patience: Option<Duration>) -> io::Result<bool> {
        if self.start > 0 {
            self.text.drain(..self.start);
            self.start = 0;
        }
        match self.source.read(&mut self.raw[self.held..], patience)? {
            Arrived::Bytes(len) => self.append(self.held + len, false)?,
            Arrived::Quiet => return Ok(false),
            Arrived::Interrupted => self.state = State::Interrupted,
            Arrived::End => {
                self.append(self.held, true)?;
                self.state = State::Ended;
            }
        }
        Ok(true)
    }

    /// Appends the first `len` bytes of `raw` to the text.
    fn append(&mut self, len: usize, is_last: bool) -> io::Result<()> {
        if !self.has_begun {
            if len < MARK_BYTES && !is_last {
                self.held = len;
                return Ok(());
            }
            file_type::refuse_in_text(&self.raw[..len])
                .map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))?;
            (self.decoder, self.held) = (encoding::decoder(&self.raw[..len]), 0);
            self.has_begun = true;
        }
        self.reserve(len)?;
        match &mut self.decoder {
            Some(decoder) => encoding::decode(decoder, &self.raw[..len], is_last, &mut self.text),
            None => self.text.extend_from_slice(&self.raw[..len]),
        }
        Ok(())
    }
}

/// Returns an error for a text that needs more memory than there is.
fn out_of_memory(max_len: usize) -> io::Error {
    let why = format!(
        "not enough memory: a line or a JSON document may have {} MiB; free memory, or write shorter ones",
        max_len / MIB
    );
    io::Error::new(io::ErrorKind::OutOfMemory, why)
}

/// Reads the text after `start` without consuming it, and waits for more if necessary.
struct Ahead<'a, S> {
    stream: &'a mut Stream<S>,
    taken: usize,
}

impl<S: Source> Read for Ahead<'_, S> {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        while self.taken <= self.stream.max_len {
            let mut rest = &self.stream.text[self.stream.start + self.taken..];
            if !rest.is_empty() {
                let read = rest.read(space)?;
                self.taken += read;
                return Ok(read);
            }
            if self.stream.state != State::Open {
                break;
            }
            self.stream.fill(None)?;
        }
        Ok(0)
    }
}

/// Counts LF, CRLF and CR.
fn line_ends(text: &[u8]) -> u64 {
    let ends = memchr::memchr2_iter(b'\n', b'\r', text);
    ends.filter(|&at| text[at] == b'\r' || at == 0 || text[at - 1] != b'\r').count() as u64
}

#[cfg(test)]
mod tests;
