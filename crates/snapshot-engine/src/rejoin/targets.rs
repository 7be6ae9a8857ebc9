//! The nodes and seeds of a rejoin, in queues by their group and in the order in which they were last alive.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::hash::BuildHasher;
use core::mem::{replace, take};
use core::ops::Index;
use core::time::Duration;

use super::FIRST_WAIT;
use super::groups::{Group, LastAlive, Missing, regroup};
use crate::Instant;

/// A node or a seed.
#[derive(Clone, Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "they are independent: three for nodes, two for seeds"
)]
pub(super) struct Target {
    /// It is empty for a seed.
    pub(super) name: Arc<[u8]>,
    pub(super) addr: Box<[u8]>,
    pub(super) group: Group,
    pub(super) phase: Phase,
    /// When a missing node was last alive. It is `None` for a member, a node that is gone, and a seed.
    pub(super) last_alive: Option<LastAlive>,
    /// The [rank](super::ranks) of a candidate until it is a member, or 0. A higher one is more promising.
    pub(super) rank: u8,
    /// Whether the node was reported as failed. Only such a node is forgotten for its age.
    pub(super) has_failed: bool,
    /// Whether the node [will fail](super::unreported) unless an event reports it.
    pub(super) is_unreported: bool,
    /// Whether the node is dialled as soon as it fails. One that was first met in this run waits until the host is alone.
    pub(super) is_sought: bool,
    /// The back-off after the next failure.
    pub(super) wait: Duration,
    /// When the attempts began, not counting the time before the host knew another member.
    pub(super) since: Option<Instant>,
    /// Whether the last attempt succeeded.
    pub(super) has_answered: bool,
    /// Whether a member was recorded at the address of this seed, which counts as its answer.
    pub(super) has_member: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Due(Instant),
    InProgress,
    /// The node is a member, or the seed has answered and the host has met another node.
    Found,
    /// The node has left or is forgotten. It is not tried even if the host is alone.
    Gone,
    /// It was given up or is not sought yet, and is tried when the host is alone.
    Resting,
}

/// A place in a queue. Of the targets that are due at the same time, the one that was alive last is first.
type Waiting = (Instant, Reverse<Option<LastAlive>>, usize);

/// All targets by their index. They change only through [`change`](Self::change), which keeps the sets up to date.
#[derive(Clone, Default)]
pub(super) struct Targets {
    all: Vec<Target>,
    /// The indices of removed targets, which are used again.
    unused: Vec<usize>,
    /// The waiting targets of each [`Group`].
    queues: [BTreeSet<Waiting>; 5],
    /// The nodes that are missing, apart from the unseen ones, and those that have failed.
    missing: Missing,
    failed: BTreeSet<(LastAlive, usize)>,
    /// Whether a node has gone missing since the groups were assigned.
    has_new_missing: bool,
    in_progress: usize,
    open_seeds: usize,
    members: usize,
    /// The members by the hash of their address. It is made when it is first needed, because it slows each join down.
    by_addr: Option<BTreeSet<(u64, usize)>>,
    unreported: usize,
}

impl Target {
    /// Creates a target that is not tried until its phase changes.
    pub(super) fn new(name: Arc<[u8]>, addr: &[u8], group: Group) -> Self {
        Self {
            name,
            addr: addr.into(),
            group,
            phase: Phase::Gone,
            last_alive: None,
            rank: 0,
            has_failed: false,
            is_unreported: false,
            is_sought: false,
            wait: FIRST_WAIT,
            since: None,
            has_answered: false,
            has_member: false,
        }
    }

    /// Returns whether no attempt has ended since the target was added, went missing or was resumed.
    pub(super) fn is_untried(&self) -> bool {
        self.wait == FIRST_WAIT
    }

    /// Returns the place of a missing node in the order of contacts. A rank counts as the moment before this run.
    fn standing(&self) -> Option<LastAlive> {
        let ranked = LastAlive::new(Duration::ZERO, Duration::ZERO, self.rank.into());
        self.last_alive.map(|at| if self.rank > 0 { at.max(ranked) } else { at })
    }

    fn is_member(&self) -> bool {
        self.phase == Phase::Found && self.group != Group::Seed
    }

    /// Marks a node as missing. It is in the first group until [`Targets::assign_groups`] moves it.
    pub(super) const fn miss(&mut self, last_alive: LastAlive, has_failed: bool) {
        (self.last_alive, self.has_failed) = (Some(last_alive), has_failed);
        (self.group, self.rank) = (Group::Latest, 0);
    }
}

impl Targets {
    /// Adds a [new](Target::new) target, and returns its index.
    pub(super) fn add(&mut self, target: Target) -> usize {
        let Some(index) = self.unused.pop() else {
            self.all.push(target);
            return self.all.len() - 1;
        };
        self.all[index] = target;
        index
    }

    /// Lets a new target take the place of one that is [gone](Phase::Gone).
    pub(super) fn remove(&mut self, index: usize) {
        self.unused.push(index);
    }

