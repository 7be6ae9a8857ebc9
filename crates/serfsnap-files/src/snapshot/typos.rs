//! Corrects typing mistakes for commands that process single lines.

use std::ffi::OsStr;

use snapshot_format::{Line, LineEnd, Name, ParseError, Record, intended, may_be_mistyped};

use crate::failure::Failure;
use crate::output::escape::{shown_name, shown_path};

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Returns the corrected line if this one has no effect as written. The caller must check that no seal covers it.
///
/// `record` is what the line is as written, `end` has advanced to the line, and `knows` returns whether the previous lines have a node.
pub fn meant(
    line: &Line<'_>,
    record: &Result<Record<'_>, ParseError>,
    end: &LineEnd,
    knows: impl Fn(Name<'_>) -> bool,
) -> Option<Vec<u8>> {
    let mark = if line.number == 1 { BYTE_ORDER_MARK } else { b"" };
    if let Some(bytes) = line.bytes.strip_prefix(mark).filter(|_| !mark.is_empty()) {
        return intended(bytes).or_else(|| Some(bytes.to_vec()));
    }
    if let Ok(Record::NotAlive { name }) = *record {
        let removed = end.removed(name, knows).filter(|removed| *removed != name)?;
        return Some([b"not-alive: ", removed.as_bytes()].concat());
    }
    if may_be_mistyped(record) { intended(line.bytes) } else { None }
}

/// Refuses to write a node whose address has no port, if its file does not show that port.
pub fn unknown_port(path: &OsStr, (name, host): (&[u8], &[u8])) -> Failure {
    let (path, name, host) = (shown_path(path), shown_name(name), shown_name(host));
    Failure::new(format!(
        "{path}: the address {host} of {name} has no port, and the other lines do not show which one is meant; \
         add the node's gossip port in an editor (by default 7946 for Serf, 8301 for Consul, 4648 for Nomad)"
    ))
}
