//! The clocks and the coordinate that a snapshotter shares with its host: where they start, and when they are stored.

use snapshot_io::sim::SimStorage;
use snapshot_io::{
    Coordinate, Dropped, Durable, Event, Identity, LamportTime, OnForeignCluster, Options,
    Position, Snapshotter, State,
};
use test_support::wait_until;

use crate::common::gate::Gate;
use crate::common::{DEADLINE, join, read};

const PATH: &str = "/snapshot";

fn open(disk: &SimStorage) -> Snapshotter {
    Options::new().storage(disk.clone()).open(PATH).unwrap().0
}

/// Returns what the next run finds if the process is killed now.
fn after_kill(disk: &SimStorage) -> State {
    let options = Options::new().rejoin_after_leave(true).storage(disk.process_crash());
    options.open(PATH).unwrap().0.with_state(State::clone)
}

fn coordinate(height: f64) -> Coordinate {
    Coordinate::new([0.25; 8], 1.5, 0.0, height).unwrap()
}

fn times(log: &Snapshotter) -> [u64; 3] {
    [log.member_clock(), log.event_clock(), log.query_clock()].map(|clock| clock.time().0)
}

#[test]
fn each_clock_is_past_the_times_of_the_file_and_of_this_run() {
    let disk = SimStorage::new();
    let log = open(&disk);
    assert_eq!(times(&log), [1, 1, 1]);
    log.record(Event::User(41.into()));
    log.record_all(&[Event::Query(7.into()), Event::Clock(20.into()), Event::User(3.into())]);
    assert_eq!(times(&log), [20, 42, 8]);
    drop(log);
    let file = disk.contents(PATH);
    // A start without any event writes nothing, and so does not creep ahead.
    for _ in 0..2 {
        assert_eq!(times(&open(&disk)), [20, 42, 8]);
        assert_eq!(disk.contents(PATH), file);
    }
}

#[test]
fn an_event_that_was_only_sent_is_not_old_after_a_restart() {
    let disk = SimStorage::new();
    open(&disk).event_clock().witness(LamportTime(41));
    assert!(!open(&disk).is_old_event(41));
}

#[test]
fn every_wait_covers_the_member_clock() {
    type Wait = fn(&Snapshotter, Position) -> Durable;
    let waits: [Wait; 3] = [Snapshotter::written, Snapshotter::durable, |log, _| log.sync()];
    for wait in waits {
        let disk = SimStorage::new();
        let log = open(&disk);
        for (time, event) in
            (555..).zip([join("a"), join("a"), Event::User(7.into()), Event::Leave])
        {
            let position = log.record(event);
            wait(&log, position).wait(DEADLINE).unwrap();
            // The event is stored already, and only the clock is new.
            log.member_clock().witness(LamportTime(time));
            wait(&log, position).wait(DEADLINE).unwrap();
            assert_eq!(read(&disk.contents(PATH).unwrap()).clock, time, "{event:?}");
        }
    }
}

#[test]
fn a_member_event_records_the_clock_even_if_it_changes_no_node() {
    let (disk, gate) = (SimStorage::new(), Gate::default());
    let (log, _) = Options::new().storage(gate.before(disk)).open(PATH).unwrap();
    // The writer is busy, so it does not look at the clock.
    gate.shut();
    log.record(join("a"));
    gate.wait_for_caller();
    log.member_clock().increment();
    log.record(join("a"));
    let records = log.stats().records;
    gate.open();
    assert_eq!(records, 2);
}

#[test]
fn the_clock_is_stored_while_nothing_happens() {
    let disk = SimStorage::new();
    // No other timer wakes the writer.
    let options = Options::new().check_interval(std::time::Duration::ZERO);
    let (log, _) = options.storage(disk.clone()).open(PATH).unwrap();
    let clock = log.member_clock();
    for time in [41, 42] {
        clock.witness(LamportTime(time));
        wait_until("the clock", || read(&disk.contents(PATH).unwrap()).clock == time);
    }
}

