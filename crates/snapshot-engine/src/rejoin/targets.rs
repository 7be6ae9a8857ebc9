//! The nodes and seeds of a rejoin, in the lists from which the turns take them.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::hash::BuildHasher;
use core::mem::take;
use core::ops::Index;
use core::time::Duration;

use super::FIRST_WAIT;
use super::turns::{LATEST, RECENT};
use crate::Instant;

/// A node or a seed.
#[derive(Clone, Debug)]
pub(super) struct Target {
    /// It is empty for a seed.
    pub(super) name: Arc<[u8]>,
    /// It is empty for a member that came without one.
    pub(super) addr: Box<[u8]>,
    pub(super) phase: Phase,
    pub(super) queue: Queue,
    /// When the rejoin learnt of the node, on the clock of [`Loss`].
    known_since_ms: u64,
    /// The place of a missing node among the lost ones. A stored node has one only if it is ranked.
    pub(super) loss: Option<Loss>,
    /// The place of a failed node among those that count for [`max_failed`](crate::Policy::max_failed).
    pub(super) failure: Option<Loss>,
    /// The back-off after the next attempt.
    pub(super) wait: Duration,
    /// The number of its last attempt, from 1. It is 0 if the target has had none since it went missing.
    pub(super) last_attempt: usize,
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

/// The queue in which a target waits until it is due. Each is sorted by that time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Queue {
    Lost,
    /// The alive nodes of the file that no event has reported, in random order, unless they are few.
    Stored,
    Seed,
}

/// When a node was lost, on a clock that runs only while the host has a peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Loss {
    /// It is 0 for all nodes of the file.
    pub(super) ms: u64,
    /// It counts up from 1 for the losses of this run, and down from -1 for the nodes of the file.
    pub(super) order: i64,
}

/// All targets by their index. They change only through [`change`](Self::change), which keeps the sets up to date.
#[derive(Clone, Default)]
pub(super) struct Targets {
    all: Vec<Target>,
    /// The indices of the nodes by their name.
    nodes: BTreeMap<Arc<[u8]>, usize>,
    /// The indices of removed targets, which are used again.
    unused: Vec<usize>,
    queues: [BTreeSet<(Instant, usize)>; Queue::Seed as usize + 1],
    /// The lost nodes in two orders. A resting node is in neither, so that it takes no place from those that are dialled.
    by_loss: BTreeSet<(Loss, usize)>,
    by_expected_end: BTreeSet<(Loss, usize)>,
    failed: BTreeSet<(Loss, usize)>,
    /// The members and the resting targets by the hash of their address. It is made when it is first needed, because it
    /// slows each join down.
    by_addr: Option<BTreeSet<(u64, usize)>>,
    /// The number of targets that wait or are in progress, and of the nodes among them.
    open: usize,
    open_nodes: usize,
    in_progress: usize,
    members: usize,
    stored: usize,
}

impl Target {
    /// Creates a target that is not tried until its phase changes.
    const fn new(name: Arc<[u8]>, addr: Box<[u8]>, known_since_ms: u64) -> Self {
        let (phase, queue, loss, failure, wait) =
            (Phase::Gone, Queue::Lost, None, None, FIRST_WAIT);
        Self { name, addr, phase, queue, known_since_ms, loss, failure, wait, last_attempt: 0 }
    }

    pub(super) fn is_seed(&self) -> bool {
        self.queue == Queue::Seed
    }

    pub(super) fn is_due(&self, now: Instant) -> bool {
        matches!(self.phase, Phase::Due(at) if at <= now)
    }

    /// Returns whether this is a node that the file has as alive, and that no event has reported.
    pub(super) fn is_unreported(&self) -> bool {
        self.failure.is_none() && (self.queue == Queue::Stored || self.loss.is_some())
    }

    const fn is_open(&self) -> bool {
        matches!(self.phase, Phase::Due(_) | Phase::InProgress)
    }
}

impl Targets {
    /// Returns the index of a node. A new node is added as [gone](Phase::Gone), and as known from this time on.
    pub(super) fn node(&mut self, name: &[u8], now_ms: u64) -> usize {
        self.find(name).unwrap_or_else(|| {
            let name = Arc::<[u8]>::from(name);
            let index = self.add(Target::new(Arc::clone(&name), Box::default(), now_ms));
            self.nodes.insert(name, index);
            index
        })
    }

    pub(super) fn add_seed(&mut self, addr: &[u8], due: Instant) {
        let index = self.add(Target::new(Arc::default(), addr.into(), 0));
        self.change(index, |seed| (seed.queue, seed.phase) = (Queue::Seed, Phase::Due(due)));
    }

    /// Lets a new target take the place of a node that is [gone](Phase::Gone).
    pub(super) fn remove(&mut self, index: usize) {
        self.nodes.remove(&self.all[index].name);
        self.unused.push(index);
    }

