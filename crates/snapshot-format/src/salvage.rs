//! Finds records inside damaged lines.

use memchr::memmem;

use crate::Record;

const ALIVE: &[u8] = b"alive: ";

/// Returns the `alive` records that start inside a line and end with it, each with its offset in the line. The
/// innermost one comes first.
///
/// Such a line results from appending a record to a torn one (`alive: b 10.0.0.alive: c 10.0.0.3:7946`) or after the
/// zeros of a lost block. The innermost record was written last and is complete. The `alive: ` in `not-alive: ` does
/// not count, in any letter case.
///
/// Each record costs time in proportion to its length, so taking all records of a line can take quadratic time. The
/// innermost valid node, if there is one, is the first or the second record.
///
/// Clocks, `not-alive` and `leave` are not searched for: a hostile member may choose a name that contains them. A wrong
/// node costs only one attempt to connect.
pub fn salvage(line: &[u8]) -> impl Iterator<Item = (usize, Record<'_>)> {
    memmem::rfind_iter(line, ALIVE)
        .filter(|&at| at > 0 && !ends_in_not(&line[..at]))
        .filter_map(|at| Some((at, Record::parse(&line[at..]).ok()?)))
}

fn ends_in_not(text: &[u8]) -> bool {
    text.last_chunk().is_some_and(|end: &[u8; 4]| end.eq_ignore_ascii_case(b"not-"))
}
