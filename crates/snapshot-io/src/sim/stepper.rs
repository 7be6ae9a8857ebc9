//! Runs a snapshot in virtual time, without a thread.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use snapshot_engine::{Effect, Engine, Event, Health, Instant, Now, Outcome, Position, UnixMillis};

use crate::disk::Disk;
use crate::open::{self, Opened};
use crate::report::Report;
use crate::report::callbacks::Callbacks;
use crate::report::reporter::{Listeners, Reporter};
use crate::writer::failed_attempt;
use crate::{NotDurable, OpenError, Options, Recovery};

/// Maximum number of calls without a pause. More than that is an endless loop.
const MANY: usize = 100_000;

/// Drives the engine and the storage of a snapshot by hand, one system call at a time. Time advances only on request.
///
/// It works like a [`Snapshotter`](crate::Snapshotter), since both share everything except the threads, and so it
/// calls the listeners and logs its health itself. Dropping it is a crash of the process.
pub struct Stepper {
    engine: Box<Engine>,
    disk: Disk,
    now: Now,
    /// The call in progress: it was carried out, but the engine has not been informed of its result.
    running_call: Option<(Effect, Outcome, Option<NotDurable>)>,
    reporter: Reporter,
    listeners: Listeners,
    callbacks: Callbacks,
}

impl Stepper {
    /// Opens the snapshot at `path` on the storage of the options, at this wall clock time.
    ///
    /// # Errors
    /// As [`Options::open`].
    pub fn open(
        options: &Options,
        path: impl AsRef<Path>,
        wall: UnixMillis,
    ) -> Result<(Self, Recovery), OpenError> {
        let Opened { engine, mut disk, recovery } = open::open(options, path.as_ref(), wall)?;
        disk.keep_locked();
        let now = Now { instant: Instant::default(), wall };
        let reporter =
            Reporter::new(recovery.path.clone(), disk.warnings().add_to(engine.health()));
        let (listeners, callbacks) = (options.listeners.clone(), Callbacks::default());
        Ok((
            Self { engine, disk, now, running_call: None, reporter, listeners, callbacks },
            recovery,
        ))
    }

    /// Records an event at the current time.
    pub fn record(&mut self, event: Event<'_>) -> Position {
        self.engine.handle_event(self.now, event)
    }

    /// Carries out the next system call if one is due, and returns its kind and result. Time does not advance.
    pub fn step(&mut self) -> Option<(&'static str, Outcome)> {
        let name = self.begin()?;
        self.end().map(|outcome| (name, outcome))
    }

    /// Carries out the next system call if one is due, and returns its kind. The engine learns the result with
    /// [`end`](Self::end): events recorded before that arrive while the call is in progress.
    ///
    /// # Panics
    /// If a call is already in progress.
    pub fn begin(&mut self) -> Option<&'static str> {
        assert!(self.running_call.is_none(), "one call at a time");
        let effect = self.engine.poll_effect(self.now)?;
        let name = match effect {
            Effect::Check => "check",
            Effect::Create => "create",
            Effect::Write(..) => "write",
            Effect::Sync(_) => "sync",
            Effect::Replace => "replace",
            Effect::SyncDir => "sync-dir",
            Effect::Discard => "discard",
            Effect::Pause => "pause",
        };
        let (outcome, error) = self.disk.carry_out(&effect);
        let failure = failed_attempt(&effect, error);
        self.running_call = Some((effect, outcome, failure));
        Some(name)
    }

    /// Informs the engine of the result of the call in progress. Returns `None` if there is none.
    pub fn end(&mut self) -> Option<Outcome> {
        let (effect, outcome, failure) = self.running_call.take()?;
        self.callbacks.end_warning(&effect, outcome);
        self.engine.handle_outcome(self.now, effect, outcome);
        let report = Report::Health(self.health(), failure, self.listeners.clone());
        self.reporter.report(&report, &self.callbacks);
        self.disk.close_replaced_log();
        Some(outcome)
    }

    /// Carries out everything that is due now.
    ///
    /// # Panics
    /// If this never ends.
    pub fn run(&mut self) {
        let mut calls = 0;
        while self.step().is_some() {
            calls += 1;
            assert!(calls < MANY, "an endless loop");
        }
    }

    /// Advances the time and carries out everything when it is due.
    ///
    /// # Panics
    /// If this never ends, or if the engine wakes up without anything to do: the thread would loop without a pause.
    pub fn advance(&mut self, by: Duration) {
        let end = self.now.instant + by;
        self.run();
        while let Some(due) = self.engine.poll_timeout().filter(|due| *due <= end) {
            self.set(due.max(self.now.instant));
            assert!(self.step().is_some(), "woken at {due:?} without anything to do");
            self.run();
        }
        self.set(end);
        self.run();
    }

    /// Advances the time without carrying anything out.
    pub fn wait(&mut self, by: Duration) {
        self.set(self.now.instant + by);
    }

    /// Returns the engine.
    pub fn engine(&mut self) -> &mut Engine {
        &mut self.engine
    }

    /// Returns the health, as [`Snapshotter::health`](crate::Snapshotter::health) does.
    #[must_use]
    pub fn health(&self) -> Health {
        self.callbacks.add_to(self.disk.warnings().add_to(self.engine.health()))
    }

    /// Returns the current time.
    #[must_use]
    pub const fn now(&self) -> Now {
        self.now
    }

    fn set(&mut self, instant: Instant) {
        let passed = instant.0.saturating_sub(self.now.instant.0);
        let passed = u64::try_from(passed.as_millis()).unwrap_or(u64::MAX);
        self.now = Now { instant, wall: UnixMillis(self.now.wall.0.saturating_add(passed)) };
    }
}

impl fmt::Debug for Stepper {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stepper")
            .field("engine", &self.engine)
            .field("health", &self.health())
            .field("now", &self.now)
            .field("running_call", &self.running_call)
            .finish_non_exhaustive()
    }
}
