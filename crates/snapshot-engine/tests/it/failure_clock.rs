//! Failed nodes are kept for the same time, whatever the wall clock shows.

use std::time::Duration;

use crate::common::driver::{Driver, START, lines};
use crate::common::{policy, sealed};
use snapshot_engine::{Identity, LogFile, Policy, UnixMillis};

const HOUR: Duration = Duration::from_secs(3600);
const HOUR_MS: u64 = 3_600_000;
/// The wall clock of a device that has just started and does not know the time.
const UNSET: UnixMillis = UnixMillis(5_000);
const FAR_FUTURE: UnixMillis = UnixMillis(START.0 + 80 * 365 * 24 * HOUR_MS);

/// Keeps failed nodes for 72 hours.
fn three_days() -> Policy {
    policy(|policy| {
        policy.identity = Identity::new(None, Some(b"me")).unwrap();
        policy.failed_retention = 72 * HOUR;
        // Otherwise, days have many thousands of calls.
        policy.check_interval = Duration::ZERO;
    })
}

/// Opens a log with nodes that failed at these times.
fn open(policy: &Policy, failed: &[u64], wall: UnixMillis) -> Driver {
    let failed = failed.iter().enumerate();
    let failed = failed.map(|(number, at)| format!("#@failed: old{number} 1.1.1.1:1 {at}\n"));
    let mut driver =
        Driver::open(policy, &sealed(failed.collect::<String>().as_bytes())).without_ledger();
    driver.now.wall = wall;
    driver
}

/// Lets another node join, after which old failed nodes are dropped, and returns the names of the others.
fn kept(driver: &mut Driver) -> Vec<String> {
    driver.join("you", "2.2.2.2:2");
    driver.run();
    driver.engine.state().failed().map(|(name, ..)| name.to_string()).collect()
}

#[test]
fn steps_of_the_wall_clock_neither_drop_failed_nodes_nor_keep_them_for_longer() {
    let check = |before: UnixMillis, after: UnixMillis| {
        let mut driver = open(&three_days(), &[], before);
        driver.fail_member("f");
        driver.advance(Duration::from_secs(10));
        driver.now.wall = after;
        assert_eq!(kept(&mut driver), ["f"], "{before:?} to {after:?}, after seconds");
        driver.advance(71 * HOUR);
        assert_eq!(kept(&mut driver), ["f"], "{before:?} to {after:?}, after 71 hours");
        driver.advance(HOUR);
        assert!(kept(&mut driver).is_empty(), "{before:?} to {after:?}, after 72 hours");
    };
    check(UNSET, START);
    check(START, UNSET);
    check(START, FAR_FUTURE);
    check(FAR_FUTURE, START);
    check(START, START);
}

#[test]
fn the_age_in_the_file_counts_unless_a_clock_was_wrong() {
    let check = |failed_at: u64, wall: UnixMillis, hours: u32| {
        let mut driver = open(&three_days(), &[failed_at], wall);
        assert_eq!(kept(&mut driver), ["old0"], "{failed_at} at {wall:?}");
        if hours > 0 {
            // The clock is set after the start.
            driver.now.wall = START;
            driver.advance((hours - 1) * HOUR);
            assert_eq!(kept(&mut driver), ["old0"], "{failed_at} at {wall:?}");
        }
        driver.advance(2 * HOUR);
        assert!(kept(&mut driver).is_empty(), "{failed_at} at {wall:?}");
    };
    check(START.0 - 100 * HOUR_MS, START, 0);
    check(START.0 - 50 * HOUR_MS, START, 22);
    // The wall clock was wrong when the file was written, or is wrong now: 72 hours from the start.
    check(UNSET.0, START, 72);
    check(START.0 - HOUR_MS, UNSET, 72);
    check(START.0 - HOUR_MS, FAR_FUTURE, 72);
    check(FAR_FUTURE.0, START, 72);
}

#[test]
fn a_wrong_date_at_the_start_drops_no_node_if_it_is_corrected_within_an_hour() {
    for days in [4, 40, 300] {
        let wrong = UnixMillis(START.0 + days * 24 * HOUR_MS);
        let mut driver = open(&three_days(), &[START.0 - HOUR_MS], wrong);
        assert_eq!(kept(&mut driver), ["old0"]);
        driver.advance(HOUR / 2);
        assert_eq!(kept(&mut driver), ["old0"]);
        driver.now.wall = START;
        driver.advance(70 * HOUR);
        assert_eq!(kept(&mut driver), ["old0"], "{days} days ahead");
    }
}

#[test]
fn a_close_keeps_the_expired_nodes_as_a_kill_does() {
    for is_cut_off in [false, true] {
        let mut driver = open(&three_days(), &[START.0 - 100 * HOUR_MS; 9], START);
        driver.join("you", "2.2.2.2:2");
        if is_cut_off {
            driver.fail_member("you");
        }
        driver.advance(100 * HOUR);
        driver.engine.handle_close();
        driver.assert_settled();
        assert_eq!(driver.reopened().failed_len(), 9 + usize::from(is_cut_off));
    }
}

#[test]
fn the_oldest_failures_are_dropped_first_after_the_wall_clock_was_set_back() {
    let mut policy = three_days();
    policy.max_failed = 2;
    let mut driver = open(&policy, &[START.0 + 1, START.0 + 2], START);
    driver.fail_member("a");
    assert_eq!(kept(&mut driver), ["a", "old1"]);
    driver.now.wall = UNSET;
    driver.fail_member("b");
    assert_eq!(kept(&mut driver), ["a", "b"]);
    let candidates = driver.engine.state().rejoin_candidates(None, 7);
    let names: Vec<_> = candidates.map(|candidate| candidate.name.to_string()).collect();
    assert_eq!(names, ["you", "b", "a"], "the newest first");
}

#[test]
fn times_in_the_file_are_corrected_when_the_wall_clock_is_set() {
    const NODES: usize = 200;
    let mut driver = open(&three_days(), &[START.0 - HOUR_MS], UNSET);
    for number in 0..NODES {
        driver.fail_member(&format!("f{number:03}"));
    }
    driver.advance(Duration::from_secs(10));
    let mark = driver.mark();
    driver.now.wall = START;
    driver.advance(HOUR);
    let at = START.0 - 10_000;
    let corrected = (0..NODES).map(|number| format!("#@failed: f{number:03} 9.9.9.9:9 {at}"));
    let written = lines(&driver.written(LogFile::Log, mark));
    assert!(written.lines().eq(corrected), "{written}");
    assert!(driver.reopened() == *driver.engine.state());
    driver.assert_settled();
    let mark = driver.mark();
    driver.advance(HOUR);
    assert_eq!(lines(&driver.written(LogFile::Log, mark)), "", "nothing is left to correct");
}
