//! Nodes that went while the host was off fail after `Policy::fail_missing_after`.

mod histories;
mod nights;

use std::fmt::Write;
use std::time::Duration;

use snapshot_engine::{
    Durability, Engine, Event, Identity, Instant, LogStart, Mode, Next, Now, Outcome, Policy,
    Rejoin,
};

use crate::common::disk::Call;
use crate::common::driver::{Driver, member};
use crate::common::{decode, policy, sealed};

const AFTER: Duration = Duration::from_secs(300);
const ADDR: &str = "10.0.0.1:7946";

/// Returns a policy with the rule, for the owner `own`.
fn with_rule(change: impl FnOnce(&mut Policy)) -> Policy {
    policy(|policy| {
        policy.identity = Identity::of_node("own").unwrap();
        policy.fail_missing_after = Some(AFTER);
        change(policy);
    })
}

/// Returns a file in which the owner and this many other nodes are alive.
fn file_with(nodes: usize) -> Vec<u8> {
    let mut file = sealed(format!("#@format: 1\nalive: own {ADDR}\n").as_bytes());
    for batch in (0..nodes).collect::<Vec<_>>().chunks(1000) {
        let mut lines = String::new();
        for node in batch {
            writeln!(lines, "alive: node-{node} {ADDR}").unwrap();
        }
        file.extend(sealed(lines.as_bytes()));
    }
    file
}

/// Returns a driver whose missing nodes are due, and that has not been polled since. Its peer is `peer`.
fn due(policy: &Policy, nodes: usize) -> Driver {
    let mut driver = Driver::open(policy, &file_with(nodes)).without_ledger();
    driver.join("peer", ADDR);
    driver.assert_settled();
    driver.wait(AFTER);
    driver
}

fn alive(driver: &mut Driver) -> usize {
    driver.engine.state().len()
}

fn join(rejoin: &mut Rejoin, now: Instant, name: &str) {
    rejoin.handle_event(now, &Event::MemberJoin(member(name, ADDR)));
}

/// Checks that 5,000 nodes fail a few at a time, in a linear number of calls and without an overflow.
#[track_caller]
fn check_slices(policy: &Policy, prepare: impl FnOnce(&mut Driver)) {
    const NODES: usize = 5000;
    let mut driver = due(policy, NODES);
    prepare(&mut driver);
    let (mut before, mut calls) = (alive(&mut driver), 0);
    while driver.step().is_some() {
        let now = alive(&mut driver);
        assert!(before - now <= 64, "{} nodes in one call", before - now);
        (before, calls) = (now, calls + 1);
        assert!(calls < NODES);
    }
    assert_eq!(alive(&mut driver), 2);
    assert_eq!(driver.engine.state().failed_len(), NODES.min(policy.max_failed));
    assert_eq!(driver.engine.stats().overflows, 0);
    driver.disk.heal();
    driver.assert_settled();
}

#[test]
fn many_nodes_fail_in_slices_whatever_the_log_does() {
    let usual = with_rule(|_| {});
    check_slices(&usual, |_| {});
    check_slices(&usual, |driver| _ = driver.engine.request_rewrite());
    check_slices(&usual, |driver| driver.fail(Call::WriteLog, Outcome::Failed));
    check_slices(&usual, |driver| {
        driver.fail_always(Call::WriteLog, Outcome::NoSpace);
        driver.fail_always(Call::Create, Outcome::NoSpace);
    });
    check_slices(&with_rule(|it| it.durability = Durability::Always), |_| {});
    check_slices(&with_rule(|it| (it.max_failed, it.min_compact_size) = (10, 0)), |_| {});
    let small = with_rule(|it| it.max_pending = 4096);
    check_slices(&small, |_| {});
    check_slices(&small, |driver| _ = driver.engine.request_rewrite());
}

