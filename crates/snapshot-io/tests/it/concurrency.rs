//! Runs many threads on one snapshot: no acknowledged event is lost, and in the end file and memory agree.
//!
//! Whenever an event is reported as durable, a power failure is simulated at that moment, while the other threads
//! continue.

use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use snapshot_io::sim::{At, Call, EXHAUSTIVE, Fault, SimStorage, errno};
use snapshot_io::{Durability, Event, LamportTime, Options, Snapshotter};
use snapshot_model::{Model, Rules};

use crate::common::{
    ADDR, DEADLINE, RENAME_NOT_FOUND, join, member, model_of, read, while_compacting,
};

const PATH: &str = "/snapshot";
const THREADS: u64 = 6;
const ROUNDS: u64 = 120;

const LEVELS: [Durability; 3] =
    [Durability::Always, Durability::Interval(Duration::from_millis(5)), Durability::Os];

/// Returns what the oracle finds after the worst power failure at this moment, or after the process was killed if the
/// durability level promises no more.
fn survives(storage: &SimStorage, durability: Durability) -> Model {
    if durability == Durability::Os {
        return read(&storage.process_crash().contents(PATH).unwrap());
    }
    let frozen = storage.process_crash();
    let skip = usize::from(frozen.unsynced() > EXHAUSTIVE);
    let worst = frozen.crash_images(0, 2).nth(skip).unwrap();
    snapshot_model::replay(&worst.storage.contents(PATH).unwrap(), &Rules::hardened(true))
}

#[test]
fn acknowledged_events_survive() {
    test_support::watch();
    for durability in LEVELS {
        let storage = SimStorage::new();
        let options = Options::new().storage(storage.clone()).durability(durability);
        let (log, _) = options.min_compact_size(4096).max_pending(20_000).open(PATH).unwrap();
        let told = AtomicU64::new(0);
        while_compacting(&log, THREADS, |log, thread| {
            record_and_wait(log, &storage, durability, thread, &told);
        });
        let expected = Model {
            alive: (0..THREADS).map(|thread| node(thread, ROUNDS)).collect(),
            event_clock: THREADS * ROUNDS,
            ..Model::default()
        };
        assert_eq!(log.with_state(model_of), expected);
        let rewrites = log.stats().rewrites;
        drop(log);
        assert_eq!(read(&storage.contents(PATH).unwrap()), expected, "{durability:?}");
        assert_eq!(storage.open_files(), 0);
        println!(
            "proof: concurrency test=told level={} threads={THREADS} promises={} rewrites={rewrites}",
            format!("{durability:?}").split('(').next().unwrap(),
            told.load(Ordering::SeqCst)
        );
    }
}

fn node(thread: u64, round: u64) -> (Vec<u8>, Vec<u8>) {
    (format!("node-{thread}").into_bytes(), format!("10.0.0.1:{round}").into_bytes())
}

fn record_and_wait(
    log: &Snapshotter,
    storage: &SimStorage,
    durability: Durability,
    thread: u64,
    told: &AtomicU64,
) {
    for round in 1..=ROUNDS {
        let (name, addr) = node(thread, round);
        let (name, addr) = (String::from_utf8(name).unwrap(), String::from_utf8(addr).unwrap());
        log.record(Event::MemberUpdate(member(&name, &addr)));
        log.record(Event::User(LamportTime(thread * ROUNDS + round)));
        // An event that changes nothing has the position of all events before it.
        let position = log.record(Event::MemberUpdate(member(&name, &addr)));
        if round % 4 == thread % 4 {
            // This request is dropped without waiting.
            drop(log.sync());
        }
        if round % 3 == 0 {
            log.durable(position).wait(DEADLINE).unwrap();
            let found = survives(storage, durability);
            assert_eq!(found.alive.get(name.as_bytes()).unwrap(), addr.as_bytes(), "{name}");
            assert!(found.event_clock >= thread * ROUNDS + round);
            told.fetch_add(1, Ordering::SeqCst);
        }
    }
}

