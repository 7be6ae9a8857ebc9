//! Converts UTF-16, as saved by Notepad and PowerShell, to UTF-8.

use std::fmt;
use std::io::{self, Read};

/// Converts a source to UTF-8 if it starts with a byte-order mark of UTF-16. Any other source is passed through.
///
/// The mark is passed on, too, so that a reader can report it.
#[derive(Clone)]
pub struct FromUtf16<R> {
    source: R,
    encoding: Encoding,
    /// Bytes that are not decoded yet: the first byte of the source, half a code unit, or the first half of a surrogate pair.
    bytes: Vec<u8>,
    /// Decoded text, or the start of a source without a mark; the first `handed_out` bytes were already returned.
    text: Vec<u8>,
    handed_out: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encoding {
    Unknown,
    Other,
    LittleEndian,
    BigEndian,
}

impl Encoding {
    const fn of(start: &[u8]) -> Self {
        match start {
            [0xff, 0xfe, ..] => Self::LittleEndian,
            [0xfe, 0xff, ..] => Self::BigEndian,
            _ => Self::Other,
        }
    }
}

impl<R: Read> FromUtf16<R> {
    /// Wraps a source at its start.
    pub fn new(source: R) -> Self {
        let (bytes, text) = (Vec::new(), Vec::new());
        Self { source, encoding: Encoding::Unknown, bytes, text, handed_out: 0 }
    }

    /// Wraps a source that is passed through even if it has a mark.
    pub(crate) fn unconverted(source: R) -> Self {
        Self { encoding: Encoding::Other, ..Self::new(source) }
    }

    /// Returns whether the source is UTF-16, once its first bytes were read.
    pub const fn is_utf16(&self) -> bool {
        matches!(self.encoding, Encoding::LittleEndian | Encoding::BigEndian)
    }

    /// Returns the source, for example to add bytes to one that has failed with `WouldBlock`.
    pub const fn get_mut(&mut self) -> &mut R {
        &mut self.source
    }

    /// Reads the first bytes through `space` and checks for a mark. An error loses none of them.
    ///
    /// Returns their number if they can stay in `space`. A copy would cost a usual snapshot a page fault for each 4 KiB.
    fn start(&mut self, space: &mut [u8]) -> io::Result<Option<usize>> {
        while self.bytes.len() < 2
            && let read @ 1.. = self.source.read(space)?
        {
            if self.bytes.is_empty() && read >= 2 && Encoding::of(space) == Encoding::Other {
                self.encoding = Encoding::Other;
                return Ok(Some(read));
            }
            self.bytes.extend_from_slice(&space[..read]);
        }
        self.encoding = Encoding::of(&self.bytes);
        if self.is_utf16() {
            self.decode(false);
        } else {
            self.text = std::mem::take(&mut self.bytes);
        }
        Ok(None)
    }

    /// Decodes the next bytes of the source, and returns their number.
    #[cold]
    fn decode_more(&mut self) -> io::Result<usize> {
        let mut bytes = [0; 16 * 1024];
        let read = self.source.read(&mut bytes)?;
        self.bytes.extend_from_slice(&bytes[..read]);
        self.decode(read == 0);
        Ok(read)
    }

    /// Decodes all complete characters; at the end of the source, everything.
    fn decode(&mut self, at_end: bool) {
        let is_big = self.encoding == Encoding::BigEndian;
        let unit = if is_big { u16::from_be_bytes } else { u16::from_le_bytes };
        let (pairs, odd) = self.bytes.as_chunks::<2>();
        let mut units: Vec<u16> = pairs.iter().map(|pair| unit(*pair)).collect();
        let is_half = |unit: &u16| (0xd800..0xdc00).contains(unit);
        let half = if at_end { None } else { units.pop_if(|unit| is_half(unit)) };
        let left = odd.len() + 2 * usize::from(half.is_some());
        self.text.clear();
        self.handed_out = 0;
        let characters =
            char::decode_utf16(units).map(|unit| unit.unwrap_or(char::REPLACEMENT_CHARACTER));
        self.text.extend(characters.collect::<String>().into_bytes());
        self.bytes.drain(..self.bytes.len() - left);
        if at_end && !self.bytes.is_empty() {
            self.bytes.clear();
            self.text.extend_from_slice("\u{fffd}".as_bytes());
        }
    }
}

/// Does not show the source, which may be a whole file in memory.
impl<R> fmt::Debug for FromUtf16<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FromUtf16").field("encoding", &self.encoding).finish_non_exhaustive()
    }
}

