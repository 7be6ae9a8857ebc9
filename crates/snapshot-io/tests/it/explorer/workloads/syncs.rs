//! Syncs that fail in the three ways that occur in file systems (G8).
//!
//! A file whose sync failed is neither synced again nor trusted. The state is written from memory to a new file, and
//! everything that was durable stays so. If the error is reported only by the next call, one sync of the log is wrongly
//! taken as successful, which cannot be known before that call. For a new file it is known before the old one is
//! removed.

use snapshot_io::Durability;
use snapshot_io::sim::{Call, Fault, SyncFailure, errno};

use super::trouble::fail_next;
use super::{INTERVAL, Workload};
use crate::explorer::explore::prove;
use crate::explorer::run::{BACK_OFF, Run};

pub(crate) const DROPPED: Workload = at("sync-dropped", |run| syncs(run, SyncFailure::Dropped));
pub(crate) const REVERTED: Workload = at("sync-reverted", |run| syncs(run, SyncFailure::Reverted));
pub(crate) const DEFERRED: Workload = at("sync-deferred", |run| syncs(run, SyncFailure::Deferred));

const fn at(name: &'static str, play: fn(&mut Run)) -> Workload {
    Workload::new(name, play).at(&[INTERVAL, Durability::Always])
}

/// Lets the syncs of the log, of the new file and of the directory after the rename fail in turn, once and twice.
fn syncs(run: &mut Run, failure: SyncFailure) {
    let fault = Fault::error(errno::EIO).pages(failure);
    if failure == SyncFailure::Deferred {
        run.disk_may_lie();
    }
    run.open();
    run.joins(0..3);
    run.sync();
    for times in 1..=2 {
        // The sync of the log.
        run.burst(times);
        (1..=u64::from(times)).for_each(|nth| fail_next(run, Call::Sync, nth, fault));
        run.sync();
        run.burst(times + 2);
        run.drain();
        run.advance(BACK_OFF);
        run.sync();
        // The sync of the new file.
        (1..=u64::from(times)).for_each(|nth| fail_next(run, Call::Sync, nth, fault));
        run.ask_rewrite();
        run.begin();
        run.burst(times + 4);
        run.finish();
        run.drain();
        run.burst(times + 5);
        run.advance(BACK_OFF);
        run.sync();
        // The sync of the directory.
        (1..=u64::from(times)).for_each(|nth| fail_next(run, Call::SyncDir, nth, fault));
        run.ask_rewrite();
        run.burst(times + 6);
        run.drain();
        run.burst(times + 7);
        run.advance(BACK_OFF);
    }
    run.storage.clear_faults();
    run.close();
}

#[test]
fn a_failed_sync_that_drops_its_pages_survives_every_crash() {
    prove(&DROPPED);
}

#[test]
fn a_failed_sync_that_reverts_the_file_survives_every_crash() {
    prove(&REVERTED);
}

#[test]
fn a_failed_sync_reported_by_the_next_call_survives_every_crash() {
    prove(&DEFERRED);
}
