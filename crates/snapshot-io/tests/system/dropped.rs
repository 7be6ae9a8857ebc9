//! Events that are not recorded: no wait for them succeeds.

use snapshot_io::tools::OsStorage;
use snapshot_io::{
    Dropped, Durability, Event, Identity, LamportTime, Options, Policy, Position, Snapshotter,
};

use crate::common::gate::Gate;
use crate::common::{ADDR, DEADLINE, join};
use crate::{LEVELS, place};

fn check(log: &Snapshotter, position: Position, expect: Dropped) {
    assert_eq!(position.dropped(), Some(expect));
    for wait in [log.durable(position), log.written(position)] {
        let error = wait.wait(DEADLINE).unwrap_err();
        assert_eq!((error.dropped(), error.is_timeout()), (Some(expect), false), "{error}");
    }
}

/// Records in every way.
fn record_some(log: &Snapshotter) -> [Position; 4] {
    [
        log.record(Event::User(LamportTime(7))),
        log.record_all(&[join("b"), Event::Clock(LamportTime(9))]),
        log.record_alive("c", ADDR).unwrap(),
        log.record_gone("a").unwrap(),
    ]
}

#[test]
fn events_during_and_after_a_close_are_never_durable() {
    for level in LEVELS {
        let ((_dir, path), gate) = (place(), Gate::default());
        let options = Options::new().durability(level).storage(gate.before(OsStorage));
        let (log, _) = options.open(&path).unwrap();
        gate.shut();
        let kept = log.record(join("a"));
        let closing = log.clone().close();
        let during = record_some(&log);
        let sync = log.sync();
        gate.open();
        closing.wait(DEADLINE).unwrap();
        for position in during.into_iter().chain(record_some(&log)) {
            check(&log, position, Dropped::Closed);
        }
        check(&log, log.record_failed("a").unwrap(), Dropped::Closed);
        assert_eq!(sync.wait(DEADLINE).unwrap_err().dropped(), Some(Dropped::Closed));
        log.durable(kept).wait(DEADLINE).unwrap();
    }
}

#[test]
fn events_after_a_leave_are_never_durable() {
    for level in LEVELS {
        let (_dir, path) = place();
        let (log, _) = Options::new().durability(level).open(&path).unwrap();
        log.leave().wait(DEADLINE).unwrap();
        for position in record_some(&log) {
            check(&log, position, Dropped::Left);
        }
        log.close().wait(DEADLINE).unwrap();
    }
}

#[test]
fn a_clock_above_the_limit_is_never_durable_and_costs_no_other_event() {
    let (_dir, path) = place();
    let (log, _) = Options::new().max_clock(1000).open(&path).unwrap();
    for at in [0, 63, 64, 199] {
        let mut events = vec![Event::User(LamportTime(1000)); 200];
        events[at] = Event::Query(LamportTime(1001));
        check(&log, log.record_all(&events), Dropped::ClockTooHigh);
        check(&log, log.record(events[at]), Dropped::ClockTooHigh);
    }
    log.close().wait(DEADLINE).unwrap();
    assert!(Options::new().open(&path).unwrap().0.is_old_event(1000));
}

#[test]
fn every_field_of_the_policy_has_a_setter_that_keeps_the_others() {
    let (mut policy, mut options) = (Policy::default(), Options::new());
    macro_rules! set {
        ($($field:ident = $value:expr),*) => {$(
            policy.$field = $value;
            options = options.$field($value);
        )*};
    }
    set!(
        durability = Durability::Always,
        flush_interval = DEADLINE,
        min_compact_size = 1,
        max_pending = 2,
        rejoin_after_leave = true,
        max_clock = LamportTime(9),
        failed_retention = DEADLINE * 2,
        max_failed = 3,
        check_interval = DEADLINE * 3,
        identity = Identity::of_node("web-1").unwrap()
    );
    let [set, default] = [&policy, &Policy::default()].map(|it| serde_json::to_value(it).unwrap());
    for (field, value) in set.as_object().unwrap() {
        assert_ne!(*value, default[field], "{field} was not set");
    }
    assert_eq!(format!("{options:?}"), format!("{:?}", Options::from(policy)));
}
