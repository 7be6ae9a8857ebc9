//! Converts UTF-16 to UTF-8 and leaves all other text unchanged.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read};

use encoding_rs::WINDOWS_1252;
use snapshot_format::Utf16;
use snapshot_io::tools::FromUtf16;

/// Decodes a text that arrives in pieces.
pub enum Decoder {
    /// The first byte, if it is the only one that has arrived.
    Unknown(Option<u8>),
    /// UTF-8, or names with other bytes, which Serf allows.
    Bytes,
    Utf16(FromUtf16<Pieces>),
}

/// The input of the decoder of UTF-16: a reader that would block when it has given out all that has arrived.
pub struct Pieces {
    arrived: VecDeque<u8>,
    has_more: bool,
}

impl Decoder {
    /// Decodes bytes and appends them to `text`. `last` means that no more bytes follow.
    pub fn decode(&mut self, bytes: &[u8], last: bool, text: &mut Vec<u8>) {
        let start: Vec<u8> = match self {
            Self::Unknown(held) => held.iter().chain(bytes).copied().collect(),
            Self::Bytes => return text.extend_from_slice(bytes),
            Self::Utf16(decoder) => {
                let pieces = decoder.get_mut();
                pieces.arrived.extend(bytes);
                pieces.has_more = !last;
                // The only error is that the next piece has not arrived. Invalid characters become U+FFFD.
                return drop(decoder.read_to_end(text));
            }
        };
        if start.len() < 2 && !last {
            return *self = Self::Unknown(start.first().copied());
        }
        let mark = Utf16::by_first_character(&start).map(Utf16::mark);
        let rest = mark.and_then(|mark| start.strip_prefix(&mark)).unwrap_or(&start);
        *self = mark.map_or(Self::Bytes, |mark| {
            let mut decoder = FromUtf16::new(Pieces { arrived: mark.into(), has_more: true });
            // The mark is no part of the text.
            drop(decoder.read_to_end(&mut Vec::new()));
            Self::Utf16(decoder)
        });
        self.decode(rest, last, text);
    }
}

impl Read for Pieces {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        if self.arrived.is_empty() && self.has_more {
            Err(ErrorKind::WouldBlock.into())
        } else {
            self.arrived.read(space)
        }
    }
}

/// Decodes text that is not UTF-8 as Windows-1252.
///
/// The encoding is a guess, so the caller must compare the result with known names.
pub(crate) fn from_windows(bytes: &[u8]) -> Option<Vec<u8>> {
    let is_utf8 = str::from_utf8(bytes).is_ok();
    (!is_utf8).then(|| WINDOWS_1252.decode_without_bom_handling(bytes).0.into_owned().into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decodes the bytes at once and one by one.
    fn check(bytes: &[u8], expect: &[u8]) {
        for size in [bytes.len().max(1), 1] {
            let (mut decoder, mut text) = (Decoder::Unknown(None), Vec::new());
            bytes.chunks(size).for_each(|piece| decoder.decode(piece, false, &mut text));
            decoder.decode(&[], true, &mut text);
            assert_eq!(text, expect, "{bytes:?} in pieces of {size}");
        }
    }

    #[test]
    fn each_encoding_with_and_without_a_mark() {
        let text = "n\u{e4}\u{1f600}\n";
        let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        check(&little, text.as_bytes());
        check(&big, text.as_bytes());
        check(&[&[0xff, 0xfe], &*little].concat(), text.as_bytes());
        check(&[&[0xfe, 0xff], &*big].concat(), text.as_bytes());
        check(text.as_bytes(), text.as_bytes());
    }

    #[test]
    fn other_bytes_stay() {
        check(b"", b"");
        check(b"x", b"x");
        check(b"a\xff\0\n", b"a\xff\0\n");
    }
}
