//! Divides the missing nodes into groups that take turns, so that many dead nodes do not delay a few live ones.
//!
//! For example, a host has seen 10,000 workers fail, and then a partition cuts it off from its two peers. In a single
//! queue, with a timeout of 10 s, each peer would be dialled once in 28 hours.
//!
//! Only its history suggests that a node is alive, and two rules are needed for that. The order finds the peers if the
//! workers have all failed just before them. The time finds them if the partition has taken other nodes after them.

use alloc::vec::Vec;
use core::time::Duration;

use super::ranks::TOP;
use crate::Instant;

/// The size of [`Group::Latest`]. Each of its nodes waits for up to six attempts per node in it, if all groups are due.
/// With a timeout of 10 s and the longest back-off, four keep that below five minutes.
pub(super) const LATEST: usize = 4;

/// The minimum number of nodes in the first two groups together. Nodes on this side of a partition may outlive the peers
/// on the other side. With a timeout of 10 s, a round through this many takes a quarter of an hour.
const RECENT: usize = 32;

/// The time within which the failures of one outage are reported. A host that is cut off probes its members one after
/// another, and takes some seconds for each.
const OUTAGE_SPAN: Duration = Duration::from_secs(300);

/// Targets that share one turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Group {
    /// The [`LATEST`] nodes that were alive last, and all that share a place with them, as the alive nodes of a file without
    /// a ranking do.
    Latest,
    /// The rest of the [`RECENT`] nodes that were alive last, and all that were alive [`OUTAGE_SPAN`] before the newest
    /// failure.
    Recent,
    /// The nodes that have been missing for longer.
    Earlier,
    /// The alive nodes of the file that have [no rank](super::ranks). They share the turn of [`Earlier`](Self::Earlier).
    Unseen,
    Seed,
}

/// The groups of nodes, in the order of their first attempts.
const OF_NODES: [Group; 3] = [Group::Latest, Group::Recent, Group::Earlier];

/// When a node was last alive, on a clock that runs only while the host has another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LastAlive {
    /// A failure in the file is before the start of that clock.
    ms: i64,
    /// Orders the failures of one millisecond.
    order: i64,
}

/// Which group is next.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Turns {
    is_turn_of_seeds: bool,
    /// A position in [`OF_NODES`].
    next_of_nodes: usize,
    /// Whether [`Group::Unseen`] had the last turn that it shares.
    was_unseen: bool,
}

impl LastAlive {
    pub(super) fn new(now: Duration, age: Duration, order: i64) -> Self {
        let ms = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
        Self { ms: ms(now) - ms(age), order }
    }

    /// Returns whether this is more than `age` before `now`.
    pub(super) fn is_older(self, age: Duration, now: Duration) -> bool {
        self.ms < Self::new(now, age, 0).ms
    }
}

impl Turns {
    /// Returns the group of the next attempt. `due` returns since when the first target of a group is due, if it is.
    ///
    /// Seeds and nodes alternate, and the groups of nodes share the turns of the nodes. A group skips its turn while an
    /// earlier group has a node that has waited at least as long. So live nodes come first, and are dialled no less often.
    /// The unseen nodes wait only for the first group, because they may be as promising as the failed ones.
    pub(super) fn take(&mut self, due: impl Fn(Group) -> Option<Instant>) -> Option<Group> {
        let dues = OF_NODES.map(&due);
        let may_take = |position: usize| {
            dues[position]
                .is_some_and(|at| dues[..position].iter().flatten().all(|other| at < *other))
        };
        let has_unseen = due(Group::Unseen).is_some_and(|at| dues[0].is_none_or(|it| at < it));
        let group_at = |position: usize| {
            let own = may_take(position).then_some(OF_NODES[position]);
            let is_shared = OF_NODES[position] == Group::Earlier && has_unseen;
            let is_unseen = is_shared && (own.is_none() || !self.was_unseen);
            Some((position, if is_unseen { Group::Unseen } else { own? }))
        };
        let of_nodes =
            (self.next_of_nodes..OF_NODES.len()).chain(0..self.next_of_nodes).find_map(group_at);
        if due(Group::Seed).is_some() && (self.is_turn_of_seeds || of_nodes.is_none()) {
            self.is_turn_of_seeds = false;
            return Some(Group::Seed);
        }
        let (position, group) = of_nodes?;
        (self.is_turn_of_seeds, self.next_of_nodes) = (true, (position + 1) % OF_NODES.len());
        if OF_NODES[position] == Group::Earlier {
            self.was_unseen = group == Group::Unseen;
        }
        Some(group)
    }
}

/// Returns the index and the new group of each node that must move. `missing` begins with the node that was alive last.
pub(super) fn regroup(
    missing: impl Iterator<Item = (LastAlive, usize, Group)> + Clone,
    newest_failure: Option<LastAlive>,
) -> Vec<(usize, Group)> {
    let last_of = |count: usize| missing.clone().nth(count - 1).map(|(at, ..)| at);
    let (last_of_latest, last_of_recent) = (last_of(LATEST), last_of(RECENT));
    let is_earlier = |at: LastAlive| {
        let before = |newest: LastAlive| u128::from(newest.ms.abs_diff(at.ms));
        newest_failure.is_some_and(|newest| at < newest && before(newest) > OUTAGE_SPAN.as_millis())
    };
    // A member of this run is far more promising than a node that only earlier runs have seen.
    let has_lost_member = last_of(1).is_some_and(|at| at.order > TOP.into());
    let yields = |at: LastAlive| has_lost_member && (1..=TOP.into()).contains(&at.order);
    let group_of = |at| match at {
        _ if Some(at) >= last_of_latest && !yields(at) => Group::Latest,
        _ if Some(at) < last_of_recent && is_earlier(at) => Group::Earlier,
        _ => Group::Recent,
    };
    missing
        .map(|(at, index, old)| (index, old, group_of(at)))
        // All nodes after one that stays in the last group are in that group, too.
        .take_while(|&(_, old, new)| old != Group::Earlier || new != Group::Earlier)
        .filter_map(|(index, old, new)| (old != new).then_some((index, new)))
        .collect()
}
