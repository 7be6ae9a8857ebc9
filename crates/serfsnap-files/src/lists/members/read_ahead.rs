//! Finds the end of a long text before the rest of it is parsed.
//!
//! Parsing is much slower than reading, so an endless pipe of valid lists would reach its limit only after many seconds.

use std::io::{self, Cursor, Read};

use crate::limits::{DOCUMENT_BYTES, MIB};

/// How much is parsed as it arrives: the largest list with its line ends, so that a wrong text is refused early.
const STREAMED_BYTES: usize = DOCUMENT_BYTES + 4 * MIB;

/// A reader that reads all the rest of its source at once, if that is longer than one list.
pub(super) struct ReadAhead<R> {
    source: io::Take<R>,
    rest: Option<Cursor<Vec<u8>>>,
}

impl<R: Read> ReadAhead<R> {
    pub(super) fn new(source: R) -> Self {
        Self { source: source.take(STREAMED_BYTES as u64), rest: None }
    }
}

impl<R: Read> Read for ReadAhead<R> {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        if self.source.limit() == 0 && self.rest.is_none() {
            let mut rest = Vec::new();
            self.source.get_mut().read_to_end(&mut rest)?;
            self.rest = Some(Cursor::new(rest));
        }
        match &mut self.rest {
            Some(rest) => rest.read(space),
            None => self.source.read(space),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rest_of_a_long_text_is_read_at_once_and_returned_whole() {
        let mut reader = ReadAhead { source: b"abcdef".take(2), rest: None };
        let mut start = [0; 3];
        reader.read_exact(&mut start).unwrap();
        assert_eq!((&start, *reader.source.get_ref()), (b"abc", &b""[..]));
        assert_eq!(io::read_to_string(reader).unwrap(), "def");
    }
}
