//! The nodes and seeds of a rejoin, in queues by their group and in the order in which they were last alive.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Reverse;
use core::hash::BuildHasher;
use core::mem::take;
use core::ops::Index;
use core::time::Duration;

use super::groups::{Group, LATEST, LastAlive, Missing, regroup};
use super::{FIRST_WAIT, LAST_WAIT};
use crate::Instant;

/// A node or a seed.
#[derive(Clone, Debug)]
pub(super) struct Target {
    /// It is empty for a seed.
    pub(super) name: Arc<[u8]>,
    /// It is empty for a member that came without one.
    pub(super) addr: Box<[u8]>,
    pub(super) phase: Phase,
    /// The group of a seed, or of a node that has a `last_alive`.
    group: Group,
    /// The place of a missing node in the order of contacts.
    pub(super) last_alive: Option<LastAlive>,
    /// When the node has failed. Only such a node is forgotten for its age.
    pub(super) failure: Option<LastAlive>,
    /// Whether the node is in [`Group::Stored`]. A ranked one is also in another group.
    pub(super) is_stored: bool,
    /// The back-off after the next attempt.
    pub(super) wait: Duration,
    /// Whether an attempt has ended since the target went missing.
    pub(super) is_tried: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Due(Instant),
    InProgress,
    Member,
    /// A member has the address of the target, so each attempt would be a full join with that member.
    Resting,
    /// The node has left or is forgotten.
    Gone,
}

/// A place in a queue. Of the targets that are due at the same time, the one that was alive last is first.
type Waiting = (Instant, Reverse<Option<LastAlive>>, usize);

/// All targets by their index. They change only through [`change`](Self::change), which keeps the sets up to date.
#[derive(Clone, Default)]
pub(super) struct Targets {
    all: Vec<Target>,
    /// The indices of the nodes by their name.
    nodes: BTreeMap<Arc<[u8]>, usize>,
    /// The indices of removed targets, which are used again.
    unused: Vec<usize>,
    /// The waiting targets of each [`Group`].
    queues: [BTreeSet<Waiting>; Group::COUNT],
    missing: Missing,
    failed: BTreeSet<(LastAlive, usize)>,
    /// The members and the resting targets by the hash of their address. It is made when it is first needed, because it
    /// slows each join down.
    by_addr: Option<BTreeSet<(u64, usize)>>,
    /// Whether the missing nodes have changed since the groups were assigned.
    has_changed: bool,
    /// The number of targets that wait or are in progress, and of the nodes among them.
    open: usize,
    open_nodes: usize,
    in_progress: usize,
    members: usize,
    stored: usize,
}

impl Target {
    /// Creates a target that is not tried until its phase changes.
    const fn new(name: Arc<[u8]>, addr: Box<[u8]>, group: Group) -> Self {
        let (last_alive, failure, is_stored, is_tried) = (None, None, false, false);
        let (phase, wait) = (Phase::Gone, FIRST_WAIT);
        Self { name, addr, phase, group, last_alive, failure, is_stored, wait, is_tried }
    }

    pub(super) fn is_seed(&self) -> bool {
        self.group == Group::Seed
    }

    const fn is_open(&self) -> bool {
        matches!(self.phase, Phase::Due(_) | Phase::InProgress)
    }

    /// Returns the place of a node among the missing ones. A resting node takes none from those that are dialled.
    fn standing(&self) -> Option<LastAlive> {
        self.last_alive.filter(|_| self.is_open())
    }
}

impl Targets {
    /// Returns the index of a node, and adds the node as [gone](Phase::Gone) if it is new.
    pub(super) fn node(&mut self, name: &[u8]) -> usize {
        self.find(name).unwrap_or_else(|| {
            let name = Arc::<[u8]>::from(name);
            let index = self.add(Target::new(Arc::clone(&name), Box::default(), Group::Latest));
            self.nodes.insert(name, index);
            index
        })
    }

    pub(super) fn add_seed(&mut self, addr: &[u8], due: Instant) {
        let index = self.add(Target::new(Arc::default(), addr.into(), Group::Seed));
        self.change(index, |seed| seed.phase = Phase::Due(due));
    }

    /// Lets a new target take the place of a node that is [gone](Phase::Gone).
    pub(super) fn remove(&mut self, index: usize) {
        self.nodes.remove(&self.all[index].name);
        self.unused.push(index);
    }

    pub(super) fn change(&mut self, index: usize, change: impl FnOnce(&mut Target)) {
        let before = self.all[index].standing();
        self.set_listed(index, false);
        change(&mut self.all[index]);
        self.set_listed(index, true);
        self.has_changed |= self.all[index].standing() != before;
    }

    /// Takes a node out of its groups, and gives it a new phase and perhaps a new address. If it was a member and frees
    /// its address, the targets that rest because of it are due.
    pub(super) fn end_search(
        &mut self,
        index: usize,
        phase: Phase,
        addr: Option<&[u8]>,
        now: Instant,
    ) {
        let old = &self.all[index];
        let addr = addr.filter(|addr| **addr != *old.addr);
        let is_freed = old.phase == Phase::Member && (phase != Phase::Member || addr.is_some());
        let resting =
            if is_freed { self.at(&old.addr, Phase::Resting).collect() } else { Vec::new() };
        for index in resting {
            self.change(index, |target| target.phase = Phase::Due(now + FIRST_WAIT));
        }
        self.change(index, |target| {
            let addr = addr.map_or_else(|| take(&mut target.addr), Box::from);
            *target = Target { phase, ..Target::new(take(&mut target.name), addr, Group::Latest) };
        });
    }

