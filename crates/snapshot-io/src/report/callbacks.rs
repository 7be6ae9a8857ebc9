//! Calls of the host's code, whose panics must not end the recording.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Waker;

use snapshot_engine::{Health, Warning};

/// Runs code of the host, and remembers whether it has panicked. No lock may be held during these calls.
#[derive(Debug, Default)]
pub(crate) struct Callbacks {
    has_panicked: AtomicBool,
}

impl Callbacks {
    /// Calls code of the host. If it panics, the panic hook prints the message.
    pub(crate) fn call(&self, code: impl FnOnce()) {
        // The code has no access to our data, so a panic cannot leave them half changed.
        if catch_unwind(AssertUnwindSafe(code)).is_err() {
            self.has_panicked.store(true, Ordering::Relaxed);
        }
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
