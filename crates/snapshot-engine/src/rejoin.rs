//! Finds the cluster again after a restart: which node to contact, and when.
//!
//! At its start, Serf tries the nodes of its snapshot one by one and stops at the first success. A node that starts
//! while the others are down stays isolated, and after a partition each group finds only itself.
//! Here every node is tried until it is a member, has left, or is given up. Meeting another node slows the attempts
//! down but does not end them.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use self::newcomers::Newcomers;
use crate::acquaintance::Acquaintance;
use crate::{Candidate, Event, Instant};

mod newcomers;

/// Maximum number of attempts in progress: enough that a dead host costs no time, few enough for any network.
const AT_ONCE: usize = 4;
/// The first and the longest back-off of a node. It doubles with each failure. Up to half of it is cut at random, so
/// that nodes that start together do not retry in step.
const FIRST_WAIT: Duration = Duration::from_secs(1);
const LAST_WAIT: Duration = Duration::from_secs(30);
/// How long a node is tried before it is given up. Time during which the host is isolated does not count.
const GIVE_UP_AFTER: Duration = Duration::from_secs(24 * 3600);

/// An attempt to contact a node, to be passed to [`Rejoin::handle_result`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Attempt(usize);

/// What the host does next.
#[derive(Clone, Copy, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a host must handle each")]
pub enum Next<'a> {
    /// Contact this node, and pass the result to [`Rejoin::handle_result`].
    Try {
        /// Identifies the attempt.
        attempt: Attempt,
        /// The name of the expected node. It is empty for a seed.
        name: &'a [u8],
        /// The address to dial.
        addr: &'a [u8],
    },
    /// Wait until this time or the next call of a `handle_*` method. `None` while the attempts in progress must end
    /// first.
    Wait(Option<Instant>),
    /// Every node is a member, has left, or was given up. Attempts may start again if the host becomes isolated.
    Done,
}

/// The state of a node in the host's membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename_all = "kebab-case"))]
#[expect(clippy::exhaustive_enums, reason = "a node is a member, has failed or is gone for good")]
pub enum Membership {
    /// The node is a member.
    Alive,
    /// The node failed and is tried again.
    Failed,
    /// The node left or was reaped. It is no longer tried.
    Gone,
}

/// Decides which node of a snapshot to contact, and when. Time and randomness are arguments.
///
/// Call [`poll`](Self::poll) after each `handle_*` and when the time that it returned is reached, until it returns
/// [`Wait`](Next::Wait) or [`Done`](Next::Done).
///
/// While both are due, nodes and seeds take turns, so that dead ones of either kind do not delay the other. With `s`
/// seeds, fewer than `2s` other attempts begin between the time at which a seed is due and its own attempt, however
/// many nodes there are. The same holds for `n` nodes and any number of seeds. A target is due again at most 30 s after
/// its attempt has ended.
///
/// ```
/// use snapshot_engine::{Instant, Membership, Next, Policy, Rejoin, State};
/// use snapshot_format::Record;
///
/// let mut state = State::new(&Policy::default(), 7);
/// state.apply(&Record::parse(b"alive: a 10.0.0.1:7946")?);
/// let now = Instant::default();
/// let mut rejoin = Rejoin::new(state.rejoin_candidates(None, 7), 7, now);
/// while let Next::Try { attempt, addr, .. } = rejoin.poll(now) {
///     // Dial this address here, and report whether that worked.
///     assert_eq!(addr, b"10.0.0.1:7946");
///     rejoin.handle_result(now, attempt, true);
/// }
/// rejoin.handle_member(now, b"a", Membership::Alive);
/// assert_eq!(rejoin.poll(now), Next::Done);
/// # Ok::<(), snapshot_format::ParseError>(())
/// ```
#[derive(Clone)]
pub struct Rejoin {
    /// The nodes in the order of the candidates, and then seeds and newcomers.
    targets: Vec<Target>,
    by_name: BTreeMap<Box<[u8]>, usize>,
    /// The indices of the seeds, by their address.
    seeds: BTreeMap<Box<[u8]>, usize>,
    /// The number of candidates. Nodes with a higher index are newcomers.
    candidates: usize,
    newcomers: Newcomers,
    /// The indices of forgotten newcomers, which are used again.
    unused: Vec<usize>,
    /// For each [`Kind`], when its waiting targets are due. Of those due at the same time, the lowest index is first.
    queues: [BTreeSet<(Instant, usize)>; 2],
    /// The kind that comes first if both are due.
    turn: Kind,
    in_progress: usize,
    start: Instant,
    random: SmallRng,
    acquaintance: Acquaintance,
    evidence: Evidence,
    cancelled: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Node,
    Seed,
}

