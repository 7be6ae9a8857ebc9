//! Tells a hole in the last segment of raft-wal from its end.
//!
//! The library takes the first frame that it cannot read for the end of the log, and writes its next batch there. That
//! is right after a crash, because it syncs each batch before it writes the next: only the last one can be torn. So a
//! whole batch with later entries after such a place proves that confirmed entries were overwritten.

use super::batches::{Batch, ENTRY, FRAME_BYTES, Frame};
use super::entry::Entry;
use super::summary::Summary;
use super::window::{Fault, Window};
use crate::Position;

/// The number of bytes from the beginning of a hole that show whether the server has written since. It writes there.
pub(super) const COMPARED_BYTES: u64 = 1 << 20;
/// The number of bytes that are searched at once.
const CHUNK_BYTES: u64 = 4096;
/// The size of the index and the term with which an entry begins, at most.
const POSITION_BYTES: u64 = 20;

/// Describes the hole if a whole batch with later entries follows the unreadable one at `start`, which begins with entry `index`.
pub(super) fn find(
    file: &mut Window<'_>,
    start: u64,
    index: u64,
    summary: &Summary<'_>,
) -> Result<Option<String>, Fault> {
    // Batches that a server has already dropped can remain in the file. They are of an older term than the new ones.
    let is_later = |entry: &Position| entry.index > index && entry.term >= summary.last_term();
    let (mut at, mut last, mut search) = (start + FRAME_BYTES, None, file.clone());
    while let Some(first) = next_entry_frame(&mut search, at)? {
        let (mut end, mut tip) = (first, None::<u64>);
        at = first + FRAME_BYTES;
        while let Some((entry, next)) = entry_at(file, end)?
            && tip.map_or(is_later(&entry), |before| before.checked_add(1) == Some(entry.index))
        {
            // No batch begins between two entries, so the search need not return there.
            (at, end, tip) = (end + FRAME_BYTES, next, Some(entry.index));
        }
        if tip.is_some() && Frame::at(file, end)?.is_some_and(|frame| frame.kind != ENTRY) {
            let batch = Batch::at(file, first)?;
            (at, last) = (batch.end, last.max(tip.filter(|_| batch.is_intact)));
        }
    }
    Ok(last.map(|last| describe(start, index, last, summary.snapshot_index())))
}

/// Says what a start without a recovery would keep, and what it would drop.
fn describe(start: u64, index: u64, last: u64, in_snapshot: u64) -> String {
    let kept = index.saturating_sub(1).max(in_snapshot);
    let hole =
        format!("it has a hole after byte {start}, although the log goes on to entry {last}");
    let start = match kept {
        _ if kept >= last => return format!("{hole}; its snapshot has all these entries"),
        0 => "a plain start would keep no entry".to_owned(),
        _ => format!("a plain start would keep only the entries up to {kept}"),
    };
    format!(
        "{hole}; {start}, and entries {} to {last} are lost unless another server has them",
        kept + 1
    )
}

/// Returns the offset of the next bytes that look like the header of a frame with an entry.
fn next_entry_frame(file: &mut Window<'_>, mut at: u64) -> Result<Option<u64>, Fault> {
    while at + FRAME_BYTES <= file.file_bytes() {
        let len = (CHUNK_BYTES - at % CHUNK_BYTES).min(file.file_bytes() - at);
        let bytes = file.bytes(at, len)?;
        // Most of a segment is the zeros with which it was created, and this search is the fastest way through them.
        let mut places = memchr::memchr_iter(ENTRY, bytes).filter(|place| place % 8 == 0);
        if let Some(place) = places.find(|place| bytes[*place..].starts_with(&[ENTRY, 0, 0, 0])) {
            return Ok(Some(at + place as u64));
        }
        at += len;
    }
    Ok(None)
}

/// Returns the position of the entry in the frame at an offset, and the end of that frame.
fn entry_at(file: &mut Window<'_>, at: u64) -> Result<Option<(Position, u64)>, Fault> {
    let frame =
        Frame::at(file, at)?.filter(|frame| frame.kind == ENTRY && frame.end <= file.file_bytes());
    let Some(frame) = frame else { return Ok(None) };
    let head = file.bytes(at + FRAME_BYTES, frame.value.min(POSITION_BYTES))?;
    Ok(Entry::position_in_varints(head).map(|position| (position, frame.end)))
}
