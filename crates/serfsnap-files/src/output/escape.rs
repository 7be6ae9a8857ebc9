//! Escapes bytes from files, paths and members, so that they cannot control a terminal.

use std::borrow::Cow;
use std::fmt::{Display, Write as _};

use snapshot_engine::{Finding, FindingKind};
use snapshot_format::{Text, intended};
use unicode_width::UnicodeWidthChar;

/// The maximum number of characters that are quoted from a line.
pub(crate) const MAX_QUOTE: usize = 120;

/// The maximum width in columns of a name or line in the output for people, also in a pipe.
///
/// A damaged line can have a megabyte.
pub const MAX_SHOWN: usize = 1024;

/// The maximum width in columns of a name in a sentence; the longest host name has 253.
const MAX_NAME: usize = 256;

/// The maximum number of names in a sentence.
const MAX_NAMES: usize = 5;

/// Escapes all characters that are not printable.
pub fn shown(bytes: &[u8]) -> String {
    let mut shown = String::with_capacity(bytes.len());
    for (index, part) in bytes.split(|&byte| byte == b'\n').enumerate() {
        if index > 0 {
            shown.push_str("\\n");
        }
        // `Text` refuses only newlines, and writing to a string cannot fail.
        if let Ok(text) = Text::new(part) {
            let _ = write!(shown, "{text}");
        }
    }
    shown
}

/// Escapes and shortens a name or an address for a sentence.
///
/// By Serf's rules a damaged line of any length can become a node.
pub fn shown_name(bytes: &[u8]) -> String {
    cut(&shown(bytes), MAX_NAME).into_owned()
}

/// Escapes a path.
pub fn shown_path(path: impl AsRef<std::ffi::OsStr>) -> String {
    let path = shown(path.as_ref().as_encoded_bytes());
    super::wrap::keep_together(&path);
    path
}

/// Escapes the beginning of a line, for the `text` fields in JSON.
pub fn shown_start(bytes: &[u8]) -> String {
    let mut shown_start = shown(bytes);
    if let Some((end, _)) = shown_start.char_indices().nth(MAX_QUOTE) {
        shown_start.truncate(end);
    }
    shown_start
}

/// Shortens text to a maximum width in columns, with an ellipsis.
pub fn cut(text: &str, columns: usize) -> Cow<'_, str> {
    // No character has more columns than bytes.
    if text.len() <= columns {
        return Cow::Borrowed(text);
    }
    let mut used = 0;
    let mut end = 0;
    for (at, character) in text.char_indices() {
        used += character.width().unwrap_or(0);
        if used > columns {
            return Cow::Owned(format!("{}\u{2026}", &text[..end]));
        }
        // The ellipsis needs a column too.
        if used < columns {
            end = at + character.len_utf8();
        }
    }
    Cow::Borrowed(text)
}

/// Formats a number with its noun: `1 node`, `2 nodes`.
pub fn count(number: u64, one: &str) -> String {
    format!("{number} {one}{}", if number == 1 { "" } else { "s" })
}

/// Lists the first names and the number of the others.
pub fn names(names: &[impl AsRef<[u8]>]) -> String {
    listed(names.iter().take(MAX_NAMES).map(|name| shown_start(name.as_ref())), names.len())
}

/// Joins the first of `total` items, which are escaped already, and counts the others: `a, b` or `a, b and 3 more`.
pub fn listed(first: impl IntoIterator<Item = impl Display>, total: usize) -> String {
    let first: Vec<_> = first.into_iter().map(|item| item.to_string()).collect();
    match total.saturating_sub(first.len()) {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}

/// Explains what a finding means and what the reader did with the line.
pub fn meaning(finding: &Finding) -> Cow<'static, str> {
    let is_whole = finding.len == finding.excerpt.len() as u64;
    if finding.kind == FindingKind::Interpreted
        && is_whole
        && let Some(meant) = intended(&finding.excerpt)
    {
        return format!("read as `{}`", shown_start(&meant)).into();
    }
    if finding.kind == FindingKind::PaddedName && is_whole {
        let cause = match finding.excerpt.last() {
            Some(b'\r') => "a carriage return at its end",
            Some(byte) if byte.is_ascii_whitespace() => "a space at its end",
            _ => "a space at its start",
        };
        return format!(
            "the name has {cause}, so no node was removed; if it was typed, delete that"
        )
        .into();
    }
    kind_meaning(finding.kind).into()
}

