//! When records are written and synced.

use std::time::Duration;

use crate::common::disk::Call::{self, Check, SyncLog, WriteLog};
use crate::common::driver::{Driver, Mark, lines};
use crate::common::policy;
use snapshot_engine::{
    Durability, Event, Identity, Instant, LamportTime, LogFile, Policy, Position,
};

const MS: Duration = Duration::from_millis(1);
const PIECE: usize = 64 * 1024;
/// Length of the longest seal, and of the shortest record in these tests.
const SEAL: usize = snapshot_format::MAX_SEAL_LINE;
const RECORD: usize = "alive: 10 1.1.1.1:1\n".len();

fn at(durability: Durability) -> Policy {
    policy(|policy| policy.durability = durability)
}

fn interval(ms: u32) -> Policy {
    at(Durability::Interval(ms * MS))
}

/// Returns a log that is completely durable, so that every call is for new records.
fn fresh(policy: &Policy) -> Driver {
    let mut driver = Driver::new(policy);
    driver.engine.request_sync();
    assert_eq!(driver.run(), [SyncLog]);
    driver
}

#[test]
fn a_record_is_written_at_once_or_at_the_end_of_the_pause() {
    for ms in [0, 1, 500, 3000] {
        let mut policy = at(Durability::Os);
        policy.flush_interval = ms * MS;
        policy.check_interval = Duration::ZERO;
        let mut driver = fresh(&policy);
        driver.join("a", "1.1.1.1:1");
        assert_eq!(driver.run(), [Check, WriteLog], "{ms} ms");
        driver.join("b", "1.1.1.1:1");
        if ms > 0 {
            assert_eq!(driver.advance((ms - 1) * MS), [], "{ms} ms");
            driver.join("c", "1.1.1.1:1");
            driver.wait(MS);
        }
        assert_eq!(driver.run(), [Check, WriteLog], "{ms} ms");
        assert_eq!(driver.engine.progress().written, driver.engine.progress().accepted);
        driver.wait(ms * MS);
        driver.join("d", "1.1.1.1:1");
        assert_eq!(driver.run(), [Check, WriteLog], "{ms} ms");
        assert_eq!(driver.engine.poll_timeout(), None, "nothing more will happen by itself");
    }
}

#[test]
fn an_empty_file_gets_its_header_first() {
    let mut policy = at(Durability::Os);
    policy.identity = Identity::new(Some(b"east"), Some(b"web 1")).unwrap();
    let mut driver = Driver::open(&policy, b"");
    assert_eq!(driver.run(), []);
    driver.join("a", "1.1.1.1:1");
    assert_eq!(driver.advance(500 * MS), [Check, WriteLog, Check, WriteLog]);
    let header = "#@format: 1\n#@cluster: east\n#@node: web 1";
    assert_eq!(lines(&driver.writes[0].1), header, "a batch of its own");
    assert_eq!(lines(&driver.writes[1].1), "alive: a 1.1.1.1:1");
    driver.join("b", "1.1.1.1:1");
    driver.advance(500 * MS);
    driver.assert_settled();
    assert_eq!(
        lines(driver.disk.at_path().unwrap()),
        format!("{header}\nalive: a 1.1.1.1:1\nalive: b 1.1.1.1:1")
    );
    // Without an identity, the header has only the format.
    let mut driver = Driver::open(&at(Durability::Os), b"");
    driver.record(Event::Leave);
    driver.assert_settled();
    assert_eq!(lines(driver.disk.at_path().unwrap()), "#@format: 1\nleave");
}

#[test]
fn an_idle_log_is_only_checked() {
    let hour = Duration::from_secs(3600);
    for (policy, syncs) in
        [(at(Durability::Os), 0), (interval(5000), 1), (at(Durability::Always), 1)]
    {
        let mut driver = Driver::new(&policy);
        let calls = driver.advance(hour);
        assert_eq!(calls.iter().filter(|call| **call == SyncLog).count(), syncs, "{policy:?}");
        let checks = calls.iter().filter(|call| **call == Check).count();
        assert_eq!((checks, calls.len()), (720, 720 + syncs), "one each 5 s");
    }
    // An interval of zero means no regular checks, not an infinite loop.
    let mut never = at(Durability::Os);
    never.check_interval = Duration::ZERO;
    let mut driver = Driver::new(&never);
    assert_eq!(driver.advance(hour), []);
    driver.join("a", "1.1.1.1:1");
    assert_eq!(driver.advance(hour), [Check, WriteLog]);
}

