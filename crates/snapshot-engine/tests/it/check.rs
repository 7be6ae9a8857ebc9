//! Comparing the path with the open log, and what follows if another program has changed it.

use std::time::Duration;

use crate::common::disk::Call::{Check, Create, Discard, Replace, SyncDir, SyncLog, WriteLog};
use crate::common::disk::Fault;
use crate::common::driver::{Driver, Mark, lines};
use crate::common::policy;
use snapshot_engine::Outcome::{self, Done, Failed, Gone};
use snapshot_engine::{Cause, Durability, LogFile, Policy};

const MS: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

fn quiet() -> Policy {
    policy(|policy| policy.durability = Durability::Os)
}

#[test]
fn a_log_is_checked_before_each_write_and_every_5_seconds() {
    let mut driver = Driver::new(&quiet());
    assert_eq!(driver.advance(4999 * MS), []);
    assert_eq!(driver.advance(MS), [Check]);
    assert_eq!(driver.advance(10 * SECOND), [Check, Check]);
    // An earlier comparison is not valid for this write.
    driver.join("a", "1.1.1.1:1");
    assert_eq!(driver.advance(500 * MS), [Check, WriteLog]);
    driver.join("b", "1.1.1.1:1");
    driver.engine.request_sync();
    assert_eq!(driver.run(), [Check, WriteLog, SyncLog]);
    driver.join("c", "1.1.1.1:1");
    driver.engine.request_sync();
    assert_eq!(driver.run(), [Check, WriteLog, SyncLog]);
    // The five seconds count from the last comparison.
    assert_eq!(driver.advance(4999 * MS), []);
    assert_eq!(driver.advance(MS), [Check]);
}

#[test]
fn records_during_a_check_need_another_one() {
    let mut driver = Driver::new(&quiet());
    driver.join("a", "1.1.1.1:1");
    driver.engine.request_sync();
    driver.run_to(Check);
    // This caller may know that the file was removed since the comparison began.
    driver.join("b", "1.1.1.1:1");
    driver.engine.request_sync();
    driver.end();
    assert_eq!(driver.run(), [Check, WriteLog, SyncLog]);
}

/// A change of the file by another program.
type ForeignChange = fn(&mut Driver);

const FOREIGN_CHANGES: [(&str, ForeignChange); 5] = [
    ("appends", |driver| driver.disk.edit(|bytes| bytes.extend(b"alive: ghost 6.6.6.6:6\n"))),
    ("cuts", |driver| driver.disk.edit(|bytes| bytes.truncate(20))),
    ("empties", |driver| driver.disk.edit(Vec::clear)),
    ("replaces", |driver| {
        let copy = driver.disk.at_path().unwrap().to_vec();
        driver.disk.plant(Some(&copy));
    }),
    ("removes", |driver| driver.disk.plant(None)),
];

#[test]
fn a_log_is_rewritten_after_a_foreign_change() {
    for (what, change) in FOREIGN_CHANGES {
        for writes in [false, true] {
            let mut driver = Driver::new(&quiet());
            driver.join("a", "1.1.1.1:1");
            driver.assert_settled();
            driver.foreign = true;
            change(&mut driver);
            let from = driver.mark();
            if writes {
                driver.join("b", "1.1.1.1:1");
                driver.engine.request_sync();
            } else {
                driver.wait(5 * SECOND);
            }
            assert_eq!(driver.begin(), Some(Check), "{what}");
            driver.end();
            assert_eq!(driver.engine.health().stale, Some(Cause::ForeignWriter), "{what}");
            assert_eq!(driver.engine.stats().foreign_writes, 1, "{what}");
            assert_eq!(driver.engine.stats().failures, 0, "a comparison is no attempt");
            assert_eq!(driver.begin(), Some(Create), "{what}");
            driver.end();
            driver.run();
            assert_eq!(driver.written(LogFile::Log, from), b"", "{what}: nothing to that file");
            driver.assert_settled();
            assert!(driver.engine.health().is_good(), "{what}");
            assert!(!lines(driver.disk.at_path().unwrap()).contains("ghost"));
        }
    }
}

