//! The pauses between the attempts.
//!
//! A back-off for each target is not enough: the attempts would grow with the dead nodes, and with the members that dial
//! them.

use core::time::Duration;

use rand::RngExt;
use rand::rngs::SmallRng;

use super::turns::LATEST;
use crate::Instant;

/// For how long after its first peer the host does not pause. Agents that start together first meet in small groups.
const HURRY: Duration = Duration::from_secs(300);

/// The shortest pause. It allows 515 attempts an hour.
const MIN_PAUSE: Duration = Duration::from_secs(7);

/// The mean time between two attempts that all members together make for one dead node.
const PER_MEMBER: Duration = Duration::from_secs(1);

/// Every host pauses for a second after this many attempts. Without that, one that only sends datagrams would dial all dead
/// nodes at once, and might lose the answers of the live ones.
const PER_SECOND: usize = 100;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Pace {
    /// The number of attempts so far.
    pub(super) attempts: usize,
    /// No attempt begins before this time, with or without a peer.
    pub(super) earliest: Instant,
    hurry_end: Instant,
    pause_start: Instant,
    /// The length of this pause, in thousandths of the mean. It has no lower limit, because all members of a large cluster
    /// can begin a pause together, and none of them would then dial for a long time.
    permille: u32,
}

impl Pace {
    pub(super) fn handle_first_peer(&mut self, now: Instant) {
        self.hurry_end = now + HURRY;
    }

    pub(super) fn handle_attempt(&mut self, now: Instant, random: &mut SmallRng) {
        self.attempts = self.attempts.wrapping_add(1);
        if self.attempts.is_multiple_of(PER_SECOND) {
            self.earliest = now + Duration::from_secs(1);
        }
        self.begin_pause(now, random);
    }

    pub(super) fn begin_pause(&mut self, now: Instant, random: &mut SmallRng) {
        (self.pause_start, self.permille) = (now, random.random_range(0..2000));
    }

    /// Returns whether an attempt at this time must wait for the end of the pause.
    pub(super) fn applies(&self, at: Instant) -> bool {
        self.hurry_end <= at
    }

    /// Returns the end of the pause. It follows the present numbers, so that it ends early if a large cluster falls apart.
    pub(super) fn end(&self, members: usize, targets: usize) -> Instant {
        // However many targets there are, none gets much more than this share of the attempts.
        let shares = targets.clamp(1, 2 * LATEST);
        let [members, shares] = [members, shares].map(|it| u32::try_from(it).unwrap_or(u32::MAX));
        self.pause_start + MIN_PAUSE.max(PER_MEMBER * members * self.permille / 1000 / shares)
    }
}
