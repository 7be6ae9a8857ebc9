//! JSON objects in lines of text: one a line, one over several lines, or the elements of an array.
//!
//! Unlike `read::text::json`, it does not check the syntax, so it finds the next object after an invalid one.

use serfsnap_files::limits::EVENT_BYTES;

/// Finds objects in text that arrives line by line.
#[derive(Debug)]
pub(crate) struct Objects {
    /// The beginning of an object that continues in the next line.
    open: Vec<u8>,
    first_line: u64,
    depth: u64,
    /// The maximum size of an object in bytes.
    max_len: usize,
    /// Whether the rest of a too large object is being skipped.
    is_skipping: bool,
}

/// A part of the text, with the number of the line in which it begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Found<'a> {
    /// From the first to the last brace; the last one is missing if the object was cut off.
    Object(u64, &'a [u8]),
    /// Anything else.
    Other(u64, &'a [u8]),
    TooLarge(u64),
}

impl Objects {
    pub(crate) const fn new() -> Self {
        Self { open: Vec::new(), first_line: 0, depth: 0, max_len: EVENT_BYTES, is_skipping: false }
    }

    /// Returns whether an object continues in the next line.
    pub(crate) const fn is_open(&self) -> bool {
        self.depth > 0
    }

    /// Scans the next line and passes on each part that ends in it. Comments between objects are skipped.
    pub(crate) fn line(&mut self, number: u64, line: &[u8], mut each: impl FnMut(Found<'_>)) {
        let starts_anew = trim_start(line).starts_with(b"{\"event\"");
        if self.is_open() && starts_anew {
            // The previous object was cut off, for example because its program was killed.
            self.end(&mut each);
        }
        let mut rest = line;
        while self.is_open() || !trim_start(rest).is_empty() {
            if !self.is_open() {
                rest = trim_start(rest);
                if rest.starts_with(b"#") || rest.starts_with(b"//") {
                    return;
                }
                if rest[0] != b'{' {
                    return each(Found::Other(number, rest));
                }
                self.first_line = number;
            }
            let Some(len) = self.scan(rest) else {
                return self.keep(rest, &mut each);
            };
            if !std::mem::take(&mut self.is_skipping) {
                self.open.extend_from_slice(&rest[..len]);
                each(Found::Object(self.first_line, &self.open));
                self.open.clear();
            }
            rest = &rest[len..];
        }
    }

    /// Passes on an object that was cut off by the end of the text.
    pub(crate) fn end(&mut self, mut each: impl FnMut(Found<'_>)) {
        if self.is_open() && !self.is_skipping {
            each(Found::Object(self.first_line, &self.open));
        }
        (self.depth, self.is_skipping) = (0, false);
        self.open.clear();
    }

    /// Returns the length of the object up to its end, if it ends in this line.
    fn scan(&mut self, text: &[u8]) -> Option<usize> {
        let (mut in_string, mut is_escaped) = (false, false);
        for (at, byte) in text.iter().enumerate() {
            match byte {
                _ if is_escaped => is_escaped = false,
                b'\\' => is_escaped = in_string,
                b'"' => in_string = !in_string,
                b'{' if !in_string => self.depth += 1,
                b'}' if !in_string => {
                    self.depth -= 1;
                    if self.depth == 0 {
                        return Some(at + 1);
                    }
                }
                _ => {}
            }
        }
        // A JSON string cannot continue in the next line, so the object was cut off.
        if in_string {
            self.depth = 0;
            return Some(text.len());
        }
        None
    }

    fn keep(&mut self, text: &[u8], each: &mut impl FnMut(Found<'_>)) {
        if self.open.len() + text.len() <= self.max_len && !self.is_skipping {
            self.open.extend_from_slice(text);
            self.open.push(b'\n');
        } else if !self.is_skipping {
            each(Found::TooLarge(self.first_line));
            self.open = Vec::new();
            self.is_skipping = true;
        }
    }
}

/// Skips blanks, and the brackets and commas of an array.
fn trim_start(text: &[u8]) -> &[u8] {
    let begin = text.iter().position(|byte| !b" \t\r\n,[]".contains(byte));
    &text[begin.unwrap_or(text.len())..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(text: &str, expect: &[&str]) {
        let mut found = Vec::new();
        let mut note = |part: Found<'_>| {
            found.push(match part {
                Found::Object(line, text) => format!("{line} {}", String::from_utf8_lossy(text)),
                Found::Other(line, text) => {
                    format!("{line} other {}", String::from_utf8_lossy(text))
                }
                Found::TooLarge(line) => format!("{line} too large"),
            });
        };
        let mut objects = Objects { max_len: 30, ..Objects::new() };
        for (number, line) in (1..).zip(text.split('\n')) {
            objects.line(number, line.as_bytes(), &mut note);
        }
        objects.end(&mut note);
        assert_eq!(found, expect, "{text}");
    }

    #[test]
    fn objects_in_lines_and_arrays() {
        check("{\"a\":1}\n\n{\"b\":\"}\\\"\"}", &["1 {\"a\":1}", "3 {\"b\":\"}\\\"\"}"]);
        check("[{\"a\":1},{\"b\":2}]", &["1 {\"a\":1}", "1 {\"b\":2}"]);
        check("[\n {\n  \"a\": {}\n },\n {}\n]\n", &["2 {\n  \"a\": {}\n }", "5 {}"]);
        check("[]\n", &[]);
    }

    #[test]
    fn an_object_that_is_cut_off_does_not_affect_the_next() {
        check("{\"event\":\n{\"event\":1}", &["1 {\"event\":\n", "2 {\"event\":1}"]);
        check("{\"a\":\"b\n{}", &["1 {\"a\":\"b", "2 {}"]);
        check("{}\n{\"a\":", &["1 {}", "2 {\"a\":\n"]);
        check("reboot {}\n{}", &["1 other reboot {}", "2 {}"]);
    }

    #[test]
    fn comments_between_objects_are_skipped() {
        check("# both\n{} # first\n// last\n{\"a\":\"#\"}", &["2 {}", "4 {\"a\":\"#\"}"]);
    }

    #[test]
    fn memory_is_bounded() {
        let long = format!("{{\n{}}}\n{{}}", "\"a\": 1,\n".repeat(10));
        check(&long, &["1 too large", "13 {}"]);
    }
}