#[test]
fn a_sync_of_a_file_that_is_gone_makes_nothing_durable() {
    for sync in [SyncLog, SyncDir] {
        let mut driver = Driver::new(&quiet());
        driver.foreign = true;
        // From the third time on, only a request ends the back-off.
        for round in 1..=5 {
            let position = driver.join("a", &format!("h:{round}"));
            driver.engine.request_sync();
            if sync == SyncDir {
                driver.engine.request_rewrite();
            }
            driver.run_to(sync);
            driver.disk.plant(None);
            driver.disk.fail(sync, Fault { outcome: Gone, done: 1, lasting: false });
            driver.end();
            assert!(driver.engine.progress().durable < position, "{sync:?}");
            assert_eq!(driver.engine.health().stale, Some(Cause::ForeignWriter));
            let stats = driver.engine.stats();
            assert_eq!((stats.foreign_writes, stats.failures), (round, 0));
            driver.run();
            assert_eq!(driver.engine.progress().durable, position, "{sync:?}, round {round}");
            assert_eq!(driver.reopened().len(), 1);
        }
    }
}

#[test]
fn a_foreign_change_during_a_rewrite_is_noticed() {
    let mut driver = Driver::new(&quiet());
    driver.engine.request_rewrite();
    driver.run_to(Create);
    driver.join("a", "1.1.1.1:1");
    driver.engine.request_sync();
    driver.foreign = true;
    driver.disk.plant(Some(b"alive: ghost 6.6.6.6:6\n"));
    driver.end();
    driver.run();
    assert_eq!(driver.engine.stats().foreign_writes, 1);
    assert_eq!(driver.written(LogFile::Log, Mark::default()), b"");
    assert_eq!(driver.engine.stats().rewrites, 1, "the rewrite under way puts it right");
    driver.assert_settled();
}

/// Rewrites the log, with this result of the comparison that follows.
fn rewritten(policy: &Policy, answer: Outcome) -> Driver {
    let mut driver = Driver::new(policy);
    driver.engine.request_rewrite();
    if answer != Done {
        driver.fail(Check, answer);
    }
    let calls = driver.run();
    assert_eq!(calls[calls.len() - 2..], [SyncDir, Check], "at once, and not at the next write");
    driver
}

#[test]
fn a_difference_is_a_foreign_change_even_right_after_our_own_rename() {
    for (answer, changes) in [(Done, 0), (Failed, 0), (Gone, 1)] {
        let mut driver = rewritten(&quiet(), answer);
        assert_eq!(driver.engine.stats().foreign_writes, changes, "{answer:?}");
        driver.fail(Check, Gone);
        driver.advance(5 * SECOND);
        assert_eq!(driver.engine.stats().foreign_writes, changes + 1, "{answer:?}");
        assert!(driver.engine.health().is_good(), "{}", driver.engine.health());
        driver.assert_settled();
    }
}

#[test]
fn after_three_foreign_changes_within_a_minute_rewrites_back_off() {
    // Another program changes the file at each of these seconds. `expect` has the changes that are not repaired at once.
    let check = |seconds: &[u64], expect: &[u64]| {
        let mut driver = Driver::new(&quiet());
        driver.foreign = true;
        let mut late = Vec::new();
        for second in seconds {
            let now = driver.now.instant.0;
            driver.advance(Duration::from_secs(*second).checked_sub(now).unwrap());
            driver.disk.plant(None);
            // The next write finds the change.
            driver.join("a", &format!("h:{second}"));
            driver.advance(500 * MS);
            late.extend(driver.engine.health().stale.map(|_| *second));
            driver.advance(SECOND);
            assert!(driver.engine.health().is_good());
            assert_eq!(driver.reopened().len(), 1);
        }
        assert_eq!(late, expect, "{seconds:?}");
    };
    check(&[1, 3, 5, 7], &[5, 7]);
    check(&[1, 30, 61], &[61]);
    check(&[1, 30, 62], &[]);
    check(&[1, 30, 62, 80], &[80]);
    check(&[1, 100, 200, 300], &[]);
}