#[test]
fn a_clock_that_runs_away_is_not_stored_and_fails_no_wait() {
    let disk = SimStorage::new();
    let log = open(&disk);
    log.member_clock().witness(LamportTime(8));
    log.record(join("a"));
    log.member_clock().witness(LamportTime(u64::MAX));
    log.record(Event::User(LamportTime(u64::MAX)));
    log.durable(log.record(join("b"))).wait(DEADLINE).unwrap();
    assert_eq!((log.stats().refused, log.event_clock().time().0), (2, 1));
    assert_eq!(times(&open(&disk.process_crash())), [9, 1, 1]);
}

#[test]
fn each_ending_and_a_compaction_store_the_values_of_their_call() {
    type End = fn(&Snapshotter) -> Durable;
    let ends: [End; 4] = [
        |log| log.clone().close(),
        Snapshotter::leave,
        |log| log.durable(log.record_all(&[Event::Leave])),
        Snapshotter::compact,
    ];
    for end in ends {
        let (disk, gate) = (SimStorage::new(), Gate::default());
        let (log, _) = Options::new().storage(gate.before(disk.clone())).open(PATH).unwrap();
        // The call returns although the writer cannot answer.
        gate.shut();
        log.record(join("a"));
        gate.wait_for_caller();
        log.member_clock().witness(LamportTime(555));
        log.set_coordinate(coordinate(0.5));
        let ended = end(&log);
        gate.open();
        ended.wait(DEADLINE).unwrap();
        let state = after_kill(&disk);
        assert_eq!((state.clocks().clock.0, state.coordinate()), (555, Some(coordinate(0.5))));
    }
}

#[test]
fn a_compaction_for_the_size_stores_the_coordinate() {
    let disk = SimStorage::new();
    let (log, _) = Options::new().min_compact_size(1024).storage(disk.clone()).open(PATH).unwrap();
    log.set_coordinate(coordinate(0.5));
    for time in 1..500 {
        log.record(Event::User(LamportTime(time)));
    }
    // The timer would store it after a minute.
    assert!(test_support::holds_within(DEADLINE / 2, || after_kill(&disk).coordinate().is_some()));
}

#[test]
fn only_a_newer_coordinate_of_the_host_replaces_the_stored_one() {
    let disk = SimStorage::new();
    let stored = || after_kill(&disk).coordinate();
    open(&disk).set_coordinate(coordinate(0.5));
    let log = open(&disk);
    log.member_clock().increment();
    log.compact().wait(DEADLINE).unwrap();
    drop(log);
    assert_eq!(stored(), Some(coordinate(0.5)));

    let log = open(&disk);
    log.set_coordinate(coordinate(0.1));
    log.record(Event::Coordinate(coordinate(0.2)));
    drop(log);
    assert_eq!(stored(), Some(coordinate(0.2)));

    let log = open(&disk);
    drop(log.leave());
    log.set_coordinate(coordinate(0.3));
    assert_eq!(log.record(Event::Coordinate(coordinate(0.4))).dropped(), Some(Dropped::Left));
    drop(log);
    assert_eq!(stored(), Some(coordinate(0.2)));
}

#[test]
fn the_values_of_another_cluster_are_not_restored() {
    let disk = SimStorage::new();
    let open = |cluster: &str| {
        let options = Options::new().identity(Identity::default().in_cluster(cluster).unwrap());
        let options = options.on_foreign_cluster(OnForeignCluster::SetAside);
        let (log, recovery) = options.storage(disk.clone()).open(PATH).unwrap();
        let found = (log.member_clock().increment().0, recovery.coordinate);
        log.set_coordinate(coordinate(0.5));
        found
    };
    assert_eq!(open("blue"), (2, None));
    assert_eq!(open("blue"), (3, Some(coordinate(0.5))));
    assert_eq!(open("green"), (2, None));
}

#[test]
fn a_snapshot_in_memory_has_clocks_too() {
    let log = Snapshotter::in_memory();
    log.member_clock().witness(LamportTime(41));
    assert_eq!(log.clocks().clock, LamportTime(41));
}
