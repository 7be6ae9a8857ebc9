//! Limits how many workloads are explored at once.

use std::num::NonZero;
use std::sync::{Condvar, Mutex, PoisonError};
use std::thread;

static TAKEN: Mutex<usize> = Mutex::new(0);
static FREED: Condvar = Condvar::new();

/// A core that is in use until this value is dropped.
pub(crate) struct Core;

impl Core {
    /// Waits for a free core.
    ///
    /// With more threads than cores, exploring takes half as long again: each recovery maps memory, and the threads of a
    /// process wait for each other when they do.
    pub(crate) fn take() -> Self {
        let cores = thread::available_parallelism().map_or(1, NonZero::get);
        let taken = TAKEN.lock().unwrap_or_else(PoisonError::into_inner);
        let taken = FREED.wait_while(taken, |taken| *taken >= cores);
        *taken.unwrap_or_else(PoisonError::into_inner) += 1;
        Self
    }
}

impl Drop for Core {
    fn drop(&mut self) {
        *TAKEN.lock().unwrap_or_else(PoisonError::into_inner) -= 1;
        FREED.notify_one();
    }
}