    pub(super) fn change(&mut self, index: usize, change: impl FnOnce(&mut Target)) {
        let before = self.all[index].standing();
        self.set_listed(index, false);
        change(&mut self.all[index]);
        self.set_listed(index, true);
        self.has_new_missing |= self.all[index].standing() > before;
    }

    /// Marks a node as unreported. This is faster than a [`change`](Self::change), because no set depends on the mark.
    pub(super) fn mark_unreported(&mut self, index: usize) {
        self.unreported += usize::from(!replace(&mut self.all[index].is_unreported, true));
    }

    /// Moves the missing nodes to the groups that their order gives them now.
    pub(super) fn assign_groups(&mut self) {
        if !take(&mut self.has_new_missing) {
            return;
        }
        for (index, group) in regroup(&self.missing, self.failed.last().map(|&(at, _)| at)) {
            self.change(index, |target| target.group = group);
        }
    }

    pub(super) fn get(&self, index: usize) -> Option<&Target> {
        self.all.get(index)
    }

    pub(super) const fn len(&self) -> usize {
        self.all.len()
    }

    /// Returns when the first target in the queue of a group is due, and its index.
    pub(super) fn first(&self, group: Group) -> Option<(Instant, usize)> {
        self.queues[group as usize].first().map(|&(due, _, index)| (due, index))
    }

    /// Returns the earliest time at which a target is due.
    pub(super) fn earliest_due(&self) -> Option<Instant> {
        self.queues.iter().filter_map(BTreeSet::first).map(|&(due, ..)| due).min()
    }

    /// Returns the number of targets that wait or are in progress.
    pub(super) fn open(&self) -> usize {
        self.queues.iter().map(BTreeSet::len).sum::<usize>() + self.in_progress
    }

    /// Returns the number of seeds among the [`open`](Self::open) targets.
    pub(super) const fn open_seeds(&self) -> usize {
        self.open_seeds
    }

    pub(super) const fn in_progress(&self) -> usize {
        self.in_progress
    }

    /// Returns the number of nodes that are members.
    pub(super) const fn members(&self) -> usize {
        self.members
    }

    pub(super) fn has_member_at(&mut self, addr: &[u8]) -> bool {
        if self.members == 0 {
            return false;
        }
        let Self { all, by_addr, .. } = self;
        let by_addr = by_addr.get_or_insert_with(|| {
            let members = all.iter().zip(0..).filter(|(target, _)| target.is_member());
            members.map(|(target, index)| (hash(&target.addr), index)).collect()
        });
        let key = hash(addr);
        by_addr.range((key, 0)..=(key, usize::MAX)).any(|&(_, index)| *all[index].addr == *addr)
    }

    pub(super) const fn unreported(&self) -> usize {
        self.unreported
    }

    pub(super) fn failed_len(&self) -> usize {
        self.failed.len()
    }

    /// Returns when the node that failed first was last alive, and its index.
    pub(super) fn oldest_failure(&self) -> Option<(LastAlive, usize)> {
        self.failed.first().copied()
    }

    /// Enters a target into the sets and counts to which it belongs, or takes it out of them.
    fn set_listed(&mut self, index: usize, is_listed: bool) {
        fn set<T: Ord>(set: &mut BTreeSet<T>, item: T, is_listed: bool) {
            _ = if is_listed { set.insert(item) } else { set.remove(&item) };
        }
        let count = |count: &mut usize| if is_listed { *count += 1 } else { *count -= 1 };
        let Target { group, phase, last_alive, has_failed, is_unreported, .. } = self.all[index];
        let standing = self.all[index].standing();
        if is_unreported {
            count(&mut self.unreported);
        }
        if group == Group::Seed && matches!(phase, Phase::Due(_) | Phase::InProgress) {
            count(&mut self.open_seeds);
        }
        match phase {
            Phase::Due(at) => {
                set(&mut self.queues[group as usize], (at, Reverse(standing), index), is_listed);
            }
            Phase::InProgress => count(&mut self.in_progress),
            Phase::Found if group != Group::Seed => {
                count(&mut self.members);
                if let Some(by_addr) = &mut self.by_addr {
                    set(by_addr, (hash(&self.all[index].addr), index), is_listed);
                }
            }
            Phase::Found | Phase::Gone | Phase::Resting => {}
        }
        let Some((last_alive, standing)) = last_alive.zip(standing) else { return };
        if let Some(missing) = self.missing.get_mut(group as usize) {
            set(missing, (standing, index), is_listed);
        }
        if has_failed {
            set(&mut self.failed, (last_alive, index), is_listed);
        }
    }
}

impl Index<usize> for Targets {
    type Output = Target;

    fn index(&self, index: usize) -> &Target {
        &self.all[index]
    }
}

fn hash(addr: &[u8]) -> u64 {
    foldhash::fast::FixedState::default().hash_one(addr)
}