/// Returns the length of the write buffer.
fn waiting_bytes(driver: &mut Driver) -> usize {
    usize::try_from(driver.engine.stats().pending_bytes).unwrap()
}

/// Records lines of about `len` bytes until a piece is full, and returns their number.
fn fill_a_piece(driver: &mut Driver, len: usize) -> usize {
    let name = "n".repeat(len - "alive: 12345 1.1.1.1:1\n".len());
    let mut records = 0;
    while waiting_bytes(driver) + len + SEAL <= PIECE {
        driver.join(&format!("{name}{records:05}"), "1.1.1.1:1");
        records += 1;
    }
    records
}

#[test]
fn a_full_piece_is_written_at_once() {
    for len in [40, 1000, 16 * 1024] {
        let mut driver = fresh(&at(Durability::Os)).without_ledger();
        driver.begin_pause();
        let records = fill_a_piece(&mut driver, len);
        assert_eq!(driver.run(), [], "{records} of {len} bytes fit");
        driver.join(&"x".repeat(len), "1.1.1.1:1");
        assert_eq!(driver.run(), [Check, WriteLog], "a record more does not");
        assert_eq!(lines(&driver.writes[0].1).lines().count(), records);
        assert!(driver.engine.progress().written < driver.engine.progress().accepted);
        assert_eq!(driver.advance(500 * MS), [Check, WriteLog], "the rest has time");
        driver.assert_settled();
    }
    // Ten pieces are ten writes, each after its own comparison.
    let mut driver = fresh(&at(Durability::Os)).without_ledger();
    for number in 0..10 * PIECE / 64 {
        driver.join(&format!("{number:044}"), "1.1.1.1:1");
    }
    let calls = driver.run();
    assert_eq!(calls.len(), 2 * (calls.len() / 2));
    assert!(calls.chunks(2).all(|pair| pair == [Check, WriteLog]) && calls.len() >= 18);
    driver.assert_settled();
}

#[test]
fn records_before_a_write_share_it_and_its_sync() {
    let mut driver = fresh(&at(Durability::Always));
    driver.run();
    let from = driver.mark();
    for round in 0..10 {
        driver.join(&format!("a{round}"), "1.1.1.1:1");
        assert_eq!(driver.begin(), Some(Check));
        driver.join(&format!("b{round}"), "1.1.1.1:1");
        driver.end();
        let last = driver.join(&format!("c{round}"), "1.1.1.1:1");
        // The path is compared again for the newer records.
        let calls = [Check, WriteLog, SyncLog].map(Some);
        assert_eq!([driver.step(), driver.step(), driver.step()], calls);
        assert_eq!(driver.engine.progress().durable, last);
    }
    assert_eq!(driver.count(SyncLog, from), 10);
    driver.assert_settled();
}

#[test]
fn records_during_a_flush_wait_for_the_next_one() {
    let mut driver = fresh(&at(Durability::Os));
    driver.run();
    driver.join("a", "1.1.1.1:1");
    driver.wait(500 * MS);
    for name in ["b", "c"] {
        assert_eq!(driver.begin(), Some(Check));
        driver.join(name, "1.1.1.1:1");
        driver.end();
    }
    // The last record came after the batch was sealed. Otherwise a steady load would cause many small batches.
    assert_eq!(driver.run(), [WriteLog]);
    assert_eq!(driver.advance(500 * MS), [Check, WriteLog]);
}

#[test]
fn a_leave_is_written_in_one_batch_and_synced_at_once() {
    for durability in [Durability::Os, Durability::Interval(60_000 * MS), Durability::Always] {
        // The buffer is empty, or has this much room left.
        for room in (0..150).step_by(7).chain([PIECE]) {
            let mut driver = fresh(&at(durability)).without_ledger();
            driver.record(Event::Clock(LamportTime(1 << 40)));
            driver.run();
            fill_but_for(&mut driver, room);
            let position = driver.record(Event::Leave);
            let calls = driver.run();
            assert_eq!(calls.last(), Some(&SyncLog), "{durability:?}, room for {room}");
            let last = &driver.writes.last().unwrap().1;
            let text = lines(last);
            assert!(
                text.ends_with(&format!("leave\nclock: {}", (1_u64 << 40) - 1)),
                "{durability:?}, room for {room}: {}",
                &text[text.len().saturating_sub(100)..]
            );
            let progress = driver.engine.progress();
            assert_eq!((progress.durable, progress.accepted), (position, position));
            driver.assert_settled();
        }
    }
}