impl<R: Read> Read for FromUtf16<R> {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        if self.encoding == Encoding::Other && self.handed_out == self.text.len() {
            return self.source.read(space);
        }
        if self.encoding == Encoding::Unknown
            && !space.is_empty()
            && let Some(read) = self.start(space)?
        {
            return Ok(read);
        }
        while self.is_utf16() && self.handed_out == self.text.len() {
            if self.decode_more()? == 0 && self.text.is_empty() {
                return Ok(0);
            }
        }
        let read = (&self.text[self.handed_out..]).read(space)?;
        self.handed_out += read;
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A source that returns at most `size` bytes per read.
    struct Pieces<'a> {
        bytes: &'a [u8],
        size: usize,
    }

    impl Read for Pieces<'_> {
        fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
            let size = self.size.min(space.len());
            self.bytes.read(&mut space[..size])
        }
    }

    /// A source that fails before each piece.
    struct Halting<'a> {
        pieces: Pieces<'a>,
        error: io::ErrorKind,
        fails: bool,
    }

    impl Read for Halting<'_> {
        fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
            self.fails = !self.fails;
            if self.fails { Err(self.error.into()) } else { self.pieces.read(space) }
        }
    }

    #[track_caller]
    fn check(bytes: &[u8], expected: &[u8]) {
        for size in [1, 2, 3, 5, 64 * 1024] {
            let mut text = Vec::new();
            FromUtf16::new(Pieces { bytes, size }).read_to_end(&mut text).unwrap();
            assert_eq!(text, expected, "in pieces of {size}");
        }
    }

    /// Reads to the end, with buffers of these sizes in turns.
    fn read_in_turns(source: Halting<'_>, spaces: [usize; 2]) -> Vec<u8> {
        let (mut source, mut text, mut space) = (FromUtf16::new(source), Vec::new(), [0; 64]);
        for size in spaces.into_iter().cycle() {
            let read = loop {
                match source.read(&mut space[..size]) {
                    Ok(read) => break read,
                    Err(error) => assert_eq!(error.kind(), source.get_mut().error),
                }
            };
            if read == 0 && size > 0 {
                break;
            }
            text.extend_from_slice(&space[..read]);
        }
        text
    }

    #[test]
    fn utf_16_with_a_mark_becomes_utf_8() {
        let text = "\u{feff}alive: n\u{e4}\u{1f600} 10.0.0.1:7946\n".repeat(2000);
        let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        check(&little, text.as_bytes());
        check(&big, text.as_bytes());
        check(
            &little[..little.len() - 1],
            [&text.as_bytes()[..text.len() - 1], "\u{fffd}".as_bytes()].concat().as_slice(),
        );
        check(b"\xff\xfe\x00\xd8", "\u{feff}\u{fffd}".as_bytes());
    }

    #[test]
    fn errors_and_small_buffers_do_not_change_the_text() {
        let marked = "\u{feff}a\u{1f600}\n";
        let wide: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for (bytes, expected) in
            [(&wide[..], marked), (b"leave\n", "leave\n"), (b"l", "l"), (b"", "")]
        {
            for size in [1, 2, 3, 64] {
                for error in [io::ErrorKind::WouldBlock, io::ErrorKind::Interrupted] {
                    for spaces in [[0, 64], [1, 1], [2, 0], [64, 1]] {
                        let source =
                            Halting { pieces: Pieces { bytes, size }, error, fails: false };
                        assert_eq!(
                            read_in_turns(source, spaces),
                            expected.as_bytes(),
                            "{size} {error} {spaces:?}"
                        );
                    }
                }
            }
        }
    }

    #[test]
    fn other_encodings_are_unchanged() {
        for bytes in [&b""[..], b"\xff", b"a", b"\xff\0\xfe", b"\xef\xbb\xbfclock: 1\n", b"a\0b\0"]
        {
            check(bytes, bytes);
        }
    }
}
