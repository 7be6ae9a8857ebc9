//! Corrects typing mistakes for commands that process single lines.

use snapshot_format::{Line, Name, ParseError, Record, intended, may_be_mistyped};

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Returns the corrected line if this one has no effect as written. The caller must check that no seal covers it.
///
/// `record` is what the line is as written, and `knows` returns whether the previous lines have a node.
pub fn meant(
    line: &Line<'_>,
    record: &Result<Record<'_>, ParseError>,
    knows: impl Fn(Name<'_>) -> bool,
) -> Option<Vec<u8>> {
    let mark = if line.number == 1 { BYTE_ORDER_MARK } else { b"" };
    if let Some(bytes) = line.bytes.strip_prefix(mark).filter(|_| !mark.is_empty()) {
        return intended(bytes).or_else(|| Some(bytes.to_vec()));
    }
    if may_be_mistyped(record, knows) { intended(line.bytes) } else { None }
}