/// Records until the open piece has room for only this many bytes and a seal.
fn fill_but_for(driver: &mut Driver, room: usize) {
    let goal = (PIECE - SEAL).saturating_sub(room);
    for number in 10.. {
        let more = goal.saturating_sub(waiting_bytes(driver));
        if more < RECORD {
            break;
        }
        // Leave enough room for one more record at the end.
        let len = if more < 2 * 16_000 { more / 2 } else { 16_000 };
        let len = if more < 2 * RECORD { more } else { len };
        driver.join(&format!("{number}{}", "n".repeat(len - RECORD)), "1.1.1.1:1");
    }
    let waiting = waiting_bytes(driver);
    assert!(room == PIECE || (goal - RECORD..=goal).contains(&waiting), "{waiting} of {goal}");
}

/// Checks the calls for two records at 0 and 300 ms and a pause of 500 ms, by their time in milliseconds.
fn check_level(policy: &Policy, expect: &[(u32, &[Call])]) {
    let mut policy = policy.clone();
    policy.check_interval = Duration::ZERO;
    policy.flush_interval = 500 * MS;
    let mut driver = fresh(&policy);
    let mut found = Vec::new();
    for step in 0..200 {
        match step {
            0 => _ = driver.join("a", "1.1.1.1:1"),
            3 => _ = driver.join("b", "1.1.1.1:1"),
            _ => {}
        }
        let calls = driver.run();
        if !calls.is_empty() {
            found.push((step * 100, calls));
        }
        assert_eq!(driver.advance(99 * MS), [], "at {step}");
        driver.wait(MS);
    }
    let found: Vec<_> = found.iter().map(|(ms, calls)| (*ms, &calls[..])).collect();
    assert_eq!(found, expect, "{policy:?}");
}

#[test]
fn each_durability_level_syncs_on_time() {
    let both: &[Call] = &[Check, WriteLog, SyncLog];
    let write: &[Call] = &[Check, WriteLog];
    let sync: &[Call] = &[SyncLog];
    check_level(&at(Durability::Os), &[(0, write), (500, write)]);
    check_level(&at(Durability::Always), &[(0, both), (300, both)]);
    // The interval starts with the record: one from 0 ms is durable at 5000 ms.
    check_level(&interval(5000), &[(0, write), (500, write), (5000, sync)]);
    check_level(&interval(500), &[(0, write), (500, both)]);
    check_level(&interval(200), &[(0, write), (200, sync), (500, both)]);
    check_level(&interval(0), &[(0, both), (300, both)]);
}

#[test]
fn records_older_than_the_interval_are_durable() {
    for (ms, every) in [(100, 70), (100, 7), (500, 130), (700, 499), (5000, 70), (5000, 1700)] {
        let mut driver = fresh(&interval(ms));
        let mut waiting: Vec<(u32, Position)> = Vec::new();
        for number in 0..(5 * ms).div_ceil(every).min(300) {
            let now = number * every;
            let durable = driver.engine.progress().durable;
            waiting.retain(|(_, position)| *position > durable);
            for (recorded, position) in &waiting {
                assert!(now <= recorded + ms, "{position:?} of {recorded} at {now}, {durable:?}");
            }
            waiting.push((now, driver.join("a", &format!("1.1.1.1:{}", number + 1))));
            driver.advance(every * MS);
        }
    }
}

#[test]
fn a_requested_sync_happens_at_once_and_only_once() {
    for durability in [Durability::Os, Durability::Interval(5000 * MS), Durability::Always] {
        let mut driver = fresh(&at(durability));
        driver.engine.request_sync();
        assert_eq!(driver.run(), [], "all is durable");
        let position = driver.join("a", "1.1.1.1:1");
        assert_eq!(driver.engine.request_sync(), position);
        assert_eq!(driver.run(), [Check, WriteLog, SyncLog], "{durability:?}");
        assert_eq!(driver.engine.progress().durable, position);
        // Records that are already written need only a sync.
        if durability != Durability::Always {
            driver.join("b", "1.1.1.1:1");
            driver.advance(500 * MS);
            driver.engine.request_sync();
            assert_eq!(driver.run(), [SyncLog], "{durability:?}");
        }
        driver.assert_settled();
    }
}

