//! When a failed rewrite is tried again.

use core::time::Duration;

use crate::Instant;

/// The first and the longest back-off. It doubles with each failure.
const FIRST_WAIT: Duration = Duration::from_secs(1);
const LAST_WAIT: Duration = Duration::from_secs(30);
/// How long a good log is kept after the disk was full, unless it grows by half: each attempt takes space from others.
const NO_SPACE_WAIT: Duration = Duration::from_secs(600);

/// The back-off of rewrites. The default is that none has failed.
#[derive(Clone, Debug, Default)]
pub(super) struct Retry {
    wait: Option<Duration>,
    /// No attempt before this time.
    at: Option<Instant>,
    /// No paced request causes an attempt before this time. It is set from the second failure on.
    paced_at: Option<Instant>,
    /// No attempt for a good log below this size, in bytes; 0 if any size will do.
    min_log_bytes: u64,
    /// From this time on, the size does not matter.
    any_size_at: Option<Instant>,
}

impl Retry {
    /// Waits twice as long as the last time.
    pub(super) fn back_off(&mut self, now: Instant) {
        let wait = self.wait.map_or(FIRST_WAIT, |wait| (wait * 2).min(LAST_WAIT));
        self.wait = Some(wait);
        self.paced_at = self.at.map(|_| now + FIRST_WAIT);
        self.at = Some(now + wait);
    }

    /// Waits until a good log has grown by half, or the disk may have space again.
    pub(super) fn wait_for_space(&mut self, now: Instant, log_bytes: u64) {
        self.min_log_bytes = (log_bytes + log_bytes / 2).max(1);
        self.any_size_at = Some(now + NO_SPACE_WAIT);
    }

    /// Shortens the back-off for a paced request. Returns `false` if that request need not wait at all.
    pub(super) const fn shorten(&mut self) -> bool {
        if self.paced_at.is_some() {
            self.at = self.paced_at;
        }
        self.paced_at.is_some()
    }

    /// Returns whether the last rewrite failed, so that another one must follow.
    pub(super) const fn is_needed(&self) -> bool {
        self.at.is_some() || self.min_log_bytes > 0
    }

    /// Returns when a stale log may be rewritten; `None` means at once.
    pub(super) const fn stale_log_at(&self) -> Option<Instant> {
        self.at
    }

    /// Returns when a good log of this size may be rewritten; `None` means not before it has grown.
    pub(super) fn good_log_at(&self, log_bytes: u64) -> Option<Instant> {
        let at = self.at.unwrap_or_default();
        if self.min_log_bytes == 0 || log_bytes >= self.min_log_bytes {
            return Some(at);
        }
        self.any_size_at.map(|any_size_at| any_size_at.max(at))
    }
}
