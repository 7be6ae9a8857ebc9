//! Which events are old: those that the last run can have handled, and no others.

use std::fs;
use std::path::Path;

use snapshot_io::sim::SimStorage;
use snapshot_io::tools::{DocumentReader, Exclusive, Mode};
use snapshot_io::{Event, Identity, LamportClock, OnForeignCluster, Options, Policy, Snapshotter};
use test_support::temporary;

use crate::common::DEADLINE;

fn open(path: &Path) -> Snapshotter {
    Options::new().open(path).unwrap().0
}

#[test]
fn late_and_concurrent_events_are_new() {
    let (_dir, path) = temporary("serf.snapshot");
    let log = open(&path);
    assert!(!log.is_old_event(0) && !log.is_old_event(1), "an empty snapshot has no old events");
    log.record(Event::User(41.into()));
    log.record(Event::Query(7.into()));
    assert!(!log.is_old_event(41), "another event with this time is concurrent");
    drop(log);

    let log = open(&path);
    // Two nodes send 42 at the same time, and 43 overtakes both.
    for time in [43, 42, 42] {
        assert!(!log.is_old_event(time), "{time}");
        log.record(Event::User(time.into()));
    }
    for time in [9, 8, 8] {
        assert!(!log.is_old_query(time), "{time}");
        log.record(Event::Query(time.into()));
    }
    assert!(log.is_old_event(41) && log.is_old_event(1));
    assert!(log.is_old_query(7) && !log.is_old_event(44));
    assert!(log.clone().is_old_event(41), "clones know it, too");
    drop(log);

    let log = open(&path);
    assert!(log.is_old_event(43) && log.is_old_query(9));
    assert!(!log.is_old_event(44) && !log.is_old_query(10));
}

#[test]
fn events_of_another_cluster_make_none_old() {
    let (_dir, path) = temporary("serf.snapshot");
    let of = |cluster: &str| {
        let identity = Identity::of_node("web-1").unwrap().in_cluster(cluster).unwrap();
        Options::new()
            .identity(identity)
            .on_foreign_cluster(OnForeignCluster::SetAside)
            .open(&path)
            .unwrap()
            .0
    };
    of("east").record(Event::User(41.into()));
    assert!(of("east").is_old_event(41));
    assert!(!of("west").is_old_event(41));
    assert!(!Snapshotter::in_memory().is_old_event(1));
}

/// Returns whether the times 0 and 1 are old, for user events and for queries.
fn old_times(log: &Snapshotter) -> [bool; 4] {
    [log.is_old_event(0), log.is_old_event(1), log.is_old_query(0), log.is_old_query(1)]
}

#[test]
fn time_0_is_new_once_and_makes_no_later_time_old() {
    let time = LamportClock::default().time();
    for (event, expect) in [
        (Event::User(time), [true, false, false, false]),
        (Event::Query(time), [false, false, true, false]),
    ] {
        let disk = SimStorage::new();
        let open = |disk: &SimStorage| Options::new().storage(disk.clone()).open("/s").unwrap().0;
        drop(open(&disk));
        let log = open(&disk);
        assert_eq!(old_times(&log), [false; 4], "a restart without events");
        log.durable(log.record(event)).wait(DEADLINE).unwrap();
        assert_eq!(old_times(&log), [false; 4], "another event with this time is concurrent");
        for image in disk.crash_images(1, 16) {
            assert_eq!(old_times(&open(&image.storage)), expect, "{image}");
        }

        log.compact().wait(DEADLINE).unwrap();
        drop(log);
        assert_eq!(old_times(&open(&disk)), expect, "after a compaction");
        let file = Exclusive::lock_on(disk.clone(), "/s").unwrap();
        let reader = DocumentReader::new(Mode::Hardened, &Policy::default(), 1);
        file.replace(&file.read(reader).unwrap().0).unwrap();
        drop(file);
        assert_eq!(old_times(&open(&disk)), expect, "after an edit");
        disk.edit("/s", |bytes| bytes.extend(b"alive: of-serf 10.0.0.1:7946\n"));
        drop(open(&disk));
        assert_eq!(old_times(&open(&disk)), expect, "after a Serf agent has appended");

        open(&disk).leave().wait(DEADLINE).unwrap();
        assert_eq!(old_times(&open(&disk)), [false; 4], "a leave resets the clocks");
    }
}

#[test]
fn the_zeros_of_a_compaction_by_serf_make_no_event_old() {
    let (_dir, path) = temporary("serf.snapshot");
    fs::write(&path, "alive: a 10.0.0.1:7946\nclock: 1\nevent-clock: 0\nquery-clock: 0\n").unwrap();
    for run in ["as Serf wrote it", "rewritten"] {
        assert_eq!(old_times(&open(&path)), [false; 4], "{run}");
    }
}

#[test]
fn a_time_0_survives_a_crash_before_its_seal() {
    let (_dir, path) = temporary("serf.snapshot");
    drop(open(&path));
    let torn = [fs::read(&path).unwrap(), b"event-clock: 0\nquery-clock: 0\n".to_vec()].concat();
    fs::write(&path, torn).unwrap();
    for run in ["as the crash left it", "rewritten"] {
        assert_eq!(old_times(&open(&path)), [true, false, true, false], "{run}");
    }
}

#[test]
fn times_up_to_two_to_the_63_are_stored_and_a_higher_one_shows_in_the_health() {
    for time in [(1 << 48) + 1, 1_800_000_000_000_000_000, 1 << 63, (1 << 63) + 1, u64::MAX] {
        let options = Options::new().storage(SimStorage::new());
        let (log, _) = options.clone().open("/snapshot").unwrap();
        log.record_all(&[Event::User(time.into()), Event::Query(time.into())]);
        log.member_clock().witness(time.into());
        let warnings: Vec<_> = log.health().warnings().collect();
        drop(log);
        let (log, _) = options.open("/snapshot").unwrap();
        let stored = [log.is_old_event(time), log.is_old_query(time), log.clocks().clock.0 > 0];
        let is_valid = time <= 1 << 63;
        assert_eq!(stored, [is_valid; 3], "{time}");
        assert_eq!(
            warnings,
            Vec::from_iter((!is_valid).then_some(snapshot_io::Warning::ClockTooHigh))
        );
    }
}
