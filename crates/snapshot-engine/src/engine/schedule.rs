//! The next file operation: when to write, sync, compare the path, and rewrite.

use core::time::Duration;

use super::batches::{header, leave, marker};
use super::effect::{Effect, LogFile};
use super::log::RunningCall;
use super::pending::Piece;
use super::recorder::Recorder;
use super::rewrite::Step;
use super::scan::{Reading, SLICE};
use crate::health::Cause;
use crate::{Durability, Instant, Now, Position};

impl Recorder {
    /// Returns the next file operation, if one is due. Only valid while none is in progress.
    pub(super) fn poll_effect(&mut self, now: Now) -> Option<Effect> {
        let has_worked = self.fail_missing(now) | self.store_due_sightings(now);
        let pause = has_worked.then_some((Effect::Pause, None));
        if self.health.stale == Some(Cause::Disabled) {
            return None;
        }
        self.correct_failures(now);
        self.bound_loss(now);
        if self.log.check_at.is_none() {
            self.log.check_at = self.next_check(now);
        }
        let (effect, end) = self.next_effect(now).or(pause)?;
        let bytes = if let Effect::Write(_, bytes) = &effect { bytes.len() } else { 0 };
        self.running_call = Some(RunningCall { end, bytes });
        Some(effect)
    }

