//! The rewrite: a new file is written from memory beside the log, and then replaces it.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::array;
use core::mem::take;
use core::time::Duration;

use snapshot_format::UnixMillis;

use super::effect::{Effect, LogFile};
use super::pending::Piece;
use super::retry::Retry;
use super::scan::{Cursor, Reading};
use crate::{Instant, Position, State};

/// Bytes written to a new file between two syncs, so that the last sync does not stall. Each sync costs a fast disk the
/// time of some MiB, since it is idle while the next bytes are encoded.
const SYNC_EVERY: u64 = 32 * 1024 * 1024;

/// The new file that will replace the log. All transitions are methods of this type; its owner only calls them.
///
/// 1. [`request`](Self::request) asks for a rewrite; the owner also starts one if the log is stale or too long.
/// 2. [`start`](Self::start) creates the new file.
/// 3. [`begin_scan`](Self::begin_scan) queues header and clocks. [`read`](Self::read) then reads the nodes in slices.
///    Between two slices, each piece written to the log is also [`copied`](Self::copy) to the new file.
/// 4. [`end_scan`](Self::end_scan) takes the write buffer for the last time: records that follow belong to the new log.
/// 5. [`next_final_call`](Self::next_final_call) writes the rest and makes the calls of [`Effect::COMMIT`].
/// 6. [`complete`](Self::complete) ends the rewrite once the new file is the log.
///
/// [`abort`](Self::abort) may end it at any step and returns the pieces that a good log still needs. The new file is
/// then left over until [`forget_leftover`](Self::forget_leftover).
#[derive(Clone, Debug, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each of them changes independently of the others"
)]
pub(super) struct Rewrite {
    phase: Phase,
    /// Whether to start without waiting, since one was requested.
    is_requested: bool,
    /// Whether one more rewrite must follow the next one. A request during a rewrite waits for two to complete, and
    /// gets no error if an overflow aborts the first.
    owes_one: bool,
    has_leftover: bool,
    /// When the scan began.
    began: Instant,
    bytes: u64,
    unsynced_bytes: u64,
    /// Written to the new file before the next slice.
    queue: VecDeque<Vec<u8>>,
    /// The pieces of the last swap that are still to be written.
    last: VecDeque<Piece>,
    /// The pieces of the last swap that are written. A good log needs them if the rewrite fails.
    written_last: VecDeque<Piece>,
    /// The last batches: the `leave` of a node that has left, and the second marker.
    tail: VecDeque<Vec<u8>>,
    /// Whether the new file has a marker before its state, and so needs one after it.
    pub(super) has_markers: bool,
    /// The position of the last swap, up to which the new file is complete.
    cut: Position,
    /// Whether the write buffer overflowed after the last swap: the new file becomes a stale log.
    has_overflowed: bool,
    pub(super) retry: Retry,
    /// Whether the host closes the log. Its last request does not wait for the back-off.
    pub(super) is_closing: bool,
}

#[derive(Clone, Debug, Default)]
enum Phase {
    #[default]
    Idle,
    Creating,
    Scanning {
        cursor: Cursor,
        /// Whether the log may make a call before the next slice.
        is_logs_turn: bool,
    },
    /// The last swap is done: the old log gets no more writes, and the new file nothing that is newer.
    Ending,
    /// The new file is complete. These calls of [`Effect::COMMIT`] remain.
    Committing(array::IntoIter<Effect, 3>),
}

/// What the next call of a rewrite depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// No rewrite is running.
    Idle,
    /// The outcome of [`Effect::Create`] comes next.
    Creating,
    /// Nodes are being read.
    Scanning,
    /// [`Rewrite::next_final_call`] has the next call.
    Ending,
}

/// A new file that has replaced the log.
#[derive(Debug)]
pub(super) struct Completed {
    pub(super) bytes: u64,
    /// The position up to which it is complete.
    pub(super) cut: Position,
    /// Whether the write buffer overflowed since.
    pub(super) has_overflowed: bool,
    pub(super) duration: Duration,
}

