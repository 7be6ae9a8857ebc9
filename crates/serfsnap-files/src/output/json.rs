//! The JSON objects that several commands print. Their keys keep the documented order.

pub mod streamed;

use std::borrow::Cow;
use std::io::{self, Write};

use serde::Serialize;
use serde::ser::SerializeMap;
use serde_json::ser::{Formatter, Serializer};
use snapshot_engine::{Coordinate, Finding, UnixMillis};
use snapshot_format::{Addr, Name};

use crate::output::escape::shown_start;

/// The version of all JSON objects, in their field `schema`.
pub const SCHEMA: u32 = 1;

/// Writes one value on one line.
pub fn line(out: &mut impl Write, value: &impl Serialize) -> io::Result<()> {
    piece(out, value)?;
    out.write_all(b"\n")
}

/// Writes one value without a newline.
pub fn piece(out: &mut impl Write, value: &impl Serialize) -> io::Result<()> {
    // All values can be expressed in JSON, so an error can only come from `out`.
    value.serialize(&mut Serializer::with_formatter(out, TerminalSafe)).map_err(io::Error::from)
}

/// Bytes in an object that flattens them: as text under a key, and also in hexadecimal under `KEY_hex` if they are not UTF-8.
pub struct Text<'a> {
    key: &'static str,
    bytes: Option<&'a [u8]>,
}

impl<'a> Text<'a> {
    pub const fn new(key: &'static str, bytes: &'a [u8]) -> Self {
        Self { key, bytes: Some(bytes) }
    }

    /// Without bytes, the key has the value `null`.
    pub const fn or_null(key: &'static str, bytes: Option<&'a [u8]>) -> Self {
        Self { key, bytes }
    }
}

impl Serialize for Text<'_> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (text, hex) = self.bytes.map(text).unzip();
        let mut object = serializer.serialize_map(None)?;
        object.serialize_entry(self.key, &text)?;
        if let Some(hex) = hex.flatten() {
            object.serialize_entry(&format!("{}_hex", self.key), &hex)?;
        }
        object.end()
    }
}

/// A node, alive or failed.
#[derive(Serialize)]
pub struct Node<'a> {
    // A flattened `Text` gives the same keys, but is too slow for a million nodes.
    name: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    name_hex: Option<String>,
    addr: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    addr_hex: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    failed_at_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    probe: Option<AnswerRow<'a>>,
}

impl<'a> Node<'a> {
    #[inline]
    pub fn new(name: Name<'a>, addr: Addr<'a>, failed_at: Option<UnixMillis>) -> Self {
        let ((name, name_hex), (addr, addr_hex)) = (text(name.as_bytes()), text(addr.as_bytes()));
        Self { name, name_hex, addr, addr_hex, failed_at_ms: failed_at.map(|at| at.0), probe: None }
    }

    /// Adds what answers at the address.
    pub fn probed(mut self, answer: Option<AnswerRow<'a>>) -> Self {
        self.probe = answer;
        self
    }
}

/// The result of a connection attempt, and which agent answers.
#[derive(Default, Serialize)]
pub struct AnswerRow<'a> {
    pub result: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply: Option<&'static str>,
    #[serde(flatten)]
    pub agent: Option<Text<'a>>,
    #[serde(flatten)]
    pub id: Option<Text<'a>>,
}

/// A coordinate with Serf's keys.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Place {
    vec: [f64; snapshot_format::DIMENSIONS],
    error: f64,
    adjustment: f64,
    height: f64,
}

impl From<Coordinate> for Place {
    fn from(coordinate: Coordinate) -> Self {
        Self {
            vec: *coordinate.vec(),
            error: coordinate.error(),
            adjustment: coordinate.adjustment(),
            height: coordinate.height(),
        }
    }
}

/// A finding.
#[derive(Serialize)]
pub struct Found {
    line: u64,
    offset: u64,
    len: u64,
    kind: &'static str,
    text: String,
}

impl From<&Finding> for Found {
    fn from(finding: &Finding) -> Self {
        Self {
            line: finding.line,
            offset: finding.offset,
            len: finding.len,
            kind: finding.kind.as_str(),
            text: shown_start(&finding.excerpt),
        }
    }
}

