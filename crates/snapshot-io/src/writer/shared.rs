//! The data that the handles share with the threads of a snapshot, and its lock.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use snapshot_engine::{Cause, Dropped, Engine, Event, Health, Now, Position, Sampler, Warning};

use crate::NotDurable;
use crate::disk::DiskWarnings;
use crate::readings::{Hold, Readings};
use crate::report::callbacks::{Callbacks, Sources};
use crate::sync::{Condvar, MutexGuard, YieldingMutex};
use crate::time::Clocks;
use crate::wait::{Durable, Ended, Failed, Until, Waiters};

/// A thread that one call keeps busy for this long has stalled. Even a sync of a busy disk takes far less.
const STALLED_AFTER: Duration = Duration::from_secs(30);

/// Shared by the handles, the writer thread and the thread that reads the sources.
pub(crate) struct Shared {
    inner: YieldingMutex<Inner>,
    /// Notified if the writer must act before its planned wake-up.
    pub(crate) wake: Condvar,
    /// Notified if a source must be read before its planned time, and when the sources are no longer needed.
    pub(crate) source_due: Condvar,
    /// Notified when a reading has ended that a request waits for.
    pub(crate) sources_read: Condvar,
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
    pub(crate) readings: Readings,
    /// The last values of the sources, while the close waits for them.
    pub(crate) close_hold: Option<Hold>,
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
    /// There is no file and no writer. A leave and a close have this result.
    InMemory(Result<(), NotDurable>),
}