fn kind_meaning(kind: FindingKind) -> &'static str {
    match kind {
        FindingKind::Unrecognized => "does not begin with a keyword; skipped",
        FindingKind::NulRun => "zeros from a lost disk block; skipped",
        FindingKind::MissingAddress => "no address; skipped",
        FindingKind::InvalidAddress => "address cannot be dialled; skipped",
        FindingKind::EmptyName => "node without a name; skipped",
        FindingKind::NameTooLong => "name longer than 16 KiB; skipped",
        FindingKind::InvalidClock => "not a 64-bit decimal number; ignored",
        FindingKind::ClockTooHigh => "poisoned clock; ignored",
        FindingKind::InvalidCoordinate => "not a coordinate; skipped",
        FindingKind::LineTooLong => "line longer than 1 MiB; skipped",
        FindingKind::Salvaged => "damaged line; a node was recovered from it",
        FindingKind::Glued => "damaged line; its node was already known",
        FindingKind::ByteOrderMark => "byte order mark removed",
        FindingKind::CarriageReturn => "carriage return removed",
        FindingKind::Interpreted => "typing mistake; read as it was meant",
        FindingKind::PaddedName => "the name has white space around it, so no node was removed",
        FindingKind::MissingPort => "no port, and the other nodes have several; skipped",
        FindingKind::SealMismatch => "checksum does not match; clocks ignored",
        FindingKind::SealLength => "bytes missing or added since the last checksum; clocks ignored",
        FindingKind::ClockInDamage => "clock in damaged bytes; ignored",
        FindingKind::UnknownExtension => "extension of another version; skipped",
        FindingKind::NewerFormat => "newer format; this version may not know all lines",
        FindingKind::OtherNode => "file belongs to another node",
        FindingKind::ForeignCluster => "file belongs to another cluster",
        _ => "see docs/FORMAT.md",
    }
}

/// Shortens text from a member or an operator, but does not escape it: `print_error` does that.
pub fn shortened(text: &str) -> impl Display {
    cut(text, MAX_QUOTE).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newlines_and_control_characters_are_escaped() {
        assert_eq!(shown(b"a\nb\x1b[2J\xff"), "a\\nb\\u{1b}[2J\\xff");
        assert_eq!(shown("\u{4e2d}".as_bytes()), "\u{4e2d}");
    }

    #[test]
    fn each_byte_is_shown_as_the_library_shows_it() {
        for byte in (0..=u8::MAX).filter(|byte| *byte != b'\n') {
            assert_eq!(shown(&[byte]), Text::new(&[byte]).unwrap().to_string());
        }
    }

    #[test]
    fn quotes_are_limited_to_120_characters_not_bytes() {
        assert_eq!(shown_start("\u{e4}".repeat(121).as_bytes()), "\u{e4}".repeat(120));
        assert_eq!(shown_start(&[0x1b; 40]).chars().count(), 120);
    }

    #[test]
    fn wide_characters_take_two_columns() {
        assert_eq!(cut("abc", 3), "abc");
        assert_eq!(cut("abcd", 3), "ab\u{2026}");
        assert_eq!(cut("\u{4e2d}\u{4e2d}", 4), "\u{4e2d}\u{4e2d}");
        assert_eq!(cut("\u{4e2d}\u{4e2d}x", 4), "\u{4e2d}\u{2026}");
    }
}