#[test]
fn a_requested_check_begins_after_the_request() {
    let mut driver = Driver::new(&quiet());
    driver.engine.request_check();
    driver.run_to(Check);
    let wanted = driver.engine.request_check();
    driver.end();
    assert!(driver.engine.checks() < wanted);
    assert_eq!((driver.run(), driver.engine.checks()), (vec![Check], wanted));
    // It also serves the write that is due.
    driver.join("a", "1.1.1.1:1");
    driver.engine.request_sync();
    driver.engine.request_check();
    assert_eq!(driver.run(), [Check, WriteLog, SyncLog]);
}

#[test]
fn a_failed_check_has_no_effect() {
    let mut driver = Driver::new(&quiet());
    driver.fail_always(Check, Failed);
    for number in 0..20 {
        driver.join("a", &format!("h:{}", number + 1));
        driver.advance(7 * SECOND);
    }
    assert!(driver.engine.health().is_good());
    assert_eq!((driver.engine.stats().failures, driver.engine.stats().rewrites), (0, 0));
    driver.assert_settled();
}

/// Fails a rename over a good log, with records before and during it.
fn rename_failed(done: usize, outcome: Outcome) -> Driver {
    let mut driver = Driver::new(&quiet());
    driver.begin_pause();
    driver.engine.request_rewrite();
    driver.join("a", "1.1.1.1:1");
    driver.run_to(Replace);
    driver.disk.fail(Replace, Fault { outcome, done, lasting: false });
    driver.join("b", "1.1.1.1:1");
    driver.end();
    driver
}

#[test]
fn a_failed_rename_is_followed_by_a_check() {
    // The rename had no effect, and the log is good.
    let mut driver = rename_failed(0, Failed);
    assert_eq!(driver.run(), [Discard, Check, WriteLog]);
    assert_eq!(driver.engine.health().stale, None);
    driver.advance(500 * MS);
    assert_eq!(driver.reopened().len(), 2);
    driver.assert_settled();
    // The rename took effect, and the open log has no name.
    let mut driver = rename_failed(1, Failed);
    let calls = driver.run();
    assert_eq!(calls, [Discard, Check]);
    assert!(driver.engine.health().stale.is_some());
    driver.advance(SECOND);
    driver.assert_settled();
    // The comparison fails, too, so the log is given up.
    for done in [0, 1] {
        let mut driver = rename_failed(done, Failed);
        driver.fail(Check, Failed);
        assert_eq!(driver.run(), [Discard, Check]);
        assert_eq!(driver.engine.health().stale, Some(Cause::InDoubt));
        driver.advance(SECOND);
        driver.assert_settled();
        // The next rewrite ends the doubt. A failed comparison is harmless again.
        driver.fail(Check, Failed);
        driver.advance(5 * SECOND);
        assert_eq!(driver.engine.health().stale, None);
    }
}

#[test]
fn the_next_rewrite_ends_the_doubt_of_a_failed_rename() {
    let mut driver = Driver::new(&quiet());
    driver.engine.request_rewrite();
    driver.run_to(Replace);
    driver.fail(Replace, Failed);
    driver.end();
    // Another rewrite completes before the path is compared.
    driver.engine.request_rewrite();
    assert_eq!((driver.step(), driver.step()), (Some(Discard), Some(Create)));
    driver.fail_always(Check, Failed);
    driver.advance(20 * SECOND);
    assert_eq!(driver.engine.stats().rewrites, 1, "{:?}", driver.calls);
    assert_eq!(driver.engine.health().stale, None);
    driver.assert_settled();
}

#[test]
fn a_close_does_not_wait_for_the_back_off_if_its_check_leaves_the_log_in_doubt() {
    let mut driver = rename_failed(0, Failed);
    driver.fail(Check, Failed);
    driver.engine.handle_close();
    driver.engine.request_check();
    driver.run();
    assert_eq!((driver.engine.health().stale, driver.engine.stats().rewrites), (None, 1));
}
