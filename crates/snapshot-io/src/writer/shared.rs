//! The data that the handles share with the writer thread, and its lock.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use snapshot_engine::{Cause, Dropped, Engine, Health, Now, Position, Warning};

use crate::disk::DiskWarnings;
use crate::report::Loss;
use crate::report::callbacks::Callbacks;
use crate::report::queue::ReportQueue;
use crate::sync::{Condvar, MutexGuard, YieldingMutex};
use crate::time::Clocks;
use crate::wait::{Durable, Ended, Failed, Until, Waiters};
use crate::writer::samples::Samples;
use crate::{LamportClock, NotDurable};

/// A writer that one call keeps busy for this long has stalled. Even a sync of a busy disk takes far less.
const STALLED_AFTER: Duration = Duration::from_secs(30);

/// Shared by the handles and the writer thread.
pub(crate) struct Shared {
    inner: YieldingMutex<Inner>,
    /// Notified if the writer must act before its planned wake-up.
    pub(crate) wake: Condvar,
    /// Notified when the writer has closed the files.
    pub(crate) files_closed: Condvar,
    pub(crate) callbacks: Arc<Callbacks>,
    /// The position before the first event. Other snapshotters have none between it and the accepted one.
    first_position: Position,
    clocks: Clocks,
}

/// The data under the lock.
pub(crate) struct Inner {
    pub(crate) engine: Engine,
    pub(crate) samples: Samples,
    /// Under the lock, so that the reports have the order of the changes.
    pub(crate) reports: ReportQueue,
    pub(crate) waiters: Waiters,
    /// Requests that wait until the files are closed.
    pub(crate) closers: Waiters,
    pub(crate) disk_warnings: DiskWarnings,
    pub(crate) phase: Phase,
    /// Whether an event came after the close, so that not everything recorded can become durable.
    has_dropped_at_close: bool,
    pub(crate) sleep: Sleep,
}

/// Whether the writer sleeps, and until when.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Sleep {
    /// It has begun its current step at this time.
    Awake(snapshot_engine::Instant),
    Until(snapshot_engine::Instant),
    Forever,
}

/// The phase in the life of a snapshot.
#[derive(Debug)]
pub(crate) enum Phase {
    Open,
    /// Events are dropped. It ends when this is reached or an attempt has failed.
    Closing(Until),
    Closed(Result<(), NotDurable>),
    /// The writer has panicked, and the files are closed.
    Stopped,
    /// There is no file and no writer.
    InMemory,
}

