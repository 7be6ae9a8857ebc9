//! The batches of a new file: header, markers, clocks, records, and the `leave` at the end.

use alloc::vec::Vec;

use snapshot_format::{FORMAT, MAX_SEAL_LINE, Record, UnixMillis, seal_batch};

use super::pending::PIECE;
use crate::{Identity, State};

/// Maximum length of the lines in a batch, in bytes. A longer write would delay others that wait for the file.
const BATCH: usize = PIECE - MAX_SEAL_LINE;

/// Returns the first batch of every file: the format, the cluster and the owner.
pub(crate) fn header(identity: &Identity, wall: UnixMillis) -> Vec<u8> {
    let mut lines = Vec::new();
    Record::Format(FORMAT).encode(&mut lines);
    for record in
        identity.cluster().map(Record::Cluster).into_iter().chain(identity.node().map(Record::Node))
    {
        record.encode(&mut lines);
    }
    seal_batch(lines, wall)
}

/// Returns an empty batch. One comes before the state of a new file and one after it, so a reader can tell that a file was
/// cut off between two batches.
pub(crate) fn marker(wall: UnixMillis) -> Vec<u8> {
    seal_batch(Vec::new(), wall)
}

/// Returns a batch with the clocks and the coordinate, if there are any.
pub(crate) fn clocks(state: &State, wall: UnixMillis) -> Option<Vec<u8>> {
    let mut lines = Vec::new();
    for record in state.clock_records().chain(state.coordinate().map(Record::Coordinate)) {
        record.encode(&mut lines);
    }
    (!lines.is_empty()).then(|| seal_batch(lines, wall))
}

/// Returns the last batch of the file of a node that has left: `leave` and the clock.
pub(super) fn leave(state: &State, wall: UnixMillis) -> Vec<u8> {
    let mut lines = Vec::new();
    Record::Leave.encode(&mut lines);
    let clock = state.clocks().clock;
    if clock.0 > 0 {
        Record::Clock(clock).encode(&mut lines);
    }
    seal_batch(lines, wall)
}

/// Returns the records in sealed batches of at most 64 KiB.
pub(crate) fn batches<'a>(
    records: impl Iterator<Item = Record<'a>>,
    wall: UnixMillis,
) -> impl Iterator<Item = Vec<u8>> {
    let mut records = records.peekable();
    let mut next = Vec::new();
    core::iter::from_fn(move || {
        let mut lines = core::mem::take(&mut next);
        while let Some(record) = records.next_if(|_| next.is_empty()) {
            add(&mut lines, &mut next, &record);
        }
        (!lines.is_empty()).then(|| seal_batch(lines, wall))
    })
}

/// Appends a record to a batch, or to the next one if it does not fit.
fn add(lines: &mut Vec<u8>, next: &mut Vec<u8>, record: &Record<'_>) {
    let start = lines.len();
    record.encode(lines);
    if start > 0 && lines.len() > BATCH {
        *next = lines.split_off(start);
    }
}