    /// Returns when a file operation, a missing node or the order of contacts will be due if nothing happens before.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        if self.running_call.is_some() {
            return None;
        }
        let earlier = |one: Option<Instant>, other| match (one, other) {
            (Some(one), Some(other)) => Some(one.min(other)),
            _ => one.or(other),
        };
        earlier(earlier(self.effect_due_at(), self.missing_due_at()), self.sightings_due_at())
    }

    fn effect_due_at(&self) -> Option<Instant> {
        const AT_ONCE: Option<Instant> = Some(Instant(Duration::ZERO));
        if self.health.stale == Some(Cause::Disabled) {
            return None;
        }
        let rewrite = &self.rewrite;
        if rewrite.has_leftover() || rewrite.is_requested() || !rewrite.is_idle() {
            return AT_ONCE;
        }
        if self.health.stale.is_some() {
            return rewrite.retry.stale_log_at().or(AT_ONCE);
        }
        let is_requested = self.has_open_request() || self.is_check_requested();
        if self.pending.has_sealed() || is_requested || self.must_sync() {
            return AT_ONCE;
        }
        let times = [self.flush_at, self.log.sync_at, self.log.check_at, self.good_rewrite_at()];
        times.into_iter().flatten().min()
    }

    fn next_effect(&mut self, now: Now) -> Option<(Effect, Option<Position>)> {
        if self.rewrite.has_leftover() {
            return Some((Effect::Discard, None));
        }
        match self.rewrite.step() {
            Step::Idle => {}
            Step::Creating => return None,
            Step::Scanning => return self.scan(now),
            Step::Ending => return self.rewrite.next_final_call(),
        }
        // First, since the log may always need a call. A rewrite that has started takes turns with the log.
        if self.is_rewrite_due(now.instant) {
            return Some((self.rewrite.start(), None));
        }
        let stale = self.health.stale.is_some();
        if !stale && let Some(effect) = self.log_effect(now) {
            return Some(effect);
        }
        let check = !stale && self.log.check_at.is_some_and(|at| at <= now.instant);
        check.then(|| self.check())
    }

    /// Returns what a good log needs next: a sync, a comparison, or a write.
    fn log_effect(&mut self, now: Now) -> Option<(Effect, Option<Position>)> {
        if self.log.sync_at.is_some_and(|at| at <= now.instant) {
            // Buffered records may be as old as written ones that are not synced.
            self.want_all();
        }
        let waited_for = self.is_waited_for();
        if waited_for || self.must_sync() {
            return Some((Effect::Sync(LogFile::Log), Some(self.progress.written)));
        }
        if self.is_check_requested() {
            return Some(self.check());
        }
        if !self.is_flush_due(now.instant) {
            return None;
        }
        if self.log.checked.is_none() {
            return Some(self.check());
        }
        // Seal as late as possible: records accepted until now share this write and its sync.
        if !self.pending.has_sealed() {
            self.begin_flush(now);
        }
        // Compare again if there are newer records: their callers may know that the file was removed since.
        if self.log.checked < self.pending.first_end() {
            return Some(self.check());
        }
        if self.log.bytes == 0 {
            let bytes = header(&self.policy.identity, now.wall);
            self.pending.put_back(Piece { bytes, end: self.progress.written }, true);
        }
        let piece = self.pending.pop()?;
        if self.pending.bytes() == 0 {
            self.flush_at = None;
        }
        self.log.checked = None;
        Some((Effect::Write(LogFile::Log, piece.bytes), Some(piece.end)))
    }

    /// Returns a comparison of the path, which is valid for everything accepted so far.
    const fn check(&mut self) -> (Effect, Option<Position>) {
        self.log.checks_begun += 1;
        (Effect::Check, Some(self.progress.accepted))
    }

    /// Returns whether a requested write or sync is not complete.
    pub(super) fn has_open_request(&self) -> bool {
        self.wanted > self.progress.durable || self.wanted_written > self.progress.written
    }

    /// Returns whether a requested comparison has not begun.
    const fn is_check_requested(&self) -> bool {
        self.log.checks_wanted > self.log.checks_begun
    }

    /// Returns whether buffered records must be written now.
    pub(super) fn is_flush_due(&self, now: Instant) -> bool {
        self.pending.has_sealed()
            || self.flush_at.is_some_and(|at| at <= now)
            || self.wanted.max(self.wanted_written) > self.progress.written
    }

    /// Returns the next call of a scan: slices for the new file and, between them, what the log needs.
    fn scan(&mut self, now: Now) -> Option<(Effect, Option<Position>)> {
        if self.rewrite.is_in_slice() {
            return self.read(now);
        }
        if let Some(effect) = self.rewrite.next_call_before_slice() {
            return Some((effect, None));
        }
        if self.rewrite.is_logs_turn() {
            let stale = self.health.stale.is_some();
            let effect = if stale { None } else { self.log_effect(now) };
            if effect.is_some() {
                return effect;
            }
            // A stale log gets no writes: full pieces go to the new file only.
            if stale && let Some(piece) = self.pending.pop() {
                return Some((Effect::Write(LogFile::Next, piece.bytes), None));
            }
        }
        self.read(now)
    }

    /// Reads some more nodes, and ends the scan after the last one.
    fn read(&mut self, now: Now) -> Option<(Effect, Option<Position>)> {
        match self.rewrite.read(&mut self.state, now.wall) {
            Reading::Begun => return Some((Effect::Pause, None)),
            Reading::Slice(slice) => return Some((Effect::Write(LogFile::Next, slice), None)),
            Reading::End => {}
        }
        self.pending.seal(now.wall);
        self.flush_at = None;
        let last = core::iter::from_fn(|| self.pending.pop()).collect();
        let tail = self.left.then(|| leave(&self.state, now.wall)).into_iter();
        let tail = tail.chain(self.rewrite.has_markers.then(|| marker(now.wall))).collect();
        self.rewrite.end_scan(last, tail, self.progress.accepted);
        self.rewrite.next_final_call()
    }

    /// Returns whether a file needs the records that are accepted now. Otherwise the next rewrite takes them from the
    /// state.
    pub(super) const fn is_buffering(&self) -> bool {
        self.health.stale.is_none() || self.rewrite.takes_records()
    }

    /// Returns whether a requested sync is due: its records are written but not durable.
    ///
    /// Later requests do not postpone the sync.
    fn is_waited_for(&mut self) -> bool {
        if self.first_wanted <= self.progress.durable {
            self.first_wanted = self.wanted;
        }
        self.first_wanted > self.progress.durable && self.first_wanted <= self.progress.written
    }

    /// Returns whether the policy asks to sync every batch, and one is not synced.
    fn must_sync(&self) -> bool {
        self.policy.durability == Durability::Always
            && self.progress.written > self.progress.durable
    }

    /// Requests a sync of everything accepted so far.
    pub(super) const fn want_all(&mut self) {
        self.wanted = self.progress.accepted;
        self.log.sync_at = None;
    }

    /// Sets the time of the next sync by the policy, if there are records for which none was requested.
    pub(super) fn bound_loss(&mut self, now: Now) {
        let Durability::Interval(interval) = self.policy.durability else { return };
        let asked = self.wanted.max(self.progress.durable);
        if self.health.stale.is_none()
            && self.progress.accepted > asked
            && self.log.sync_at.is_none()
        {
            self.log.sync_at = now.instant.deadline(interval);
        }
    }

    /// Returns when to compare the path of an idle log again.
    pub(super) fn next_check(&self, now: Now) -> Option<Instant> {
        let interval = self.policy.check_interval;
        now.instant.deadline(interval).filter(|_| !interval.is_zero())
    }

    fn is_rewrite_due(&self, now: Instant) -> bool {
        if self.rewrite.is_requested() {
            return true;
        }
        if self.health.stale.is_some() {
            return self.rewrite.retry.stale_log_at().is_none_or(|at| at <= now);
        }
        self.good_rewrite_at().is_some_and(|at| at <= now)
    }

    /// Returns when to rewrite a good log, if it is too long or its last rewrite failed.
    fn good_rewrite_at(&self) -> Option<Instant> {
        let retry = &self.rewrite.retry;
        let is_due = self.log.bytes > self.max_log_bytes() || retry.is_needed();
        if is_due { retry.good_log_at(self.log.bytes) } else { None }
    }

    /// Returns the size beyond which a log is rewritten: twice that of the new file, so that a recorded byte has a
    /// constant cost.
    fn max_log_bytes(&self) -> u64 {
        let identity = &self.policy.identity;
        let header = 64
            + identity.cluster().map_or(0, |id| id.as_bytes().len())
            + identity.node().map_or(0, |name| name.as_bytes().len());
        let live = self.state.live_bytes() + header as u64;
        // One seal for each slice, and those of header, markers, clocks and `leave`.
        let seals = (live / SLICE as u64 + 6) * snapshot_format::MAX_SEAL_LINE as u64;
        self.policy.min_compact_size.max(2 * (live + seals))
    }
}
