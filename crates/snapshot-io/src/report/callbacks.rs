//! Calls of the host's code, whose panics must not end the recording.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Waker;
use std::time::{Duration, Instant};

// Not the type of the model checker, whose tests have no panics.
use parking_lot::Mutex;
use snapshot_engine::{Effect, Health, LogFile, Outcome, Warning};

/// The longest time for which a panic shows in the health. An idle agent may not sync for days.
const WARNING_TIME: Duration = Duration::from_secs(30);

/// Runs code of the host, and counts its panics. No lock may be held during these calls.
#[derive(Debug, Default)]
pub(crate) struct Callbacks {
    panics: AtomicU64,
    /// The time of the last panic, unless a sync has succeeded since.
    panicked_at: Mutex<Option<Instant>>,
}

impl Callbacks {
    /// Calls code of the host. If it panics, the panic hook prints the message, and the health gets a warning.
    pub(crate) fn call(&self, code: impl FnOnce()) {
        if self.panics_in(code) {
            *self.panicked_at.lock() = Some(Instant::now());
        }
    }

    /// Calls code of the host, and returns whether it has panicked. That is only counted.
    pub(crate) fn panics_in(&self, code: impl FnOnce()) -> bool {
        // The code has no access to our data, so a panic cannot leave them half changed.
        let has_panicked = catch_unwind(AssertUnwindSafe(code)).is_err();
        self.panics.fetch_add(has_panicked.into(), Ordering::Relaxed);
        has_panicked
    }

    /// Wakes tasks of the host.
    pub(crate) fn wake(&self, wakers: Vec<Waker>) {
        for waker in wakers {
            self.call(|| waker.wake());
        }
    }

    /// Ends the warning if this outcome has made records durable, and returns whether there was one.
    pub(crate) fn end_warning(&self, effect: &Effect, outcome: Outcome) -> bool {
        matches!((effect, outcome), (Effect::Sync(LogFile::Log) | Effect::SyncDir, Outcome::Done))
            && self.panicked_at.lock().take().is_some()
    }

    /// Adds the warning of a recent panic, if there was one.
    pub(crate) fn add_to(&self, health: Health) -> Health {
        let is_recent = self.panicked_at.lock().is_some_and(|at| at.elapsed() < WARNING_TIME);
        if is_recent { health.with(Warning::CallbackPanicked) } else { health }
    }

    pub(crate) fn panics(&self) -> u64 {
        self.panics.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warning_of_an_idle_host_ends_with_time() {
        let callbacks = Callbacks::default();
        *callbacks.panicked_at.lock() = Instant::now().checked_sub(WARNING_TIME);
        assert!(callbacks.add_to(Health::default()).is_good());
    }
}
