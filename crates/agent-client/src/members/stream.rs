//! Parses a member list while it arrives, so that the text of a long list is never in memory as a whole.

use std::io::{self, Read};

use super::json::{Entries, Entry, syntax_error};
use super::{List, ParseError, parse_json};

/// How much is read at a time: a hundred members, so that few are cut and parsed twice.
const CHUNK_BYTES: usize = 64 << 10;

/// Reads to the end, and returns what [`parse_json`] would return for the whole text. The caller limits its length.
pub(crate) fn read_json(source: impl Read) -> io::Result<Result<List, ParseError>> {
    let mut window = Window { source, bytes: Vec::new(), at: 0, lines: 0, column: 0 };
    window.fill()?;
    // Only Consul has long lists, and they are arrays.
    if !window.bytes.starts_with(b"[") {
        while window.fill()? {}
        return Ok(parse_json(&window.bytes));
    }
    window.at = 1;
    let mut entries = Entries::default();
    let mut is_last = window.eat(b']')?;
    while !is_last {
        match window.entry()? {
            Ok(entry) => entries.add(entry),
            Err(error) => return Ok(Err(error)),
        }
        is_last = window.eat(b']')?;
        if !is_last && !window.eat(b',')? {
            return window.unexpected().map(Err);
        }
    }
    if window.peek()?.is_some() { window.unexpected().map(Err) } else { Ok(entries.list()) }
}

/// The part of the text that is in memory.
struct Window<R> {
    source: R,
    bytes: Vec<u8>,
    /// The start of the bytes that are not parsed yet.
    at: usize,
    /// The line breaks before `bytes`, and the bytes between the last of them and `bytes`.
    lines: usize,
    column: usize,
}

impl<R: Read> Window<R> {
    /// Parses the next member.
    fn entry(&mut self) -> io::Result<Result<Entry, ParseError>> {
        loop {
            let mut values = serde_json::Deserializer::from_slice(self.rest()).into_iter();
            let (value, length) = (values.next(), values.byte_offset());
            match value {
                Some(Ok(entry)) => {
                    self.at += length;
                    return Ok(Ok(entry));
                }
                // The end of the window can cause any kind of error, so only that at the end of the text counts.
                _ if self.fill()? => {}
                Some(Err(error)) => return Ok(Err(self.error(error.line(), error.column()))),
                None => return self.unexpected().map(Err),
            }
        }
    }

    /// Skips the next character if it is this one.
    fn eat(&mut self, byte: u8) -> io::Result<bool> {
        let is_next = self.peek()? == Some(byte);
        self.at += usize::from(is_next);
        Ok(is_next)
    }

    /// Skips white space, and returns the next byte.
    fn peek(&mut self) -> io::Result<Option<u8>> {
        loop {
            match self.rest().first() {
                Some(b' ' | b'\t' | b'\r' | b'\n') => self.at += 1,
                Some(byte) => return Ok(Some(*byte)),
                None => {
                    if !self.fill()? {
                        return Ok(None);
                    }
                }
            }
        }
    }

    /// Returns the error for the next character, or for the end of the text.
    fn unexpected(&mut self) -> io::Result<ParseError> {
        let column = usize::from(self.peek()?.is_some());
        while self.fill()? {}
        Ok(self.error(1, column))
    }

    /// Returns the error for a position in the window, which must begin at the unparsed bytes and have all of them.
    fn error(&self, line: usize, column: usize) -> ParseError {
        let before = if line == 1 { self.column } else { 0 };
        syntax_error(&self.bytes, self.lines + line, before + column)
    }

    /// Drops what is parsed, reads more, and returns whether there was more.
    fn fill(&mut self) -> io::Result<bool> {
        let parsed = &self.bytes[..self.at];
        // Agents send one line, and this search is much faster than the next one.
        if parsed.contains(&b'\n') {
            let lines = parsed.split(|byte| *byte == b'\n');
            self.column = lines.clone().next_back().map_or(0, <[u8]>::len);
            self.lines += lines.count() - 1;
        } else {
            self.column += parsed.len();
        }
        self.bytes.drain(..self.at);
        self.at = 0;
        // Doubling keeps the time linear if one member is longer than the window.
        let more = self.bytes.len().max(CHUNK_BYTES);
        self.bytes.reserve_exact(more);
        Ok(self.source.by_ref().take(more as u64).read_to_end(&mut self.bytes)? > 0)
    }

    fn rest(&self) -> &[u8] {
        &self.bytes[self.at..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_result_is_that_of_the_whole_text_wherever_the_window_ends() {
        let member = r#"{"Name":"é\n","Addr":"::1","Port":1,"Status":1,"X":-1.5e3,"Tags":{"id":"1","b":"c"}}"#;
        let check = |text: &[u8]| {
            let (streamed, whole) = (read_json(text).unwrap(), parse_json(text));
            let fields = |list: List| (list.members, list.product);
            assert_eq!(streamed.map(fields), whole.map(fields), "{}", text.len());
        };
        let pair = format!("{member},\n {member}]\n");
        for inside in 0..=pair.len() {
            let name = "a".repeat(CHUNK_BYTES - inside - member.len() + 2);
            check(format!("[{},{pair}", member.replace("é\\n", &name)).as_bytes());
        }
        let long = format!("{member},\n").repeat(1000);
        for end in
            ["", "]", "{", "1]", "{} x", "{}] x", "{}", "{}]", r#"{"Node":1}]"#, "{\n\"Port\":[]}]"]
        {
            check(format!("[{long}{end}").as_bytes());
        }
        check(&[b"[", long.as_bytes(), b"{\"Name\":\"\xff\"}]"].concat());
        for text in ["", "[", "[ ]", "null", &format!(r#"{{"Members":[{long}{member}]}}"#)] {
            check(text.as_bytes());
        }
    }
}