    pub(super) fn change(&mut self, index: usize, change: impl FnOnce(&mut Target)) {
        self.set_listed(index, false);
        change(&mut self.all[index]);
        self.set_listed(index, true);
    }

    /// Takes a node out of its lists, and gives it a new phase and perhaps a new address. If it was a member and frees its
    /// address, the targets that rest because of it are due.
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
        self.change(index, |it| {
            let addr = addr.map_or_else(|| take(&mut it.addr), Box::from);
            *it = Target { phase, ..Target::new(take(&mut it.name), addr, it.known_since_ms) };
        });
    }

    /// Makes each waiting seed due at this time, or earlier.
    pub(super) fn hasten_seeds(&mut self, due: Instant) {
        while let Some(&(_, index)) =
            self.queues[Queue::Seed as usize].last().filter(|it| it.0 > due)
        {
            self.change(index, |seed| seed.phase = Phase::Due(due));
        }
    }

    /// Handles that the host has lost its last peer. The resting targets, the seeds and the recent nodes are due at once, with
    /// the first back-off.
    pub(super) fn handle_isolation(&mut self, now: Instant) {
        let seeds = self.queues[Queue::Seed as usize].iter().map(|&(_, index)| index);
        let resting = self.by_addr.iter().flatten().map(|&(_, index)| index);
        for index in seeds.chain(resting).chain(self.by_loss().take(RECENT)).collect::<Vec<_>>() {
            self.change(index, |target| {
                target.wait = FIRST_WAIT;
                target.phase = match target.phase {
                    Phase::Due(due) => Phase::Due(due.min(now)),
                    Phase::Resting => Phase::Due(now),
                    other => other,
                };
            });
        }
    }

    /// Lets the last few stored nodes count as lost at the start, because they were alive at the last stop.
    pub(super) fn lose_last_stored(&mut self) {
        if (1..=LATEST).contains(&self.stored) {
            for index in self.matching(|target| target.queue == Queue::Stored) {
                self.change(index, |it| (it.queue, it.loss) = (Queue::Lost, Some(Loss::default())));
            }
        }
    }

    /// Returns whether a member has the address of this target.
    pub(super) fn is_covered(&mut self, index: usize) -> bool {
        let Self { all, by_addr, .. } = self;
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

    /// Returns the targets with this property. It looks at all of them.
    pub(super) fn matching(&self, is_it: impl Fn(&Target) -> bool) -> Vec<usize> {
        (0..self.all.len()).filter(|&index| is_it(&self.all[index])).collect()
    }

    /// Returns the target of a queue that is due first.
    pub(super) fn first(&self, queue: Queue) -> Option<usize> {
        self.queues[queue as usize].first().map(|&(_, index)| index)
    }

    /// Returns the lost nodes, the one that was lost last first.
    pub(super) fn by_loss(&self) -> impl Iterator<Item = usize> {
        self.by_loss.iter().rev().map(|&(_, index)| index)
    }

    /// Returns the lost nodes, the one with the latest *expected end* first.
    ///
    /// A node is expected to run for as long after its loss as it was known before.
    pub(super) fn by_expected_end(&self) -> impl ExactSizeIterator<Item = usize> {
        self.by_expected_end.iter().rev().map(|&(_, index)| index)
    }

    /// Returns the earliest time at which a target is due.
    pub(super) fn earliest_due(&self) -> Option<Instant> {
        self.queues.iter().filter_map(BTreeSet::first).map(|&(due, _)| due).min()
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

    pub(super) const fn stored(&self) -> usize {
        self.stored
    }

    pub(super) fn failed_len(&self) -> usize {
        self.failed.len()
    }

    /// Returns the failure of the node that failed first, and its index.
    pub(super) fn oldest_failure(&self) -> Option<(Loss, usize)> {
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
        let Target { phase, queue, known_since_ms, loss, failure, .. } = *target;
        count(&mut self.open, target.is_open());
        count(&mut self.open_nodes, target.is_open() && !target.is_seed());
        count(&mut self.in_progress, phase == Phase::InProgress);
        count(&mut self.members, phase == Phase::Member);
        count(&mut self.stored, queue == Queue::Stored);
        if let Phase::Due(at) = phase {
            set(&mut self.queues[queue as usize], (at, index), is_listed);
        }
        if let (Phase::Member | Phase::Resting, Some(by_addr)) = (phase, &mut self.by_addr) {
            set(by_addr, (hash(&target.addr), index), is_listed);
        }
        if let Some(loss) = loss.filter(|_| target.is_open()) {
            let end = Loss { ms: loss.ms.saturating_add(loss.ms - known_since_ms), ..loss };
            set(&mut self.by_loss, (loss, index), is_listed);
            set(&mut self.by_expected_end, (end, index), is_listed);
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