#[test]
fn a_requested_write_happens_at_once_and_leaves_the_schedule_as_it_is() {
    let mut driver = fresh(&Policy::default());
    driver.engine.request_write();
    assert_eq!(driver.run(), [], "all is written");
    driver.join("a", "1.1.1.1:1");
    driver.engine.request_write();
    let position = driver.join("b", "1.1.1.1:1");
    assert_eq!(driver.engine.request_write(), position);
    assert_eq!(driver.engine.poll_timeout(), Some(Instant::default()));
    assert_eq!(driver.run(), [Check, WriteLog], "both share it, and nothing is synced");
    assert_eq!(driver.engine.progress().written, position);
    // A record that no caller waits for has its pause, and the sync its interval.
    driver.join("c", "1.1.1.1:1");
    assert_eq!(driver.advance(9 * MS), []);
    assert_eq!(driver.advance(MS), [Check, WriteLog]);
    assert_eq!(driver.advance(4989 * MS), []);
    assert_eq!(driver.advance(MS), [SyncLog]);
}

#[test]
fn waiters_share_a_write_and_a_sync() {
    for durability in [Durability::Os, Durability::Interval(5000 * MS), Durability::Always] {
        for busy in [WriteLog, SyncLog] {
            let mut driver = fresh(&at(durability));
            driver.join("first", "1.1.1.1:1");
            driver.engine.request_sync();
            driver.run_to(busy);
            for number in 0..100 {
                driver.join(&number.to_string(), "1.1.1.1:1");
                driver.engine.request_sync();
            }
            let from = driver.mark();
            driver.end();
            driver.run();
            let count = |call| driver.count(call, from);
            let own = usize::from(busy == WriteLog);
            assert_eq!((count(WriteLog), count(SyncLog)), (1, 1 + own), "{durability:?} {busy:?}");
            driver.assert_settled();
        }
    }
}

#[test]
fn a_slow_sync_delays_the_next_write_beyond_the_flush_interval() {
    let mut driver = Driver::new(&Policy::default());
    driver.join("a", "1.1.1.1:1");
    driver.engine.request_sync();
    driver.run_to(SyncLog);
    driver.join("b", "2.2.2.2:2");
    driver.wait(Duration::from_secs(2));
    assert_eq!((driver.engine.poll_effect(driver.now), driver.reopened().len()), (None, 1));
    driver.end();
    driver.run();
    assert_eq!(driver.reopened().len(), 2);
}

#[test]
fn later_requests_do_not_postpone_a_sync() {
    for durability in [Durability::Os, Durability::Interval(3_600_000 * MS), Durability::Always] {
        let mut driver = fresh(&at(durability));
        let first = driver.join("first", "1.1.1.1:1");
        driver.engine.request_sync();
        // Another sync is requested during each call.
        for number in 0..12 {
            driver.begin().expect("a sync is always requested");
            driver.join(&number.to_string(), "1.1.1.1:1");
            driver.engine.request_sync();
            driver.end();
        }
        assert!(driver.engine.progress().durable >= first, "{durability:?}: {:?}", driver.calls);
        driver.assert_settled();
    }
}

#[test]
fn without_a_disk_nothing_is_due() {
    let policy = Policy::default();
    let state = snapshot_engine::State::new(&policy, 7);
    let start = snapshot_engine::LogStart::Disabled;
    let mut driver = Driver::with(&policy, state, start, None);
    driver.join("a", "1.1.1.1:1");
    driver.engine.request_sync();
    driver.engine.request_rewrite();
    driver.record(Event::Leave);
    assert_eq!(driver.advance(Duration::from_secs(3600)), []);
    assert_eq!(driver.engine.poll_timeout(), None);
    assert_eq!(driver.engine.stats().pending_bytes, 0);
    assert_eq!(driver.written(LogFile::Log, Mark::default()), b"");
}
