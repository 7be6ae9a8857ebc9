//! Limits the messages about bad input, so that a wrong pipe cannot fill the disk with them.

use std::time::{Duration, Instant};

/// The maximum number of messages in one period. They show what is wrong; more would only repeat it.
pub(super) const MAX_MESSAGES: u64 = 100;
/// The time after which messages are printed again, so that a service still reports later problems.
const PERIOD: Duration = Duration::from_secs(600);

/// Counts the messages of the current period.
#[derive(Default)]
pub(super) struct Quota {
    start: Option<Instant>,
    messages: u64,
}

impl Quota {
    /// Begins a new period if the last one is over, and then returns how many messages that has left out.
    pub(super) fn renew(&mut self, now: Instant) -> u64 {
        if self.start.is_some_and(|start| now.duration_since(start) < PERIOD) {
            return 0;
        }
        std::mem::replace(self, Self { start: Some(now), messages: 0 }).left_out()
    }

    /// Counts a message, and returns its number in this period, from 1.
    pub(super) const fn count(&mut self) -> u64 {
        self.messages += 1;
        self.messages
    }

    pub(super) const fn left_out(&self) -> u64 {
        self.messages.saturating_sub(MAX_MESSAGES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_period_has_its_own_quota() {
        let (mut quota, start) = (Quota::default(), Instant::now());
        for number in 1..=MAX_MESSAGES + 7 {
            assert_eq!((quota.renew(start), quota.count()), (0, number));
        }
        assert_eq!(quota.renew(start + PERIOD / 2), 0);
        assert_eq!((quota.renew(start + PERIOD), quota.count()), (7, 1));
    }
}
