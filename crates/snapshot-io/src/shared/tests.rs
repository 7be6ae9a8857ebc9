use std::sync::Arc;

use snapshot_engine::{Coordinate, LamportTime};

use std::time::Duration;

use snapshot_engine::{LogStart, Policy, State};

use super::*;

/// Does what the thread does after a minute, without waiting.
#[test]
fn both_sources_are_read_when_they_are_due() {
    let coordinate = Coordinate::new([0.5; 8], 1.5, 0.25, 1e-5).unwrap();
    let sources = Sources {
        clock: Some(Arc::new(|| LamportTime(8))),
        coordinate: Some(Arc::new(move || Some(coordinate))),
    };
    let policy = Policy::default();
    let engine = Engine::new(policy.clone(), State::new(&policy, 1), LogStart::Missing);
    let mut shared = Shared::new(engine, sources, DiskWarnings::default());
    for (seconds, clock, expected) in [(0, 0, None), (59, 7, None), (2, 7, Some(coordinate))] {
        shared.clocks.origin =
            shared.clocks.origin.checked_sub(Duration::from_secs(seconds)).unwrap();
        let mut inner = shared.sample(shared.lock(), shared.now());
        let state = inner.engine.state();
        assert_eq!((state.clocks().clock.0, state.coordinate()), (clock, expected));
    }
}

#[test]
fn a_writer_that_is_stuck_in_a_call_is_not_good() {
    let policy = Policy::default();
    let engine = Engine::new(policy.clone(), State::new(&policy, 1), LogStart::Sealed { bytes: 9 });
    let mut shared = Shared::new(engine, Sources::default(), DiskWarnings::default());
    shared.clocks.origin = shared.clocks.origin.checked_sub(STALLED_AFTER).unwrap();
    assert_eq!(shared.observed_health(), Health::default().with(Warning::Stalled));
    shared.lock().sleep = Sleep::Forever;
    assert!(shared.observed_health().is_good(), "an idle writer has not stalled");
}
