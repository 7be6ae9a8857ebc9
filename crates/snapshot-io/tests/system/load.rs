//! Many threads, many events, and a slow disk.

use snapshot_io::sim::SimStorage;
use snapshot_io::{Event, LamportTime, Options, Snapshotter};
use snapshot_model::Model;

use crate::common::gate::Gate;
use crate::common::{ADDR, DEADLINE, join, member, model_of, read_at, while_compacting};
use crate::{LEVELS, place};

#[test]
fn threads_record_while_the_file_is_rewritten() {
    const THREADS: u64 = 6;
    const EVENTS: u64 = 3000;
    for durability in LEVELS {
        let (_dir, path) = place();
        let options = Options::new().durability(durability).min_compact_size(16 * 1024);
        let (log, _) = options.open(&path).unwrap();
        let nodes = while_compacting(&log, THREADS, |log, thread| record_many(log, thread, EVENTS));
        let alive = nodes.into_iter().flatten().collect();
        let expected = Model { alive, event_clock: THREADS * EVENTS, ..Model::default() };
        assert_eq!(log.with_state(model_of), expected, "{durability:?}");
        assert!(log.stats().rewrites > 2);
        log.close().wait(DEADLINE).unwrap();
        assert_eq!(read_at(&path), expected, "{durability:?}");
    }
}

/// Records joins, moves and leaves of a thread's own nodes. Returns the nodes that are alive in the end.
fn record_many(log: &Snapshotter, thread: u64, events: u64) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut alive = std::collections::BTreeMap::new();
    for number in 0..events {
        let name = format!("node-{thread}-{}", number % 97);
        let addr = format!("10.0.{thread}.1:{}", 1 + number);
        if number % 5 == 4 {
            log.record(Event::MemberLeave(member(&name, ADDR)));
            alive.remove(&name);
        } else {
            log.record(Event::MemberUpdate(member(&name, &addr)));
            alive.insert(name, addr);
        }
        log.record(Event::User(LamportTime(thread * events + number + 1)));
        if number % 500 == 0 {
            log.sync().wait(DEADLINE).unwrap();
        }
    }
    alive.into_iter().map(|(name, addr)| (name.into_bytes(), addr.into_bytes())).collect()
}

#[test]
fn recording_continues_if_the_disk_stops_during_a_rewrite() {
    test_support::watch();
    // The disk stops before each call of a rewrite in turn, while the write buffer overflows.
    for calls in 0..7 {
        let (storage, gate) = (SimStorage::new(), Gate::default());
        let options = Options::new().storage(gate.before(storage.clone())).max_pending(20_000);
        let (log, _) = options.open("/snapshot").unwrap();
        for number in 0..500 {
            log.record(join(&format!("old-{number}")));
        }
        log.sync().wait(DEADLINE).unwrap();
        gate.shut();
        drop(log.compact());
        for _ in 0..calls {
            gate.wait_for_caller();
            gate.let_one_through();
            log.record(Event::MemberLeave(member(&format!("old-{calls}"), ADDR)));
        }
        gate.wait_for_caller();
        for number in 0..3000 {
            log.record(join(&format!("new-{number}")));
            assert!(log.stats().pending_bytes <= 20_000);
        }
        let killed = snapshot_model::replay(
            &storage.process_crash().contents("/snapshot").unwrap(),
            &snapshot_model::Rules::hardened(false),
        );
        assert!(killed.alive.len() >= 499, "after {calls} calls: {}", killed.alive.len());
        gate.open();
        log.sync().wait(DEADLINE).unwrap();
        let expected = log.with_state(model_of);
        assert_eq!(expected.alive.len(), 3500 - usize::from(calls > 0));
        log.close().wait(DEADLINE).unwrap();
        let found = crate::common::read(&storage.contents("/snapshot").unwrap());
        assert_eq!(found, expected, "after {calls} calls");
    }
}