/// Returns bytes as text, and also in hexadecimal if they are not UTF-8.
#[inline]
pub(super) fn text(bytes: &[u8]) -> (Cow<'_, str>, Option<String>) {
    match str::from_utf8(bytes) {
        Ok(text) => (Cow::Borrowed(text), None),
        Err(_) => (String::from_utf8_lossy(bytes), Some(hex(bytes))),
    }
}

/// Returns two digits for each byte.
pub fn hex(bytes: &[u8]) -> String {
    use std::fmt::Write as _;
    bytes.iter().fold(String::with_capacity(2 * bytes.len()), |mut hex, byte| {
        // Writing to a string cannot fail.
        let _ = write!(hex, "{byte:02x}");
        hex
    })
}

/// Escapes characters that are valid in JSON strings but control a terminal or are invisible.
///
/// One of them is U+009B, which begins an escape sequence.
struct TerminalSafe;

impl Formatter for TerminalSafe {
    #[inline]
    fn write_string_fragment<W: ?Sized + Write>(
        &mut self,
        writer: &mut W,
        fragment: &str,
    ) -> io::Result<()> {
        if is_plain(fragment.as_bytes()) {
            return writer.write_all(fragment.as_bytes());
        }
        write_escaped(writer, fragment)
    }
}

/// Returns whether text is printable ASCII.
#[inline]
fn is_plain(text: &[u8]) -> bool {
    let byte = |byte: u8| (b' '..=b'~').contains(&byte);
    // Without a branch for each byte, the compiler checks a part at once.
    let part = |part: &[u8; 8]| part.iter().fold(true, |all, &next| all & byte(next));
    match text.last_chunk() {
        Some(last) => text.as_chunks().0.iter().all(part) && part(last),
        None => text.iter().copied().all(byte),
    }
}

#[cold]
fn write_escaped<W: ?Sized + Write>(writer: &mut W, text: &str) -> io::Result<()> {
    for character in text.chars() {
        let mut utf8 = [0; 4];
        let utf8 = character.encode_utf8(&mut utf8);
        // The rules for names decide here, too.
        if crate::output::escape::shown(utf8.as_bytes()) == *utf8 {
            writer.write_all(utf8.as_bytes())?;
            continue;
        }
        for unit in character.encode_utf16(&mut [0; 2]) {
            write!(writer, "\\u{unit:04x}")?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escaped_json_cannot_control_a_terminal_and_keeps_its_value() {
        let text = "a\u{1b}[31m\u{9b}2J\u{7f}\u{202e}\u{e0041}\"\\\n\u{e4}\u{4e2d}";
        let mut line = Vec::new();
        piece(&mut line, &text).unwrap();
        let json = String::from_utf8(line).unwrap();
        assert_eq!(
            json,
            "\"a\\u001b[31m\\u009b2J\\u007f\\u202e\\udb40\\udc41\\\"\\\\\\n\u{e4}\u{4e2d}\""
        );
        assert_eq!(serde_json::from_str::<String>(&json).unwrap(), text);
    }

    #[test]
    fn a_node_has_hexadecimal_digits_after_each_text_that_is_not_utf8() {
        let check = |name: &[u8], addr: &[u8], expect: &str| {
            let node = Node::new(Name::new(name).unwrap(), Addr::new(addr).unwrap(), None);
            let mut found = Vec::new();
            piece(&mut found, &node).unwrap();
            assert_eq!(String::from_utf8(found).unwrap().replace('\u{fffd}', "?"), expect);
        };
        check(b"a\"long name\x7f", b"h:1", r#"{"name":"a\"long name\u007f","addr":"h:1"}"#);
        check(b"\xff", b"\xfe", r#"{"name":"?","name_hex":"ff","addr":"?","addr_hex":"fe"}"#);
    }

    #[test]
    fn bytes_that_are_not_utf8_are_also_given_in_hexadecimal() {
        assert_eq!(text(b"a\xff"), ("a\u{fffd}".into(), Some("61ff".to_owned())));
        assert_eq!(text("\u{fffd}".as_bytes()), ("\u{fffd}".into(), None));
    }
}
