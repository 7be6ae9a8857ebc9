//! Waits for conditions, each with a deadline.

use std::thread;
use std::time::{Duration, Instant};

/// Limit for every wait. It is generous, so that only a failing test reaches it.
pub const TIMEOUT: Duration = Duration::from_secs(60);
/// Limits of the time between two polls of a condition.
const SHORTEST_POLL: Duration = Duration::from_millis(5);
const LONGEST_POLL: Duration = Duration::from_millis(200);

/// Polls a condition until it is true; panics after [`TIMEOUT`].
#[track_caller]
pub fn wait_until(what: &str, holds: impl FnMut() -> bool) {
    assert!(holds_within(TIMEOUT, holds), "timed out: {what}");
}

/// Polls a condition, at least once, and returns whether it became true within the limit.
#[must_use]
pub fn holds_within(limit: Duration, mut holds: impl FnMut() -> bool) -> bool {
    let start = Instant::now();
    loop {
        crate::watch();
        if holds() {
            return true;
        }
        if start.elapsed() >= limit {
            return false;
        }
        // Many conditions start a process, so a long wait polls less often and leaves the processor to other tests.
        pause((start.elapsed() / 4).clamp(SHORTEST_POLL, LONGEST_POLL));
    }
}

/// Polls a condition without sleeping, to notice states that last only a moment.
#[track_caller]
pub fn spin_until(what: &str, mut holds: impl FnMut() -> bool) {
    let start = Instant::now();
    while !holds() {
        assert!(start.elapsed() < TIMEOUT, "timed out: {what}");
        thread::yield_now();
    }
}

/// Sleeps to reach a random moment, or before the next attempt; no test may depend on the duration.
pub fn pause(time: Duration) {
    if !time.is_zero() {
        thread::sleep(time);
    }
}