impl Kind {
    const fn other(self) -> Self {
        match self {
            Self::Node => Self::Seed,
            Self::Seed => Self::Node,
        }
    }
}

/// What shows whether the host has reached its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Evidence {
    None,
    /// A node has answered, and the host reports no members.
    Answer,
    /// The host reports its members, and only they count: a contact can succeed because it has reached the host itself.
    Members,
}

#[derive(Clone, Debug)]
struct Target {
    name: Box<[u8]>,
    addr: Box<[u8]>,
    kind: Kind,
    phase: Phase,
    /// The back-off after the next failure.
    wait: Duration,
    /// When the attempts began, not counting the time before the host knew another member.
    since: Option<Instant>,
    /// Whether the last attempt succeeded.
    has_answered: bool,
    /// Whether a member was recorded at the address of this seed, which counts as its answer.
    has_member: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Due(Instant),
    InProgress,
    /// The node is a member, or the seed has answered and the host has met another node.
    Found,
    /// The node left or was reaped. It is not tried even if the host is isolated.
    Gone,
    GivenUp,
}

impl Rejoin {
    /// Creates a rejoin that tries these nodes in their order. It takes their names and addresses and about 200 bytes
    /// for each node.
    pub fn new<'a>(
        candidates: impl Iterator<Item = Candidate<'a>>,
        seed: u64,
        now: Instant,
    ) -> Self {
        let mut rejoin = Self {
            targets: Vec::new(),
            by_name: BTreeMap::new(),
            seeds: BTreeMap::new(),
            candidates: 0,
            newcomers: Newcomers::new(seed),
            unused: Vec::new(),
            queues: Default::default(),
            turn: Kind::Node,
            in_progress: 0,
            start: now,
            random: SmallRng::seed_from_u64(seed),
            acquaintance: Acquaintance::default(),
            evidence: Evidence::None,
            cancelled: false,
        };
        for Candidate { name, addr, .. } in candidates {
            rejoin.add(now, name.as_bytes(), addr.as_bytes(), Kind::Node);
        }
        rejoin.candidates = rejoin.targets.len();
        rejoin
    }

    /// Names the host, so that its own join does not count as meeting another node.
    ///
    /// Without its name, the first member that is reported does not count, because it may be the host.
    #[must_use]
    pub fn with_owner(mut self, name: &[u8]) -> Self {
        self.acquaintance = Acquaintance::new(Some(name));
        self.newcomers.set_owner(name);
        if let Some(index) = self.by_name.remove(name) {
            self.enter(index, Phase::Gone);
        }
        self
    }

    /// Adds an address from the host's configuration, which may be that of the host itself.
    ///
    /// A seed is tried until it has answered and the host has met another node, and again if the host ends up alone.
    /// A member at the same address counts as an answer.
    pub fn add_seed(&mut self, addr: &[u8]) {
        if self.seeds.contains_key(addr) {
            return;
        }
        self.add(self.start, b"", addr, Kind::Seed);
        let is_there = |target: &Target| target.phase == Phase::Found && *target.addr == *addr;
        if self.targets.iter().any(is_there) || self.newcomers.has_member_at(addr) {
            self.handle_member_at(addr);
        }
    }

    /// Returns what to do next.
    pub fn poll(&mut self, now: Instant) -> Next<'_> {
        if self.cancelled || self.open_targets() == 0 {
            return Next::Done;
        }
        let first_due = |kind: Kind| {
            let &(due, index) = self.queues[kind as usize].first()?;
            (due <= now && self.in_progress < AT_ONCE).then_some(index)
        };
        let Some(index) = first_due(self.turn).or_else(|| first_due(self.turn.other())) else {
            return Next::Wait(self.poll_timeout());
        };
        self.turn = self.targets[index].kind.other();
        self.enter(index, Phase::InProgress);
        let target = &self.targets[index];
        Next::Try { attempt: Attempt(index), name: &target.name, addr: &target.addr }
    }

    /// Returns when [`poll`](Self::poll) has the next attempt, or `None` if that needs a result or an event first.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let firsts = self.queues.iter().filter_map(BTreeSet::first).map(|&(due, _)| due);
        firsts.min().filter(|_| !self.cancelled && self.in_progress < AT_ONCE)
    }

    /// Handles the result of an attempt.
    ///
    /// A success does not make the node a member; [`handle_member`](Self::handle_member) does.
    pub fn handle_result(&mut self, now: Instant, attempt: Attempt, success: bool) {
        let index = attempt.0;
        if self.targets.get(index).is_none_or(|target| target.phase != Phase::InProgress) {
            return;
        }
        let is_seed = self.targets[index].kind == Kind::Seed;
        if success && !is_seed && self.evidence == Evidence::None {
            self.evidence = Evidence::Answer;
        }
        let is_connected = self.is_connected();
        let target = &mut self.targets[index];
        target.has_answered = success;
        if is_seed && success && is_connected {
            return self.enter(index, Phase::Found);
        }
        // Once connected, retry slowly: only other partitions are left to find.
        let wait = if is_connected { LAST_WAIT } else { target.wait };
        target.wait = (target.wait * 2).min(LAST_WAIT);
        target.since = is_connected.then(|| target.since.unwrap_or(now));
        let in_vain = target.since.is_some_and(|since| since + GIVE_UP_AFTER <= now);
        let wait = wait.mul_f64(self.random.random_range(0.5..=1.0));
        self.enter(index, if in_vain { Phase::GivenUp } else { Phase::Due(now + wait) });
    }

    /// Handles an event that the host records: does what [`handle_member`](Self::handle_member) does, and follows a
    /// node to its new address. A leave of the host [cancels](Self::cancel) the rejoin.
    pub fn handle_event(&mut self, now: Instant, event: &Event<'_>) {
        let (member, membership) = match *event {
            Event::MemberJoin(member) | Event::MemberUpdate(member) => (member, Membership::Alive),
            Event::MemberFailed(member) => (member, Membership::Failed),
            Event::MemberLeave(member) | Event::MemberReap(member) => (member, Membership::Gone),
            Event::Leave => return self.cancel(),
            _ => return,
        };
        let (name, addr) = (member.name().as_bytes(), member.addr().as_bytes());
        if let Some(&index) = self.by_name.get(name) {
            let target = &mut self.targets[index];
            let is_current = match membership {
                Membership::Alive => true,
                // As in the snapshot, a failed node keeps the address that has worked, unless it was forgotten.
                Membership::Failed => target.phase == Phase::Gone,
                Membership::Gone => false,
            };
            if is_current && *target.addr != *addr {
                target.addr = addr.into();
            }
        }
        if self.is_newcomer(name) {
            self.newcomers.handle(now, name, Some(member.addr()), membership);
        }
        self.update_target(now, name, membership);
        if membership == Membership::Alive {
            self.handle_member_at(addr);
        }
    }

    /// Handles a change of the host's membership. Nodes that are not in the snapshot count, too, but the host itself
    /// does not: see [`with_owner`](Self::with_owner).
    pub fn handle_member(&mut self, now: Instant, name: &[u8], membership: Membership) {
        if self.is_newcomer(name) {
            self.newcomers.handle(now, name, None, membership);
        }
        self.update_target(now, name, membership);
    }

    /// Handles that the host is the only member left. Every node is tried again unless it has left.
    ///
    /// That includes the nodes that were no candidates, if [`handle_event`](Self::handle_event) has had their address.
    pub fn handle_alone(&mut self, now: Instant) {
        self.add_newcomers(now);
        self.acquaintance.forget_others();
        self.evidence = Evidence::None;
        for index in 0..self.targets.len() {
            if matches!(self.targets[index].phase, Phase::Found | Phase::GivenUp) {
                self.targets[index].wait = FIRST_WAIT;
                self.enter(index, Phase::Due(now));
            }
            self.targets[index].since = None;
            self.targets[index].has_answered = false;
            self.targets[index].has_member = false;
        }
    }

    /// Ends all attempts. Later results have no effect.
    pub fn cancel(&mut self) {
        self.cancelled = true;
    }

    /// Returns whether [`cancel`](Self::cancel) was called.
    #[must_use]
    pub const fn is_cancelled(&self) -> bool {
        self.cancelled
    }

    /// Returns the number of nodes that are still to be found, without the seeds.
    #[must_use]
    pub fn remaining(&self) -> usize {
        let is_open =
            |index: &usize| matches!(self.targets[*index].phase, Phase::Due(_) | Phase::InProgress);
        self.open_targets() - self.seeds.values().copied().filter(is_open).count()
    }

    /// The former name of [`remaining`](Self::remaining).
    #[deprecated(since = "0.5.0", note = "use `remaining`")]
    #[must_use]
    pub fn wanted(&self) -> usize {
        self.remaining()
    }

    /// Returns the number of targets that wait or are in progress.
    fn open_targets(&self) -> usize {
        self.queues.iter().map(BTreeSet::len).sum::<usize>() + self.in_progress
    }

    fn add(&mut self, due: Instant, name: &[u8], addr: &[u8], kind: Kind) {
        let target = Target {
            name: name.into(),
            addr: addr.into(),
            kind,
            phase: Phase::Due(due),
            wait: FIRST_WAIT,
            since: None,
            has_answered: false,
            has_member: false,
        };
        let index = self.unused.pop().unwrap_or(self.targets.len());
        match self.targets.get_mut(index) {
            Some(unused) => *unused = target,
            None => self.targets.push(target),
        }
        self.queues[kind as usize].insert((due, index));
        match kind {
            Kind::Node => self.by_name.insert(name.into(), index),
            Kind::Seed => self.seeds.insert(addr.into(), index),
        };
    }

    /// Makes targets of the newcomers. Earlier ones that are forgotten make room, so that memory stays bounded.
    fn add_newcomers(&mut self, now: Instant) {
        for index in self.candidates..self.targets.len() {
            let name = &self.targets[index].name;
            if self.by_name.get(name) == Some(&index) && !self.newcomers.contains(name) {
                self.by_name.remove(name);
                self.enter(index, Phase::Gone);
                self.unused.push(index);
            }
        }
        let all = self.newcomers.candidates(self.random.random());
        let new: Vec<_> = all
            .filter(|node| !self.by_name.contains_key(node.name.as_bytes()))
            .map(|node| (node.name.as_bytes().to_vec(), node.addr.as_bytes().to_vec()))
            .collect();
        for (name, addr) in new {
            self.add(now, &name, &addr, Kind::Node);
        }
    }

    fn is_newcomer(&self, name: &[u8]) -> bool {
        self.by_name.get(name).is_none_or(|&index| index >= self.candidates)
    }

    fn update_target(&mut self, now: Instant, name: &[u8], membership: Membership) {
        if membership == Membership::Alive && !self.acquaintance.has_met_another() {
            self.meet(name);
        }
        let Some(&index) = self.by_name.get(name) else { return };
        self.targets[index].wait = FIRST_WAIT;
        self.targets[index].since = None;
        let phase = match membership {
            Membership::Alive => Phase::Found,
            Membership::Failed => Phase::Due(now + FIRST_WAIT),
            Membership::Gone => Phase::Gone,
        };
        self.enter(index, phase);
    }

    /// Handles a member at this address, which may be that of a seed.
    fn handle_member_at(&mut self, addr: &[u8]) {
        let Some(&index) = self.seeds.get(addr) else { return };
        self.targets[index].has_member = true;
        if self.is_connected() {
            self.enter(index, Phase::Found);
        }
    }

    /// Returns whether the host has reached another node.
    fn is_connected(&self) -> bool {
        self.acquaintance.has_met_another() || self.evidence == Evidence::Answer
    }

    /// Handles a member while the host has met no other node. If it is one, the seeds that have answered are done.
    fn meet(&mut self, name: &[u8]) {
        self.evidence = Evidence::Members;
        self.acquaintance.meet(name);
        for index in self.seeds.values().copied().collect::<Vec<_>>() {
            let Target { has_answered, has_member, .. } = self.targets[index];
            if (has_answered || has_member) && self.is_connected() {
                self.enter(index, Phase::Found);
            }
        }
    }

    fn enter(&mut self, index: usize, phase: Phase) {
        let queue = &mut self.queues[self.targets[index].kind as usize];
        match core::mem::replace(&mut self.targets[index].phase, phase) {
            Phase::Due(at) => _ = queue.remove(&(at, index)),
            Phase::InProgress => self.in_progress -= 1,
            Phase::Found | Phase::Gone | Phase::GivenUp => {}
        }
        match phase {
            Phase::Due(at) => _ = queue.insert((at, index)),
            Phase::InProgress => self.in_progress += 1,
            Phase::Found | Phase::Gone | Phase::GivenUp => {}
        }
    }
}
