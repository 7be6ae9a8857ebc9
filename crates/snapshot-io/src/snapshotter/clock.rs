//! A Lamport clock for hosts without one.

use std::sync::atomic::{AtomicU64, Ordering};

use snapshot_format::LamportTime;

/// A Lamport clock that threads can share by reference (L. Lamport, "Time, Clocks, and the Ordering of Events in a
/// Distributed System", 1978).
///
/// ```
/// use snapshot_io::{LamportClock, LamportTime};
///
/// let clock = LamportClock::after(LamportTime(7));
/// assert_eq!(clock.time(), LamportTime(8), "7 was seen before the restart");
/// clock.witness(LamportTime(20));
/// assert_eq!(clock.increment(), LamportTime(22));
/// ```
#[derive(Debug, Default)]
pub struct LamportClock(AtomicU64);

impl LamportClock {
    /// Creates a clock that has seen the time `seen`, for example from a snapshot.
    #[must_use]
    pub const fn after(seen: LamportTime) -> Self {
        Self(AtomicU64::new(seen.0.saturating_add(1)))
    }

    /// Returns the time for the next message.
    pub fn time(&self) -> LamportTime {
        LamportTime(self.0.load(Ordering::Acquire))
    }

    /// Advances by one and returns the new time.
    pub fn increment(&self) -> LamportTime {
        // Newer versions of Rust deprecate `fetch_update`, and its successor needs Rust 1.95.
        let mut time = self.0.load(Ordering::Acquire);
        loop {
            // Saturates: if the clock wrapped, its node's messages would look older than all others.
            let next = time.saturating_add(1);
            match self.0.compare_exchange_weak(time, next, Ordering::AcqRel, Ordering::Acquire) {
                Ok(_) => return LamportTime(next),
                Err(current) => time = current,
            }
        }
    }

    /// Records the time of a received message: the clock is later than it afterwards.
    pub fn witness(&self, seen: LamportTime) {
        self.0.fetch_max(seen.0.saturating_add(1), Ordering::AcqRel);
    }
}
