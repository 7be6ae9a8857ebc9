//! Chooses the target of the next attempt, so that many dead nodes do not delay a few live ones.
//!
//! For example, a host has seen 10,000 workers fail, and then a partition cuts it off from its two peers. In a single
//! queue, with a timeout of 10 s, each peer would be dialled once in 28 hours.
//!
//! The fixed turns give the bounds that the guide promises, and the draw gives the speed. Judge a change by the tests
//! `partitions` and `clusters`, with many histories, and never by a single one.

use rand::RngExt;
use rand::rngs::SmallRng;

use self::Turn::{Any, Draw, Last, Next};
use super::targets::Queue::{Lost, Seed, Stored};
use super::targets::{Queue, Targets};
use crate::Instant;

/// With a third of the turns and a timeout of 10 s, each of this many nodes is dialled every two minutes.
pub(super) const LATEST: usize = 4;

/// With a sixth of the turns and a timeout of 10 s, this many nodes without the [`LATEST`] take under 30 minutes.
pub(super) const RECENT: usize = 32;

/// The draw counts its way to a place, so it has only this many. That is more than the default of failed nodes.
const MAX_PLACES: usize = 1 << 14;

/// The usual turns. A node comes before the first seed, so that agents which start together do not all join at the same one.
const CYCLE: &[Turn] = &[Last(LATEST), Next(Seed), Draw, Last(LATEST), Any, Last(RECENT)];

/// The turns of a host that has had no peer yet, and has stored nodes.
///
/// Any ranking can be wrong, as after a whole pool was retired. So the lost nodes get only a third of the turns, and without
/// seeds a start takes at most 1.5 times as long as the random order of the stored nodes alone.
#[rustfmt::skip]
const START: &[Turn] = &[
    Next(Stored), Next(Seed), Last(LATEST), Next(Stored), Next(Stored), Last(RECENT),
    Next(Stored), Next(Seed), Draw, Next(Stored), Next(Stored), Next(Lost),
];

/// Where the target of an attempt comes from.
#[derive(Clone, Copy, Debug)]
enum Turn {
    /// This many nodes that were lost last. The one whose last attempt is the oldest is next.
    Last(usize),
    /// The first target of a queue, which has been due longest.
    Next(Queue),
    /// The queues of the lost and of the stored nodes in turn, so that each node is reached in a limited time.
    Any,
    /// A random lost node. Of the nodes by their expected end, place n has a weight of about 1/n.
    ///
    /// So servers come before short-lived workers, no place is hopeless, and each member dials other nodes.
    Draw,
}

/// Returns the target for the attempt with this number, from 0. It is `None` only if no target is due.
pub(super) fn choose(
    targets: &Targets,
    is_starting: bool,
    number: usize,
    now: Instant,
    random: &mut SmallRng,
) -> Option<usize> {
    // A turn without a target goes to the spare one, and then to any target that is due.
    let (turns, spare) = if is_starting { (START, Next(Stored)) } else { (CYCLE, Draw) };
    let (round, turn) = (number / turns.len(), turns[number % turns.len()]);
    let queues = if round.is_multiple_of(2) { [Stored, Lost] } else { [Lost, Stored] };
    let is_due = |index: &usize| targets[*index].is_due(now);
    let first = |queue| targets.first(queue).filter(is_due);
    [turn, spare, Any, Next(Seed)].into_iter().find_map(|turn| match turn {
        Last(count) => {
            let last = targets.by_loss().take(count).filter(is_due);
            last.min_by_key(|&index| targets[index].last_attempt)
        }
        Next(queue) => first(queue),
        Any => queues.into_iter().find_map(first),
        Draw => {
            let places = targets.by_expected_end().len().min(MAX_PLACES);
            // The ranges 1, 2 to 3, 4 to 7 and so on have the same chance.
            let begin = 1 << random.random_range(0..=places.checked_ilog2()?);
            let place = random.random_range(begin..=places.min(2 * begin - 1));
            targets.by_expected_end().skip(place - 1).take(RECENT).find(is_due)
        }
    })
}
