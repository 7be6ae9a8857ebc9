//! Recognises UTF-16, as Notepad and PowerShell save it.

use alloc::string::String;
use alloc::vec::Vec;

/// The byte order of a text in UTF-16.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "there are two byte orders")]
pub enum Utf16 {
    /// The low byte comes first, as on Windows.
    LittleEndian,
    /// The high byte comes first.
    BigEndian,
}

impl Utf16 {
    /// Recognises a byte-order mark. Use this for a snapshot, in which a crash can leave zeros anywhere.
    #[must_use]
    pub fn by_mark(start: &[u8]) -> Option<Self> {
        [Self::LittleEndian, Self::BigEndian].into_iter().find(|it| start.starts_with(&it.mark()))
    }

    /// Recognises a mark, or a first character with one zero byte. ASCII has that in UTF-16, and no text in UTF-8.
    #[must_use]
    pub fn by_first_character(start: &[u8]) -> Option<Self> {
        match start {
            [1..=u8::MAX, 0, ..] => Some(Self::LittleEndian),
            [0, 1..=u8::MAX, ..] => Some(Self::BigEndian),
            _ => Self::by_mark(start),
        }
    }

    /// Recognises a mark, or two characters of ASCII. A file that has zeros after its first byte has neither.
    #[must_use]
    pub fn by_two_characters(start: &[u8]) -> Option<Self> {
        match start {
            [1..=0x7f, 0, 1..=0x7f, 0, ..] => Some(Self::LittleEndian),
            [0, 1..=0x7f, 0, 1..=0x7f, ..] => Some(Self::BigEndian),
            _ => Self::by_mark(start),
        }
    }

    /// Returns the byte-order mark.
    #[must_use]
    pub const fn mark(self) -> [u8; 2] {
        match self {
            Self::LittleEndian => [0xff, 0xfe],
            Self::BigEndian => [0xfe, 0xff],
        }
    }

    /// Decodes a whole text. Invalid characters become U+FFFD.
    #[must_use]
    pub fn decode(self, bytes: &[u8]) -> String {
        let units: Vec<_> = bytes.as_chunks().0.iter().map(|pair| self.unit(*pair)).collect();
        String::from_utf16_lossy(&units)
    }

    /// Returns the code unit in two bytes.
    #[must_use]
    pub const fn unit(self, bytes: [u8; 2]) -> u16 {
        match self {
            Self::LittleEndian => u16::from_le_bytes(bytes),
            Self::BigEndian => u16::from_be_bytes(bytes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Utf16::{self, BigEndian, LittleEndian};

    #[test]
    fn each_rule_needs_its_own_evidence() {
        let check = |start: &[u8], expect: [Option<Utf16>; 3]| {
            let rules = [Utf16::by_mark, Utf16::by_two_characters, Utf16::by_first_character];
            assert_eq!(rules.map(|rule| rule(start)), expect, "{start:?}");
        };
        check(b"\xff\xfe", [Some(LittleEndian); 3]);
        check(b"\xfe\xff\0a", [Some(BigEndian); 3]);
        check(b"a\0l\0", [None, Some(LittleEndian), Some(LittleEndian)]);
        check(b"\0a\0l", [None, Some(BigEndian), Some(BigEndian)]);
        check(b"a\0\0\0", [None, None, Some(LittleEndian)]);
        for other in [&b""[..], b"\xff", b"alive", b"\0\0\0\0", b"\xef\xbb\xbfa"] {
            check(other, [None; 3]);
        }
    }
}