impl Shared {
    pub(crate) fn new(
        mut engine: Engine,
        path: PathBuf,
        clock: Arc<LamportClock>,
        disk_warnings: DiskWarnings,
    ) -> Self {
        static RUNS: AtomicU64 = AtomicU64::new(0);
        let first_position = engine.separate_positions(RUNS.fetch_add(1, Ordering::Relaxed));
        let (waiters, closers) = (Waiters::default(), Waiters::default());
        let callbacks = Arc::<Callbacks>::default();
        let health = disk_warnings.add_to(engine.health());
        let inner = Inner {
            reports: ReportQueue::new(path, health, Arc::clone(&callbacks)),
            engine,
            samples: Samples::new(clock),
            waiters,
            closers,
            disk_warnings,
            phase: Phase::Open,
            has_dropped_at_close: false,
            sleep: Sleep::Awake(snapshot_engine::Instant::default()),
        };
        Self {
            inner: YieldingMutex::new(inner),
            wake: Condvar::new(),
            files_closed: Condvar::new(),
            callbacks,
            first_position,
            clocks: Clocks::new(),
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock()
    }

    /// Lets waiting threads take the lock.
    pub(crate) fn yield_to_waiters<'a>(
        &'a self,
        inner: MutexGuard<'a, Inner>,
    ) -> MutexGuard<'a, Inner> {
        self.inner.yield_to_waiters(inner)
    }

    pub(crate) fn now(&self) -> Now {
        self.clocks.now()
    }

    /// Converts a time of the engine to one of the host's clock.
    pub(crate) fn instant(&self, at: snapshot_engine::Instant) -> Option<Instant> {
        self.clocks.instant(at)
    }

    /// Wakes the writer for recorded events. Reports it if one of them was dropped, or if the writer has stalled.
    #[inline]
    pub(crate) fn announce(&self, inner: &mut Inner, now: Now, position: Position) {
        if position.dropped().is_some() || inner.has_stalled(now) {
            self.report_problem(inner, now, position);
        }
        self.wake_writer(inner);
    }

    #[cold]
    fn report_problem(&self, inner: &mut Inner, now: Now, position: Position) {
        if let Some(cause) = position.dropped() {
            inner.reports.push_loss(Loss::Dropped(cause));
        }
        let health = self.health(inner);
        let health = if inner.has_stalled(now) { health.with(Warning::Stalled) } else { health };
        inner.reports.push_health(health, None);
    }

    /// Reports the health if it has changed, with the failure of the last effect. Returns the health.
    pub(crate) fn report(&self, inner: &mut Inner, failure: Option<&NotDurable>) -> Health {
        let health = self.health(inner);
        inner.reports.push_health(health, failure);
        health
    }

    /// Waits briefly until the host has all reports.
    pub(crate) fn wait_for_reports(&self) {
        let delivery = Arc::clone(&self.lock().reports.delivery);
        delivery.wait();
    }

    fn health(&self, inner: &Inner) -> Health {
        self.callbacks.add_to(inner.health())
    }

    /// Returns the health for the host, with what the writer cannot report: that it has ended or stalled.
    pub(crate) fn observed_health(&self) -> Health {
        let inner = self.lock();
        let mut health = self.health(&inner);
        if inner.is_closed() {
            health.stale.get_or_insert(Cause::Closed);
        }
        if inner.has_stalled(self.now()) { health.with(Warning::Stalled) } else { health }
    }

    /// Wakes the writer if something is due before its planned wake-up.
    pub(crate) fn wake_writer(&self, inner: &Inner) {
        let is_late = match inner.sleep {
            // It checks before it sleeps.
            Sleep::Awake(_) => false,
            Sleep::Until(until) => inner.engine.poll_timeout().is_some_and(|due| due < until),
            Sleep::Forever => inner.engine.poll_timeout().is_some(),
        };
        if is_late {
            self.wake.notify_one();
        }
    }

    /// Requests that the events up to `position` are written or synced, and the member clock with them.
    pub(crate) fn request_position(
        &self,
        mut inner: MutexGuard<'_, Inner>,
        until: fn(Position) -> Until,
        position: Position,
    ) -> Durable {
        if let Some(cause) = position.dropped() {
            return Durable::ended(Err(NotDurable::because(cause.into())));
        }
        let own = self.first_position..=inner.engine.progress().accepted;
        if !own.contains(&position) && position != Position::default() {
            let why = "the position is from another snapshotter; record the event again";
            return Durable::ended(Err(NotDurable::new(io::ErrorKind::InvalidInput, why)));
        }
        let clock = inner.record_clock(self.now());
        self.request(inner, until(position.max(clock)))
    }

    /// Requests that the member clock and everything recorded so far become durable.
    pub(crate) fn request_sync(&self, mut inner: MutexGuard<'_, Inner>) -> Durable {
        if inner.has_dropped_at_close {
            return self.request_position(inner, Until::Synced, Dropped::Closed.into());
        }
        inner.record_clock(self.now());
        if !inner.disk_warnings.has_costly_attempts() {
            inner.engine.request_cheap_retry();
        }
        let until = match inner.phase {
            Phase::Closing(until) => until,
            Phase::Open | Phase::InMemory => Until::all_stored(&mut inner.engine),
            // The path cannot be compared any more.
            Phase::Closed(_) | Phase::Stopped => Until::Synced(inner.engine.progress().accepted),
        };
        self.request(inner, until)
    }

    /// Creates a request, and asks the engine for the write or sync that it still needs.
    pub(crate) fn request(&self, mut inner: MutexGuard<'_, Inner>, until: Until) -> Durable {
        let Inner { engine, waiters, phase, .. } = &mut *inner;
        if until.is_reached(engine) {
            return Durable::ended(Ok(()));
        }
        if let Some(error) = phase.why_nothing_is_written() {
            return Durable::ended(Err(error));
        }
        match until {
            Until::Written(_) => _ = engine.request_write(),
            Until::Synced(_) => _ = engine.request_sync(),
            // These conditions are the results of requests to the engine.
            Until::AtPath { .. } | Until::Rewritten(_) | Until::Closed => {}
        }
        let durable = waiters.add(until);
        self.wake_writer(&inner);
        durable
    }

    /// Lets the writer store everything, with the member clock and the coordinate, and end. Returns the lock.
    pub(crate) fn begin_close(&self) -> MutexGuard<'_, Inner> {
        let mut inner = self.lock();
        if matches!(inner.phase, Phase::Open) {
            inner.record_samples(self.now());
            inner.engine.handle_close();
            inner.phase = Phase::Closing(Until::all_stored(&mut inner.engine));
            self.wake.notify_one();
        }
        inner
    }

    /// Takes the lock, and lets the writer look at the member clock and the coordinate regularly from now on.
    pub(crate) fn start_sampling(&self) -> MutexGuard<'_, Inner> {
        let mut inner = self.lock();
        if inner.samples.start_timers(self.now().instant) {
            self.wake.notify_one();
        }
        inner
    }

    /// Advances the time of the model checker, and wakes the writer if that ends its sleep.
    #[cfg(loom)]
    pub(crate) fn advance(&self, by: Duration) {
        let inner = self.lock();
        self.clocks.advance(by);
        if matches!(inner.sleep, Sleep::Until(until) if until <= self.now().instant) {
            self.wake.notify_one();
        }
    }

    /// Records that the writer has closed the files, and ends all waits.
    pub(crate) fn end(&self, phase: Phase) {
        let is_complete = matches!(phase, Phase::Closed(Ok(())));
        let error = phase.why_nothing_is_written().unwrap_or_else(closed);
        let mut inner = self.lock();
        inner.phase = phase;
        let waiters = inner.settle(Failed::All(&error));
        let closers = inner.closers.settle(|_| is_complete, Failed::All(&error));
        self.report(&mut inner, None);
        // A host learns of the last report when the listeners are dropped. Their destructors are code of the host.
        let _listeners = std::mem::take(&mut inner.reports.listeners);
        self.files_closed.notify_all();
        drop(inner);
        waiters.notify(&self.callbacks);
        closers.notify(&self.callbacks);
    }
}

