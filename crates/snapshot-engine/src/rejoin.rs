//! Finds the cluster again after a restart: which node to contact, and when.
//!
//! At its start, Serf tries the nodes of its snapshot one by one and stops at the first success. A node that starts
//! while the others are down stays isolated, and after a partition each group finds only itself.
//! Here every node is tried until it is a member, has left, or is given up. A success slows the attempts down but does
//! not end them.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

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
        /// The name of the expected node.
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
    /// In the order of the candidates.
    targets: Vec<Target>,
    by_name: BTreeMap<Box<[u8]>, usize>,
    /// When each waiting target is due. Of those due at the same time, the first candidate comes first.
    queue: BTreeSet<(Instant, usize)>,
    in_progress: usize,
    random: SmallRng,
    /// Whether the host knows another member.
    is_connected: bool,
    cancelled: bool,
}

#[derive(Clone, Debug)]
struct Target {
    name: Box<[u8]>,
    addr: Box<[u8]>,
    phase: Phase,
    /// The back-off after the next failure.
    wait: Duration,
    /// When the attempts began, not counting the time before the host knew another member.
    since: Option<Instant>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Due(Instant),
    InProgress,
    /// The node is a member.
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
            random: SmallRng::seed_from_u64(seed),
            is_connected: false,
            cancelled: false,
        };
        for candidate in candidates {
            let index = rejoin.targets.len();
            let (name, addr) =
                (Box::from(candidate.name.as_bytes()), candidate.addr.as_bytes().into());
            rejoin.by_name.insert(Box::clone(&name), index);
            rejoin.queue.insert((now, index));
            rejoin.targets.push(Target {
                name,
                addr,
                phase: Phase::Due(now),
                wait: FIRST_WAIT,
                since: None,
            });
        }
        rejoin
    }

    /// Returns what to do next.
    pub fn poll(&mut self, now: Instant) -> Next<'_> {
        if self.cancelled || (self.queue.is_empty() && self.in_progress == 0) {
            return Next::Done;
        }
        match self.queue.first() {
            Some(&(due, index)) if due <= now && self.in_progress < AT_ONCE => {
                self.enter(index, Phase::InProgress);
                let target = &self.targets[index];
                Next::Try { attempt: Attempt(index), name: &target.name, addr: &target.addr }
            }
            // Wait for a result before the next attempt.
            _ if self.in_progress == AT_ONCE => Next::Wait(None),
            first => Next::Wait(first.map(|&(due, _)| due)),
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
        self.is_connected |= success;
        let is_connected = self.is_connected;
        let target = &mut self.targets[index];
        // Once connected, retry slowly: only other partitions are left to find.
        let wait = if is_connected { LAST_WAIT } else { target.wait };
        target.wait = (target.wait * 2).min(LAST_WAIT);
        target.since = is_connected.then(|| target.since.unwrap_or(now));
        let in_vain = target.since.is_some_and(|since| since + GIVE_UP_AFTER <= now);
        let wait = wait.mul_f64(self.random.random_range(0.5..=1.0));
        self.enter(index, if in_vain { Phase::GivenUp } else { Phase::Due(now + wait) });
    }

    /// Handles a change of the host's membership. Nodes that are not in the snapshot count, too.
    pub fn handle_member(&mut self, now: Instant, name: &[u8], membership: Membership) {
        self.is_connected |= membership == Membership::Alive;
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
        self.is_connected = false;
        for index in 0..self.targets.len() {
            if matches!(self.targets[index].phase, Phase::Found | Phase::GivenUp) {
                self.targets[index].wait = FIRST_WAIT;
                self.enter(index, Phase::Due(now));
            }
            self.targets[index].since = None;
        }
    }

    /// Ends all attempts. Later results have no effect.
    pub fn cancel(&mut self) {
        self.cancelled = true;
    }

    /// Returns the number of nodes that are still to be found.
    #[must_use]
    pub fn remaining(&self) -> usize {
        self.queue.len() + self.in_progress
    }

    /// The former name of [`remaining`](Self::remaining).
    #[must_use]
    pub fn wanted(&self) -> usize {
        self.remaining()
    }

    fn enter(&mut self, index: usize, phase: Phase) {
        match core::mem::replace(&mut self.targets[index].phase, phase) {
            Phase::Due(at) => _ = self.queue.remove(&(at, index)),
            Phase::InProgress => self.in_progress -= 1,
            Phase::Found | Phase::Gone | Phase::GivenUp => {}
        }
        match phase {
            Phase::Due(at) => _ = self.queue.insert((at, index)),
            Phase::InProgress => self.in_progress += 1,
            Phase::Found | Phase::Gone | Phase::GivenUp => {}
        }
    }
}
