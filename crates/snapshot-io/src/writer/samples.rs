//! Records the member clock and the coordinate, which change without an event.
//!
//! The host shares both with the snapshot, so reading them calls no code of the host.

use std::sync::Arc;
use std::time::Duration;

use snapshot_engine::{Coordinate, Engine, Event, Instant, LamportTime, Now, Position};

use crate::LamportClock;

/// How often the member clock is read without an event, as in Serf. It advances with every message received.
const CLOCK_INTERVAL: Duration = Duration::from_millis(500);
/// How often the coordinate is recorded, as in Serf. It changes slowly.
const COORDINATE_INTERVAL: Duration = Duration::from_secs(60);

/// The present values of the host, and how far they are recorded.
#[derive(Debug)]
pub(crate) struct Samples {
    clock: Arc<LamportClock>,
    /// The time of the clock at its last reading.
    time: LamportTime,
    /// A position that covers the highest valid time that was read.
    pub(super) position: Position,
    /// The newest coordinate, until it is recorded.
    pub(crate) coordinate: Option<Coordinate>,
    /// `None` until the host uses one of the values, so that the writer of other hosts sleeps on.
    timers: Option<Timers>,
}

/// When each value is due.
#[derive(Clone, Copy, Debug)]
struct Timers {
    clock: Instant,
    coordinate: Instant,
}

impl Samples {
    /// Starts with a clock that is just past the stored time.
    pub(crate) fn new(clock: Arc<LamportClock>) -> Self {
        let time = clock.time();
        Self { clock, time, position: Position::default(), coordinate: None, timers: None }
    }

    /// Starts the timers, and returns whether that is new.
    pub(crate) fn start_timers(&mut self, now: Instant) -> bool {
        let is_new = self.timers.is_none();
        self.timers.get_or_insert(Timers {
            clock: now + CLOCK_INTERVAL,
            coordinate: now + COORDINATE_INTERVAL,
        });
        is_new
    }

    /// Records the clock if it has advanced. Returns a position that covers it, unless it is too high.
    #[inline]
    pub(crate) fn record_clock(&mut self, engine: &mut Engine, now: Now) -> Position {
        let time = self.clock.time();
        if time != self.time {
            self.time = time;
            let position = engine.handle_event(now, Event::Clock(time));
            if position.dropped().is_none() {
                self.position = position;
            }
        }
        self.position
    }

    /// Records the clock and the coordinate.
    pub(crate) fn record_all(&mut self, engine: &mut Engine, now: Now) {
        self.record_clock(engine, now);
        if let Some(coordinate) = self.coordinate.take() {
            engine.handle_event(now, Event::Coordinate(coordinate));
        }
    }

    /// Records the values that belong before an event.
    #[inline]
    pub(crate) fn record_before(&mut self, engine: &mut Engine, now: Now, event: &Event<'_>) {
        match event {
            // The engine takes no coordinate afterwards.
            Event::Leave => self.record_all(engine, now),
            Event::Coordinate(_) => self.coordinate = None,
            // As in Serf, even a member event that changes no node stores the clock.
            _ if event.member().is_some() => _ = self.record_clock(engine, now),
            _ => {}
        }
    }

    /// Records the clock, so that it shares the next write, and the coordinate if it is due.
    pub(crate) fn record_due(&mut self, engine: &mut Engine, now: Now) {
        self.record_clock(engine, now);
        let Some(timers) = &mut self.timers else { return };
        timers.clock = now.instant + CLOCK_INTERVAL;
        if timers.coordinate <= now.instant {
            timers.coordinate = now.instant + COORDINATE_INTERVAL;
            self.record_all(engine, now);
        }
    }

    /// Returns when to call [`record_due`](Self::record_due) at the latest.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.timers.map(|timers| timers.clock.min(timers.coordinate))
    }
}

#[cfg(test)]
mod tests {
    use snapshot_engine::{LogStart, Policy, State};

    use super::*;

    #[test]
    fn a_coordinate_that_changes_each_second_is_recorded_each_minute() {
        let policy = Policy::default();
        let mut engine = Engine::new(policy.clone(), State::new(&policy, 1), LogStart::Missing);
        let mut samples = Samples::new(Arc::default());
        assert_eq!(samples.poll_timeout(), None);
        samples.start_timers(Instant::default());
        for second in 1..=150 {
            let now = Now { instant: Instant(Duration::from_secs(second)), ..Now::default() };
            let height = now.instant.0.as_secs_f64();
            samples.coordinate = Some(Coordinate::new([0.5; 8], 1.5, 0.0, height).unwrap());
            samples.record_due(&mut engine, now);
            let stored = engine.state().coordinate().map_or(0.0, |it| it.height());
            assert_eq!(Duration::from_secs_f64(stored).as_secs(), second / 60 * 60);
            assert_eq!(samples.poll_timeout(), Some(now.instant + Duration::from_millis(500)));
        }
    }
}
