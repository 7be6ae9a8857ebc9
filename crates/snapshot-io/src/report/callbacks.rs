//! Calls of the host's code, whose panics must not end the recording.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Waker;

use snapshot_engine::{Coordinate, Event, Health, LamportTime, Sample, Warning};

/// Runs code of the host, and remembers whether it has panicked. No lock may be held during these calls.
#[derive(Default)]
pub(crate) struct Callbacks {
    sources: Sources,
    has_panicked: AtomicBool,
}

/// Functions that read values of the host.
#[derive(Clone, Default)]
pub(crate) struct Sources {
    pub(crate) clock: Option<Arc<dyn Fn() -> LamportTime + Send + Sync>>,
    pub(crate) coordinate: Option<Arc<dyn Fn() -> Option<Coordinate> + Send + Sync>>,
}

impl Callbacks {
    pub(crate) const fn new(sources: Sources) -> Self {
        Self { sources, has_panicked: AtomicBool::new(false) }
    }

    /// Calls code of the host. Returns `None` if it panics; the panic hook has printed the message by then.
    pub(crate) fn call<T>(&self, code: impl FnOnce() -> T) -> Option<T> {
        // The code has no access to our data, so a panic cannot leave them half changed.
        let result = catch_unwind(AssertUnwindSafe(code));
        if result.is_err() {
            self.has_panicked.store(true, Ordering::Relaxed);
        }
        result.ok()
    }

    pub(crate) const fn has_sources(&self) -> bool {
        self.sources.clock.is_some() || self.sources.coordinate.is_some()
    }

    /// Reads a source, and returns its value if it has one.
    pub(crate) fn read(&self, sample: Sample) -> Option<Event<'static>> {
        let Sources { clock, coordinate } = &self.sources;
        self.call(|| match sample {
            Sample::Clock => clock.as_ref().map(|source| Event::Clock(source())),
            Sample::Coordinate => coordinate.as_ref()?().map(Event::Coordinate),
        })?
    }

    /// Wakes tasks of the host.
    pub(crate) fn wake(&self, wakers: Vec<Waker>) {
        for waker in wakers {
            self.call(|| waker.wake());
        }
    }

    /// Adds the warning of a panic, if there was one.
    pub(crate) fn add_to(&self, health: Health) -> Health {
        let has_panicked = self.has_panicked.load(Ordering::Relaxed);
        if has_panicked { health.with(Warning::CallbackPanicked) } else { health }
    }
}

impl std::fmt::Debug for Callbacks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Callbacks")
            .field("has_panicked", &self.has_panicked)
            .finish_non_exhaustive()
    }
}
