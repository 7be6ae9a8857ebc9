//! Files beside the path, truncated at every byte.

use snapshot_io::Durability;
use snapshot_io::sim::SimStorage;
use snapshot_model::Model;

use crate::common::read;
use crate::explorer::reopen::reopen;
use crate::explorer::run::{NEXT, ORPHAN, PATH, Run, Settings};
use crate::explorer::workloads::others::orphan;
use crate::explorer::{plain, proof};

const SETTINGS: Settings =
    Settings { durability: Durability::Always, rejoin_after_leave: false, max_pending: 1 << 20 };

/// Returns a log after a rewrite, and its contents.
fn log() -> (Vec<u8>, Model) {
    let mut run = Run::new(SETTINGS, SimStorage::new(), plain(), None);
    run.open();
    run.joins(0..4);
    run.burst(0);
    run.ask_rewrite();
    run.close();
    assert_eq!(run.failure, None);
    (run.storage.contents(PATH).unwrap(), run.model().clone())
}

/// Tries every prefix of `file` beside `log`, and passes the recovered state and the disk to `check`.
fn cut(file: &[u8], beside: &str, log: Option<&[u8]>, check: impl Fn(usize, &Model, &SimStorage)) {
    for length in 0..=file.len() {
        let storage = SimStorage::new();
        if let Some(log) = log {
            storage.plant(PATH, log);
        }
        storage.plant(beside, &file[..length]);
        match reopen(&storage, SETTINGS) {
            Ok(found) => check(length, &found.models[0], &storage),
            Err(why) => panic!("{beside} cut at {length}: {why}"),
        }
    }
    let (log, states) = (log.is_some(), file.len() + 1);
    proof(&format!("cuts file={beside} log={log} states={states}"));
}

#[test]
fn a_leftover_is_adopted_only_without_a_log_and_if_it_is_finished() {
    let (log, says) = log();
    cut(&log, NEXT, Some(&log), |length, found, storage| {
        assert_eq!(*found, says, "cut at {length}");
        let mut run = Run::new(SETTINGS, storage.process_crash(), plain(), None);
        run.open();
        run.ask_rewrite();
        run.close();
        assert_eq!(run.failure, None);
        assert_eq!(run.storage.contents(NEXT), None, "it goes with the next rewrite");
    });
    cut(&log, NEXT, None, |length, found, _| {
        let last_line = log[..length].split_inclusive(|byte| *byte == b'\n').next_back();
        let is_sealed =
            last_line.is_some_and(|line| line.starts_with(b"#@seal") && line.ends_with(b"\n"));
        let is_finished = log[..length].windows(10).filter(|it| it == b"#@seal: 0 ").count() == 2;
        assert_eq!(
            *found,
            read(if is_sealed && is_finished { &log[..length] } else { b"" }),
            "cut at {length}"
        );
    });
}

#[test]
fn serfs_orphan_is_adopted_only_if_complete() {
    let whole = orphan();
    let (log, says) = log();
    cut(&whole, ORPHAN, None, |length, found, _| {
        let nodes = if length == whole.len() { 2 } else { 0 };
        assert_eq!(found.alive.len(), nodes, "cut at {length}");
    });
    cut(&whole, ORPHAN, Some(&log), |length, found, storage| {
        assert_eq!(*found, says, "cut at {length}");
        assert!(storage.contents(ORPHAN).is_some(), "it is not ours to remove");
    });
}
