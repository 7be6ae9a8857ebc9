//! Recognises the new file of a compaction that has not reached the path of the snapshot.
//!
//! On NFS and SMB, our own rename can take two steps, and a crash between them leaves only `PATH.rewrite`.
//!
//! Serf writes `PATH.compact`, removes PATH, and then renames the new file. A crash in between leaves only that *orphan*.
//! It has the alive nodes and then the three clocks. From 0.7.0 to 0.8.1, a coordinate may follow, and Serf does not sync
//! the file, so a power cut can also cut it off.

use std::io;
use std::path::Path;

use snapshot_format::{Record, Trust};

use crate::SizeLimit;
use crate::open::size_limit::read_within;
use crate::storage::{Access, Reader, Storage};

const COORDINATE: &[u8] = b"coordinate: ";

/// What is at the path of an orphan.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Orphan {
    /// No file, or not a regular one.
    Missing,
    /// A file that lacks a clock, or that Serf has not written.
    Incomplete,
    /// It has all nodes and clocks. Its coordinate may be torn, which an agent finds again.
    Complete,
}

/// The lines with which a compaction ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Clock,
    EventClock,
    QueryClock,
    Coordinate,
    Other,
}

impl Orphan {
    pub(crate) fn at(storage: &dyn Storage, path: &Path, limit: SizeLimit) -> io::Result<Self> {
        use Kind::{Clock, Coordinate, EventClock, Other, QueryClock};
        let Some(file) = open_if_regular(storage, path)? else { return Ok(Self::Missing) };
        let (mut is_ours, mut last) = (false, [Other; 4]);
        let mut push = |kind| last = [last[1], last[2], last[3], kind];
        let decoder = read_within(file.0, limit, |block| {
            for line in block.lines {
                is_ours |= line.bytes.starts_with(b"#@");
                push(match line.record() {
                    Ok(Record::Clock(_)) => Clock,
                    Ok(Record::EventClock(_)) => EventClock,
                    Ok(Record::QueryClock(_)) => QueryClock,
                    _ if may_be_coordinate(line.bytes) && !line.bytes.is_empty() => Coordinate,
                    _ => Other,
                });
            }
            0
        })?;
        if let Some(torn) = decoder.torn() {
            push(if may_be_coordinate(torn.bytes) { Coordinate } else { Other });
        }
        Ok(match last {
            _ if is_ours => Self::Incomplete,
            [_, Clock, EventClock, QueryClock] | [Clock, EventClock, QueryClock, Coordinate] => {
                Self::Complete
            }
            _ => Self::Incomplete,
        })
    }
}

/// Returns whether `path` has a finished rewrite: valid seals cover it to its last byte, it has more than a header, and it
/// does not end between the two empty batches around its state.
///
/// Files of 0.7.0 and earlier have no empty batches, so one of them that ends after a batch counts as finished.
pub(crate) fn is_finished_rewrite(
    storage: &dyn Storage,
    path: &Path,
    limit: SizeLimit,
) -> io::Result<bool> {
    use Record::{Cluster, Format, Node, Seal};
    let Some(file) = open_if_regular(storage, path)? else { return Ok(false) };
    let (mut is_sealed, mut has_state, mut markers) = (true, false, 0_u64);
    let decoder = read_within(file.0, limit, |mut block| {
        is_sealed &= matches!(block.trust, Trust::Sealed(_));
        markers += u64::from(matches!(block.trust, Trust::Sealed(seal) if seal.len == 0));
        has_state = has_state
            || block
                .lines
                .any(|it| !matches!(it.record(), Ok(Format(_) | Cluster(_) | Node(_) | Seal(_))));
        0
    })?;
    Ok(is_sealed && has_state && markers != 1 && decoder.torn().is_none())
}

/// Opens a file for reading. Returns `None` if there is none, or if it is not a regular file.
pub(crate) fn open_if_regular(storage: &dyn Storage, path: &Path) -> io::Result<Option<Reader>> {
    use io::ErrorKind::{InvalidInput, NotFound};
    match storage.open(path, Access::Read) {
        Err(error) if matches!(error.kind(), NotFound | InvalidInput) => Ok(None),
        opened => opened.map(|file| Some(Reader(file))),
    }
}

/// Returns whether a line begins as a coordinate does, as far as it was not cut off or lost in zeros.
fn may_be_coordinate(line: &[u8]) -> bool {
    line.iter().zip(COORDINATE).all(|(found, expected)| found == expected || *found == 0)
}
