//! Finds the output of `serfsnap facts` in the text that `ssh`, `pdsh`, `kubectl` or `jq` have made of it.
//!
//! Facts are JSON objects with the key `serfsnap_facts`. They may be spread over lines, be the items of an array, or
//! have other lines around them. `pdsh` writes `host: ` before each line and mixes the lines of its hosts, so the lines
//! are first sorted by that prefix.

use std::collections::BTreeMap;
use std::io::{Cursor, Read};
use std::path::Path;

use memchr::{memchr, memchr_iter, memmem, memrchr};
use serde_json::Value;

use super::json::{self, Extent};
use super::source::Whole;
use super::stream::{Piece, Stream};
use super::unique_keys::UniqueKeys;
use crate::failure::Failure;
use crate::limits::{self, Bounded, DOCUMENT_BYTES, MIB};
use crate::output::escape::{count, shown_path, shown_start};
use crate::output::stdio::print_error;
use crate::snapshot::file_type;
use crate::{archive, tree};

/// Why a file without facts is refused.
pub const NEITHER: &str = "neither a data directory nor the output of `serfsnap facts`";

/// How much of a file among others is searched for facts. A banner of `ssh` has a few kB.
pub(crate) const HEAD_BYTES: usize = 64 * 1024;
/// How `facts` begins its output.
const START: &[u8] = b"{\"serfsnap_facts\"";
/// The key that only facts have. Programs that sort keys move it away from the start.
const KEY: &[u8] = START.split_at(1).1;

/// Returns whether the first bytes of a file have facts.
pub(crate) fn are_in(head: &[u8]) -> bool {
    // Without its zero bytes, the key is the same in UTF-16. `read` decodes or refuses such a file.
    let text: Vec<_> = head.iter().copied().filter(|byte| *byte != 0).collect();
    has_key(&text)
}

/// Reads all facts in a file or a pipe, in the order of their first lines. Standard error says which lines have none.
///
/// Facts that are cut off or damaged are an error, because their agent would be missing without a word.
pub fn read<T>(
    path: &Path,
    convert: impl Fn(Value) -> Result<T, Failure>,
) -> Result<Vec<T>, Failure> {
    let mut reader = Reader { path, convert, found: Vec::new(), skipped: 0, last_skipped: None };
    for host in reader.sort_by_host(open(path)?)?.values() {
        reader.read_host(host)?;
    }
    let Reader { mut found, skipped, last_skipped, .. } = reader;
    match last_skipped {
        None if found.is_empty() => {
            return Err(Failure::at(
                path,
                "the file is empty; check that `serfsnap facts` has run on its machine",
            ));
        }
        Some(_) if found.is_empty() => return Err(Failure::at(path, NEITHER)),
        Some((line, text)) => print_error(&format_args!(
            "{}: skipped {} without facts, such as line {line}: {}",
            shown_path(path),
            count(skipped, "line"),
            shown_start(&text)
        )),
        None => {}
    }
    found.sort_by_key(|(line, _)| *line);
    Ok(found.into_iter().map(|(_, facts)| facts).collect())
}

fn open(path: &Path) -> Result<Box<dyn Read>, Failure> {
    if let Some(pipe) = archive::take_pipe(path) {
        Ok(pipe)
    } else if archive::contains(path) {
        Ok(tree::open(path).map_err(|error| tree::failure(path, error))?)
    } else {
        super::file::open(path.as_os_str())
    }
}

struct Reader<'a, T, F> {
    path: &'a Path,
    convert: F,
    /// The facts, each with the number of its first line.
    found: Vec<(u64, T)>,
    /// The number of lines without facts.
    skipped: u64,
    /// The number and the beginning of the last of them. Errors of `ssh` come after its banner.
    last_skipped: Option<(u64, Vec<u8>)>,
}

/// The lines with one prefix, or those without any.
#[derive(Default)]
struct Host {
    /// The lines without the prefix. Each ends in LF.
    text: Vec<u8>,
    /// The number that each has in the file.
    lines: Vec<u64>,
}

