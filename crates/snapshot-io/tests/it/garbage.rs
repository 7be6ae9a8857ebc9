//! Pins the exception of docs/DURABILITY.md for garbage that forms a valid line.

use std::collections::HashSet;
use std::fs;

use snapshot_io::sim::{Fill, SimStorage};
use snapshot_io::{Event, Options, Verdict};
use test_support::temporary;

use crate::common::DEADLINE;

#[test]
fn only_garbage_can_raise_a_clock_and_nothing_lowers_it() {
    let disk = SimStorage::new();
    let open = |disk| Options::new().storage(disk).open("/snapshot").unwrap();
    let (log, _) = open(disk.clone());
    log.durable(log.record(Event::User(41.into()))).wait(DEADLINE).unwrap();
    log.written(log.record(Event::User(42.into()))).wait(DEADLINE).unwrap();
    let crashed = disk.process_crash();
    let images = (1..=50).flat_map(|seed| crashed.crash_images(seed, 64));
    let found: HashSet<_> =
        images.map(|image| (image.fill, open(image.storage).1.clocks.event_clock.0)).collect();
    let range = |fill| {
        let clocks = found.iter().filter(|it| it.0 == fill).map(|it| it.1);
        (clocks.clone().min().unwrap(), clocks.max().unwrap())
    };
    assert_eq!([Fill::Missing, Fill::Zeros].map(range), [(41, 42); 2]);
    assert!(matches!(range(Fill::Garbage), (41, 43..)), "{found:?}");
}

#[test]
fn valid_lines_without_a_checksum_overrule_synced_nodes_and_count_only_as_torn() {
    let (_dir, path) = temporary("serf.snapshot");
    let (log, _) = Options::new().open(&path).unwrap();
    log.record_alive("stays", "10.0.0.1:1").unwrap();
    log.record_alive("left", "10.0.0.2:1").unwrap();
    log.record_gone("left").unwrap();
    log.record(Event::User(41.into()));
    log.close().wait(DEADLINE).unwrap();
    let garbage = "event-clock: 4\nnot-alive: stays\nalive: left 10.0.0.2:1\n";
    fs::write(&path, fs::read_to_string(&path).unwrap() + garbage).unwrap();

    let (log, recovery) = Options::new().open(&path).unwrap();
    assert_eq!((recovery.clocks.event_clock.0, recovery.report.verdict()), (41, Verdict::Torn));
    let nodes: Vec<_> = log.rejoin_candidates(9).iter().map(ToString::to_string).collect();
    assert_eq!(nodes, ["left at 10.0.0.2:1"]);
}
