//! Reads the write-ahead log of hashicorp/raft-wal: a list of segments in BoltDB, and one file for each.
//!
//! The library checks only the checksum of the newest batch. So damage elsewhere matters only if Raft reads the entries.

use std::ops::Range;

use serde::Deserialize;

use super::batches::{Batch, ENTRY, FILE_HEADER_BYTES, FRAME_BYTES, Frame, next_in_index};
use super::bolt::Bolt;
use super::entry::Entry;
use super::summary::Summary;
use super::window::{Fault, Window, damaged, number, unknown};
use super::{ballot, hole};
use crate::{Hole, Store, WalFaults};

const MAGIC: u64 = 0x58EB_6B0D;
const CODEC: u64 = 1;
/// The size of the largest list of segments. A segment of 64 MiB needs about 200 bytes in it.
const MAX_LIST_BYTES: usize = 4 << 20;
/// The size of the largest segment that is read. Consul allows 1 GiB, and offsets in a segment have 32 bits.
pub(super) const MAX_SEGMENT_BYTES: u64 = 4 << 30;
/// The maximum number of damaged batches that are passed over in a segment, which bounds the time.
const MAX_DAMAGED_BATCHES: usize = 64;

/// The content of `wal-meta.db`.
pub(super) struct Wal {
    pub(super) current_term: u64,
    pub(super) segments: Vec<Segment>,
}

/// The description of a segment file.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Segment {
    #[serde(rename = "ID")]
    id: u64,
    base_index: u64,
    min_index: u64,
    max_index: u64,
    codec: u64,
    #[serde(default)]
    index_start: u64,
    seal_time: String,
}

impl Wal {
    pub(super) fn open(meta: Window<'_>) -> Result<Self, Fault> {
        let mut bolt = Bolt::open(meta)?;
        bolt.check_pages(None)?;
        let current_term = ballot::term(&mut bolt, Store::Wal)?;
        let segments =
            bolt.value(b"wal-meta", b"m")?.map(|list| Segment::list(&list)).transpose()?;
        Ok(Self { current_term, segments: segments.unwrap_or_default() })
    }
}

impl Segment {
    /// Parses and checks the list of the segments.
    pub(super) fn list(json: &[u8]) -> Result<Vec<Self>, Fault> {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct List {
            // Without this, a missing field would count as an empty list.
            #[serde(deserialize_with = "Option::deserialize")]
            segments: Option<Vec<Segment>>,
        }
        if json.len() > MAX_LIST_BYTES {
            return Err(unknown("the list of segments is larger than 4 MiB"));
        }
        let segments = match serde_json::from_slice::<List>(json) {
            Ok(list) => list.segments.unwrap_or_default(),
            Err(error) if error.is_data() => {
                return Err(unknown("the list of segments has other fields"));
            }
            Err(_) => return Err(damaged("the list of segments is not JSON")),
        };
        if let Some(segment) = segments.iter().find(|segment| segment.codec != CODEC) {
            return Err(unknown(format!("a segment has codec {}", segment.codec)));
        }
        if !segments.iter().rev().skip(1).all(Self::is_sealed) {
            return Err(damaged("a segment before the last one is not sealed"));
        }
        if !segments.is_sorted_by(|a, b| a.base_index < b.base_index) {
            return Err(damaged("the segments are out of order"));
        }
        Ok(segments)
    }

    pub(super) fn file_name(&self) -> String {
        format!("{:020}-{:016x}.wal", self.base_index, self.id)
    }

    /// Returns whether the list proves that the file has had entries. Otherwise a crash may have preceded its creation.
    ///
    /// A truncation that leaves no entry of a segment removes it from the list.
    pub(super) fn has_had_entries(&self) -> bool {
        self.is_sealed() || self.min_index > self.base_index
    }

    /// Returns whether the segment is complete. The last one is not.
    fn is_sealed(&self) -> bool {
        !self.seal_time.starts_with("0001-01-01")
    }