#[test]
fn nothing_follows_a_concurrent_leave() {
    test_support::watch();
    for round in 0..20 {
        let storage = SimStorage::new();
        let options = Options::new().storage(storage.clone()).rejoin_after_leave(round % 2 == 0);
        let (log, _) = options.min_compact_size(1024).open(PATH).unwrap();
        thread::scope(|scope| {
            for thread in 0..THREADS {
                let log = log.clone();
                scope.spawn(move || {
                    for number in 0..200 {
                        log.record(join(&format!("node-{thread}-{number}")));
                        log.record(Event::Clock(LamportTime(thread * 200 + number)));
                        if number % 50 == 0 {
                            drop(log.compact());
                        }
                    }
                });
            }
            let before = log.record(join("before"));
            log.leave().wait(DEADLINE).unwrap();
            let frozen = storage.process_crash();
            let skip = usize::from(frozen.unsynced() > EXHAUSTIVE);
            let worst = frozen.crash_images(0, 2).nth(skip).unwrap();
            let file = worst.storage.contents(PATH).unwrap();
            let both = [false, true].map(|it| snapshot_model::replay(&file, &Rules::hardened(it)));
            assert!(both[0].alive.is_empty(), "no nodes are left after a leave");
            // For an agent that does not rejoin, a rewrite after the leave contains no nodes.
            let rejoins = round % 2 == 0;
            assert!(!rejoins || both[1].alive.contains_key(&b"before"[..]), "what came before");
            log.durable(before).wait(DEADLINE).unwrap();
        });
        let expected = log.with_state(model_of);
        log.close().wait(DEADLINE).unwrap();
        let rules = Rules::hardened(round % 2 == 0);
        let found = snapshot_model::replay(&storage.contents(PATH).unwrap(), &rules);
        assert_eq!(found, expected, "round {round}");
    }
}

/// Acts as a host that waits for everything. Returns the number of storage calls.
fn host(storage: &SimStorage) -> u64 {
    let options = Options::new().storage(storage.clone()).durability(Durability::Always);
    let (log, _) = options.open(PATH).unwrap();
    for round in 0..4 {
        let name = format!("node-{round}");
        let position = log.record(join(&name));
        match log.durable(position).wait(DEADLINE) {
            Ok(()) => {
                let found = survives(storage, Durability::Always);
                assert!(found.alive.contains_key(name.as_bytes()), "{name} was said to be durable");
            }
            Err(error) => assert!(!error.is_timeout(), "no answer: {error}"),
        }
        if round == 1 {
            let ended = log.compact().wait(DEADLINE);
            assert!(!ended.is_err_and(|error| error.is_timeout()), "no answer");
        }
    }
    let calls = storage.calls();
    storage.clear_faults();
    // The disk works again, and a new request shortens the back-off. An operation in progress may still have failed.
    let ends = [log.sync(), log.sync()].map(|promise| promise.wait(DEADLINE));
    assert!(ends[1].is_ok() || log.sync().wait(DEADLINE).is_ok(), "{ends:?}");
    log.record(Event::MemberLeave(member("node-0", ADDR)));
    let expected = log.with_state(model_of);
    log.close().wait(DEADLINE).unwrap();
    assert_eq!(read(&storage.contents(PATH).unwrap()), expected);
    assert_eq!(storage.open_files(), 0);
    calls
}

#[test]
fn each_call_of_the_writer_thread_may_fail() {
    let (mut cases, storage) = (Vec::new(), SimStorage::new());
    let calls = host(&storage);
    // The creation ends with the first sync of the directory.
    let journal = storage.journal();
    let created = journal.entries().iter().find(|entry| entry.call == Call::SyncDir).unwrap();
    for number in created.number + 1..=calls {
        for error in [errno::EIO, errno::ENOSPC, errno::EBUSY] {
            for fault in [Fault::error(error), Fault::error(error).lasting()] {
                cases.push((At::Number(number), fault));
            }
        }
    }
    // The first rename is that of the creation.
    for nth in 2..=journal.count(Call::Rename) as u64 {
        for fault in RENAME_NOT_FOUND {
            cases.extend([fault, fault.lasting()].map(|fault| (At::Nth(Call::Rename, nth), fault)));
        }
    }
    let injected = cases.len();
    // With a lasting fault, a host spends seconds waiting for the next attempt.
    test_support::in_parallel(cases, 32, |(at, fault)| {
        let storage = SimStorage::new();
        storage.fail(at, fault);
        host(&storage);
    });
    println!("proof: concurrency test=failing-calls calls={calls} injected={injected}");
}
