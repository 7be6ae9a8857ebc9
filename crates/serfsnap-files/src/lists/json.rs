//! Finds the end of a JSON document in a text that is still arriving.

use std::io::{self, Read};

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::error::Category;

/// The maximum depth of brackets, so that an endless row of them is not read forever. Later steps accept fewer.
const MAX_DEPTH: usize = 1000;

/// The result of reading a document from the beginning of a text.
#[derive(Debug)]
pub(super) enum Extent {
    /// A complete document of this many bytes.
    Whole(usize),
    /// An invalid document. The byte before `at` is wrong.
    Wrong { at: usize, why: String },
    /// The text ends inside the document.
    Cut,
}

/// Reads a document from `text`, but no byte after it, because the next byte of a pipe may never arrive.
pub(super) fn extent(text: impl Read) -> io::Result<Extent> {
    let mut counted = Counted { text, bytes: 0, depth: 0 };
    let mut parser = serde_json::Deserializer::from_reader(&mut counted);
    let parsed = IgnoredAny::deserialize(&mut parser);
    let Err(error) = parsed else { return Ok(Extent::Whole(counted.bytes)) };
    match error.classify() {
        Category::Io => Err(error.into()),
        Category::Eof if counted.depth > MAX_DEPTH => {
            Ok(Extent::Wrong { at: counted.bytes, why: "too many brackets are open".to_owned() })
        }
        Category::Eof => Ok(Extent::Cut),
        Category::Syntax | Category::Data => {
            let said = error.to_string();
            let why = said.rsplit_once(" at line ").map_or(&*said, |(why, _)| why);
            Ok(Extent::Wrong { at: counted.bytes, why: why.to_owned() })
        }
    }
}

/// Counts the bytes that were read and the open brackets, including brackets in strings.
struct Counted<R> {
    text: R,
    bytes: usize,
    depth: usize,
}

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        // One byte at a time, because bytes that the parser reads ahead would be counted, too.
        let len = space.len().min(1);
        if self.depth > MAX_DEPTH {
            return Ok(0);
        }
        let read = self.text.read(&mut space[..len])?;
        self.bytes += read;
        match space[..read] {
            [b'[' | b'{'] => self.depth += 1,
            [b']' | b'}'] => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_document_ends_with_its_last_bracket() {
        let check = |text: &str, expect: &str| {
            assert_eq!(format!("{:?}", extent(text.as_bytes()).unwrap()), expect, "{text}");
        };
        check("[{\"a\":\"]\"}\n][1]", "Whole(12)");
        check("{}", "Whole(2)");
        check("[1, -1, 0.5, true, null, \"\\u00e4\"]x", "Whole(34)");
        check("[1, [2", "Cut");
        check(&"[".repeat(9999), "Wrong { at: 1001, why: \"too many brackets are open\" }");
        check(
            "[\"a\nb\"]",
            "Wrong { at: 4, why: \"control character (\\\\u0000-\\\\u001F) found while parsing a string\" }",
        );
        check("{\"a\":1,\n[", "Wrong { at: 9, why: \"key must be a string\" }");
    }
}
