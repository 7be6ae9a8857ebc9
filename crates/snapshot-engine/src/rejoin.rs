//! Finds the cluster again after a restart: which node to contact, and when.
//!
//! At its start, Serf tries the nodes of its snapshot one by one and stops at the first success. A node that starts
//! while the others are down stays isolated, and after a partition each group finds only itself.
//! Here every node is tried until it is a member, has left, or is given up. Meeting another node slows the attempts
//! down but does not end them.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::ops::Range;
use core::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::acquaintance::Acquaintance;
use crate::{Candidate, Instant};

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
    /// The nodes in the order of the candidates, and then the seeds.
    targets: Vec<Target>,
    by_name: BTreeMap<Box<[u8]>, usize>,
    /// When each waiting target is due. Of those due at the same time, the first by rank and index comes first.
    queue: BTreeSet<(Instant, Rank, usize)>,
    in_progress: usize,
    start: Instant,
    random: SmallRng,
    acquaintance: Acquaintance,
    evidence: Evidence,
    cancelled: bool,
}

/// Seeds come after the first few nodes, so that a long list of dead nodes does not delay them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    FirstNodes,
    Seed,
    OtherNodes,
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
    rank: Rank,
    phase: Phase,
    /// The back-off after the next failure.
    wait: Duration,
    /// When the attempts began, not counting the time before the host knew another member.
    since: Option<Instant>,
    /// Whether the last attempt succeeded.
    has_answered: bool,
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
            queue: BTreeSet::new(),
            in_progress: 0,
            start: now,
            random: SmallRng::seed_from_u64(seed),
            acquaintance: Acquaintance::default(),
            evidence: Evidence::None,
            cancelled: false,
        };
        for (index, Candidate { name, addr, .. }) in candidates.enumerate() {
            rejoin.by_name.insert(name.as_bytes().into(), index);
            let rank = if index < AT_ONCE { Rank::FirstNodes } else { Rank::OtherNodes };
            rejoin.add(now, name.as_bytes(), addr.as_bytes(), rank);
        }
        rejoin
    }

    /// Names the host, so that its own join does not count as meeting another node.
    ///
    /// Without its name, the first member that is reported does not count, because it may be the host.
    #[must_use]
    pub fn with_owner(mut self, name: &[u8]) -> Self {
        self.acquaintance = Acquaintance::new(Some(name));
        if let Some(index) = self.by_name.remove(name) {
            self.enter(index, Phase::Gone);
        }
        self
    }

    /// Adds an address from the host's configuration, which may be that of the host itself.
    ///
    /// A seed is tried until it has answered and the host has met another node, and again if the host ends up alone.
    pub fn add_seed(&mut self, addr: &[u8]) {
        if !self.seeds().any(|index| *self.targets[index].addr == *addr) {
            self.add(self.start, b"", addr, Rank::Seed);
        }
    }

    /// Returns what to do next.
    pub fn poll(&mut self, now: Instant) -> Next<'_> {
        if self.cancelled || (self.queue.is_empty() && self.in_progress == 0) {
            return Next::Done;
        }
        match self.queue.first() {
            Some(&(due, _, index)) if due <= now && self.in_progress < AT_ONCE => {
                self.enter(index, Phase::InProgress);
                let target = &self.targets[index];
                Next::Try { attempt: Attempt(index), name: &target.name, addr: &target.addr }
            }
            // Wait for a result before the next attempt.
            _ if self.in_progress == AT_ONCE => Next::Wait(None),
            first => Next::Wait(first.map(|&(due, ..)| due)),
        }
    }

    /// Handles the result of an attempt.
    ///
    /// A success does not make the node a member; [`handle_member`](Self::handle_member) does.
    pub fn handle_result(&mut self, now: Instant, attempt: Attempt, success: bool) {
        let index = attempt.0;
        if self.targets.get(index).is_none_or(|target| target.phase != Phase::InProgress) {
            return;
        }
        let is_seed = self.targets[index].rank == Rank::Seed;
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

    /// Handles a change of the host's membership. Nodes that are not in the snapshot count, too, but the host itself
    /// does not: see [`with_owner`](Self::with_owner).
    pub fn handle_member(&mut self, now: Instant, name: &[u8], membership: Membership) {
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

    /// Handles that the host is the only member left. Every node is tried again unless it has left.
    pub fn handle_alone(&mut self, now: Instant) {
        self.acquaintance.forget_others();
        self.evidence = Evidence::None;
        for index in 0..self.targets.len() {
            if matches!(self.targets[index].phase, Phase::Found | Phase::GivenUp) {
                self.targets[index].wait = FIRST_WAIT;
                self.enter(index, Phase::Due(now));
            }
            self.targets[index].since = None;
            self.targets[index].has_answered = false;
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
        self.queue.len() + self.in_progress - self.seeds().filter(is_open).count()
    }

    /// The former name of [`remaining`](Self::remaining).
    #[must_use]
    pub fn wanted(&self) -> usize {
        self.remaining()
    }

    fn add(&mut self, due: Instant, name: &[u8], addr: &[u8], rank: Rank) {
        self.queue.insert((due, rank, self.targets.len()));
        self.targets.push(Target {
            name: name.into(),
            addr: addr.into(),
            rank,
            phase: Phase::Due(due),
            wait: FIRST_WAIT,
            since: None,
            has_answered: false,
        });
    }

    /// Returns the indices of the seeds.
    fn seeds(&self) -> Range<usize> {
        self.targets.partition_point(|target| target.rank != Rank::Seed)..self.targets.len()
    }

    /// Returns whether the host has reached another node.
    fn is_connected(&self) -> bool {
        self.acquaintance.has_met_another() || self.evidence == Evidence::Answer
    }

    /// Handles a member while the host has met no other node. If it is one, the seeds that have answered are done.
    fn meet(&mut self, name: &[u8]) {
        self.evidence = Evidence::Members;
        self.acquaintance.meet(name);
        for index in self.seeds() {
            if self.targets[index].has_answered && self.is_connected() {
                self.enter(index, Phase::Found);
            }
        }
    }

    fn enter(&mut self, index: usize, phase: Phase) {
        let rank = self.targets[index].rank;
        match core::mem::replace(&mut self.targets[index].phase, phase) {
            Phase::Due(at) => _ = self.queue.remove(&(at, rank, index)),
            Phase::InProgress => self.in_progress -= 1,
            Phase::Found | Phase::Gone | Phase::GivenUp => {}
        }
        match phase {
            Phase::Due(at) => _ = self.queue.insert((at, rank, index)),
            Phase::InProgress => self.in_progress += 1,
            Phase::Found | Phase::Gone | Phase::GivenUp => {}
        }
    }
}