impl Rewrite {
    /// Requests a rewrite as soon as possible.
    pub(super) const fn request(&mut self) {
        self.is_requested = true;
    }

    /// Requests a rewrite unless one is running, which will do. It does not wait for the back-off.
    pub(super) const fn request_unless_running(&mut self) {
        self.is_requested |= self.is_idle();
    }

    /// Requests the rewrite of a stale log for a caller that waits, at once or after the shortest back-off.
    pub(super) fn request_for_waiter(&mut self) {
        if self.is_closing || !self.retry.shorten() {
            self.request_unless_running();
        }
    }

    /// Requests a rewrite unless one is running, or the last one has written bytes.
    pub(super) const fn request_if_cheap(&mut self) {
        if self.bytes == 0 {
            self.request_unless_running();
        }
    }

    /// Starts a rewrite with its first call.
    pub(super) fn start(&mut self) -> Effect {
        self.phase = Phase::Creating;
        self.is_requested = false;
        self.bytes = 0;
        Effect::Create
    }

    /// Begins to read the nodes, once the new file exists. From now on it gets every record.
    pub(super) fn begin_scan(
        &mut self,
        now: Instant,
        first: impl Iterator<Item = Vec<u8>>,
        cursor: Cursor,
    ) {
        self.began = now;
        self.unsynced_bytes = 0;
        self.queue.extend(first);
        self.phase = Phase::Scanning { cursor, is_logs_turn: false };
    }

    /// Returns the call that must precede the next slice, if there is one.
    pub(super) fn next_call_before_slice(&mut self) -> Option<Effect> {
        if let Some(bytes) = self.queue.pop_front() {
            return Some(Effect::Write(LogFile::Next, bytes));
        }
        (self.unsynced_bytes >= SYNC_EVERY).then_some(Effect::Sync(LogFile::Next))
    }

    /// Returns whether the log may make a call before the next slice. They take turns, so that neither waits long.
    pub(super) fn is_logs_turn(&mut self) -> bool {
        let Phase::Scanning { is_logs_turn, .. } = &mut self.phase else { return false };
        *is_logs_turn = !*is_logs_turn;
        *is_logs_turn
    }

    /// Reads some more nodes.
    pub(super) fn read(&mut self, state: &mut State, wall: UnixMillis) -> Reading {
        let Phase::Scanning { cursor, .. } = &mut self.phase else { return Reading::End };
        cursor.read(state, wall)
    }

    /// Takes a piece that went to the log, for the new file. Returns it if the new file does not need it.
    pub(super) fn copy(&mut self, piece: Vec<u8>) -> Option<Vec<u8>> {
        if !matches!(self.phase, Phase::Scanning { .. }) {
            return Some(piece);
        }
        self.queue.push_back(piece);
        None
    }

    /// Ends the scan with the last swap: `last` has all records up to `cut` that the new file lacks.
    pub(super) fn end_scan(
        &mut self,
        last: VecDeque<Piece>,
        tail: VecDeque<Vec<u8>>,
        cut: Position,
    ) {
        self.last = last;
        self.tail = tail;
        self.cut = cut;
        self.phase = Phase::Ending;
    }

    /// Returns the next call after the last swap, with the position that it reaches.
    pub(super) fn next_final_call(&mut self) -> Option<(Effect, Option<Position>)> {
        if let Phase::Committing(calls) = &mut self.phase {
            return calls.next().map(|call| (call, None));
        }
        if let Some(piece) = self.last.pop_front() {
            return Some((Effect::Write(LogFile::Next, piece.bytes), Some(piece.end)));
        }
        if let Some(tail) = self.tail.pop_front() {
            return Some((Effect::Write(LogFile::Next, tail), None));
        }
        let [first, rest @ ..] = Effect::COMMIT;
        self.phase = Phase::Committing(rest.into_iter());
        Some((first, None))
    }