impl Shared {
    pub(crate) fn new(mut engine: Engine, sources: Sources, disk_warnings: DiskWarnings) -> Self {
        static RUNS: AtomicU64 = AtomicU64::new(0);
        let first_position = engine.separate_positions(RUNS.fetch_add(1, Ordering::Relaxed));
        let sampler = Sampler::new(
            sources.clock.is_some(),
            sources.coordinate.is_some(),
            snapshot_engine::Instant::default(),
        );
        let (waiters, closers) = (Waiters::default(), Waiters::default());
        let inner = Inner {
            engine,
            readings: Readings::new(sampler),
            close_hold: None,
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
            source_due: Condvar::new(),
            sources_read: Condvar::new(),
            files_closed: Condvar::new(),
            callbacks: Arc::new(Callbacks::new(sources)),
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

    /// Tells the other threads of recorded events. It calls no code of the host.
    #[inline]
    pub(crate) fn announce(&self, inner: &mut Inner, now: Now, events: &[Event<'_>]) {
        for event in events {
            inner.readings.handle_event(now.instant, event, inner.engine.progress().accepted);
        }
        if inner.readings.poll_timeout().is_some_and(|due| due <= now.instant) {
            self.wake_source_reader();
        }
        self.wake_writer(inner);
    }

    pub(crate) fn wake_source_reader(&self) {
        if self.callbacks.has_sources() {
            self.source_due.notify_one();
        }
    }

    /// Returns the health that the writer reports.
    pub(crate) fn health(&self, inner: &Inner) -> Health {
        self.callbacks.add_to(inner.health())
    }

    /// Returns the health for the host, with what the writer cannot report: that it has ended, or a thread has stalled.
    pub(crate) fn observed_health(&self) -> Health {
        let inner = self.lock();
        let mut health = self.health(&inner);
        match inner.phase {
            Phase::Open => {}
            Phase::Closing(_) => _ = health.stale.get_or_insert(Cause::Closed),
            Phase::Closed(_) => {
                health.stale.get_or_insert(Cause::Closed);
                return health;
            }
            Phase::Stopped | Phase::InMemory(_) => return health,
        }
        let of_writer = if let Sleep::Awake(since) = inner.sleep { Some(since) } else { None };
        match of_writer.into_iter().chain(inner.readings.running_since()).min() {
            Some(since) if since + STALLED_AFTER <= self.now().instant => {
                health.with(Warning::Stalled)
            }
            _ => health,
        }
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

    /// Requests that the events up to `position` are written or synced, with the values of the sources that they need.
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
        let hold = inner.readings.hold_wait(self.now().instant, position);
        let until = until(inner.readings.with_values(position));
        self.request(inner, until, hold)
    }

    /// Requests that everything recorded so far becomes durable, after `hold`.
    pub(crate) fn request_sync(
        &self,
        mut inner: MutexGuard<'_, Inner>,
        hold: Option<Hold>,
    ) -> Durable {
        if inner.has_dropped_at_close {
            return self.request_position(inner, Until::Synced, Dropped::Closed.into());
        }
        if !inner.disk_warnings.has_costly_attempts() {
            inner.engine.request_cheap_retry();
        }
        let accepted = inner.engine.progress().accepted;
        let until = match inner.phase {
            // The end of the hold requests the sync and the comparison.
            _ if hold.is_some() => Until::AtPath { synced: accepted, checks: u64::MAX },
            Phase::Closing(until) if inner.close_hold.is_none() => until,
            Phase::Open | Phase::Closing(_) | Phase::InMemory(_) => {
                Until::all_stored(&mut inner.engine)
            }
            // The path cannot be compared any more.
            Phase::Closed(_) | Phase::Stopped => Until::Synced(accepted),
        };
        self.request(inner, until, hold)
    }

    /// Creates a request. Without a hold, it asks the engine for the write or sync that the request still needs.
    pub(crate) fn request(
        &self,
        mut inner: MutexGuard<'_, Inner>,
        until: Until,
        hold: Option<Hold>,
    ) -> Durable {
        let Inner { engine, waiters, phase, readings, sleep, .. } = &mut *inner;
        if hold.is_none() && until.is_reached(engine) {
            return Durable::ended(Ok(()));
        }
        if let Some(error) = phase.why_nothing_is_written() {
            return Durable::ended(Err(error));
        }
        match until {
            // The writer watches the time limit of the hold.
            _ if hold.is_some() => {
                if !matches!(*sleep, Sleep::Until(until) if until <= readings.last_deadline()) {
                    self.wake.notify_one();
                }
            }
            Until::Written(_) => _ = engine.request_write(),
            Until::Synced(_) => _ = engine.request_sync(),
            // These conditions are the results of requests to the engine.
            Until::AtPath { .. } | Until::Rewritten { .. } | Until::Closed => {}
        }
        let durable = waiters.add(until, hold, engine);
        self.wake_writer(&inner);
        durable
    }

    /// Lets the writer store everything, with the last values of the sources, and end. Returns the lock.
    pub(crate) fn begin_close(&self) -> MutexGuard<'_, Inner> {
        let mut inner = self.lock();
        if matches!(inner.phase, Phase::Open) {
            inner.close_hold = inner.readings.hold_close(self.now().instant);
            inner.engine.handle_close();
            // The events do not wait for the sources, because the process may end soon.
            inner.phase = Phase::Closing(Until::all_stored(&mut inner.engine));
            self.wake_source_reader();
            self.wake.notify_one();
        }
        inner
    }

    /// Blocks the caller of a request that was made at `since` until the sources have answered, or are late.
    pub(crate) fn await_sources(&self, hold: Option<Hold>, since: snapshot_engine::Instant) {
        let Some(hold) = hold else { return };
        let mut inner = self.lock();
        while let Some(due) = inner.readings.poll_caller(self.now().instant, hold, since)
            && let Some(due) = self.instant(due)
        {
            self.sources_read.wait_until(&mut inner, due);
        }
    }

    /// Advances the time of the model checker, and wakes the threads whose sleep that may end.
    #[cfg(loom)]
    pub(crate) fn advance(&self, by: Duration) {
        let inner = self.lock();
        self.clocks.advance(by);
        self.sources_read.notify_all();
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
        inner.readings.stop();
        let waiters = inner.settle(Failed::All(&error));
        let closers = inner.closers.settle(|_| is_complete, Failed::All(&error));
        self.files_closed.notify_all();
        self.wake_source_reader();
        drop(inner);
        waiters.notify(&self.callbacks);
        closers.notify(&self.callbacks);
    }
}

impl Inner {
    /// Ends the holds that are over, and requests their writes. Returns when to look at the others again.
    pub(crate) fn release(
        &mut self,
        now: snapshot_engine::Instant,
    ) -> Option<snapshot_engine::Instant> {
        let of_close = self.close_hold.and_then(|hold| self.readings.poll_hold(now, hold));
        if of_close.is_none() && self.close_hold.take().is_some() {
            self.readings.stop();
            self.phase = Phase::Closing(Until::all_stored(&mut self.engine));
        }
        let of_waiters = self.waiters.release(now, &mut self.readings, &mut self.engine);
        let of_last = Some(self.readings.last_deadline()).filter(|at| now < *at);
        [of_close, of_waiters, of_last].into_iter().flatten().min()
    }

    /// Removes and returns the requests that are complete, and those that the failed attempt concerns.
    pub(crate) fn settle(&mut self, failed: Failed<'_>) -> Ended {
        self.waiters.settle(|until| until.is_reached(&mut self.engine), failed)
    }

    /// Returns the position of an event that must be dropped, if the snapshot is closed or being closed.
    #[inline]
    pub(crate) fn drop_if_closed(&mut self) -> Option<Position> {
        if !matches!(self.phase, Phase::Closing(_) | Phase::Closed(_)) {
            return None;
        }
        self.has_dropped_at_close = true;
        Some(Dropped::Closed.into())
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
            Self::InMemory(_) => Some(no_disk()),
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

pub(crate) fn no_disk() -> NotDurable {
    NotDurable::new(io::ErrorKind::Unsupported, "the snapshot is kept in memory only")
}

fn closed() -> NotDurable {
    NotDurable::new(io::ErrorKind::BrokenPipe, "the snapshot is closed")
}

#[cfg(test)]
mod tests;