impl<T, F: Fn(Value) -> Result<T, Failure>> Reader<'_, T, F> {
    fn sort_by_host(&mut self, mut source: impl Read) -> Result<BTreeMap<Vec<u8>, Host>, Failure> {
        let path = self.path;
        let mut head = Vec::new();
        let read = source.by_ref().take(file_type::HEAD as u64).read_to_end(&mut head);
        read.map_err(|error| Failure::at(path, error))?;
        let is_html = file_type::is_html(&head).then_some(file_type::HTML);
        if let Some(what) = file_type::other_compression(&head).or(is_html) {
            return Err(Failure::at(path, format!("this is {what}")));
        }
        let source = Whole(Bounded::new(Cursor::new(head).chain(source), limits::LIST));
        let mut stream = Stream::new(source, DOCUMENT_BYTES).without_skipping();
        let mut hosts = BTreeMap::<_, Host>::new();
        for number in 1.. {
            let line = match stream.line().map_err(|error| Failure::at(path, error))? {
                Piece::Line(line) => line,
                Piece::TooLong => {
                    let mib = DOCUMENT_BYTES / MIB;
                    return Err(Failure::at(
                        path,
                        format!("no facts: line {number} is longer than {mib} MiB"),
                    ));
                }
                _ => break,
            };
            let (prefix, rest) = split_prefix(line);
            // Text such as `Warning: …` has no host.
            if !hosts.contains_key(prefix)
                && !rest.iter().any(|byte| b"{[".contains(byte))
                && !has_key(rest)
            {
                self.skip(number, line);
                continue;
            }
            let host = hosts.entry(prefix.to_vec()).or_default();
            let reserved = host.text.try_reserve(rest.len() + 1);
            reserved.map_err(|_| Failure::at(path, limits::out_of_memory()))?;
            host.text.extend_from_slice(rest);
            host.text.push(b'\n');
            host.lines.push(number);
        }
        Ok(hosts)
    }

    fn read_host(&mut self, host: &Host) -> Result<(), Failure> {
        let (mut text, mut lines) = (&host.text[..], &host.lines[..]);
        while let Some(&line) = lines.first() {
            let spaces = text.len() - text.trim_ascii_start().len();
            let len = if spaces > 0 {
                spaces
            } else {
                match self.next_piece(text, line)? {
                    Next::Facts(len) => self.add(&text[..len], line).map(|()| len)?,
                    Next::Other(len) => {
                        let skipped = text[..len].split(|byte| *byte == b'\n');
                        lines.iter().zip(skipped).for_each(|(line, text)| self.skip(*line, text));
                        len
                    }
                }
            };
            lines = &lines[memchr_iter(b'\n', &text[..len]).count()..];
            text = &text[len..];
        }
        Ok(())
    }

    /// Returns what a text begins with, in the line with this number.
    fn next_piece(&self, text: &[u8], line: u64) -> Result<Next, Failure> {
        let extent = match text {
            [b'{' | b'[', ..] => {
                json::extent(text).map_err(|error| Failure::at(self.path, error))?
            }
            _ => Extent::Whole(0),
        };
        let examined = match extent {
            Extent::Whole(len) if has_key(&text[..len]) => return Ok(Next::Facts(len)),
            Extent::Whole(len) => len,
            Extent::Cut if begins_like_facts(text) => return Err(self.broken(line, "cut off")),
            Extent::Wrong { at, why } if begins_like_facts(&text[..at]) => {
                // After a cut, the wrong byte is the end of its line, or the first byte of the next one.
                let is_cut = text[..at].iter().rev().take(2).any(|byte| *byte == b'\n');
                let how =
                    if is_cut { "cut off".into() } else { format!("damaged or cut off ({why})") };
                return Err(self.broken(line, &how));
            }
            Extent::Cut => text.len() - 1,
            // The line with the wrong byte may begin facts, as after a banner that ends in a bracket.
            Extent::Wrong { at, .. } => memrchr(b'\n', &text[..at]).unwrap_or(0),
        };
        let end = memchr(b'\n', &text[examined..]).map_or(text.len(), |at| examined + at + 1);
        // A prompt of `sudo` or a prefix of `kubectl` stands in the line of the facts.
        let end = memmem::find(&text[..end], START).filter(|at| *at > 0).unwrap_or(end);
        if has_key(&text[..end]) {
            return Err(self.broken(line, "damaged (their beginning is missing)"));
        }
        Ok(Next::Other(end))
    }

    /// Adds the facts of a JSON object, or of an array of them.
    fn add(&mut self, json: &[u8], line: u64) -> Result<(), Failure> {
        if str::from_utf8(json).is_err() {
            return Err(self.broken(line, "damaged or not saved as UTF-8"));
        }
        let parsed =
            serde_json::from_slice::<UniqueKeys>(json).and_then(|_| serde_json::from_slice(json));
        let values =
            match parsed.map_err(|error| self.broken(line, &format!("damaged ({error})")))? {
                Value::Array(values) => values,
                value => vec![value],
            };
        for value in values {
            self.found.push((line, (self.convert)(value)?));
        }
        Ok(())
    }

    fn skip(&mut self, line: u64, text: &[u8]) {
        if text.trim_ascii().is_empty() {
            return;
        }
        self.skipped += 1;
        if self.last_skipped.as_ref().is_none_or(|(last, _)| *last < line) {
            self.last_skipped = Some((line, text[..text.len().min(file_type::HEAD)].to_vec()));
        }
    }

    fn broken(&self, line: u64, how: &str) -> Failure {
        let why = format!(
            "the facts that begin in line {line} are {how}; run `serfsnap facts` again on their machine"
        );
        Failure::at(self.path, why)
    }
}

/// The beginning of a text, with its length in bytes.
enum Next {
    /// A whole JSON document with facts.
    Facts(usize),
    /// Lines, or the beginning of a line, without facts.
    Other(usize),
}

/// Splits `host: text`. A line of JSON has no prefix, because it begins with a space, a quote or a bracket.
fn split_prefix(line: &[u8]) -> (&[u8], &[u8]) {
    let word = line.iter().position(|byte| b" \t\"{[".contains(byte)).unwrap_or(line.len());
    match line.split_at(word) {
        (prefix @ [_, .., b':'], [b' ', rest @ ..]) => (prefix, rest),
        _ => (&[], line),
    }
}

/// Returns whether broken JSON was facts: it has their key, or it ends within it.
fn begins_like_facts(json: &[u8]) -> bool {
    let marks =
        json.iter().filter(|byte| !byte.is_ascii_whitespace()).skip_while(|byte| **byte == b'[');
    let marks: Vec<u8> = marks.copied().take(START.len()).collect();
    has_key(json) || marks.len() > 1 && START.starts_with(&marks)
}

fn has_key(text: &[u8]) -> bool {
    memmem::find(text, KEY).is_some()
}
