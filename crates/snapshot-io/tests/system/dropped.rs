//! Events that are not recorded: no wait for them succeeds.

use snapshot_io::{Dropped, Event, LamportTime, Options, OsStorage, Policy, Position, Snapshotter};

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
    let owner = snapshot_io::Identity::of_node("web-1").unwrap();
    let policy = crate::common::policy(|policy| {
        (policy.identity, policy.max_clock, policy.max_failed) = (owner.clone(), LamportTime(9), 3);
        (policy.failed_retention, policy.check_interval) = (DEADLINE, DEADLINE * 2);
    });
    let options = Options::new().identity(owner).max_clock(9).max_failed(3);
    let options = options.failed_retention(DEADLINE).check_interval(DEADLINE * 2);
    assert_eq!(format!("{options:?}"), format!("{:?}", Options::from(policy)));
    let setters = include_str!("../../src/options.rs");
    let fields = format!("{:#?}", Policy::default());
    let fields = fields.lines().filter_map(|line| line.strip_prefix("    ")?.split_once(": "));
    let fields: Vec<_> =
        fields.map(|(name, _)| name).filter(|name| !name.starts_with(' ')).collect();
    assert!(fields.len() >= 10);
    for field in fields {
        assert!(setters.contains(&format!("pub fn {field}(")), "{field}");
    }
}
