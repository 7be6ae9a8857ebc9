//! The clocks and the randomness of the host.

use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use snapshot_engine::{Now, UnixMillis};

/// The system clocks, for events that may arrive millions of times a second. Reading one of them takes a tenth of the
/// time for an event.
#[derive(Debug)]
pub(crate) struct Clocks {
    pub(crate) origin: Instant,
    /// The wall clock when it was last read, and the millisecond of that read since the origin, starting at 1.
    wall: AtomicU64,
    read_at: AtomicU64,
    /// The time of the model checker. It advances only on request, so that executions can be repeated.
    #[cfg(loom)]
    elapsed: parking_lot::Mutex<std::time::Duration>,
}

impl Clocks {
    pub(crate) fn new() -> Self {
        Self {
            origin: Instant::now(),
            wall: AtomicU64::new(0),
            read_at: AtomicU64::new(0),
            #[cfg(loom)]
            elapsed: parking_lot::Mutex::default(),
        }
    }

    #[cfg(loom)]
    pub(crate) fn advance(&self, by: std::time::Duration) {
        *self.elapsed.lock() += by;
    }

    /// Returns the time. The wall clock is read once a millisecond, which is its resolution here.
    pub(crate) fn now(&self) -> Now {
        #[cfg(loom)]
        let instant = *self.elapsed.lock();
        #[cfg(not(loom))]
        let instant = self.origin.elapsed();
        let at = u64::try_from(instant.as_millis()).unwrap_or(u64::MAX).saturating_add(1);
        // Another thread may be updating it. The value is then the new one or some microseconds old.
        if self.read_at.load(Ordering::Acquire) != at {
            self.wall.store(wall().0, Ordering::Relaxed);
            self.read_at.store(at, Ordering::Release);
        }
        let wall = UnixMillis(self.wall.load(Ordering::Relaxed));
        Now { instant: snapshot_engine::Instant(instant), wall }
    }

    /// Converts a time of the engine to one of the host's clock.
    pub(crate) fn instant(&self, at: snapshot_engine::Instant) -> Option<Instant> {
        self.origin.checked_add(at.0)
    }
}

/// Returns the wall clock time. A time before 1970 counts as 1970.
pub(crate) fn wall() -> UnixMillis {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    UnixMillis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// Returns a number that differs between processes and between calls.
pub(crate) fn seed() -> u64 {
    RandomState::new().hash_one(0)
}