    /// Handles that the host has lost its last peer. The resting targets, the seeds that answer, and the latest and recent
    /// nodes are due at once, with the first back-off.
    ///
    /// Untried nodes go to the front of their queues. The others keep their places if they are due already, so that each is
    /// reached even if the host is isolated often.
    pub(super) fn handle_isolation(&mut self, now: Instant) {
        self.assign_groups();
        let front = self.earliest_due().map_or(now, |due| due.min(now));
        let queues =
            [Group::Seed, Group::Latest, Group::Recent].map(|it| &self.queues[it as usize]);
        let waiting = queues.into_iter().flatten().map(|&(.., index)| index);
        // A seed that is silent keeps its back-off, or it would take most turns of a host that is isolated often.
        let waiting =
            waiting.filter(|&it| !self.all[it].is_seed() || self.all[it].wait > 2 * LAST_WAIT);
        let resting = self.by_addr.iter().flatten().map(|&(_, index)| index);
        for index in waiting.chain(resting).collect::<Vec<_>>() {
            self.change(index, |target| {
                target.wait = FIRST_WAIT;
                target.phase = match target.phase {
                    Phase::Due(_) if !target.is_tried => Phase::Due(front),
                    Phase::Due(due) => Phase::Due(due.min(now)),
                    Phase::Resting => Phase::Due(now),
                    other => other,
                };
            });
        }
    }

    /// Moves the missing nodes to the groups that their order gives them now.
    pub(super) fn assign_groups(&mut self) {
        // The last few stored nodes join the latest ones, because they were alive at the last stop.
        if (1..=LATEST).contains(&self.stored) {
            for index in 0..self.all.len() {
                if self.all[index].is_stored {
                    let last_alive = Some(LastAlive::AT_STOP);
                    self.change(index, |it| (it.is_stored, it.last_alive) = (false, last_alive));
                }
            }
        }
        if take(&mut self.has_changed) {
            for (index, group) in regroup(&self.missing, self.failed.last().map(|&(at, _)| at)) {
                self.change(index, |target| target.group = group);
            }
        }
    }

    /// Returns whether a member has the address of a seed, or of a node that was tried before.
    pub(super) fn is_covered(&mut self, index: usize) -> bool {
        let Self { all, by_addr, .. } = self;
        if !all[index].is_seed() && !all[index].is_tried {
            return false;
        }
        by_addr.get_or_insert_with(|| {
            let members = all.iter().zip(0..).filter(|(target, _)| target.phase == Phase::Member);
            members.map(|(target, index)| (hash(&target.addr), index)).collect()
        });
        self.at(&self.all[index].addr, Phase::Member).next().is_some()
    }

    pub(super) fn find(&self, name: &[u8]) -> Option<usize> {
        self.nodes.get(name).copied()
    }

    pub(super) fn get(&self, index: usize) -> Option<&Target> {
        self.all.get(index)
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
    pub(super) const fn open(&self) -> usize {
        self.open
    }

    /// Returns the number of nodes among the [`open`](Self::open) targets.
    pub(super) const fn open_nodes(&self) -> usize {
        self.open_nodes
    }

    pub(super) const fn in_progress(&self) -> usize {
        self.in_progress
    }

    pub(super) const fn members(&self) -> usize {
        self.members
    }

    pub(super) fn failed_len(&self) -> usize {
        self.failed.len()
    }

    /// Returns the failure of the node that failed first, and its index.
    pub(super) fn oldest_failure(&self) -> Option<(LastAlive, usize)> {
        self.failed.first().copied()
    }

    fn add(&mut self, target: Target) -> usize {
        let Some(index) = self.unused.pop() else {
            self.all.push(target);
            return self.all.len() - 1;
        };
        self.all[index] = target;
        index
    }

    /// Returns the members or the resting targets at an address.
    fn at(&self, addr: &[u8], phase: Phase) -> impl Iterator<Item = usize> {
        let key = hash(addr);
        let found = self.by_addr.iter().flat_map(move |it| it.range((key, 0)..=(key, usize::MAX)));
        let is_it = move |target: &Target| target.phase == phase && *target.addr == *addr;
        found.map(|&(_, index)| index).filter(move |&index| is_it(&self.all[index]))
    }

    /// Enters a target into the sets and counts to which it belongs, or takes it out of them.
    fn set_listed(&mut self, index: usize, is_listed: bool) {
        fn set<T: Ord>(set: &mut BTreeSet<T>, item: T, is_listed: bool) {
            _ = if is_listed { set.insert(item) } else { set.remove(&item) };
        }
        let count = |count: &mut usize, applies: bool| {
            *count = if is_listed {
                *count + usize::from(applies)
            } else {
                *count - usize::from(applies)
            };
        };
        let target = &self.all[index];
        let Target { group, phase, last_alive, failure, is_stored, .. } = *target;
        count(&mut self.open, target.is_open());
        count(&mut self.open_nodes, target.is_open() && !target.is_seed());
        count(&mut self.in_progress, phase == Phase::InProgress);
        count(&mut self.members, phase == Phase::Member);
        count(&mut self.stored, is_stored);
        if let Phase::Due(at) = phase {
            if target.is_seed() || last_alive.is_some() {
                set(&mut self.queues[group as usize], (at, Reverse(last_alive), index), is_listed);
            }
            if is_stored {
                let queue = &mut self.queues[Group::Stored as usize];
                set(queue, (at, Reverse(None), index), is_listed);
            }
        }
        if let (Phase::Member | Phase::Resting, Some(by_addr)) = (phase, &mut self.by_addr) {
            set(by_addr, (hash(&target.addr), index), is_listed);
        }
        if let Some(last_alive) = target.standing() {
            set(&mut self.missing[group as usize], (last_alive, index), is_listed);
        }
        if let Some(failure) = failure {
            set(&mut self.failed, (failure, index), is_listed);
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
