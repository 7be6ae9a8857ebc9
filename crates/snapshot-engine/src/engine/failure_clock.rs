//! The age of failures, and their times in the file, if the wall clock is wrong or is set.
//!
//! A file can only store wall clock times. Many small devices start in 1970, or at the time of their last shutdown, and
//! get the right time from the network later. The time of a suspended host does not count either.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use snapshot_format::{Addr, Name, Record, UnixMillis};

use super::recorder::Recorder;
use crate::nodes::Failure;
use crate::{Instant, Now, State};

/// A greater age in the file comes from a wall clock that was wrong, either then or at this start, so the retention
/// begins anew. This also applies if the agent was really off for a year, and then keeps some nodes for longer.
const MAX_STORED_AGE: Duration = Duration::from_secs(365 * 24 * 3600);

/// Smaller steps of the wall clock change no decision, since nodes are kept for days.
const MIN_STEP_MS: u64 = 60 * 1000;

/// Number of failures checked after a step before others may use the state, which takes some microseconds.
const STRIDE: usize = 64;

/// Measures the age of failures.
#[derive(Clone, Debug, Default)]
pub(super) struct FailureClock {
    /// The first known time, which decides how old the failures of the file are.
    start: Option<Now>,
    /// The last known time. Both clocks advance alike from it unless the wall clock is set.
    last: Option<Now>,
    /// The failures that are still to be corrected.
    correction: Option<Correction>,
}

/// The position of a correction: the names of the last checked node and of the last one.
#[derive(Clone, Debug)]
struct Correction {
    after: Option<Arc<[u8]>>,
    last: Arc<[u8]>,
}

impl FailureClock {
    /// Returns how long ago a node failed.
    pub(super) fn age(&mut self, now: Now, failure: Failure) -> Duration {
        let start = *self.start.get_or_insert(now);
        if let Some(seen) = failure.seen {
            return now.instant.0.saturating_sub(seen.0);
        }
        // If the wall clock was set in this run, either of its readings may be the wrong one.
        let start_wall = start.wall.min(wall_clock_time(now, start.instant));
        let stored = Duration::from_millis(start_wall.0.saturating_sub(failure.at.0));
        let stored = if stored > MAX_STORED_AGE { Duration::ZERO } else { stored };
        stored.saturating_add(now.instant.0.saturating_sub(start.instant.0))
    }

    /// Begins a correction if the wall clock was set.
    fn follow(&mut self, now: Now, state: &State) {
        self.start.get_or_insert(now);
        let last = self.last.replace(now).unwrap_or(now);
        if wall_clock_time(now, last.instant).0.abs_diff(last.wall.0) >= MIN_STEP_MS {
            self.correction = state.failed.last().map(|last| Correction { after: None, last });
        }
    }
}

impl Recorder {
    /// Corrects the times of some failures after the wall clock was set.
    ///
    /// Each correction is a record that will be written, so this is soon called again for the others.
    pub(super) fn correct_failures(&mut self, now: Now) {
        self.failure_clock.follow(now, &self.state);
        let Some(Correction { after, last }) = self.failure_clock.correction.take() else { return };
        if self.left {
            return;
        }
        let nodes = self.state.failed.between(after.as_deref(), &last);
        let wrong = nodes.filter_map(|node| {
            let at = wall_clock_time(now, node.failure.seen?);
            let is_wrong = at.0.abs_diff(node.failure.at.0) >= MIN_STEP_MS;
            let (name, addr) = (node.name.as_bytes(), node.addr.as_bytes());
            is_wrong.then(|| (Arc::<[u8]>::from(name), Box::<[u8]>::from(addr), at))
        });
        let wrong: Vec<_> = wrong.take(STRIDE).collect();
        for (name, addr, at) in &wrong {
            if let (Ok(name), Ok(addr)) = (Name::new(name), Addr::new(addr)) {
                self.state.failed.correct(name, *at);
                self.accept(now, &Record::Failed { name, addr, at: *at });
            }
        }
        if wrong.len() == STRIDE {
            let after = wrong.into_iter().next_back().map(|(name, ..)| name);
            self.failure_clock.correction = Some(Correction { after, last });
        }
    }
}

/// Returns what a right wall clock would have shown at an earlier time, if it is right now.
fn wall_clock_time(now: Now, earlier: Instant) -> UnixMillis {
    let passed = now.instant.0.saturating_sub(earlier.0).as_millis();
    UnixMillis(now.wall.0.saturating_sub(u64::try_from(passed).unwrap_or(u64::MAX)))
}
