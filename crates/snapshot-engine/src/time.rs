//! Time as an argument.

use core::ops::Add;
use core::time::Duration;

use snapshot_format::UnixMillis;

/// A longer duration of the policy means never: no host runs for a hundred years, and adding such a timeout to the
/// host's clock may overflow.
pub(crate) const LONGEST_WAIT: Duration = Duration::from_secs(100 * 365 * 24 * 3600);

/// A monotonic time, as the duration since an origin that the host chooses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant(pub Duration);

/// The current time of both clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Now {
    /// Decides when something is due. It must not go backwards.
    pub instant: Instant,
    /// Labels seals and failures. It may jump.
    pub wall: UnixMillis,
}

impl Instant {
    /// Returns the end of a wait from the policy that begins at this time, or `None` if it never ends.
    pub(crate) fn deadline(self, wait: Duration) -> Option<Self> {
        (wait <= LONGEST_WAIT).then(|| self + wait)
    }
}

impl Add<Duration> for Instant {
    type Output = Self;

    /// Adds a duration. Saturates, so that a time in the far future is never reached.
    fn add(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(duration))
    }
}
