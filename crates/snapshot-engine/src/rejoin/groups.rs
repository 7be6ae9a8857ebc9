//! Divides the missing nodes into groups that take turns, so that many dead nodes do not delay a few live ones.
//!
//! For example, a host has seen 10,000 workers fail, and then a partition cuts it off from its two peers. In a single
//! queue, with a timeout of 10 s, each peer would be dialled once in 28 hours.
//!
//! Only its history suggests that a node is alive, and two rules are needed for that. The order finds the peers if the
//! workers have all failed just before them. The time finds them if the partition has taken other nodes after them.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::time::Duration;

use crate::nodes::MAX_RANKED;

/// The size of [`Group::Latest`]. With a third of the turns and a timeout of 10 s, four are dialled within two minutes.
pub(super) const LATEST: usize = 4;

/// The minimum number of nodes in the first two groups together. Nodes on this side of a partition may outlive the peers
/// on the other side. With a timeout of 10 s, a round through this many takes up to 20 minutes, and longer
/// beside dead seeds.
const RECENT: usize = 32;

/// The time within which the failures of one outage are reported. A host that is cut off probes its members one after
/// another, and takes some seconds for each.
const OUTAGE_SPAN: Duration = Duration::from_secs(300);

/// The order of the last node in a full ranking.
#[expect(clippy::cast_possible_wrap, reason = "it is a small constant")]
const LAST_RANK: i64 = -(MAX_RANKED as i64);

/// Targets that share one turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Group {
    /// The [`LATEST`] nodes that were alive last. The ranked nodes of the file count as alive just before its last stop.
    Latest,
    /// The rest of the [`RECENT`] nodes that were alive last, and all that were alive [`OUTAGE_SPAN`] before the newest
    /// failure.
    Recent,
    /// The nodes that have been missing for longer.
    Earlier,
    /// The alive nodes of the file that no event has reported, in random order, unless they are few.
    Stored,
    Seed,
}

/// The groups that depend on when a node was last alive.
const OF_NODES: [Group; 3] = [Group::Latest, Group::Recent, Group::Earlier];

/// The missing nodes of each group in [`OF_NODES`], each with its place in the order of contacts and its index.
pub(super) type Missing = [BTreeSet<(LastAlive, usize)>; OF_NODES.len()];

/// When a node was last alive, on a clock that runs only while the host has a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LastAlive {
    /// A failure in the file is before the start of that clock.
    ms: i64,
    /// Orders the failures of one millisecond.
    order: i64,
}

impl Group {
    pub(super) const COUNT: usize = Self::Seed as usize + 1;
}

impl LastAlive {
    /// The time of the nodes that the file has as alive. It is after that of the ranked nodes, and before all losses.
    pub(super) const AT_STOP: Self = Self { ms: 0, order: 0 };

    /// Returns the time of the loss with this number in this run, from 1.
    pub(super) fn lost(now: Duration, number: u32) -> Self {
        Self { ms: ms(now), order: number.into() }
    }

    /// Returns the time of the node with this place in the ranking, from 0.
    pub(super) const fn ranked(place: i64) -> Self {
        Self { ms: 0, order: -1 - place }
    }

    /// Returns the time of a failure that was this long before the newest one, which has the number 1.
    pub(super) fn failed_in_file(age: Duration, number: i64) -> Self {
        Self { ms: -ms(age), order: LAST_RANK - number }
    }

    /// Returns whether this is more than `age` before `now`.
    pub(super) fn is_older(self, age: Duration, now: Duration) -> bool {
        self.ms < ms(now) - ms(age)
    }
}

fn ms(time: Duration) -> i64 {
    i64::try_from(time.as_millis()).unwrap_or(i64::MAX)
}

/// Returns the index and the new group of each node that must move.
///
/// Apart from the first few nodes, it looks only at those that move, because it runs after each failure of an outage.
pub(super) fn regroup(missing: &Missing, newest_failure: Option<LastAlive>) -> Vec<(usize, Group)> {
    let groups = || missing.iter().zip(OF_NODES);
    let mut first: Vec<_> = groups()
        .flat_map(|(nodes, old)| nodes.iter().rev().take(RECENT).map(move |&node| (node, old)))
        .collect();
    first.sort_unstable_by_key(|&(node, _)| Reverse(node));
    let last_of = |count: usize| first.get(count - 1).map(|&((at, _), _)| at);
    let (last_of_latest, last_of_recent) = (last_of(LATEST), last_of(RECENT));
    let is_earlier = |at: LastAlive| {
        let before = |newest: LastAlive| u128::from(newest.ms.abs_diff(at.ms));
        newest_failure.is_some_and(|newest| at < newest && before(newest) > OUTAGE_SPAN.as_millis())
    };
    // A member of this run is far more promising than a node that only earlier runs have seen.
    let has_lost_member = last_of(1).is_some_and(|at| at.order > 0);
    let yields = |at: LastAlive| has_lost_member && (LAST_RANK..0).contains(&at.order);
    let group_of = |at| match at {
        _ if Some(at) >= last_of_latest && !yields(at) => Group::Latest,
        _ if Some(at) < last_of_recent && is_earlier(at) => Group::Earlier,
        _ => Group::Recent,
    };
    let change = |(at, index), old| Some((index, group_of(at))).filter(|&(_, new)| new != old);
    let mut moves: Vec<_> =
        first.iter().take(LATEST).filter_map(|&(node, old)| change(node, old)).collect();
    let Some(&(bound, _)) = first.get(LATEST - 1) else { return moves };
    // After these, the groups follow each other in the order of the nodes. So only the two ends of a group can move.
    for (nodes, old) in groups() {
        let mut rest = nodes.range(..bound);
        moves.extend(rest.by_ref().map_while(|&node| change(node, old)));
        moves.extend(rest.rev().map_while(|&node| change(node, old)));
    }
    moves
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks the sizes of the groups of 100 nodes that have failed at this interval, wherever they were before.
    fn check(interval_ms: i64, sizes: [usize; 3]) {
        let expect = OF_NODES.iter().zip(sizes).flat_map(|(group, size)| [*group].repeat(size));
        let expect: Vec<_> = expect.collect();
        let at = |index| LastAlive { ms: -interval_ms * i64::try_from(index).unwrap(), order: 0 };
        for run in 1..=expect.len() {
            let (mut missing, mut groups) = (Missing::default(), Vec::new());
            for index in 0..expect.len() {
                let old = (index / run + run) % OF_NODES.len();
                missing[old].insert((at(index), index));
                groups.push(OF_NODES[old]);
            }
            for (index, new) in regroup(&missing, Some(at(0))) {
                assert_ne!(core::mem::replace(&mut groups[index], new), new);
            }
            assert_eq!(groups, expect, "runs of {run}");
        }
    }

    #[test]
    fn the_new_groups_do_not_depend_on_the_old_ones() {
        check(0, [100, 0, 0]);
        check(1, [4, 96, 0]);
        check(5_000, [4, 57, 39]);
        check(100_000, [4, 28, 68]);
    }
}
