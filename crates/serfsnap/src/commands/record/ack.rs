//! Acknowledges input on standard output: `{"acked":N}` means that the first N lines are durable.

use std::io::{self, Write};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use serde::Serialize;
use serfsnap_files::output::json;
use serfsnap_files::output::stdio::Out;
use snapshot_engine::Position;
use snapshot_io::Snapshotter;

/// Interval between checks whether the log was closed.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A thread that waits for the disk and prints acknowledgements. It knows only the latest position, so its memory is
/// bounded even if the disk is slow.
pub(crate) struct Acks {
    shared: Arc<Shared>,
    thread: JoinHandle<io::Result<()>>,
}

#[derive(Default)]
struct Shared {
    latest: Mutex<Latest>,
    changed: Condvar,
}

#[derive(Clone, Copy, Default)]
struct Latest {
    /// Number of recorded lines.
    lines: u64,
    /// The position after their events.
    position: Position,
    /// Whether the log is closed. Records that are not durable then will never be.
    closed: bool,
}

#[derive(Serialize)]
struct Acked {
    acked: u64,
}

impl Acks {
    pub(crate) fn start(log: Snapshotter) -> io::Result<Self> {
        let shared = Arc::new(Shared::default());
        let theirs = Arc::clone(&shared);
        let thread = thread::Builder::new().spawn(move || acknowledge(&log, &theirs))?;
        Ok(Self { shared, thread })
    }

    /// Sets the number of recorded lines, and the position after them.
    pub(crate) fn note_recorded(&self, lines: u64, position: Position) {
        let mut latest = self.shared.lock();
        latest.lines = lines;
        latest.position = position;
        self.shared.changed.notify_one();
    }

    /// Acknowledges what is durable after the log was closed, and ends the thread.
    pub(crate) fn finish(self) -> io::Result<()> {
        self.shared.lock().closed = true;
        self.shared.changed.notify_one();
        // The thread does not panic.
        self.thread.join().unwrap_or(Ok(()))
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Latest> {
        // A poisoned lock is no problem, because the three values cannot be inconsistent.
        self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits until there are more recorded lines, or the log is closed.
    fn wait_for_more_than(&self, lines: u64) -> Latest {
        let wait = |latest: &mut Latest| latest.lines == lines && !latest.closed;
        *self.changed.wait_while(self.lock(), wait).unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits at least once, and while the log is unhealthy, but not after it was closed.
    fn wait_while(&self, is_unhealthy: impl Fn() -> bool) {
        loop {
            let waited = self
                .changed
                .wait_timeout_while(self.lock(), POLL_INTERVAL, |latest| !latest.closed);
            let closed = waited.unwrap_or_else(PoisonError::into_inner).0.closed;
            if closed || !is_unhealthy() {
                return;
            }
        }
    }
}

fn acknowledge(log: &Snapshotter, shared: &Shared) -> io::Result<()> {
    let mut out = Out::new();
    let mut acked = 0;
    loop {
        let latest = shared.wait_for_more_than(acked);
        if latest.lines > acked && is_durable(log, latest.position, shared) {
            acked = latest.lines;
            json::line(&mut out, &Acked { acked })?;
            out.flush()?;
        } else if latest.closed {
            return Ok(());
        }
    }
}

/// Waits until the position is durable; returns false if the log is closed before that.
///
/// The log retries after a failure. Each call of `durable` makes it retry at once, so after a failure this waits until
/// the log is healthy: otherwise a dead disk would be kept busy.
fn is_durable(log: &Snapshotter, position: Position, shared: &Shared) -> bool {
    loop {
        // Must be read first: if the log was closed before the check, one check is enough.
        let closed = shared.lock().closed;
        let durable = log.durable(position);
        loop {
            match durable.wait(POLL_INTERVAL) {
                Ok(()) => return true,
                Err(_) if closed => return false,
                Err(error) if !error.is_timeout() => {
                    shared.wait_while(|| log.health().stale.is_some());
                    break;
                }
                Err(_) if shared.lock().closed => break,
                Err(_) => {}
            }
        }
    }
}
