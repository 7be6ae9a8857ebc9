//! Decides when the host's sources are read, and how long a request waits for their values.
//!
//! A *reading* calls the sources that are due, one after another. A request that needs its values gets a [`Hold`]. The
//! writer carries the request out when the reading has ended, or when a call is *late*: it has exceeded the limit of
//! the hold. This module has no thread and no clock.

use std::collections::VecDeque;
use std::time::Duration;

use snapshot_engine::{Event, Instant, Position, Sample, Sampler};

/// How long a call of a source may delay a wait for an event, or block the caller of a leave, a close or a compaction.
/// The source may need a lock that this thread holds.
const WAIT_LIMIT: Duration = Duration::from_millis(50);
/// How long a call may delay the result of a leave, a close or a requested compaction. These are rare, and a host that waits a second
/// for them still gets their result.
const LONG_LIMIT: Duration = Duration::from_millis(500);

/// At most two late calls delay waits within this time, and within this number of waits. So a host that waits under the
/// lock of its source rarely pays the limit, whether its events are frequent or not. One late call has no lasting effect.
const LATE_PERIOD: Duration = Duration::from_secs(1);
const LATE_PERIOD_WAITS: u64 = 32;

/// Maximum number of ended readings whose positions are kept. Older ones are merged, which can only make a wait cover
/// more than it must.
const MAX_RECORDED: usize = 64;

/// The readings of one snapshot, numbered from 1.
#[derive(Debug)]
pub(crate) struct Readings {
    sampler: Sampler,
    /// The position of the first event that needs the next reading.
    next_event: Option<Position>,
    running: Option<Running>,
    /// The number of readings that have ended.
    ended: u64,
    /// The ended readings whose values may not be stored yet, oldest first.
    recorded: VecDeque<Recorded>,
    /// The highest reading that a hold needs.
    awaited: u64,
    /// The earliest time at which the last hold can reach its limit.
    last_deadline: Instant,
    /// The reading for the leave, which is the last one whose coordinate counts.
    at_leave: u64,
    /// The reading for the close, after which no source is called.
    last: u64,
    /// The number of waits that have needed a reading.
    waits: u64,
    /// The last two late calls, the older one first.
    late: [Option<LateCall>; 2],
}

/// The reading that a request waits for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Hold {
    reading: u64,
    since: Instant,
    limit: Duration,
}

#[derive(Debug)]
struct Running {
    first_event: Option<Position>,
    /// When the current call began. The time that the thread takes to wake up does not count against a source.
    since: Instant,
    is_late: bool,
}

#[derive(Debug)]
struct Recorded {
    first_event: Position,
    /// A position that covers the values.
    values: Position,
}

#[derive(Clone, Copy, Debug)]
struct LateCall {
    at: Instant,
    waits: u64,
}

/// For the handles and the writer.
impl Readings {
    pub(crate) const fn new(sampler: Sampler) -> Self {
        Self {
            sampler,
            next_event: None,
            running: None,
            ended: 0,
            recorded: VecDeque::new(),
            awaited: 0,
            last_deadline: Instant(Duration::ZERO),
            at_leave: u64::MAX,
            last: u64::MAX,
            waits: 0,
            late: [None; 2],
        }
    }

    /// Handles an event that `position` covers. A member event needs the clock, and a leave needs all sources.
    #[inline]
    pub(crate) fn handle_event(&mut self, now: Instant, event: &Event<'_>, position: Position) {
        if matches!(event, Event::Leave) {
            let Some(reading) = self.request_all(now) else { return };
            self.at_leave = self.at_leave.min(reading);
        } else if self.ignores_members() || event.member().is_none() {
            return;
        }
        self.sampler.handle_event(now, event);
        self.next_event.get_or_insert(position);
    }

    /// Returns the hold of a wait for `position`, if an event up to there still needs a reading.
    pub(crate) fn hold_wait(&mut self, now: Instant, position: Position) -> Option<Hold> {
        let is_covered = |event: Option<Position>| event.is_some_and(|event| event <= position);
        if is_covered(self.next_event) {
            self.hold_briefly(now, self.next())
        } else if is_covered(self.running.as_ref()?.first_event) {
            self.hold_briefly(now, self.ended + 1)
        } else {
            None
        }
    }

    /// Requests all sources for a rewrite. It delays waits, so it has their limit.
    pub(crate) fn hold_rewrite(&mut self, now: Instant) -> Option<Hold> {
        let reading = self.request_all(now)?;
        self.hold_briefly(now, reading)
    }

    /// Requests all sources for a leave or a requested compaction.
    pub(crate) fn hold_long(&mut self, now: Instant) -> Option<Hold> {
        let reading = self.request_all(now)?;
        self.hold(Hold { reading, since: now, limit: LONG_LIMIT })
    }

    /// Requests all sources for a close, and makes that reading the last one: no source is called after it.
    pub(crate) fn hold_close(&mut self, now: Instant) -> Option<Hold> {
        self.last = self.next();
        self.hold_long(now)
    }

    /// Returns when to look at a hold again, or `None` if it is over.
    pub(crate) fn poll_hold(&mut self, now: Instant, hold: Hold) -> Option<Instant> {
        let deadline = self.deadline(now, hold)?;
        if now < deadline {
            return Some(deadline);
        }
        let running = self.running.as_mut()?;
        if !std::mem::replace(&mut running.is_late, true) {
            self.late = [self.late[1], Some(LateCall { at: now, waits: self.waits })];
        }
        None
    }