#[test]
fn nodes_fail_although_the_log_always_needs_a_call() {
    let mut driver = due(&with_rule(|_| {}), 200);
    for time in 1..100_u64 {
        driver.record(Event::User(time.into()));
        driver.engine.request_sync();
        assert_ne!(driver.step(), Some(Call::Pause));
    }
    assert_eq!(alive(&mut driver), 2);
}

#[test]
fn a_node_that_joins_between_any_two_slices_ends_as_alive() {
    // They fill several chunks of memory.
    const NODES: usize = 6000;
    for every in [1, 7, 50] {
        let mut driver = due(&with_rule(|_| {}), NODES);
        // Each join is of a node that has failed already, or of one that is still to come.
        let mut names = (0..NODES).map(|n| format!("node-{}", n * 2999 % NODES));
        let (mut joined, mut calls) = (Vec::new(), 0_u32);
        while driver.step().is_some() {
            calls += 1;
            if calls.is_multiple_of(every) && joined.len() < 150 {
                joined.extend(names.next().inspect(|name| _ = driver.join(name, ADDR)));
            }
        }
        driver.assert_settled();
        let state = driver.reopened();
        assert!(joined.iter().all(|name| state.addr_of(member(name, ADDR).name()).is_some()));
        assert_eq!((state.len(), state.failed_len()), (joined.len() + 2, NODES - joined.len()));
    }
}

#[test]
fn the_slices_wait_while_the_host_is_alone_and_end_with_a_leave() {
    let mut driver = due(&with_rule(|it| it.rejoin_after_leave = true), 500);
    driver.step();
    driver.fail_member("peer");
    let before = alive(&mut driver);
    assert!((400..500).contains(&before), "{before}");
    driver.advance(2 * AFTER);
    assert_eq!(alive(&mut driver), before);

    driver.join("peer", ADDR);
    driver.step();
    let at_leave = alive(&mut driver);
    assert!(at_leave < before, "the time with a peer is over already");
    driver.record(Event::Leave);
    driver.advance(2 * AFTER);
    assert_eq!(driver.reopened().len(), at_leave);
}

#[test]
fn the_time_of_a_join_in_a_burst_is_exact() {
    let policy = with_rule(|_| {});
    let mut driver = Driver::open(&policy, &file_with(1)).without_ledger();
    for time in 1..100_u64 {
        driver.record(Event::User(time.into()));
    }
    driver.wait(AFTER);
    driver.engine.handle_event(driver.now, Event::MemberJoin(member("peer", ADDR)));
    assert_eq!(driver.engine.state().len(), 3);
    driver.advance(AFTER / 2);
    assert_eq!(alive(&mut driver), 3);
    driver.advance(AFTER / 2);
    assert_eq!(alive(&mut driver), 2);
}

#[test]
fn polling_is_enough_without_a_disk() {
    let (state, _) = decode(&file_with(100), Mode::Hardened, false);
    let mut engine = Engine::new(with_rule(|_| {}), state, LogStart::Disabled);
    assert_eq!(engine.poll_timeout(), None);
    engine.handle_event(Now::default(), Event::MemberJoin(member("peer", ADDR)));
    while let Some(instant) = engine.poll_timeout() {
        assert_eq!(instant, Instant(AFTER));
        assert_eq!(engine.poll_effect(Now { instant, ..Now::default() }), None);
    }
    assert_eq!((engine.state().len(), engine.state().failed_len()), (2, 100));
}

#[test]
fn a_rejoin_still_dials_a_node_that_the_file_has_dropped_as_missing() {
    let mut driver =
        Driver::open(&with_rule(|it| it.max_failed = 0), &file_with(3)).without_ledger();
    let mut rejoin = driver.engine.rejoin(driver.now, 7);
    driver.join("peer", "10.0.0.2:7946");
    rejoin.handle_event(driver.now.instant, &Event::MemberJoin(member("peer", "10.0.0.2:7946")));
    driver.advance(2 * AFTER);
    assert!(matches!(rejoin.poll(driver.now.instant), Next::Try { .. }));
    assert_eq!((alive(&mut driver), rejoin.remaining()), (2, 3));
}
