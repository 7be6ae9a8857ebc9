//! The Lamport clocks that a snapshotter shares with its host, and the coordinate.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use snapshot_engine::{Clocks, Coordinate, Event, LamportTime, Policy};

use crate::Snapshotter;

impl Snapshotter {
    /// Returns the Lamport clock of joins and leaves, which is past the stored time. All calls return the same clock.
    ///
    /// Let your gossip engine use it, and the snapshot stores its time: with each write, with each member event, for each
    /// wait, leave and close, and otherwise within 500 ms.
    ///
    /// ```
    /// # use snapshot_io::{LamportTime, Options};
    /// # let dir = tempfile::tempdir()?;
    /// # let path = dir.path().join("serf.snapshot");
    /// let (log, _) = Options::new().open(&path)?;
    /// log.member_clock().witness(LamportTime(41));
    /// drop(log);
    ///
    /// let (log, _) = Options::new().open(&path)?;
    /// assert_eq!(log.member_clock().time(), LamportTime(42));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// If the engine has a clock of its own, start that at this one's time, and record its times as [`Event::Clock`].
    #[must_use]
    #[doc(alias("updateClock", "clockUpdateInterval"))]
    pub fn member_clock(&self) -> Arc<LamportClock> {
        drop(self.0.shared.start_sampling());
        Arc::clone(&self.0.clocks.member)
    }

    /// Returns the Lamport clock of user events, which is past each [`Event::User`] of this run and of the file.
    ///
    /// Give its time to the events that you send, or other agents take them for old ones. The file gets only the times
    /// that you record, because [`is_old_event`](Self::is_old_event) must not cover an unhandled event. So after a restart,
    /// the clock continues after the last recorded time, and not after the last used one.
    #[must_use]
    pub fn event_clock(&self) -> Arc<LamportClock> {
        Arc::clone(&self.0.clocks.event)
    }

    /// Returns the Lamport clock of queries, which follows [`Event::Query`] as the [`event_clock`](Self::event_clock)
    /// follows user events.
    #[must_use]
    pub fn query_clock(&self) -> Arc<LamportClock> {
        Arc::clone(&self.0.clocks.query)
    }

    /// Sets the owner's network coordinate. Call it whenever your engine has a new one.
    ///
    /// The file gets the newest one every 60 s, and with each compaction, leave and close. Until the first call, it keeps
    /// [that of the last run](crate::Recovery::coordinate). A call after a leave or a close has no effect.
    #[doc(alias("updateCoordinate", "coordClient", "coordinateUpdateInterval"))]
    pub fn set_coordinate(&self, coordinate: Coordinate) {
        self.0.shared.start_sampling().samples.coordinate = Some(coordinate);
    }
}

/// The three clocks of a snapshot.
#[derive(Debug)]
pub(super) struct SharedClocks {
    pub(super) member: Arc<LamportClock>,
    event: Arc<LamportClock>,
    query: Arc<LamportClock>,
}

impl SharedClocks {
    pub(super) fn after(stored: Clocks) -> Self {
        let after = |seen| Arc::new(LamportClock::after(seen));
        let Clocks { clock, event_clock, query_clock } = stored;
        Self { member: after(clock), event: after(event_clock), query: after(query_clock) }
    }

    /// Moves the clock of an event past it, unless the policy refuses its time.
    #[inline]
    pub(super) fn witness(&self, policy: &Policy, event: &Event<'_>) {
        let (clock, seen) = match *event {
            Event::Clock(time) => (&self.member, LamportTime(time.0.saturating_sub(1))),
            Event::User(time) => (&self.event, time),
            Event::Query(time) => (&self.query, time),
            _ => return,
        };
        if policy.admit(event).is_ok() {
            clock.witness(seen);
        }
    }
}

/// A Lamport clock that threads can share by reference (L. Lamport, "Time, Clocks, and the Ordering of Events in a
/// Distributed System", 1978).
///
/// [`Snapshotter::member_clock`] returns one that continues after a restart.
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