    /// Adds the entries that were committed to the file and not truncated since.
    pub(super) fn read(
        &self,
        mut file: Window<'_>,
        summary: &mut Summary<'_>,
        faults: &mut WalFaults,
    ) -> Result<(), Fault> {
        let header = file.bytes(0, FILE_HEADER_BYTES.min(file.file_bytes()))?.to_vec();
        if header.len() >= 8 && number::<4>(&header, 0) == MAGIC && header[7] != 0 {
            return Err(unknown(format!("the segment has version {}", header[7])));
        }
        let expected = [MAGIC, self.base_index, self.id, self.codec].map(u64::to_le_bytes);
        let (mut at, mut index, mut damaged_batches) = (FILE_HEADER_BYTES, self.base_index, 0);
        loop {
            let batch = Batch::at(&mut file, at)?;
            // The library stops appending at any index frame, also at that of a torn batch.
            faults.is_tail_sealed |= batch.has_index && !self.is_sealed();
            if !batch.is_intact && self.may_be_torn(&mut file, &batch)? {
                if let Some(hole) = hole::find(&mut file, at, index, summary)? {
                    faults.before_hole = Some(index.saturating_sub(1));
                    let (size_bytes, head) =
                        (file.file_bytes(), Some(file.head(at + hole::COMPARED_BYTES)?));
                    faults.hole =
                        Some(Hole { file: self.file_name(), kept_bytes: at, size_bytes, head });
                    return Err(damaged(hole));
                }
                break;
            }
            if header != expected.as_flattened() {
                return Err(damaged("the header is not that of this segment"));
            }
            if !batch.is_intact {
                damaged_batches += 1;
                let next = if !self.is_sealed() {
                    // The library counts the frames of the last segment.
                    Some((index.saturating_add(batch.entries), batch.end))
                } else if damaged_batches <= MAX_DAMAGED_BATCHES {
                    self.next_batch(&mut file, index)?
                } else {
                    None
                };
                // Otherwise the damage may include the index, without which no entry of the segment can be read.
                let rest = index.min(self.max_index)..self.max_index.saturating_add(1);
                if !self.pass_over(next.map_or(rest, |(next, _)| index..next), summary, faults) {
                    return Err(batch_fault(&batch, at));
                }
                let Some(next) = next else { return Ok(()) };
                (index, at) = next;
                continue;
            }
            self.add_entries(&mut file, at..batch.end, index, summary)?;
            (at, index) = (batch.end, index.saturating_add(batch.entries));
            // The rest of a sealed file may be left from a torn batch.
            if batch.has_index && self.is_sealed() {
                break;
            }
        }
        let last = if self.is_sealed() { self.max_index } else { self.min_index };
        if self.has_had_entries() && index <= last {
            return Err(damaged(format!("entries {index} to {last} are missing")));
        }
        Ok(())
    }

    /// Returns whether a batch that is not intact is the end of the log, which a crash can have interrupted.
    fn may_be_torn(&self, file: &mut Window<'_>, batch: &Batch) -> Result<bool, Fault> {
        Ok(!self.is_sealed() && Frame::at(file, batch.end)?.is_none())
    }

    /// Returns the first entry and the offset of the batch after that of the entry `index`, in a sealed segment.
    fn next_batch(&self, file: &mut Window<'_>, index: u64) -> Result<Option<(u64, u64)>, Fault> {
        let entries = self.max_index.saturating_add(1).saturating_sub(self.base_index);
        match next_in_index(file, self.index_start, index - self.base_index, entries) {
            Err(Fault::Damaged(_)) => Ok(None),
            next => Ok(next?.map(|(place, at)| (self.base_index + place, at))),
        }
    }

    /// Returns whether the server starts without reading these damaged entries, and notes those that it still has.
    fn pass_over(
        &self,
        entries: Range<u64>,
        summary: &Summary<'_>,
        faults: &mut WalFaults,
    ) -> bool {
        let kept = entries.start.max(self.min_index)..entries.end;
        if kept.is_empty() {
            return true;
        }
        let first = faults.covered_damage.map_or(kept.start, |(first, _)| first);
        faults.covered_damage = Some((first, kept.end - 1));
        kept.end - 1 <= summary.snapshot_index()
    }

    /// Adds the entries of an intact batch at these bytes, the first of which is the entry `index`.
    fn add_entries(
        &self,
        file: &mut Window<'_>,
        bytes: Range<u64>,
        mut index: u64,
        summary: &mut Summary<'_>,
    ) -> Result<(), Fault> {
        let max_index = if self.is_sealed() { self.max_index } else { u64::MAX };
        let mut at = bytes.start;
        while at < bytes.end
            && index <= max_index
            && let Some(frame) = Frame::at(file, at)?
        {
            if frame.kind == ENTRY {
                if index >= self.min_index {
                    let entry = Entry::from_varints(file.bytes(at + FRAME_BYTES, frame.value)?)
                        .filter(|entry| entry.at.index == index)
                        .ok_or_else(|| damaged(format!("entry {index} is invalid")))?;
                    summary.add(&entry)?;
                }
                index = index.saturating_add(1);
            }
            at = frame.end;
        }
        Ok(())
    }
}

/// Describes the damage to the batch whose first frame is at `at`.
fn batch_fault(batch: &Batch, at: u64) -> Fault {
    let start = if at == FILE_HEADER_BYTES { 0 } else { at };
    if batch.has_commit {
        damaged(format!("the batch at byte {start} has a wrong checksum"))
    } else {
        damaged(format!("the segment is cut or changed after byte {start}"))
    }
}
