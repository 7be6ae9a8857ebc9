//! The results of file operations, and how the log recovers from failed ones.
//!
//! All failures are handled in one way. A log that may have a gap, or may belong to another program, becomes *stale*:
//! it holds a prefix of the accepted records and gets no more writes. A new file, written from memory, then replaces
//! it.

use alloc::vec::Vec;
use core::time::Duration;

use super::batches::{batches, clocks, header, marker};
use super::effect::{Effect, LogFile, Outcome};
use super::log::RunningCall;
use super::recorder::Recorder;
use super::retry::Retry;
use super::scan::Cursor;
use crate::health::{Cause, Warning};
use crate::{Now, Position};

/// After this many foreign writes within this time, rewrites back off as after a failure: another program keeps
/// changing the file.
const FOREIGN_TIMES: usize = 3;
const FOREIGN_WITHIN: Duration = Duration::from_secs(60);

impl Recorder {
    /// Handles the result of the call that is in progress.
    pub(super) fn handle_outcome(&mut self, now: Now, effect: Effect, outcome: Outcome) {
        let Some(running_call) = self.running_call.take() else { return };
        // Such a sync has succeeded, but the host has not found the file at its path afterwards.
        let is_lost = outcome == Outcome::Gone
            && matches!(effect, Effect::Sync(LogFile::Log) | Effect::SyncDir);
        if effect == Effect::SyncDir {
            self.log.lost_files = if is_lost { self.log.lost_files.saturating_add(1) } else { 0 };
        }
        // If a program deletes each new file, an open request would start rewrites without a pause.
        let was_requested = self.has_open_request() && !self.log.loses_new_files();
        let done = outcome == Outcome::Done || is_lost;
        if !done && effect != Effect::Check {
            self.stats.failures += 1;
        }
        match effect {
            Effect::Check => self.checked(now, &running_call, outcome),
            Effect::Write(LogFile::Log, bytes) => self.written(bytes, &running_call, done),
            Effect::Sync(LogFile::Log) if done => {
                self.stats.syncs += 1;
                self.progress.durable =
                    running_call.end.unwrap_or_default().max(self.progress.durable);
            }
            Effect::Sync(LogFile::Log) => self.go_stale(Cause::SyncFailed),
            Effect::Discard => self.rewrite.forget_leftover(),
            Effect::Pause => {}
            // The rewrite was aborted during the call.
            _ if self.rewrite.is_idle() => {}
            Effect::SyncDir => self.replaced(now, done),
            Effect::Write(LogFile::Next, bytes) if done => {
                let end = self.end_for_good_log(&running_call);
                if let Some(free) = self.rewrite.handle_write(bytes, end) {
                    self.pending.reuse(free);
                }
            }
            Effect::Write(LogFile::Next, bytes) => {
                self.rewrite.keep(bytes, self.end_for_good_log(&running_call));
                self.fail_rewrite(now, outcome);
            }
            Effect::Replace if !done => self.not_replaced(now, outcome),
            _ if !done => self.fail_rewrite(now, outcome),
            Effect::Create => self.begin_scan(now),
            Effect::Sync(LogFile::Next) => self.rewrite.handle_sync(),
            // The new file becomes the log when the directory is synced.
            Effect::Replace => {}
        }
        if is_lost {
            self.handle_foreign_change(now, was_requested);
        }
        self.skip_gap();
        if self.progress.accepted <= self.progress.durable {
            self.log.sync_at = None;
        }
    }

    /// Returns the position of a piece of the last swap, if a good log needs it should the rewrite fail.
    fn end_for_good_log(&self, running_call: &RunningCall) -> Option<Position> {
        running_call.end.filter(|_| self.health.stale.is_none())
    }

    /// Handles a failed rename, which may have happened. Only a comparison can tell.
    fn not_replaced(&mut self, now: Now, outcome: Outcome) {
        self.fail_rewrite(now, outcome);
        self.log.in_doubt = true;
    }

    /// Handles a comparison of the path with the open file.
    fn checked(&mut self, now: Now, running_call: &RunningCall, outcome: Outcome) {
        let is_requested = self.log.checks_wanted > self.log.checks_ended;
        self.log.checks_ended = self.log.checks_begun;
        self.log.check_at = self.next_check(now);
        // It is valid for a write that is due now.
        self.log.checked = running_call.end.filter(|_| self.is_flush_due(now.instant));
        let in_doubt = core::mem::take(&mut self.log.in_doubt);
        match outcome {
            Outcome::Done => {}
            Outcome::Gone => {
                self.handle_foreign_change(now, is_requested || self.has_open_request());
            }
            // A failed comparison proves nothing. After a failed rename that is not enough.
            _ if in_doubt => {
                self.go_stale(Cause::InDoubt);
                if is_requested {
                    self.rewrite.request_for_waiter();
                }
            }
            _ => {}
        }
    }

