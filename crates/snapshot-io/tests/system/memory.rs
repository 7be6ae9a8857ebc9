//! The memory of a burst of events on a disk that does not answer.

use std::thread;
use std::time::Duration;

use snapshot_io::tools::OsStorage;
use snapshot_io::{Cause, Event, LamportTime, Options, Snapshotter};

use crate::common::gate::Gate;
use crate::common::{ADDR, DEADLINE, child, join, member};
use crate::place;

const BURST: usize = 1 << 20;

/// Minimum time during which the disk does not answer.
const BLOCKED: Duration = Duration::from_secs(5);

#[test]
fn a_million_events_never_block_and_use_little_memory() {
    const TEST: &str = "memory::a_million_events_never_block_and_use_little_memory";
    test_support::watch();
    match child::given().as_deref() {
        Some("in memory") => return report_growth(|| burst(&Snapshotter::in_memory(), BURST)),
        Some("on a stuck disk") => return report_growth(burst_on_a_stuck_disk),
        _ => {}
    }
    let growth = |what: &str| {
        let said = child::passed(&child::command(TEST, what).output().unwrap());
        let number = said.lines().find_map(|line| line.split("grown by ").nth(1)).unwrap();
        number.parse::<u64>().unwrap()
    };
    let (stuck, alone) = thread::scope(|scope| {
        // The memory of the state alone, after the same events.
        let alone = scope.spawn(|| growth("in memory"));
        (growth("on a stuck disk"), alone.join().unwrap())
    });
    let pending = snapshot_io::Policy::default().max_pending as u64;
    println!("{alone} bytes for the state alone, {stuck} on a stuck disk");
    // The last term is the memory that any process needs to read, write and wait.
    assert!(
        stuck <= alone + 2 * pending + (4 << 20),
        "{stuck} bytes; the state alone takes {alone}"
    );
}

fn report_growth(run: impl FnOnce()) {
    let before = child::peak_memory();
    run();
    println!("grown by {}", child::peak_memory() - before);
}

fn burst(log: &Snapshotter, events: usize) {
    for number in 0..events {
        log.record(join(&format!("node-{number}")));
        if number % 10_000 == 0 {
            assert!(log.stats().pending_bytes <= 8 << 20);
        }
    }
    assert!(log.stats().records >= events as u64);
}

fn burst_on_a_stuck_disk() {
    let ((_dir, path), gate) = (place(), Gate::default());
    let (log, _) = Options::new().storage(gate.before(OsStorage)).open(&path).unwrap();
    gate.shut();
    log.record(Event::User(LamportTime(1)));
    drop(log.sync());
    gate.wait_for_caller();
    // Waits with a time limit end by themselves; the others last until the disk answers.
    let waiting = {
        let log = log.clone();
        thread::spawn(move || log.sync().wait(BLOCKED))
    };
    // If a call waited for the disk, it would never return.
    burst(&log, BURST);
    assert_eq!(log.health().stale, Some(Cause::Overflow));
    let error = waiting.join().unwrap().expect_err("the disk has not answered");
    assert!(error.is_timeout(), "{error}");
    gate.open();
    log.sync().wait(DEADLINE).unwrap();
    assert!(log.health().is_good());
    log.close().wait(DEADLINE).unwrap();
    let (log, recovery) = Options::new().open(&path).unwrap();
    assert_eq!((recovery.alive, recovery.report.findings_total), (BURST, 0));
    let all_there = log.with_state(|state| {
        (0..BURST).step_by(997).all(|number| {
            let name = format!("node-{number}");
            let name = member(&name, ADDR).name();
            state.addr_of(name).is_some()
        })
    });
    assert!(all_there);
}
