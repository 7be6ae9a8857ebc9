//! Compares the time until a line is written with Serf's, in virtual time and with default options.

use std::time::Duration;

use proptest::prelude::*;
use snapshot_engine::{Event, Instant, Policy, Position};

use crate::common::disk::Call;
use crate::common::driver::{Driver, member};
use crate::common::sealed;

const MS: Duration = Duration::from_millis(1);
/// Serf flushes with a line that comes more than this long after its last flush.
const SERF_INTERVAL: Duration = Duration::from_millis(500);

/// Returns when Serf writes each line. It has no timer, so the last ones may stay in its buffer.
fn written_by_serf(lines: &[Instant]) -> Vec<Option<Instant>> {
    let (mut written, mut last_flush) = (Vec::new(), None);
    for (number, &at) in lines.iter().enumerate() {
        if last_flush.is_none_or(|last: Instant| at > last + SERF_INTERVAL) {
            last_flush = Some(at);
            written.resize(number + 1, last_flush);
        }
    }
    written.resize(lines.len(), None);
    written
}

/// An agent that notes when each of its lines is written.
struct Agent {
    driver: Driver,
    recorded: Vec<(Instant, Position)>,
    written: Vec<Instant>,
}

impl Agent {
    /// Starts with enough peers for the engine to write `#@seen` lines of its own.
    fn new() -> Self {
        let peers: String =
            (0..9).map(|it| format!("alive: old-{it} h:1\n")).collect::<Vec<_>>().concat();
        let file = sealed(format!("#@format: 1\n{peers}").as_bytes());
        let driver = Driver::open(&Policy::default(), &file).without_ledger();
        Self { driver, recorded: Vec::new(), written: Vec::new() }
    }

    /// Records an event that writes a line.
    fn record(&mut self, is_join: bool) {
        let number = self.recorded.len() as u64;
        let name = format!("new-{number}");
        let event = if is_join {
            Event::MemberJoin(member(&name, "h:1"))
        } else {
            Event::User(number.into())
        };
        let position = self.driver.engine.handle_event(self.driver.now, event);
        self.recorded.push((self.driver.now.instant, position));
    }

    /// Lets time pass. The engine is polled only when it says that something is due, and a call takes no time.
    fn advance(&mut self, by: Duration) {
        let end = self.driver.now.instant + by;
        while let Some(due) = self.driver.engine.poll_timeout().filter(|due| *due <= end) {
            self.driver.wait_until(due);
            self.driver.run();
            let written = self.driver.engine.progress().written;
            let count = self.recorded.partition_point(|(_, position)| *position <= written);
            self.written.resize(count, self.driver.now.instant);
        }
        self.driver.wait_until(end);
    }
}

/// The milliseconds before a burst, many of them near a timer of Serf or of the engine.
fn gap() -> impl Strategy<Value = u32> {
    prop_oneof![0..25_u32, 480..520_u32, 995..1015_u32, 0..7000_u32]
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(test_support::rounds(1000)) })]

    #[test]
    fn a_lone_line_is_never_later_than_in_serf_and_no_line_by_more_than_the_pause(
        bursts in prop::collection::vec((gap(), prop_oneof![4 => Just(1), 1 => 2..60], any::<bool>()), 1..25),
    ) {
        let (pause, mut agent) = (Policy::default().flush_interval, Agent::new());
        prop_assert!(pause <= 10 * MS);
        for (gap, lines, is_join) in bursts {
            agent.advance(gap * MS);
            (0..lines).for_each(|_| agent.record(is_join));
        }
        agent.advance(pause);
        prop_assert_eq!(agent.written.len(), agent.recorded.len());
        let times: Vec<_> = agent.recorded.iter().map(|(at, _)| *at).collect();
        for (line, (serf, &ours)) in written_by_serf(&times).into_iter().zip(&agent.written).enumerate() {
            let at = times[line];
            prop_assert!(ours <= at + pause && serf.is_none_or(|serf| ours <= serf + pause), "line {}", line);
            let is_lone = line == 0 || at > times[line - 1] + SERF_INTERVAL;
            prop_assert!(!is_lone || (ours, serf) == (at, Some(at)), "line {} at {:?}: {:?}", line, at, ours);
        }
    }
}

#[test]
fn a_steady_load_has_one_write_for_each_pause_and_one_sync_in_five_seconds() {
    let mut agent = Agent::new();
    for _ in 0..5000 {
        agent.record(false);
        agent.advance(MS);
    }
    let count = |call| agent.driver.calls.iter().filter(|it| **it == call).count();
    assert_eq!((count(Call::WriteLog), count(Call::SyncLog)), (501, 1));
}
