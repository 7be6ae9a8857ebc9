//! Finds the cluster again after a restart: which node to contact, and when.
//!
//! At its start, Serf tries the nodes of its snapshot one by one and stops at the first success. A node that starts
//! while the others are down stays isolated, and after a partition each group finds only itself.
//! Here every node is tried until it is a member, has left, or is given up. Meeting another node slows the attempts
//! down but does not end them.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use self::addresses::Displaced;
use self::groups::{Group, LastAlive, Turns};
use self::ranks::Unranked;
use self::targets::{Phase, Target, Targets};
use self::unreported::Unreported;
use crate::acquaintance::Acquaintance;
use crate::candidates::Ranking;
use crate::{Candidate, Event, Instant, Policy, UnixMillis};

mod addresses;
mod groups;
mod ranks;
mod targets;
mod unreported;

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
/// A target is due again at most 30 s after its attempt has ended. The targets that are due take turns, so that dead
/// ones do not delay the others:
///
/// - Seeds alternate with nodes. With `s` seeds, fewer than `2s` other attempts begin between the time at which a seed is
///   due and its own attempt, however many nodes there are.
/// - The nodes are in up to three groups, which share the turns of the nodes. The first has the four that were alive
///   last. The second has the rest of the last 32, and all that failed within five minutes before the newest failure. No
///   node comes before one of an earlier group that has been due at least as long.
/// - [`Engine::rejoin`](crate::Engine::rejoin) ranks the candidates that earlier runs have [seen](crate::State::seen), and
///   they count as alive last. The other alive candidates share the turn of the third group, and wait only for the first.
///   If no run has seen a node again, they are all in the first group, until the host has reported one of them and has lost
///   a member.
/// - If a member or the host has the address of a missing node, that node rests after one answer or two attempts, until the
///   address is free again or the host is alone. No node rests while the host has no other member.
///
/// A target is given up after 24 hours in which the host has had a peer. Only a reported member is a peer, so a host that
/// reports no members never gives up. Call [`handle_alone`](Self::handle_alone) after the loss of the last peer, so that
/// the nodes that were given up are tried again.
///
/// A failed node is forgotten if more than [`Policy::max_failed`] have failed, or after [`Policy::failed_retention`].
/// Only the time in which the host has had another member since its start counts for the retention. So the ages of the
/// candidates only order them, and their retention begins anew.
///
/// With [`Policy::fail_missing_after`], [`poll`](Self::poll) fails the alive candidates that no event has reported. It
/// fails a few in each call, and returns a wait that is over already until all have failed. The time for that rule is
/// counted as for the retention. Without an identity, it runs while two members were reported since the last
/// [`handle_alone`](Self::handle_alone).
///
/// ```
/// use snapshot_engine::{Engine, LogStart, Membership, Next, Now, Policy, State};
/// use snapshot_format::Record;
///
/// let mut state = State::new(&Policy::default(), 7);
/// state.apply(&Record::parse(b"alive: a 10.0.0.1:7946")?);
/// let mut engine = Engine::new(Policy::default(), state, LogStart::Disabled);
/// let mut rejoin = engine.rejoin(Now::default(), 7);
/// let now = Now::default().instant;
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
    /// The candidates in their order, and then the seeds and the nodes that were first met in this run.
    targets: Targets,
    /// The number of candidates.
    candidates: usize,
    /// The indices of the nodes by their name, and of the seeds by their address.
    nodes: BTreeMap<Arc<[u8]>, usize>,
    seeds: BTreeMap<Box<[u8]>, usize>,
    turns: Turns,
    failed_retention: Duration,
    max_failed: usize,
    unreported: Unreported,
    unranked: Unranked,
    displaced: Displaced,
    /// Whether the host has reported a member without its address since it was last alone. Such a node is no target.
    has_unlisted_member: bool,
    /// For how long the host has had another member, up to the time `updated`. It measures the ages of failures.
    in_cluster: Duration,
    updated: Instant,
    /// Counts the times that nodes have gone missing, which orders them.
    losses: i64,
    owner: Option<Owner>,
    start: Instant,
    random: SmallRng,
    acquaintance: Acquaintance,
    evidence: Evidence,
    cancelled: bool,
}

