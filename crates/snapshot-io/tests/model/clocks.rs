//! The models with a member clock that advances while the writer runs.

use std::time::Duration;

use loom::thread;
use snapshot_io::sim::SimStorage;
use snapshot_io::{Durable, Event, LamportTime, Options, Position, Snapshotter};

use crate::handoff::{after_power_cut, explore, join};

type Request = fn(&Snapshotter, Position) -> Durable;

const REQUESTS: [(&str, Request); 6] = [
    ("durable", Snapshotter::durable),
    ("sync", |log, _| log.sync()),
    ("leave-event", |log, _| log.durable(log.record(Event::Leave))),
    ("leave", |log, _| log.leave()),
    ("compact", |log, _| log.compact()),
    ("close", |log, _| log.clone().close()),
];

#[test]
fn a_wait_covers_the_member_clock() {
    for (name, request) in REQUESTS {
        explore(&format!("clock-{name}"), move || {
            let storage = SimStorage::new();
            let (log, _) = Options::new().storage(storage.clone()).open("/snapshot").unwrap();
            let (clock, other) = (log.member_clock(), log.clone());
            let other = thread::spawn(move || _ = other.record(join("b")));
            // The event may be stored before the clock advances.
            let position = log.record(join("a"));
            clock.witness(LamportTime(42));
            request(&log, position).wait(Duration::MAX).unwrap();
            assert_eq!(after_power_cut(&storage).clock, 42);
            other.join().unwrap();
        });
    }
}
