//! The data that the handles share with the threads of a snapshot, and its lock.

use std::io;
use std::time::{Duration, Instant};

use snapshot_engine::{
    Cause, Dropped, Engine, Event, Health, Now, Position, Sample, Sampler, Warning,
};

use crate::NotDurable;
use crate::callbacks::{Callbacks, Sources};
use crate::disk::DiskWarnings;
use crate::durable::{Durable, Ended, Failed, Until, Waiters};
use crate::sync::{Condvar, MutexGuard, YieldingMutex};
use crate::time::Clocks;

/// A writer that one call keeps busy for this long has stalled. Even a sync of a busy disk takes far less.
const STALLED_AFTER: Duration = Duration::from_secs(30);

/// Shared by the handles, the writer thread and the thread that reads the sources.
pub(crate) struct Shared {
    inner: YieldingMutex<Inner>,
    /// Notified if the writer must act before its planned wake-up.
    pub(crate) wake: Condvar,
    /// Notified if a source must be read before its planned time, and when the sources are no longer needed.
    pub(crate) source_due: Condvar,
    /// Notified when the writer has closed the files.
    pub(crate) files_closed: Condvar,
    pub(crate) callbacks: Callbacks,
    clocks: Clocks,
}

/// The data under the lock.
pub(crate) struct Inner {
    pub(crate) engine: Engine,
    pub(crate) sampler: Sampler,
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
    pub(crate) fn new(engine: Engine, sources: Sources, disk_warnings: DiskWarnings) -> Self {
        let sampler = Sampler::new(
            sources.clock.is_some(),
            sources.coordinate.is_some(),
            snapshot_engine::Instant::default(),
        );
        let (waiters, closers) = (Waiters::default(), Waiters::default());
        let inner = Inner {
            engine,
            sampler,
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
            files_closed: Condvar::new(),
            callbacks: Callbacks::new(sources),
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
            inner.sampler.handle_event(now.instant, event);
        }
        if inner.sampler.poll_timeout().is_some_and(|due| due <= now.instant) {
            self.wake_source_reader();
        }
        self.wake_writer(inner);
    }

    /// Calls both sources of the host, due or not, and then takes the lock and records their values.
    pub(crate) fn sample_all(&self) -> MutexGuard<'_, Inner> {
        self.sample([Sample::Clock, Sample::Coordinate])
    }

    /// Calls these sources of the host, and then takes the lock and records their values.
    pub(crate) fn sample<const N: usize>(&self, samples: [Sample; N]) -> MutexGuard<'_, Inner> {
        let events = samples.map(|sample| self.callbacks.read(sample));
        let mut inner = self.lock();
        for event in events {
            self.record_sample(&mut inner, event);
        }
        self.wake_writer(&inner);
        inner
    }

    pub(crate) fn wake_source_reader(&self) {
        if self.callbacks.has_sources() {
            self.source_due.notify_one();
        }
    }

    fn record_sample(&self, inner: &mut Inner, event: Option<Event<'_>>) {
        match event {
            // The close has read the sources itself, and this value may be older.
            Some(_) if !matches!(inner.phase, Phase::Open) => {}
            Some(event) => _ = inner.engine.handle_event(self.now(), event),
            // The source may have panicked, which the writer reports.
            None if self.health(inner) != inner.health() => _ = self.wake.notify_one(),
            None => {}
        }
    }

    /// Returns the health that the writer reports.
    pub(crate) fn health(&self, inner: &Inner) -> Health {
        self.callbacks.add_to(inner.health())
    }

    /// Returns the health for the host, with what the writer cannot report: that it has ended or stalled.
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
        match inner.sleep {
            Sleep::Awake(since) if since + STALLED_AFTER <= self.now().instant => {
                health.with(Warning::Stalled)
            }
            _ => health,
        }
    }

    /// Wakes the writer if something is due before its planned wake-up.
    fn wake_writer(&self, inner: &Inner) {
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

    /// Creates a request, and asks the engine for the write or sync that it still needs.
    pub(crate) fn request(&self, mut inner: MutexGuard<'_, Inner>, until: Until) -> Durable {
        let dropped = match until {
            Until::Written(position) | Until::Synced(position) => position.dropped(),
            _ => None,
        };
        if let Some(cause) = dropped {
            return Durable::ended(Err(NotDurable::because(cause.into())));
        }
        if until.is_reached(&mut inner.engine) {
            return Durable::ended(Ok(()));
        }
        if let Some(error) = inner.phase.why_nothing_is_written() {
            return Durable::ended(Err(error));
        }
        match until {
            Until::Written(_) => _ = inner.engine.request_write(),
            Until::Synced(_) => _ = inner.engine.request_sync(),
            // These conditions are the results of requests to the engine.
            Until::AtPath { .. } | Until::Rewritten(_) | Until::Closed => {}
        }
        let durable = inner.waiters.add(until);
        self.wake_writer(&inner);
        durable
    }

    /// Requests that everything recorded so far becomes durable.
    pub(crate) fn request_sync(&self, mut inner: MutexGuard<'_, Inner>) -> Durable {
        let until = match inner.phase {
            _ if inner.has_dropped_at_close => Until::Synced(Dropped::Closed.into()),
            Phase::Open | Phase::InMemory(_) => Until::all_stored(&mut inner.engine),
            Phase::Closing(until) => until,
            // The path cannot be compared any more.
            Phase::Closed(_) | Phase::Stopped => Until::Synced(inner.engine.progress().accepted),
        };
        self.request(inner, until)
    }

    /// Reads the sources a last time, and lets the writer store everything and end. Returns the lock.
    pub(crate) fn begin_close(&self) -> MutexGuard<'_, Inner> {
        let inner = self.lock();
        if !matches!(inner.phase, Phase::Open) {
            return inner;
        }
        drop(inner);
        let mut inner = self.sample_all();
        if matches!(inner.phase, Phase::Open) {
            inner.phase = Phase::Closing(Until::all_stored(&mut inner.engine));
            self.wake.notify_one();
        }
        inner
    }

    /// Records that the writer has closed the files, and ends all waits.
    pub(crate) fn end(&self, phase: Phase) {
        let is_complete = matches!(phase, Phase::Closed(Ok(())));
        let error = phase.why_nothing_is_written().unwrap_or_else(closed);
        let mut inner = self.lock();
        inner.phase = phase;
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
