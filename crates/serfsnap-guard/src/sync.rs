//! Shares values between the threads of the guard.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use serfsnap_files::failure::Failure;

/// A value that can be replaced while other threads still use the previous one.
pub(crate) struct Replaceable<T>(Mutex<Arc<T>>);

impl<T> Replaceable<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(Mutex::new(Arc::new(value)))
    }

    pub(crate) fn current(&self) -> Arc<T> {
        Arc::clone(&lock(&self.0))
    }

    /// Takes the value of another one.
    pub(crate) fn replace(&self, other: &Self) {
        let value = other.current();
        *lock(&self.0) = value;
    }
}

/// Locks a mutex, also if another thread has panicked with it.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Starts a thread that runs until the guard ends.
pub(crate) fn start_thread(work: impl FnOnce() + Send + 'static) -> Result<(), Failure> {
    thread::Builder::new().spawn(work).map(drop).map_err(|error| {
        Failure::new(error)
            .context("cannot start a thread")
            .advice("raise the limit of processes, such as TasksMax")
    })
}