    /// Handles a successful write to the new file. Returns the buffer if it is free.
    ///
    /// `end` is the position of a piece of the last swap, if a good log would need it back.
    pub(super) fn handle_write(
        &mut self,
        bytes: Vec<u8>,
        end: Option<Position>,
    ) -> Option<Vec<u8>> {
        self.bytes += bytes.len() as u64;
        self.unsynced_bytes += bytes.len() as u64;
        if let Phase::Scanning { cursor, .. } = &mut self.phase {
            return Some(cursor.reuse(bytes));
        }
        self.keep(bytes, end);
        None
    }

    /// Keeps records that the old log lacks, so that [`abort`](Self::abort) can return them if the rewrite fails.
    ///
    /// `end` is their position. If it is `None`, the old log does not need the bytes, and they are dropped.
    pub(super) fn keep(&mut self, bytes: Vec<u8>, end: Option<Position>) {
        self.written_last.extend(end.map(|end| Piece { bytes, end }));
    }

    /// Handles a successful sync of the new file.
    pub(super) const fn handle_sync(&mut self) {
        self.unsynced_bytes = 0;
    }

    /// Handles an overflow of the write buffer. Returns whether the new file lacks records and must be aborted.
    pub(super) const fn handle_overflow(&mut self) -> bool {
        match self.phase {
            Phase::Scanning { .. } => {
                self.owes_one |= self.is_requested;
                true
            }
            Phase::Ending | Phase::Committing(_) => {
                self.has_overflowed = true;
                false
            }
            Phase::Idle | Phase::Creating => false,
        }
    }

    /// Ends the rewrite after the new file has replaced the log.
    pub(super) fn complete(&mut self, now: Instant) -> Completed {
        self.phase = Phase::Idle;
        self.is_requested |= take(&mut self.owes_one);
        self.written_last.clear();
        Completed {
            bytes: self.bytes,
            cut: self.cut,
            has_overflowed: take(&mut self.has_overflowed),
            duration: now.0.saturating_sub(self.began.0),
        }
    }

    /// Gives the new file up. Returns the pieces of the last swap in their order: a good log still needs them.
    pub(super) fn abort(&mut self) -> impl DoubleEndedIterator<Item = Piece> + use<> {
        self.phase = Phase::Idle;
        self.has_leftover = true;
        self.has_overflowed = false;
        self.queue.clear();
        self.tail.clear();
        take(&mut self.written_last).into_iter().chain(take(&mut self.last))
    }

    /// Records that the file of an aborted rewrite was discarded.
    pub(super) const fn forget_leftover(&mut self) {
        self.has_leftover = false;
    }

    /// Returns what the next call depends on.
    pub(super) const fn step(&self) -> Step {
        match self.phase {
            Phase::Idle => Step::Idle,
            Phase::Creating => Step::Creating,
            Phase::Scanning { .. } => Step::Scanning,
            Phase::Ending | Phase::Committing(_) => Step::Ending,
        }
    }

    pub(super) const fn is_idle(&self) -> bool {
        matches!(self.phase, Phase::Idle)
    }

    pub(super) const fn is_requested(&self) -> bool {
        self.is_requested
    }

    /// Returns whether the file of an aborted rewrite is still to be discarded.
    pub(super) const fn has_leftover(&self) -> bool {
        self.has_leftover
    }

    /// Returns whether a slice is partly read. It must be written before any newer record.
    pub(super) const fn is_in_slice(&self) -> bool {
        matches!(&self.phase, Phase::Scanning { cursor, .. } if cursor.is_reading())
    }

    /// Returns whether the new file, or the log that it becomes, needs the records that are accepted now.
    pub(super) const fn takes_records(&self) -> bool {
        !matches!(self.phase, Phase::Idle | Phase::Creating) && !self.has_overflowed
    }
}