    /// Gives the log up because another program has changed it. If a caller waits, the rewrite ignores the back-off.
    fn handle_foreign_change(&mut self, now: Now, is_requested: bool) {
        self.stats.foreign_writes += 1;
        let foreign = &mut self.log.foreign;
        foreign.push_back(now.instant);
        foreign.retain(|at| *at + FOREIGN_WITHIN >= now.instant);
        if foreign.len() >= FOREIGN_TIMES {
            foreign.pop_front();
            self.rewrite.retry.back_off(now.instant);
        }
        if is_requested {
            self.rewrite.request_unless_running();
        }
        // The written records are no longer at the path, so waiters must wait for the new file.
        self.progress.written = Position::default();
        self.progress.durable = Position::default();
        self.go_stale(Cause::ForeignWriter);
    }

    /// Handles a write to the log.
    fn written(&mut self, bytes: Vec<u8>, running_call: &RunningCall, done: bool) {
        if done {
            self.stats.writes += 1;
            self.log.bytes += bytes.len() as u64;
            self.progress.written = running_call.end.unwrap_or_default().max(self.progress.written);
        } else {
            self.go_stale(Cause::WriteFailed);
        }
        // A piece that the log did not get is in the new file only.
        if let Some(free) = self.rewrite.copy(bytes) {
            self.pending.reuse(free);
        }
    }

    /// Begins the scan, after the new file was created.
    fn begin_scan(&mut self, now: Now) {
        let first = [header(&self.policy.identity, now.wall)].into_iter();
        let seen: Vec<_> = batches(self.state.seen_records(), now.wall).collect();
        // A file that begins without a state has a prefix of the records wherever it is cut off.
        let has_markers = self.state.records().next().is_some();
        let first = first.chain(has_markers.then(|| marker(now.wall)));
        let first = first.chain(clocks(&self.state, now.wall)).chain(seen);
        self.rewrite.begin_scan(now.instant, first, Cursor::new(&mut self.state));
        self.rewrite.has_markers = has_markers;
    }

    /// Handles the sync of the directory after the rename. If it failed, the new log is stale.
    fn replaced(&mut self, now: Now, done: bool) {
        let new = self.rewrite.complete(now.instant);
        self.lacks_identity = false;
        self.log.bytes = new.bytes;
        // This rename happened, whatever became of an earlier one.
        self.log.in_doubt = false;
        self.progress.written = new.cut.max(self.progress.written);
        if !done {
            self.health.stale = None;
            self.go_stale(Cause::DirSyncFailed);
            self.rewrite.retry.back_off(now.instant);
            return;
        }
        // Only now can no power cut bring back the log with the ignored `leave`.
        self.not_rejoined = None;
        self.stats.rewrites += 1;
        self.stats.rewriting += new.duration;
        self.progress.durable = new.cut.max(self.progress.durable);
        self.health.stale = new.has_overflowed.then_some(Cause::Overflow);
        for warning in [Warning::RewriteFailed, Warning::NoSpace] {
            self.warn(warning, false);
        }
        self.rewrite.retry = Retry::default();
        self.log.check_at = Some(now.instant);
        self.log.checked = None;
    }

    /// Aborts the rewrite. A good log gets the records of the last swap back; a stale one waits for the next rewrite.
    fn fail_rewrite(&mut self, now: Now, outcome: Outcome) {
        let is_good = self.health.stale.is_none();
        let pieces = self.rewrite.abort();
        self.state.alive.arena_mut().end_scan();
        if is_good {
            for piece in pieces.rev() {
                self.pending.put_back(piece, true);
            }
        } else {
            self.pending.clear();
            self.flush_at = None;
        }
        let retry = &mut self.rewrite.retry;
        let warning = match outcome {
            Outcome::NoSpace if is_good => {
                retry.wait_for_space(now.instant, self.log.bytes);
                Warning::NoSpace
            }
            _ => {
                retry.back_off(now.instant);
                if outcome == Outcome::NoSpace { Warning::NoSpace } else { Warning::RewriteFailed }
            }
        };
        self.warn(warning, true);
        // A failed rename may have happened, so compare the path now.
        self.log.check_at = Some(now.instant);
        self.log.checked = None;
        self.check_overflow(now);
    }

    /// Stops all writes to the log. The state keeps the records that it lacks.
    pub(super) fn go_stale(&mut self, cause: Cause) {
        self.health.stale.get_or_insert(cause);
        self.log.sync_at = None;
        if !self.rewrite.takes_records() {
            self.pending.clear();
            self.flush_at = None;
        }
    }

    /// Gives the log up if the write buffer exceeds [`Policy::max_pending`](crate::Policy::max_pending).
    pub(super) fn check_overflow(&mut self, now: Now) {
        // The running write counts only if it has records, and so a position. A slice of nodes for a rewrite does not
        // come from the write buffer, and may be larger than `max_pending`.
        let of_records =
            self.running_call.as_ref().filter(|running_call| running_call.end.is_some());
        let in_progress = of_records.map_or(0, |running_call| running_call.bytes);
        if self.pending.bytes() + in_progress <= self.policy.max_pending {
            return;
        }
        self.stats.overflows += 1;
        self.pending.clear();
        self.flush_at = None;
        self.go_stale(Cause::Overflow);
        if self.rewrite.handle_overflow() {
            self.fail_rewrite(now, Outcome::Failed);
        }
    }
}
