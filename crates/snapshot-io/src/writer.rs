//! The writer thread. It takes one effect at a time from the engine and carries it out without the lock.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use snapshot_engine::{Effect, Instant, Outcome};

use crate::NotDurable;
use crate::disk::Disk;
use crate::sync::{MutexGuard, thread};
use crate::wait::Failed;
use crate::writer::shared::{Inner, Phase, Shared, Sleep};

mod samples;
pub(crate) mod shared;

/// The state of the thread.
#[derive(Debug)]
struct Writer {
    shared: Arc<Shared>,
}

/// What the thread does next.
enum Next {
    CarryOut(Effect),
    /// The snapshot was closing before this effect began, so a failure of the effect ends the close.
    CarryOutForClose(Effect),
    /// The snapshot is closing, and all that the close waits for is reached.
    Close,
    /// The snapshot is closing, and an attempt has failed. A close does not retry, or a broken disk would block it.
    GiveUp(NotDurable),
}

/// Starts the thread.
pub(crate) fn spawn(shared: Arc<Shared>, mut disk: Disk) -> io::Result<()> {
    let writer = Writer { shared };
    disk.keep_locked();
    let thread = thread::Builder::new().name("snapshot-writer".into());
    thread.spawn(move || writer.run(disk)).map(drop)
}

impl Writer {
    /// Writes until the snapshot is closed, and then ends all waits, even after a panic of the storage.
    fn run(self, disk: Disk) {
        // After a panic nothing is written, so no half-changed state can reach a file.
        let result = catch_unwind(AssertUnwindSafe(|| self.write(disk)));
        if let Ok(Err(failure)) = &result {
            self.shared.report(&mut self.shared.lock(), Some(failure));
        }
        self.shared.wait_for_reports();
        self.shared.end(result.map_or(Phase::Stopped, Phase::Closed));
    }

    /// Returns the result of the close. The files and the lock are released by then, so that threads that wait for the
    /// end may open the path at once.
    fn write(&self, mut disk: Disk) -> Result<(), NotDurable> {
        let mut failure = None;
        let result = loop {
            match self.next(failure.take()) {
                Next::CarryOut(effect) => {
                    failure = self.carry_out(&mut disk, effect);
                    // Beside another snapshotter, a further attempt could replace the records of that one.
                    if failure.take_if(|_| disk.is_sole_writer()).is_some() {
                        self.retry_if_closing();
                    }
                }
                Next::CarryOutForClose(effect) => failure = self.carry_out(&mut disk, effect),
                Next::Close => break disk.restore_incarnation().map_err(NotDurable::because),
                Next::GiveUp(failure) => break Err(failure),
            }
        };
        disk.abandon_rewrite();
        result
    }

    /// Gives a close that began during a failed effect its own attempt, without the back-off.
    fn retry_if_closing(&self) {
        let mut inner = self.shared.lock();
        if matches!(inner.phase, Phase::Closing(_)) {
            inner.engine.request_sync();
        }
    }

    /// Waits until there is something to do. `failure` is that of the last effect, if it ends a close.
    fn next(&self, failure: Option<NotDurable>) -> Next {
        let shared = &self.shared;
        let mut inner = shared.lock();
        if let (Phase::Closing(_), Some(failure)) = (&inner.phase, failure) {
            return Next::GiveUp(failure);
        }
        loop {
            let now = shared.now();
            inner.sleep = Sleep::Awake(now.instant);
            let samples_due = inner.record_due_samples(now);
            // A waker may have panicked.
            shared.report(&mut inner, None);
            // The lock is held from here to the sleep, so that no close goes unnoticed.
            if let Phase::Closing(until) = inner.phase
                && until.is_reached(&mut inner.engine)
                && inner.engine.health().stale.is_none()
                && !inner.engine.is_identity_due()
            {
                return Next::Close;
            }
            let mut effect = inner.engine.poll_effect(now);
            // Pauses are frequent, and no other thread needs to know of them.
            let has_paused = effect == Some(Effect::Pause);
            while effect == Some(Effect::Pause) {
                inner = shared.yield_to_waiters(inner);
                inner.engine.handle_outcome(now, Effect::Pause, Outcome::Done);
                effect = inner.engine.poll_effect(now);
            }
            if effect == Some(Effect::Create) {
                inner.record_samples(now);
            }
            if let Some(effect) = effect {
                return match inner.phase {
                    Phase::Closing(_) => Next::CarryOutForClose(effect),
                    _ => Next::CarryOut(effect),
                };
            }
            let due = inner.engine.poll_timeout().into_iter().chain(samples_due).min();
            // During a pause, a close may have begun unnoticed.
            if !has_paused && due.is_none_or(|due| now.instant < due) {
                sleep(shared, &mut inner, due);
            }
        }
    }

    /// Carries out an effect and notifies the waiting threads. Returns the failure if the log is not good afterwards.
    fn carry_out(&self, disk: &mut Disk, effect: Effect) -> Option<NotDurable> {
        let (outcome, error) = disk.carry_out(&effect);
        let mut failure = failed_attempt(&effect, error);
        let (health, ended) = {
            let mut inner = self.shared.lock();
            if self.shared.callbacks.end_warning(&effect, outcome) {
                inner.reports.note_panic();
            }
            inner.engine.handle_outcome(self.shared.now(), effect, outcome);
            if outcome == Outcome::Gone && inner.engine.loses_new_files() {
                // Otherwise a wait or a close would never end.
                let why =
                    "another program deletes each new file; stop it, or use another directory";
                failure = Some(NotDurable::new(io::ErrorKind::Other, why));
            }
            inner.disk_warnings = disk.warnings();
            let health = self.shared.report(&mut inner, failure.as_ref());
            let failed = match &failure {
                None => Failed::Nothing,
                // Only the new file failed, and the log continues.
                Some(failure) if health.stale.is_none() => Failed::Rewrite(failure),
                Some(failure) => Failed::All(failure),
            };
            (health, inner.settle(failed))
        };
        ended.notify(&self.shared.callbacks);
        disk.close_replaced_log();
        failure.filter(|_| health.stale.is_some())
    }
}

/// Returns the failure that this error of an effect means. A comparison or a clean-up does not count as an attempt.
pub(crate) fn failed_attempt(effect: &Effect, error: Option<io::Error>) -> Option<NotDurable> {
    error.filter(|_| !matches!(effect, Effect::Check | Effect::Discard)).map(NotDurable::because)
}

/// Releases the lock until this time, or until the writer is woken.
fn sleep(shared: &Shared, inner: &mut MutexGuard<'_, Inner>, until: Option<Instant>) {
    inner.sleep = until.map_or(Sleep::Forever, Sleep::Until);
    match until.and_then(|until| shared.instant(until)) {
        Some(until) => drop(shared.wake.wait_until(inner, until)),
        None => shared.wake.wait(inner),
    }
}
