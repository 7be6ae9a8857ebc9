use std::sync::Arc;

use snapshot_engine::{Coordinate, LamportTime};

use std::time::Duration;

use snapshot_engine::{LogStart, Policy, State};

use super::*;

/// Starts the thread as if the snapshot had been open for a minute.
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
    shared.clocks.origin = shared.clocks.origin.checked_sub(Duration::from_secs(60)).unwrap();
    let shared = Arc::new(shared);
    crate::source_reader::spawn(&shared).unwrap();
    test_support::wait_until("both values", || {
        let mut inner = shared.lock();
        let state = inner.engine.state();
        (state.clocks().clock.0, state.coordinate()) == (7, Some(coordinate))
    });
    shared.end(Phase::Stopped);
    test_support::wait_until("the end of the thread", || Arc::strong_count(&shared) == 1);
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

#[test]
fn a_source_that_does_not_answer_is_not_good() {
    let policy = Policy::default();
    let engine = Engine::new(policy.clone(), State::new(&policy, 1), LogStart::Sealed { bytes: 9 });
    let sources = Sources { clock: Some(Arc::new(|| LamportTime(8))), coordinate: None };
    let mut shared = Shared::new(engine, sources, DiskWarnings::default());
    shared.lock().sleep = Sleep::Forever;
    let began = snapshot_engine::Instant(Duration::from_secs(1));
    assert!(shared.lock().readings.begin(began).is_some());
    shared.clocks.origin = shared.clocks.origin.checked_sub(STALLED_AFTER + began.0).unwrap();
    assert_eq!(shared.observed_health(), Health::default().with(Warning::Stalled));
    shared.lock().readings.end(Position::default(), Position::default());
    assert!(shared.observed_health().is_good(), "it has answered");
}