impl Inner {
    /// Records the member clock unless the close has begun, and returns a position that covers it.
    pub(crate) fn record_clock(&mut self, now: Now) -> Position {
        if self.is_closed() {
            return self.samples.position;
        }
        self.samples.record_clock(&mut self.engine, now)
    }

    /// Records the member clock and the coordinate, unless the close has begun.
    pub(crate) fn record_samples(&mut self, now: Now) {
        if !self.is_closed() {
            self.samples.record_all(&mut self.engine, now);
        }
    }

    /// Records the values that are due, unless the close has begun. Returns when the next ones are due.
    pub(crate) fn record_due_samples(&mut self, now: Now) -> Option<snapshot_engine::Instant> {
        if self.is_closed() {
            return None;
        }
        self.samples.record_due(&mut self.engine, now);
        self.samples.poll_timeout()
    }

    /// Removes and returns the requests that are complete, and those that the failed attempt concerns.
    pub(crate) fn settle(&mut self, failed: Failed<'_>) -> Ended {
        self.waiters.settle(|until| until.is_reached(&mut self.engine), failed)
    }

    /// Returns the position of an event that must be dropped, if the snapshot is closed or being closed.
    #[inline]
    pub(crate) fn drop_if_closed(&mut self) -> Option<Position> {
        if !self.is_closed() {
            return None;
        }
        self.has_dropped_at_close = true;
        self.reports.push_loss(Loss::Dropped(Dropped::Closed));
        Some(Dropped::Closed.into())
    }

    /// Returns whether one call has kept the writer busy for too long.
    #[inline]
    fn has_stalled(&self, now: Now) -> bool {
        matches!(self.sleep, Sleep::Awake(since) if since + STALLED_AFTER <= now.instant)
            && matches!(self.phase, Phase::Open | Phase::Closing(_))
    }

    /// Returns whether the snapshot is closed or being closed.
    const fn is_closed(&self) -> bool {
        matches!(self.phase, Phase::Closing(_) | Phase::Closed(_))
    }

    fn health(&self) -> Health {
        let mut health = self.disk_warnings.add_to(self.engine.health());
        if matches!(self.phase, Phase::Stopped) {
            health.stale = Some(Cause::WriterStopped);
        }
        health
    }
}

impl Phase {
    /// Returns why requests fail, if there is no writer.
    pub(crate) fn why_nothing_is_written(&self) -> Option<NotDurable> {
        match self {
            Self::Open | Self::Closing(_) => None,
            Self::Closed(result) => Some(result.clone().err().unwrap_or_else(closed)),
            Self::Stopped => {
                Some(NotDurable::new(io::ErrorKind::BrokenPipe, "the writer thread has panicked"))
            }
            Self::InMemory => Some(NotDurable::new(
                io::ErrorKind::Unsupported,
                "the snapshot is kept in memory only",
            )),
        }
    }
}

impl std::fmt::Debug for Shared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let stats = self.lock().engine.stats();
        f.debug_struct("Shared")
            .field("health", &self.observed_health())
            .field("stats", &stats)
            .finish_non_exhaustive()
    }
}

fn closed() -> NotDurable {
    NotDurable::new(io::ErrorKind::BrokenPipe, "the snapshot is closed")
}

#[cfg(test)]
mod tests {
    use snapshot_engine::{LogStart, Policy, State};

    use super::*;

    #[test]
    fn a_writer_that_is_stuck_in_a_call_is_not_good() {
        let policy = Policy::default();
        let engine =
            Engine::new(policy.clone(), State::new(&policy, 1), LogStart::Sealed { bytes: 9 });
        let mut shared =
            Shared::new(engine, PathBuf::new(), Arc::default(), DiskWarnings::default());
        shared.clocks.origin = shared.clocks.origin.checked_sub(STALLED_AFTER).unwrap();
        let stalled = Health::default().with(Warning::Stalled);
        assert_eq!(shared.observed_health(), stalled);
        let (report, reports) = std::sync::mpsc::channel();
        shared.lock().reports.listeners.on_health = Some(Arc::new(move |it| _ = report.send(it)));
        shared.announce(&mut shared.lock(), shared.now(), Position::default());
        assert_eq!(reports.recv_timeout(test_support::TIMEOUT), Ok(stalled));
        shared.lock().sleep = Sleep::Forever;
        assert!(shared.observed_health().is_good(), "an idle writer has not stalled");
    }
}
