use snapshot_engine::{Engine, LogStart, Member, Now, Policy, State};

use super::*;

const MS: Duration = Duration::from_millis(1);

/// A host with a clock source, in virtual time.
struct Host {
    readings: Readings,
    engine: Engine,
    now: Instant,
}

impl Host {
    fn new() -> Self {
        let (policy, now) = (Policy::default(), Instant::default());
        let engine = Engine::new(policy.clone(), State::new(&policy, 1), LogStart::Disabled);
        Self { readings: Readings::new(Sampler::new(true, false, now)), engine, now }
    }

    fn next_position(&mut self) -> Position {
        let time = self.engine.stats().records;
        self.engine.handle_event(Now::default(), Event::User(time.into()))
    }

    fn record(&mut self) -> Position {
        let (position, member) = (self.next_position(), Member::of("a", "h:1").unwrap());
        self.readings.handle_event(self.now, &Event::MemberJoin(member), position);
        position
    }

    fn call(&mut self) {
        assert!(self.readings.begin(self.now).is_some());
    }

    fn answer(&mut self) -> Position {
        let values = self.next_position();
        self.readings.end(values, Position::default());
        values
    }

    /// Waits for an event while the source is blocked, and returns how long that took.
    fn wait(&mut self, position: Position) -> Duration {
        let (start, hold) = (self.now, self.readings.hold_wait(self.now, position));
        while let Some(again) = hold.and_then(|hold| self.readings.poll_hold(self.now, hold)) {
            self.now = again;
        }
        self.now.0.saturating_sub(start.0)
    }

    /// Takes the lock of the source for one event and its wait.
    fn wait_under_lock(&mut self) -> Duration {
        let position = self.record();
        self.call();
        let took = self.wait(position);
        self.answer();
        took
    }
}

#[test]
fn a_host_that_waits_under_the_lock_rarely_pays_the_limit() {
    let check = |waits: u32, pause: Duration, expect: u32| {
        let (mut host, mut lost) = (Host::new(), Duration::ZERO);
        for _ in 0..waits {
            lost += host.wait_under_lock();
            host.now = host.now + pause;
        }
        assert_eq!(lost, expect * WAIT_LIMIT, "a pause of {pause:?}");
    };
    check(9_000, MS / 10, 2);
    check(9_000, MS, 20);
    check(320, 60_000 * MS, 20);
}

#[test]
fn a_blocked_call_delays_one_wait_and_is_then_forgiven() {
    let mut host = Host::new();
    let first = host.record();
    host.call();
    assert_eq!(host.wait(first), WAIT_LIMIT);
    for _ in 0..3 {
        let position = host.record();
        assert_eq!(host.wait(position), Duration::ZERO);
    }
    host.answer();
    assert_eq!(host.wait_under_lock(), WAIT_LIMIT);
}

#[test]
fn the_limit_counts_from_the_call_or_the_request_whichever_is_later() {
    let mut host = Host::new();
    let position = host.record();
    let hold = host.readings.hold_wait(host.now, position).unwrap();
    host.now = host.now + 9000 * MS;
    assert!(host.readings.poll_hold(host.now, hold).is_some(), "the thread has not run yet");
    host.call();
    assert_eq!(host.readings.poll_hold(host.now, hold), Some(host.now + WAIT_LIMIT));
    host.now = host.now + 9000 * MS;
    let close = host.readings.hold_close(host.now).unwrap();
    assert_eq!(host.readings.poll_hold(host.now, close), Some(host.now + LONG_LIMIT));
}

#[test]
fn a_wait_covers_the_values_of_its_events_and_not_those_of_later_ones() {
    let mut host = Host::new();
    let before = host.next_position();
    let read = |_| {
        let event = host.record();
        host.call();
        (event, host.answer())
    };
    let all: Vec<_> = (0..3 * MAX_RECORDED).map(read).collect();
    host.record();
    assert_eq!(host.readings.recorded.len(), MAX_RECORDED);
    assert_eq!(host.readings.with_values(before), before);
    let merged = all[2 * MAX_RECORDED].1;
    for (event, values) in all {
        assert_eq!(host.readings.with_values(event), values.max(merged));
        assert!(host.readings.hold_wait(host.now, event).is_none());
    }
}