    /// Returns until when a leave, a close or a compaction blocks its caller, or `None` if the caller may continue.
    /// `since` is the time of the request.
    ///
    /// The caller waits for the reading, because the host may afterwards drop the data that its sources read. If a
    /// source takes longer than [`WAIT_LIMIT`], the caller continues, and only the writer keeps waiting for `hold`.
    pub(crate) fn poll_caller(&self, now: Instant, hold: Hold, since: Instant) -> Option<Instant> {
        let deadline = self.deadline(now, Hold { since, limit: WAIT_LIMIT, ..hold })?;
        // The reading never begins in a forked process, which lacks the thread.
        Some(deadline.min(since + LONG_LIMIT)).filter(|deadline| now < *deadline)
    }

    /// Returns the earliest time at which the last hold can reach its limit.
    ///
    /// The writer wakes up then even if that hold is over. So the next one of a busy host need not wake it.
    pub(crate) const fn last_deadline(&self) -> Instant {
        self.last_deadline
    }

    /// Ends all holds. No call begins any more, and the value of a running one is ignored.
    pub(crate) const fn stop(&mut self) {
        self.last = 0;
    }

    /// Returns a position that also covers the values that were read for the events up to `position`.
    pub(crate) fn with_values(&self, position: Position) -> Position {
        let reading = self.recorded.iter().rfind(|reading| reading.first_event <= position);
        reading.map_or(position, |reading| reading.values.max(position))
    }

    pub(crate) const fn ignores_members(&self) -> bool {
        self.sampler.ignores_members()
    }

    /// Returns when the running call began.
    pub(crate) fn running_since(&self) -> Option<Instant> {
        self.running.as_ref().map(|running| running.since)
    }

    /// Returns when the current call exceeds the limit of a hold, or `None` if the hold needs no more calls.
    fn deadline(&self, now: Instant, hold: Hold) -> Option<Instant> {
        if self.ended >= hold.reading || self.is_over() {
            return None;
        }
        // The host may have released a lock just before its request, so an older call gets the whole limit, too.
        let since = self.running.as_ref().map_or(now, |running| running.since.max(hold.since));
        Some(since + hold.limit)
    }

    /// Makes all sources due. Returns the reading that will have them, unless the host has no source.
    fn request_all(&mut self, now: Instant) -> Option<u64> {
        self.sampler.request_all(now);
        self.sampler.poll_timeout().map(|_| self.next())
    }

    fn next(&self) -> u64 {
        self.ended + 1 + u64::from(self.running.is_some())
    }

    fn hold_briefly(&mut self, now: Instant, reading: u64) -> Option<Hold> {
        self.waits += 1;
        let is_recent = |call: LateCall| {
            now < call.at + LATE_PERIOD || self.waits < call.waits + LATE_PERIOD_WAITS
        };
        let is_blocked = self.running.as_ref().is_some_and(|running| running.is_late);
        if is_blocked || self.late[0].is_some_and(is_recent) {
            return None;
        }
        self.hold(Hold { reading, since: now, limit: WAIT_LIMIT })
    }

    fn hold(&mut self, hold: Hold) -> Option<Hold> {
        if hold.reading > self.last {
            return None;
        }
        self.awaited = self.awaited.max(hold.reading);
        self.last_deadline = hold.since + hold.limit;
        Some(hold)
    }
}

/// For the thread that reads the sources.
impl Readings {
    /// Begins a reading if one is due, and returns its sources.
    pub(crate) fn begin(&mut self, now: Instant) -> Option<impl Iterator<Item = Sample> + use<>> {
        let samples = [Some(self.sampler.poll(now)?), self.sampler.poll(now)];
        let first_event = self.next_event.take();
        self.running = Some(Running { first_event, since: now, is_late: false });
        Some(samples.into_iter().flatten())
    }

    /// Handles that a source has answered. Returns whether its value is to be recorded.
    pub(crate) fn handle_answer(&mut self, now: Instant, sample: Sample) -> bool {
        if let Some(running) = &mut self.running {
            (running.since, running.is_late) = (now, false);
        }
        !self.is_over() && (sample == Sample::Clock || self.ended < self.at_leave)
    }

    /// Ends the reading, whose values are at or before `values`. No wait needs more for the events up to `settled`.
    /// Returns whether a hold may have ended.
    pub(crate) fn end(&mut self, values: Position, settled: Position) -> bool {
        self.ended += 1;
        if let Some(first_event) = self.running.take().and_then(|running| running.first_event) {
            self.recorded.push_back(Recorded { first_event, values });
        }
        self.recorded.drain(..self.recorded.partition_point(|reading| reading.values <= settled));
        if self.recorded.len() > MAX_RECORDED {
            self.recorded[1].first_event = self.recorded[0].first_event;
            self.recorded.pop_front();
        }
        self.awaited >= self.ended
    }

    /// Returns when the next reading is due.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.sampler.poll_timeout()
    }

    /// Returns whether no source may be called any more.
    pub(crate) const fn is_over(&self) -> bool {
        self.ended >= self.last
    }
}

#[cfg(test)]
mod tests;