/// The host itself, which is no target.
#[derive(Clone)]
struct Owner {
    name: Box<[u8]>,
    addr: Option<Box<[u8]>>,
}

/// What shows whether the host has reached its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Evidence {
    None,
    /// A contact with a node has succeeded. That counts only while the host has not called [`Rejoin::with_owner`], has no
    /// node name in its identity, and has reported no member.
    Answer,
    /// The host has given its name or reported a member, so only members count. A contact can succeed because the host
    /// has the address of a dead node, and has reached itself.
    Members,
}

impl Rejoin {
    /// Creates a rejoin for these [candidates](crate::State::rejoin_candidates). It takes the name, the address and about
    /// 350 bytes for each node.
    ///
    /// It forgets failed nodes by the default [`Policy`], and counts their ages from the newest failure.
    /// [`Engine::rejoin`](crate::Engine::rejoin) knows the policy of the host and the real ages.
    pub fn new<'a>(
        candidates: impl Iterator<Item = Candidate<'a>>,
        seed: u64,
        now: Instant,
    ) -> Self {
        let mut newest = None;
        let with_age = candidates.map(|candidate| {
            let age = |at: UnixMillis| newest.get_or_insert(at).0.saturating_sub(at.0);
            (candidate, candidate.failed.map(age).map(Duration::from_millis))
        });
        Self::with_ages(with_age, &Ranking::default(), &Policy::default(), seed, now)
    }

    /// Creates a rejoin for candidates, of which the failed ones come with the time since their failure.
    pub(crate) fn with_ages<'a>(
        candidates: impl Iterator<Item = (Candidate<'a>, Option<Duration>)>,
        ranking: &Ranking<'_>,
        policy: &Policy,
        seed: u64,
        now: Instant,
    ) -> Self {
        let mut rejoin = Self {
            targets: Targets::default(),
            candidates: 0,
            nodes: BTreeMap::new(),
            seeds: BTreeMap::new(),
            turns: Turns::default(),
            failed_retention: policy.failed_retention,
            max_failed: policy.max_failed,
            unreported: Unreported::default(),
            unranked: if ranking.is_reliable { Unranked::Apart } else { Unranked::MayBeMembers },
            displaced: Displaced::new(),
            has_unlisted_member: false,
            in_cluster: Duration::ZERO,
            updated: now,
            losses: ranks::TOP.into(),
            owner: None,
            start: now,
            random: SmallRng::seed_from_u64(seed),
            acquaintance: Acquaintance::default(),
            evidence: Evidence::None,
            cancelled: false,
        };
        let (mut alive, mut isolated, mut oldest, mut order) = (0, None, Duration::ZERO, 0);
        for (Candidate { name, addr, .. }, age) in candidates {
            alive += usize::from(age.is_none());
            let failure = age.map(|age| {
                // A host without other members has been isolated since the newest failure.
                let had_member = alive > usize::from(policy.identity.node().is_none());
                let isolated =
                    *isolated.get_or_insert(if had_member { Duration::ZERO } else { age });
                // The order of the failures counts, even if a wrong wall clock has given one of them a lower age.
                (oldest, order) = (oldest.max(age.saturating_sub(isolated)), order - 1);
                LastAlive::new(Duration::ZERO, oldest, order)
            });
            let last_alive = failure.unwrap_or(LastAlive::new(Duration::ZERO, Duration::ZERO, 0));
            let index = rejoin.add_node(name.as_bytes(), addr.as_bytes());
            rejoin.targets.change(index, |target| {
                (target.phase, target.is_sought) = (Phase::Due(now), true);
                target.miss(last_alive, failure.is_some());
                if ranking.is_reliable && failure.is_none() {
                    target.group = Group::Unseen;
                }
            });
        }
        if ranking.is_reliable {
            rejoin.rank(&ranking.nodes);
        }
        rejoin.candidates = rejoin.targets.len();
        // The caller of `new` may have a higher limit than the default.
        rejoin.max_failed = rejoin.max_failed.max(rejoin.targets.failed_len());
        match policy.identity.node() {
            Some(owner) => rejoin.with_owner(owner.as_bytes()),
            None => rejoin,
        }
    }

    /// Names the host, so that its own join does not count as meeting another node.
    ///
    /// Without its name, the first member that is reported does not count, because it may be the host.
    ///
    /// With its name, a successful contact never ends the fast retries, because it may have reached the host itself.
    #[must_use]
    pub fn with_owner(mut self, name: &[u8]) -> Self {
        self.acquaintance = Acquaintance::new(Some(name));
        self.owner = Some(Owner { name: name.into(), addr: None });
        self.evidence = Evidence::Members;
        if let Some(&index) = self.nodes.get(name) {
            self.forget(index);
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
        let index = self.targets.add(Target::new(Arc::default(), addr, Group::Seed));
        self.seeds.insert(addr.into(), index);
        self.enter(index, Phase::Due(self.start));
        if self.is_own_address(addr) || self.targets.has_member_at(addr) {
            self.handle_member_at(addr);
        }
    }

    /// Returns what to do next.
    pub fn poll(&mut self, now: Instant) -> Next<'_> {
        self.forget_old(now);
        // No attempt begins in between, because assigning the groups after each slice would take quadratic time.
        if !self.cancelled && self.fail_unreported(now) {
            return Next::Wait(Some(now));
        }
        if self.cancelled || self.targets.open() == 0 && self.unreported_due_at().is_none() {
            return Next::Done;
        }
        if self.poll_timeout().is_none_or(|due| now < due) {
            return Next::Wait(self.poll_timeout());
        }
        self.set_unranked_apart();
        self.targets.assign_groups();
        let Self { targets, turns, .. } = self;
        let due = |group| targets.first(group).map(|(due, _)| due).filter(|due| *due <= now);
        let Some((_, index)) = turns.take(due).and_then(|group| targets.first(group)) else {
            return Next::Wait(self.poll_timeout());
        };
        self.enter(index, Phase::InProgress);
        let target = &self.targets[index];
        Next::Try { attempt: Attempt(index), name: &target.name, addr: &target.addr }
    }

    /// Returns when [`poll`](Self::poll) has the next attempt or [fails a node](Policy::fail_missing_after), or `None`
    /// if that needs a result or an event first.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Instant> {
        let has_room = self.targets.in_progress() < AT_ONCE;
        let attempt_at = self.targets.earliest_due().filter(|_| has_room);
        attempt_at.into_iter().chain(self.unreported_due_at()).min().filter(|_| !self.cancelled)
    }

    /// Handles the result of an attempt.
    ///
    /// A success does not make the node a member; [`handle_member`](Self::handle_member) does.
    pub fn handle_result(&mut self, now: Instant, attempt: Attempt, success: bool) {
        let index = attempt.0;
        if self.targets.get(index).is_none_or(|target| target.phase != Phase::InProgress) {
            return;
        }
        let is_seed = self.targets[index].group == Group::Seed;
        if success && !is_seed && self.evidence == Evidence::None {
            self.evidence = Evidence::Answer;
        }
        let is_connected = self.is_connected();
        // An answer may be from the host itself, so it is no reason to give a node up.
        let has_peer = self.has_peer();
        self.targets.change(index, |target| {
            target.has_answered = success;
            if is_seed && success && is_connected {
                target.phase = Phase::Found;
                return;
            }
            // Once connected, retry slowly: only other partitions are left to find.
            let wait = if is_connected { LAST_WAIT } else { target.wait };
            target.wait = (target.wait * 2).min(LAST_WAIT);
            target.since = has_peer.then(|| target.since.unwrap_or(now));
            let in_vain = target.since.is_some_and(|since| since + GIVE_UP_AFTER <= now);
            let wait = wait.mul_f64(self.random.random_range(0.5..=1.0));
            target.phase = if in_vain { Phase::Resting } else { Phase::Due(now + wait) };
        });
        if !is_seed {
            self.rest_if_displaced(index);
        }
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
        // If the retention of this node is over, forget it before the event, so that it gets the address in the event.
        self.forget_old(now);
        let held = self.held_address(name);
        self.note_address(name, addr, membership);
        self.handle_member(now, name, membership);
        self.resume_displaced(now, held);
        if membership == Membership::Alive {
            self.handle_member_at(addr);
        }
    }

    /// Handles a change of the host's membership. Nodes that are not in the snapshot count, too, but the host itself
    /// does not: see [`with_owner`](Self::with_owner).
    pub fn handle_member(&mut self, now: Instant, name: &[u8], membership: Membership) {
        self.forget_old(now);
        if membership == Membership::Alive && !self.acquaintance.has_met_another() {
            self.meet(name);
        }
        if self.is_owner(name) {
            return;
        }
        let Some(&index) = self.nodes.get(name) else {
            self.has_unlisted_member |= membership == Membership::Alive;
            return;
        };
        let held = self.held_address(name);
        match membership {
            Membership::Alive => {
                self.handle_return(index);
                self.end_search(index, Phase::Found);
            }
            Membership::Failed => self.fail(now, index),
            Membership::Gone => self.forget(index),
        }
        self.resume_displaced(now, held);
        self.forget_old(now);
    }

    /// Handles that the host is the only member left. Every node is tried again unless it has left or is forgotten.
    ///
    /// That includes the nodes that were no candidates, if [`handle_event`](Self::handle_event) has had their address.
    pub fn handle_alone(&mut self, now: Instant) {
        self.forget_old(now);
        self.acquaintance.forget_others();
        self.has_unlisted_member = false;
        self.displaced.clear();
        self.evidence = match self.evidence {
            Evidence::None | Evidence::Answer => Evidence::None,
            // The host will also report its next peer, so an answer still proves nothing.
            Evidence::Members => Evidence::Members,
        };
        let last_alive = self.next_loss();
        // Untried nodes go to the front of their queues. The others keep their places, so that each is reached even if
        // the host calls this often.
        let front = self.targets.earliest_due().map_or(now, |due| due.min(now));
        for index in 0..self.targets.len() {
            self.targets.change(index, |target| {
                let is_node = target.group != Group::Seed;
                if is_node && target.phase == Phase::Found {
                    target.miss(last_alive, false);
                }
                match target.phase {
                    Phase::Found | Phase::Resting => {
                        target.wait = FIRST_WAIT;
                        target.phase = Phase::Due(if is_node { front } else { now });
                    }
                    Phase::Due(_) if is_node && target.is_untried() => {
                        target.phase = Phase::Due(front);
                    }
                    Phase::Due(_) | Phase::InProgress | Phase::Gone => {}
                }
                (target.is_sought, target.since) = (true, None);
                (target.has_answered, target.has_member) = (false, false);
            });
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
        self.targets.open() - self.targets.open_seeds()
    }

    fn add_node(&mut self, name: &[u8], addr: &[u8]) -> usize {
        let name = Arc::<[u8]>::from(name);
        let index = self.targets.add(Target::new(Arc::clone(&name), addr, Group::Latest));
        self.nodes.insert(name, index);
        index
    }

    /// Keeps the address in an event, and adds its node if that is new.
    fn note_address(&mut self, name: &[u8], addr: &[u8], membership: Membership) {
        if let Some(owner) = self.owner.as_mut().filter(|owner| *owner.name == *name) {
            owner.addr = (membership == Membership::Alive).then(|| addr.into());
            return;
        }
        let Some(&index) = self.nodes.get(name) else {
            if membership != Membership::Gone {
                self.add_node(name, addr);
            }
            return;
        };
        let is_current = match membership {
            Membership::Alive => true,
            // As in the snapshot, a failed node keeps the address that has worked, unless it was forgotten.
            Membership::Failed => self.targets[index].phase == Phase::Gone,
            Membership::Gone => false,
        };
        if is_current && *self.targets[index].addr != *addr {
            self.targets.change(index, |target| target.addr = addr.into());
        }
    }

    fn fail(&mut self, now: Instant, index: usize) {
        let last_alive = self.next_loss();
        self.targets.change(index, |target| {
            if !target.has_failed {
                target.miss(last_alive, true);
            }
            target.is_unreported = false;
            (target.wait, target.since) = (FIRST_WAIT, None);
            target.phase =
                if target.is_sought { Phase::Due(now + FIRST_WAIT) } else { Phase::Resting };
        });
    }

    /// Returns the time of nodes that go missing now, which is after that of all others.
    fn next_loss(&mut self) -> LastAlive {
        self.losses += 1;
        LastAlive::new(self.in_cluster, Duration::ZERO, self.losses)
    }

    /// Advances the ages of the failed nodes, and forgets the oldest while there are too many or their retention is over.
    /// Call it before and after each change of the members.
    ///
    /// Time without another member does not count. Otherwise, after a long outage, the first nodes that meet would
    /// forget all others, and the cluster could stay split.
    fn forget_old(&mut self, now: Instant) {
        let has_other_member = self.has_other_member();
        if has_other_member {
            self.in_cluster = self.in_cluster.saturating_add(now.0.saturating_sub(self.updated.0));
        }
        self.updated = self.updated.max(now);
        // The ages from the file include the time in which the host did not run, so they only order the nodes.
        let may_expire = has_other_member && self.in_cluster > self.failed_retention;
        while let Some((last_alive, index)) = self.targets.oldest_failure()
            && (self.targets.failed_len() > self.max_failed
                || may_expire && last_alive.is_older(self.failed_retention, self.in_cluster))
        {
            self.forget(index);
        }
    }

    /// Ends the attempts of a node. A candidate keeps its place, so that it is sought again if it returns and fails.
    fn forget(&mut self, index: usize) {
        self.end_search(index, Phase::Gone);
        if index >= self.candidates {
            self.nodes.remove(&self.targets[index].name);
            self.targets.remove(index);
        }
    }

    fn end_search(&mut self, index: usize, phase: Phase) {
        self.targets.change(index, |target| {
            (target.phase, target.last_alive, target.has_failed) = (phase, None, false);
            (target.is_unreported, target.rank) = (false, 0);
            (target.wait, target.since) = (FIRST_WAIT, None);
        });
    }

    fn has_other_member(&self) -> bool {
        // Without the name of the host, one of the members may be the host.
        self.targets.members() > usize::from(self.owner.is_none())
    }

    /// Returns whether a node that is surely not the host was reported, and is still a member.
    fn has_peer(&self) -> bool {
        let own = self.acquaintance.own().and_then(|name| self.nodes.get(name));
        let is_own_listed = own.is_some_and(|&index| self.targets[index].phase == Phase::Found);
        let has_member = self.targets.members() > usize::from(is_own_listed);
        self.acquaintance.has_met_another() && (has_member || self.has_unlisted_member)
    }

    fn is_owner(&self, name: &[u8]) -> bool {
        self.owner.as_ref().is_some_and(|owner| *owner.name == *name)
    }

    /// Handles a member at this address, which may be that of a seed.
    fn handle_member_at(&mut self, addr: &[u8]) {
        let Some(&index) = self.seeds.get(addr) else { return };
        self.targets.change(index, |seed| seed.has_member = true);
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
        if !self.is_connected() {
            return;
        }
        for index in self.seeds.values().copied().collect::<Vec<_>>() {
            let Target { has_answered, has_member, .. } = self.targets[index];
            if has_answered || has_member {
                self.enter(index, Phase::Found);
            }
        }
    }

    fn enter(&mut self, index: usize, phase: Phase) {
        self.targets.change(index, |target| target.phase = phase);
    }
}
