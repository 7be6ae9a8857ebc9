//! Reads the nodes for a new file, slice by slice while the state keeps changing.

use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem::swap;

use snapshot_format::{MAX_BATCH, MAX_SEAL_LINE, Record, Sealer, UnixMillis};

use crate::State;

/// Length of a slice of nodes, in bytes. Longer writes need fewer system calls, and one more line still fits a batch.
pub(super) const SLICE: usize = MAX_BATCH * 3 / 4;

/// Number of nodes read before others may use the state, which takes some microseconds.
const STRIDE: usize = 64;

/// The position of a scan. It stays valid while nodes change: failed nodes are found by name, and the table of alive
/// nodes keeps what is still to be read.
///
/// Changes reach the new file as records after the current slice. The scan ends at the last node that was there when it
/// began: if it followed new ones, it might never end.
#[derive(Clone, Debug)]
pub(super) struct Cursor {
    failed: Option<FailedCursor>,
    /// The slice that is being read, and its checksum.
    lines: Vec<u8>,
    sealer: Sealer,
}

#[derive(Clone, Debug)]
struct FailedCursor {
    /// The last name that was read.
    after: Option<Arc<[u8]>>,
    last: Arc<[u8]>,
}

/// The result of reading some nodes.
#[derive(Debug)]
pub(super) enum Reading {
    /// The slice is not complete. It must be written before any newer record.
    Begun,
    Slice(Vec<u8>),
    End,
}

impl Cursor {
    /// Starts before the first node.
    pub(super) fn new(state: &mut State) -> Self {
        let failed = state.failed.last().map(|last| FailedCursor { after: None, last });
        state.alive.arena_mut().begin_scan();
        // A buffer that grows is copied while the state is locked.
        let bytes = usize::try_from(state.live_bytes()).unwrap_or(usize::MAX);
        let lines = Vec::with_capacity(bytes.saturating_add(MAX_SEAL_LINE).min(MAX_BATCH));
        Self { failed, lines, sealer: Sealer::new() }
    }

    /// Returns whether a slice is partly read.
    pub(super) const fn is_reading(&self) -> bool {
        !self.lines.is_empty()
    }

    /// Keeps the memory of a written slice for the next one. Returns the memory that it does not need.
    pub(super) fn reuse(&mut self, mut bytes: Vec<u8>) -> Vec<u8> {
        if bytes.capacity() > self.lines.capacity() && !self.is_reading() {
            swap(&mut bytes, &mut self.lines);
            self.lines.clear();
        }
        bytes
    }

    /// Reads some more nodes.
    pub(super) fn read(&mut self, state: &mut State, wall: UnixMillis) -> Reading {
        let start = self.lines.len();
        let alive = state.alive.arena_mut();
        let is_over = if self.failed.is_some() {
            self.read_failed(state);
            self.failed.is_none()
        } else {
            alive.scan(STRIDE, |node| {
                Record::encode_alive_unchecked(node, &mut self.lines);
                self.lines.len() < SLICE
            });
            alive.is_scanned()
        };
        self.sealer.update(&self.lines[start..]);
        if self.lines.is_empty() && self.failed.is_none() && state.alive.arena_mut().is_scanned() {
            return Reading::End;
        }
        if self.lines.is_empty() || self.lines.len() < SLICE && !is_over {
            return Reading::Begun;
        }
        let mut slice = core::mem::take(&mut self.lines);
        Record::Seal(self.sealer.seal(wall)).encode(&mut slice);
        Reading::Slice(slice)
    }

    fn read_failed(&mut self, state: &State) {
        let Some(cursor) = &mut self.failed else { return };
        let mut left = STRIDE;
        let mut nodes = state.failed.between(cursor.after.as_deref(), &cursor.last);
        let last = nodes.find(|node| {
            Record::Failed { name: node.name, addr: node.addr, at: node.failure.at }
                .encode(&mut self.lines);
            left -= 1;
            left == 0 || self.lines.len() >= SLICE
        });
        let last = last.map(|node| node.name.as_bytes().into());
        drop(nodes);
        match last {
            Some(last) => cursor.after = Some(last),
            None => self.failed = None,
        }
    }
}
