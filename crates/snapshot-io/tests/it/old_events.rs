//! Which events are old: those that the last run can have handled, and no others.

use std::path::Path;

use snapshot_io::{Event, Identity, Options, Snapshotter};
use test_support::temporary;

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
        Options::new().identity(identity).open(&path).unwrap().0
    };
    of("east").record(Event::User(41.into()));
    assert!(of("east").is_old_event(41));
    assert!(!of("west").is_old_event(41));
    assert!(!Snapshotter::in_memory().is_old_event(1));
}
