//! Reads a list of lines from a file or standard input.

use std::ffi::OsStr;
use std::io::Read;

use serde_json::Value;

use super::cells::DELIMITERS;
use super::encoding::SAVE_AS_UTF_8;
use super::file;
use super::source::Whole;
use super::stream::{Piece, Stream};
use super::unique_keys::UniqueKeys;
use crate::failure::{Cause, Failure};
use crate::limits::{self, Bounded, DOCUMENT_BYTES, LINE_BYTES, MIB};
use crate::output::escape::shown_path;
use crate::snapshot::file_type;

/// The maximum number of lines in a quoted cell. It ends the search for the partner of a stray quote.
const MAX_CELL_LINES: usize = 100;

/// The lines of a list, held as one text.
#[derive(Debug, Default)]
pub struct List(Vec<u8>);

impl List {
    /// Reads a file, or standard input if it is called `-`.
    pub fn read_file(path: &OsStr) -> Result<Self, Failure> {
        let place = if path == "-" { "standard input".to_owned() } else { shown_path(path) };
        Self::read(file::open(path)?, &place)
    }

    /// Reads a text to its end; `place` begins an error.
    pub fn read(text: impl Read, place: &str) -> Result<Self, Failure> {
        let refused = |why: Cause| Failure::new(why).context(place);
        let source = Whole(Bounded::new(text, limits::LIST));
        let mut stream = Stream::new(source, DOCUMENT_BYTES).without_skipping();
        let mut list = Self::default();
        loop {
            let fits = match stream.line().map_err(|error| refused(error.into()))? {
                Piece::Line(line) => {
                    let reserved = list.0.try_reserve(line.len() + 1);
                    reserved.map_err(|_| refused(limits::out_of_memory().into()))?;
                    list.0.extend_from_slice(line);
                    list.0.push(b'\n');
                    line.len() <= LINE_BYTES || list.is_json()
                }
                Piece::TooLong => false,
                _ => break,
            };
            if !fits {
                let (line, text, json) =
                    (stream.first_line(), LINE_BYTES / MIB, DOCUMENT_BYTES / MIB);
                return Err(refused(
                    format!(
                        "not a list: line {line} is longer than {text} MiB, or {json} MiB of JSON"
                    )
                    .into(),
                ));
            }
        }
        if file_type::is_html(&list.0[..list.0.len().min(file_type::HEAD)]) {
            return Err(refused(format!("this is {}", file_type::HTML).into()));
        }
        Ok(list)
    }

    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the rows with the numbers of their lines, from 1. A row is one line, unless a quoted cell has several.
    pub fn rows(&self) -> impl Iterator<Item = (usize, &[u8])> {
        let (mut rest, mut next) = (&self.0[..], 1);
        let rows = std::iter::from_fn(move || {
            let end = memchr::memchr(b'\n', rest)?;
            let (lines, end) = quoted_lines(rest, end).unwrap_or((1, end));
            let row = (next, &rest[..end]);
            (rest, next) = (&rest[end + 1..], next + lines);
            Some(row)
        });
        rows.filter(|(_, row)| !row.is_empty())
    }

    /// Returns the documents of a list that begins like JSON. Broken JSON is an error, because it may be cut off.
    pub fn json(&self) -> Result<Option<Vec<Value>>, String> {
        if !self.is_json() {
            return Ok(None);
        }
        if self.0.len() > DOCUMENT_BYTES + "\n".len() {
            return Err(format!(
                "the JSON has more than {} MiB; write one entry per line",
                DOCUMENT_BYTES / MIB
            ));
        }
        if str::from_utf8(&self.0).is_err() {
            return Err(format!("the JSON is not UTF-8; {SAVE_AS_UTF_8}"));
        }
        let broken = |error| format!("broken JSON: {error}; create the list again");
        let parser = || serde_json::Deserializer::from_slice(&self.0);
        parser()
            .into_iter::<UniqueKeys>()
            .try_for_each(|checked| checked.map(drop))
            .map_err(broken)?;
        parser().into_iter().collect::<Result<_, _>>().map(Some).map_err(broken)
    }

    /// Returns whether the list begins like JSON, and not like `[fd00::1]`, `[web]` or a prompt.
    pub(super) fn is_json(&self) -> bool {
        let mut marks = self.0.iter().filter(|byte| !byte.is_ascii_whitespace());
        matches!(
            (marks.next(), marks.next()),
            (Some(b'[' | b'{'), Some(b'"' | b'[' | b']' | b'{' | b'}'))
        )
    }
}

/// Returns the number of lines and the length of a row whose first line ends at `end` inside a quoted cell.
fn quoted_lines(text: &[u8], mut end: usize) -> Option<(usize, usize)> {
    let is_odd = |line: &[u8]| memchr::memchr_iter(b'"', line).count() % 2 == 1;
    let first = Some(&text[..end]).filter(|line| is_odd(line) && is_odd(without_comment(line)))?;
    let mut cells = first.split(|byte| DELIMITERS.contains(byte));
    cells.find(|cell| cell.starts_with(b"\"") && is_odd(cell))?;
    for (lines, line) in (2..=MAX_CELL_LINES).zip(text[end + 1..].split(|byte| *byte == b'\n')) {
        end += line.len() + 1;
        if is_odd(line) {
            let last = line.split(|byte| DELIMITERS.contains(byte)).find(|cell| is_odd(cell))?;
            return (last.ends_with(b"\"") && end <= LINE_BYTES).then_some((lines, end));
        }
    }
    None
}

/// Returns the text before a comment, without surrounding spaces.
///
/// A `#` begins a comment only at the beginning of the line or after a space, and not between double quotes.
pub(crate) fn without_comment(line: &[u8]) -> &[u8] {
    let mut is_quoted = false;
    let end = memchr::memchr2_iter(b'#', b'"', line).find(|&at| {
        is_quoted ^= line[at] == b'"';
        line[at] == b'#' && !is_quoted && (at == 0 || line[at - 1].is_ascii_whitespace())
    });
    line[..end.unwrap_or(line.len())].trim_ascii()
}
