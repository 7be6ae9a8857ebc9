//! Edits while no agent has the file open: the editing commands of `serfsnap`, and an import.
//!
//! Once an edit has reported success, the complete new file survives every power failure. If the edit failed or was
//! interrupted, the path has the complete old file or the complete new one.

use snapshot_io::Durability;
use snapshot_io::sim::{Call, Fault, SyncFailure, errno};

use super::Workload;
use super::trouble::fail_next;
use crate::explorer::explore::prove;
use crate::explorer::run::offline::MODEL;
use crate::explorer::run::{NEXT, PATH, Run};

pub(crate) const EDIT: Workload = at("offline-edit", edit);
pub(crate) const LONG_EDIT: Workload = at("offline-long-edit", long_edit).drawn();
pub(crate) const CREATION: Workload = at("offline-creation", creation);
pub(crate) const FAILED_CALLS: Workload = at("offline-failed-calls", failed_calls);
pub(crate) const DEFERRED: Workload =
    at("offline-sync-deferred", |run| failed_syncs(run, SyncFailure::Deferred));
const SYNCS: [Workload; 5] = [
    at("offline-sync-retained", |run| failed_syncs(run, SyncFailure::Retained)),
    at("offline-sync-dropped", |run| failed_syncs(run, SyncFailure::Dropped)),
    at("offline-sync-zeroed", |run| failed_syncs(run, SyncFailure::Zeroed)),
    at("offline-sync-reverted", |run| failed_syncs(run, SyncFailure::Reverted)),
    DEFERRED,
];

const fn at(name: &'static str, play: fn(&mut Run)) -> Workload {
    Workload::new(name, play).at(&[Durability::Always])
}

/// The file of a node that has left, with a comment. It takes six batches.
const FILE: &str = "# by hand\nalive: old 10.1.0.1:7946\nalive: node-01 10.1.0.2:7946\nclock: 31\n\
                    event-clock: 32\nleave\nclock: 33\nalive: new 10.1.0.3:7946\nquery-clock: 34\n";

/// The file system has no links, so that a backup is a copy.
const NO_LINKS: Fault = Fault::error(errno::EPERM).lasting();

/// Makes a backup and an edit, twice. The new file of an interrupted rewrite already exists.
fn edit(run: &mut Run) {
    run.storage.plant(PATH, FILE);
    run.storage.plant(NEXT, &FILE[..40]);
    for addr in 1..=2 {
        assert!(run.back_up() || !run.is_running());
        assert!(run.replace(1, addr) || !run.is_running());
    }
    fail_next(run, Call::Link, 1, NO_LINKS);
    assert!(run.back_up() || !run.is_running());
    assert!(run.replace(1, 3) || !run.is_running());
}

/// Edits a file whose comments take one batch each, and each batch several blocks of the disk.
fn long_edit(run: &mut Run) {
    let comment = format!("# {}\n", "long ".repeat(8000));
    run.storage.plant(PATH, comment.repeat(2) + FILE);
    run.replace(1, 1);
}

/// Creates the file.
fn creation(run: &mut Run) {
    run.storage.plant(MODEL, "");
    run.replace(1, 1);
    run.replace(2, 1);
}

/// Lets the first sync fail, then the second, then both, then that of the directory; for the new file and for a copy.
fn failed_syncs(run: &mut Run, failure: SyncFailure) {
    const FAILING: [(Call, &[u64]); 4] =
        [(Call::Sync, &[1]), (Call::Sync, &[2]), (Call::Sync, &[1, 2]), (Call::SyncDir, &[1])];
    let fault = Fault::error(errno::EIO).pages(failure);
    run.storage.plant(PATH, FILE);
    for (addr, (call, numbers)) in (1..).zip(FAILING) {
        for number in numbers {
            fail_next(run, call, *number, fault);
        }
        run.replace(1, addr);
        run.storage.clear_faults();
        fail_next(run, Call::Link, 1, NO_LINKS);
        for number in numbers {
            fail_next(run, call, *number, fault);
        }
        run.back_up();
        run.storage.clear_faults();
    }
    assert!(run.replace(1, 100) || !run.is_running(), "the planned faults are over");
}

/// Lets the disk be full, or a call fail with and without an effect.
fn failed_calls(run: &mut Run) {
    let full = Fault::error(errno::ENOSPC).lasting();
    let failing = [
        (Call::Create, Fault::error(errno::EACCES)),
        (Call::Write, full),
        (Call::Write, full.leaving(30)),
        (Call::Write, Fault::short(30)),
        (Call::Rename, Fault::error(errno::EIO)),
        (Call::Rename, Fault::error(errno::EIO).although_done()),
        (Call::Rename, Fault::error(errno::ENOENT)),
        (Call::Rename, Fault::error(errno::ENOENT).although_done()),
        (Call::SyncDir, Fault::error(errno::EIO)),
    ];
    run.storage.plant(PATH, FILE);
    for (addr, (call, fault)) in (1..).zip(failing) {
        fail_next(run, call, 1, fault);
        run.replace(1, addr);
        run.storage.clear_faults();
        fail_next(run, Call::Link, 1, NO_LINKS);
        fail_next(run, call, 1, fault);
        run.back_up();
        run.storage.clear_faults();
    }
}

#[test]
fn an_offline_edit_survives_every_crash() {
    for workload in [&EDIT, &LONG_EDIT, &CREATION] {
        prove(workload);
    }
}

#[test]
fn an_offline_edit_with_failing_calls_survives_every_crash() {
    prove(&FAILED_CALLS);
}

#[test]
fn an_offline_edit_with_failing_syncs_survives_every_crash() {
    SYNCS.iter().for_each(prove);
}
