//! When a log is rewritten for its size, and what this costs in the long run.

use std::time::Duration;

use crate::common::disk::Call::Create;
use crate::common::driver::{Driver, Mark, member};
use test_support::Rng;

use crate::common::quiet;
use snapshot_engine::{Event, Identity, LamportTime, LogFile, Policy, State};
use snapshot_format::Record;

const MS: Duration = Duration::from_millis(1);

/// Logs below this size are not rewritten for their size.
const MIN: u64 = 4096;

fn small() -> Policy {
    let mut policy = quiet();
    policy.min_compact_size = MIN;
    policy
}

/// Returns the length of a new file with this state, without seals.
fn live(state: &State) -> u64 {
    let mut lines = Vec::new();
    state.records().for_each(|record| record.encode(&mut lines));
    Record::Format(1).encode(&mut lines);
    lines.len() as u64
}

#[test]
fn a_log_is_rewritten_above_the_minimum_size() {
    let mut driver = Driver::new(&small());
    let mut before = 0;
    for time in 1.. {
        driver.record(Event::User(LamportTime(time)));
        let calls = driver.advance(500 * MS);
        let bytes = driver.engine.stats().log_bytes;
        if calls.contains(&Create) {
            let last =
                driver.writes.iter().rposition(|write| write.1.starts_with(b"event-clock: "));
            assert!(last.is_some() && bytes < 500, "rewritten to {bytes} bytes");
            break;
        }
        assert!(bytes <= MIN, "{bytes} bytes are too many");
        before = bytes;
    }
    assert!(before + 100 > MIN, "{before} bytes are not too many");
    driver.assert_settled();
}

#[test]
fn a_log_of_many_nodes_is_rewritten_at_twice_the_size_of_the_new_one() {
    for (nodes, len) in [(300, 10), (300, 260), (2000, 30), (3, 16_000)] {
        let mut policy = small();
        policy.identity = Identity::new(Some(&[b'c'; 300]), Some(b"me")).unwrap();
        let mut driver = Driver::missing(&policy).without_ledger();
        for number in 0..nodes {
            driver.join(&format!("{number:05}{}", "n".repeat(len - 5)), "10.20.30.40:7946");
        }
        driver.run();
        let new = driver.engine.stats().log_bytes;
        // Two nodes go and come back, so the size of the state does not change.
        for number in 0.. {
            let bytes = driver.engine.stats().log_bytes;
            let from = driver.mark();
            let name = format!("{:05}{}", number / 2 % 2, "n".repeat(len - 5));
            if number % 2 == 0 {
                driver.remove(&name);
            } else {
                driver.join(&name, "10.20.30.40:7946");
            }
            driver.advance(500 * MS);
            if driver.count(Create, from) > 0 {
                assert!(bytes + 2 * (len as u64 + 100) > 2 * new, "{bytes} is not twice {new}");
                break;
            }
            assert!(bytes <= (2 * new + 2000).max(MIN), "{bytes} is more than twice {new}");
        }
        driver.assert_settled();
    }
}

/// Checks the size of a log and the cost of its rewrites over many random events, on a fast disk or on one that makes
/// only one call for each event.
fn check_churn(nodes: usize, len: usize, slow: bool) {
    let mut dice = Rng::new(nodes as u64);
    let mut driver = Driver::missing(&small()).without_ledger();
    for number in 0..nodes {
        driver.join(&format!("{number:05}{}", "n".repeat(len - 5)), "10.20.30.40:7946");
    }
    driver.run();
    let from = driver.mark();
    let (mut time, mut most) = (1, 0);
    for _ in 0..3000 {
        let name = format!("{:05}{}", dice.index(nodes), "n".repeat(len - 5));
        let addr = format!("10.20.30.{}:7946", dice.index(200));
        match dice.index(6) {
            0 | 1 => _ = driver.join(&name, &addr),
            2 => _ = driver.fail_member(&name),
            3 => _ = driver.record(Event::MemberLeave(member(&name, &addr))),
            4 => _ = driver.record(Event::User(LamportTime(time))),
            _ => _ = driver.record(Event::Clock(LamportTime(time))),
        }
        time += 1;
        driver.wait(30 * MS);
        if slow {
            driver.step();
        } else {
            driver.run();
        }
        let live = live(driver.engine.state());
        // The seals, and the error of the estimated size.
        let seals = 1000 + live / 400;
        let bound = MIN.max(2 * (live + seals));
        most = most.max(driver.engine.stats().log_bytes.saturating_sub(bound));
    }
    driver.run();
    // The log also has the records of one rewrite.
    let slack = if slow { 40 * len as u64 + 4000 } else { 200 };
    assert!(most < slack, "{most} bytes more than twice the live ones");
    let recorded = driver.written(LogFile::Log, from).len();
    let rewritten = driver.written(LogFile::Next, from).len();
    assert!(driver.engine.stats().rewrites > 3, "too few rewrites");
    // Records during a rewrite are written twice, and a shrinking state is written once more.
    assert!(rewritten <= 2 * recorded, "{rewritten} bytes rewritten for {recorded} recorded");
    driver.assert_settled();
}

#[test]
fn rewriting_has_a_constant_cost_for_each_recorded_byte() {
    for slow in [false, true] {
        check_churn(1, 10, slow);
        check_churn(30, 260, slow);
        check_churn(300, 20, slow);
    }
}

/// A state that only grows, or only shrinks, is not rewritten more often.
#[test]
fn growing_and_shrinking_need_no_extra_rewrites() {
    let mut driver = Driver::missing(&small()).without_ledger();
    driver.run();
    let from = Mark::default();
    let name = |number: usize| format!("{number:05}{}", "n".repeat(95));
    for number in 0..3000 {
        driver.join(&name(number), "10.20.30.40:7946");
        driver.advance(100 * MS);
    }
    assert!(driver.engine.stats().rewrites <= 2, "growing needs no rewrite");
    for number in 0..3000 {
        driver.remove(&name(number));
        driver.advance(100 * MS);
    }
    let recorded = driver.written(LogFile::Log, from).len();
    let rewritten = driver.written(LogFile::Next, from).len();
    assert!(rewritten <= recorded, "{rewritten} bytes rewritten for {recorded} recorded");
    assert!(driver.engine.stats().log_bytes <= MIN);
    driver.assert_settled();
}
