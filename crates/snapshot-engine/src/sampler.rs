//! When to read the host's Lamport clock and coordinate.

use core::time::Duration;

use crate::{Event, Instant};

/// A value to read from the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "a host must be able to answer each")]
pub enum Sample {
    /// The Lamport clock of membership. Answer with [`Event::Clock`].
    Clock,
    /// The network coordinate. Answer with [`Event::Coordinate`].
    Coordinate,
}

/// Decides when to sample: the clock after each member event and every 500 ms, the coordinate every 60 s, as Serf does.
#[derive(Clone, Debug)]
pub struct Sampler {
    clock_at: Option<Instant>,
    coordinate_at: Option<Instant>,
}

/// How often the Lamport clock is read without a member event. It advances with every message received.
const CLOCK: Duration = Duration::from_millis(500);
/// How often the coordinate is read. It changes slowly.
const COORDINATE: Duration = Duration::from_secs(60);

impl Sampler {
    /// Creates a sampler for the values that the host has.
    #[must_use]
    pub fn new(clock: bool, coordinate: bool, now: Instant) -> Self {
        Self {
            clock_at: clock.then(|| now + CLOCK),
            coordinate_at: coordinate.then(|| now + COORDINATE),
        }
    }

    /// Handles an event. A member event makes the clock due.
    pub fn handle_event(&mut self, now: Instant, event: &Event<'_>) {
        if event.member().is_some()
            && let Some(at) = &mut self.clock_at
        {
            *at = now;
        }
    }

    /// Makes every value due, as for a compaction.
    pub fn request_all(&mut self, now: Instant) {
        for at in self.clock_at.iter_mut().chain(&mut self.coordinate_at) {
            *at = now;
        }
    }

    /// Returns whether member events have no effect on [`handle_event`](Self::handle_event).
    #[must_use]
    pub const fn ignores_members(&self) -> bool {
        self.clock_at.is_none()
    }

    /// Returns the next value that is due. Call it until it returns `None`.
    #[must_use]
    pub fn poll(&mut self, now: Instant) -> Option<Sample> {
        if let Some(at) = self.clock_at.as_mut().filter(|at| **at <= now) {
            *at = now + CLOCK;
            return Some(Sample::Clock);
        }
        let at = self.coordinate_at.as_mut().filter(|at| **at <= now)?;
        *at = now + COORDINATE;
        Some(Sample::Coordinate)
    }

    /// Returns when the next value is due.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        self.clock_at.into_iter().chain(self.coordinate_at).min()
    }
}
