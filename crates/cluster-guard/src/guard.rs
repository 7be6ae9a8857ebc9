//! The loop of the guard: which call comes next, and when.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;
use core::mem::discriminant;
use core::net::SocketAddr;
use core::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use snapshot_engine::Instant;

use self::answers::{Reports, Verified, Welcome};
use self::joins::Attempt;
use self::leaving::Leaving;
use self::lists::{LastList, Lists};
use self::rate::{Budget, Rate, Role};
use self::seeds::Seeds;
use self::targets::{Key, Lane, Targets};
use crate::raft::Report;
use crate::rules::lone_clients::Watch;
use crate::{
    AgentConfig, Files, Member, Members, Notice, OwnList, Reason, Record, Settings, State,
};

mod answers;
mod joins;
mod leaving;
mod lists;
mod pings;
mod rate;
mod refusals;
mod search;
mod seeds;
mod target;
mod targets;

/// Identifies a question, to be passed to [`Guard::handle_answer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Question(u64);

/// What the host does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a host must handle each")]
pub enum Next {
    /// Ask the guarded agent for its members, and pass them to [`Guard::handle_list`]. A cheaper request may be
    /// enough, see [`Guard::needs_whole_list`].
    List,
    /// Ask the agent at this address for its members without joining it, and pass them to [`Guard::handle_answer`].
    /// It may be the guarded agent, whose gossip port knows why a server left.
    Ask {
        /// Identifies the question.
        question: Question,
        /// The gossip address to ask.
        addr: SocketAddr,
    },
    /// Let the guarded agent join this address, and pass the result to [`Guard::handle_join`].
    Join {
        /// The gossip address to join.
        addr: SocketAddr,
    },
    /// Set the file aside and begin a new one with [`Guard::record`]: the old one is about another cluster.
    SetAside,
    /// Wait until this time or the next call of a `handle_*` method. `None` while a call in progress must end first.
    Wait(Option<Instant>),
    /// Everything is done. Only a guard that was asked to run [once](Run::once) ends.
    Done,
}

/// How long the guard runs, and whether it acts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "each is a flag of the command line")]
pub struct Run {
    /// End when no node is missing, or after each was asked once.
    pub once: bool,
    /// Never join, and report which nodes would have been joined.
    pub dry_run: bool,
}

/// Numbers of nodes, for metrics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counts {
    /// The nodes of the cluster, whether they are members now or not, including the agent.
    pub known: usize,
    /// The members that the agent lists as alive, including itself.
    pub alive: usize,
    /// The nodes that the guard [looks for](Guard::missing).
    pub missing: usize,
    /// The servers that the agent lists as alive, of all datacenters or regions of the pool.
    pub servers_alive: usize,
    /// The missing nodes that answer and are refused, so that an operator must join, stop or forget them.
    /// Members with a [stale leave](Notice::StaleLeave) count, too.
    ///
    /// A client that sees a server counts none, because it needs none of them and asks them rarely.
    pub blocked: usize,
    /// The other datacenters or regions of which a server has failed, and none is a member.
    pub missing_areas: usize,
}

/// Records who is a member, and decides which missing nodes to ask and to join. Time and randomness are arguments.
///
/// Call [`poll`](Self::poll) after each `handle_*` and when the time that it returned is reached, until it returns
/// [`Wait`](Next::Wait) or [`Done`](Next::Done). Then print the [notices](Self::poll_notice), and write the
/// [record](Self::record) if [`take_changed`](Self::take_changed) says so.
///
/// Before each [question](Next::Ask), ask the [`servers_to_ask`](Self::servers_to_ask) about [Raft](crate::raft).
/// Without their reports, a guard of Consul or Nomad refuses to join servers.
///
/// The calls may run at the same time. A call to the guarded agent that takes long does not mean that the agent is dead:
/// wait 30 seconds before you report a failure.
#[derive(Clone, Debug)]
pub struct Guard {
    settings: Settings,
    config: AgentConfig,
    run: Run,
    /// The reports that showed a split last. They stand in for servers that have gone down since.
    split: Vec<Report>,
    record: Record,
    /// What the host has last said about the files of the agent.
    files: Option<Files>,
    watch: Watch,
    leaving: Leaving,
    /// The last complete list of the agent, and when it came.
    list: Option<(Instant, OwnList)>,
    /// The number of alive members in that list.
    alive: usize,
    lists: Lists,
    rate: Rate,
    /// The names of the nodes that the guard looks for.
    missing: BTreeSet<Vec<u8>>,
    /// The missing nodes that were seen in what may be another cluster, and were not given up.
    doubted: BTreeSet<Vec<u8>>,
    /// The missing nodes whose last answer was refused.
    blocked: BTreeSet<Vec<u8>>,
    /// The missing datacenters or regions, as they were last reported.
    missing_areas: BTreeSet<Vec<u8>>,
    /// The missing nodes, those whose join is not yet confirmed, and the configured addresses.
    targets: Targets,
    seeds: Seeds,
    /// Limits the questions to nodes that are no servers.
    question_budget: Budget,
    /// Until when no client is asked, because a server may be joined.
    clients_wait_until: Instant,
    agent: Agent,
    /// The node that is joined next, unless a new list contains it.
    verified: Option<Verified>,
    /// The new servers of the last join, until the agent lists them.
    welcome: Option<Welcome>,
    questions: BTreeMap<Question, Asked>,
    next_question: u64,
    /// Servers that left, if it is not known yet why.
    unclear: Vec<Vec<u8>>,
    /// Servers that left, if the agent gave no answer about them. It is asked again after its next whole list.
    unanswered: BTreeSet<Vec<u8>>,
    notices: VecDeque<Notice>,
    /// The last notice about the agent or the whole cluster. It is not repeated.
    last_state: Option<Notice>,
    /// Refusals that apply to several nodes, with the node for which each was reported.
    shared_reasons: Vec<(Key, Reason)>,
    random: SmallRng,
    is_changed: bool,
    set_aside: bool,
    /// How many joins the agent was asked for.
    joins: u64,
}

/// What the guarded agent does. It gets one request at a time.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Agent {
    Idle,
    Listing,
    /// It joins this node at the next poll.
    Ready(Attempt),
    Joining(Attempt),
}

#[derive(Clone, Debug)]
enum Asked {
    Target {
        key: Key,
        lane: Lane,
        servers: Vec<SocketAddr>,
        reports: Reports,
    },
    /// The guarded agent itself, about servers that left.
    Own(Vec<Vec<u8>>),
    /// A server that is a member, before the agent is announced to it.
    Colleague(Member),
    /// The answer no longer matters.
    Nothing,
}

impl Guard {
    /// Creates a guard with the record of its last run, or an empty one.
    #[must_use]
    pub fn new(settings: Settings, run: Run, record: Record, seed: u64, now: Instant) -> Self {
        let mut guard = Self {
            settings,
            config: AgentConfig::new(settings.encryption),
            run,
            split: Vec::new(),
            record,
            files: None,
            watch: Watch::default(),
            leaving: Leaving::default(),
            list: None,
            alive: 0,
            lists: Lists::new(now),
            rate: Rate::ALONE,
            missing: BTreeSet::new(),
            doubted: BTreeSet::new(),
            blocked: BTreeSet::new(),
            missing_areas: BTreeSet::new(),
            targets: Targets::default(),
            seeds: Seeds::default(),
            question_budget: Budget::default(),
            clients_wait_until: now,
            agent: Agent::Idle,
            verified: None,
            welcome: None,
            questions: BTreeMap::new(),
            next_question: 0,
            unclear: Vec::new(),
            unanswered: BTreeSet::new(),
            notices: VecDeque::new(),
            last_state: None,
            shared_reasons: Vec::new(),
            random: SmallRng::seed_from_u64(seed),
            is_changed: false,
            set_aside: false,
            joins: 0,
        };
        guard.record.configure(settings.pool, guard.config);
        guard.update_missing();
        guard
    }

    /// Follows the configuration of the agent. It can be called at any time, and does nothing if nothing has changed.
    ///
    /// After a change of the encryption, all missing nodes are asked again without their back-off.
    pub fn configure(&mut self, config: AgentConfig) {
        if core::mem::replace(&mut self.config, config) == config {
            return;
        }
        self.record.configure(self.settings.pool, config);
        // This time has passed, so what is due then is due now.
        let past = self.list.as_ref().map_or(self.lists.due, |(at, _)| *at);
        if core::mem::replace(&mut self.settings.encryption, config.encryption) != config.encryption
        {
            self.cancel_join();
            self.restart_search(past);
        }
        self.handle_change(past);
    }

    /// Returns what to do next.
    pub fn poll(&mut self, now: Instant) -> Next {
        if core::mem::take(&mut self.set_aside) {
            return Next::SetAside;
        }
        if self.is_done() {
            return Next::Done;
        }
        if let Agent::Ready(attempt) = &self.agent {
            let addr = attempt.addr;
            // The join may work although its result is an error.
            self.welcome = Some(attempt.welcome.clone());
            self.agent = Agent::Joining(attempt.clone());
            self.joins += 1;
            return Next::Join { addr };
        }
        if self.agent == Agent::Idle && self.lists.due <= now {
            self.begin_list(now);
            return Next::List;
        }
        self.poll_seeds(now);
        self.poll_question(now).unwrap_or_else(|| Next::Wait(self.next_due()))
    }

    /// Handles the reports of those [`servers_to_ask`](Self::servers_to_ask) that run. Call it before
    /// [`handle_answer`](Self::handle_answer).
    pub fn handle_reports(&mut self, question: Question, new: Vec<Report>) {
        if let Some(Asked::Target { reports, .. }) = self.questions.get_mut(&question) {
            reports.views.extend(new);
        }
    }

    /// Handles how far the Raft log of one of those servers has come. Call it before
    /// [`handle_answer`](Self::handle_answer).
    ///
    /// For the guarded agent, `index` is the last entry that it has applied or has in a snapshot. For any other server,
    /// it is the last entry of the log.
    ///
    /// A removed server returns only if the indexes show that it is not ahead of the others. A missing index counts as a
    /// failed call.
    pub fn handle_index(&mut self, question: Question, server: SocketAddr, index: u64) {
        if let Some(Asked::Target { reports, .. }) = self.questions.get_mut(&question) {
            reports.indexes.push((server, index));
        }
    }

    /// Handles the answer to a question, or `None` if there was none.
    pub fn handle_answer(&mut self, now: Instant, question: Question, there: Option<Members>) {
        match self.questions.remove(&question) {
            Some(Asked::Target { key, servers, reports, .. }) => {
                self.handle_target(now, key, there, (!servers.is_empty()).then_some(reports));
            }
            Some(Asked::Own(left)) => {
                let Some(there) = there else { return self.unanswered.extend(left) };
                let is_dead = |name: &&Vec<u8>| {
                    there.named(name).is_some_and(|member| member.state == State::Failed)
                };
                for name in left.iter().filter(is_dead) {
                    if self.record.set_removed(name) {
                        // The search begins with the next list.
                        (self.is_changed, self.lists.wants_whole) = (true, true);
                        self.missing.insert(name.clone());
                    }
                }
            }
            Some(Asked::Colleague(server)) => {
                self.announce(now, server, &there.unwrap_or_default());
            }
            Some(Asked::Nothing) | None => {}
        }
    }

    /// Records that the guarded agent leaves on purpose. Its list shows that for less than a second, but its snapshot
    /// keeps a line `leave`.
    pub fn handle_leave(&mut self, now: Instant) {
        self.record.leave(now);
        self.is_changed = true;
        self.cancel_join();
        self.targets = Targets::default();
        self.blocked.clear();
    }

    /// Handles what the host has found in the data directory of the agent. Call it before each list.
    ///
    /// | files | effect |
    /// |---|---|
    /// | kept since the agent last saw the other servers | a server that Raft has removed may return |
    /// | changed since, lost or unreadable | a lone client joins only members that list it as alive or failed |
    /// | lost after a leave | the record is set aside |
    ///
    /// Without this call, a server that Raft has removed never returns.
    pub const fn handle_files(&mut self, files: Files) {
        self.files = Some(files);
    }

    /// Handles whether the agent has a leader. Call it before each list.
    ///
    /// Without a leader, no server of the agent's datacenter or region is forgotten. Without this call, the agent counts
    /// as having one if it lists most of them.
    pub const fn handle_leader(&mut self, has_leader: bool) {
        self.record.set_leader(has_leader);
    }

    /// Stops looking for a node that an operator has removed, until the agent lists it as alive.
    pub fn handle_removal(&mut self, name: &[u8]) {
        if !self.forget(name) {
            return;
        }
        self.notices.push_back(Notice::Forgotten { name: name.to_vec() });
        self.lists.wants_whole = true;
        // The node that is about to be joined may be this one, or in its company.
        if matches!(self.agent, Agent::Ready(_)) {
            self.cancel_join();
        }
    }

    /// Returns the next notice for the operator.
    pub fn poll_notice(&mut self) -> Option<Notice> {
        self.notices.pop_front()
    }

    /// Returns whether the record has changed since the last call, so that the host should write it.
    pub fn take_changed(&mut self) -> bool {
        core::mem::take(&mut self.is_changed)
    }

    /// Returns the gossip addresses of the servers whose [reports](Self::handle_reports) a question needs.
    ///
    /// Ask them first and the node last, because its answer must be recent.
    #[must_use]
    pub fn servers_to_ask(&self, question: Question) -> &[SocketAddr] {
        match self.questions.get(&question) {
            Some(Asked::Target { servers, .. }) => servers,
            _ => &[],
        }
    }

    /// Returns what is known of the nodes.
    #[must_use]
    pub const fn record(&self) -> &Record {
        &self.record
    }

    /// Returns the last complete list of the agent.
    #[must_use]
    pub fn list(&self) -> Option<&OwnList> {
        self.list.as_ref().map(|(_, list)| list)
    }

    /// Returns how many joins the agent was asked for, with those that failed or were repeated.
    #[must_use]
    pub const fn joins(&self) -> u64 {
        self.joins
    }

    /// Returns the names of the missing nodes that the guard looks for.
    ///
    /// A client that sees a server looks for no other client.
    pub fn missing(&self) -> impl Iterator<Item = &[u8]> {
        self.missing.iter().map(Vec::as_slice)
    }

    /// Returns the numbers of nodes. The time for it does not depend on the number of clients.
    #[must_use]
    pub fn counts(&self) -> Counts {
        let blocked = self.blocked.len() + self.leaving.stale();
        Counts {
            known: self.record.known(),
            alive: self.alive,
            missing: self.missing.len(),
            servers_alive: self.list().map_or(0, |list| list.members.servers().count()),
            blocked: if self.rate.role == Role::Client { 0 } else { blocked },
            missing_areas: self.missing_areas.len(),
        }
    }

    fn is_done(&self) -> bool {
        let may_return = self.config.rejoin_after_leave || self.may_use_seeds();
        let has_asked_all = || {
            self.unclear.is_empty()
                && !(may_return && self.record.is_leaving())
                && self.are_seeds_done()
                && self.targets.nodes().all(|(_, target)| target.was_asked)
        };
        self.run.once
            && self.lists.last != LastList::Awaited
            && self.agent == Agent::Idle
            && self.verified.is_none()
            && self.questions.is_empty()
            && (self.lists.last == LastList::Incomplete || has_asked_all())
    }

    /// Takes back a join that has not started, and asks its node again.
    fn cancel_join(&mut self) {
        let mut key = self.verified.take().map(|verified| verified.key);
        if let Agent::Ready(attempt) = &self.agent {
            key = Some(attempt.key.clone());
            self.agent = Agent::Idle;
        }
        if let Some(key) = key {
            self.ask_again(&key, self.lists.due);
        }
    }

    /// Cuts a time by up to half, so that guards do not act in step.
    fn cut(&mut self, wait: Duration) -> Duration {
        wait.mul_f64(self.random.random_range(0.5..=1.0))
    }

    /// Reports the state of the agent or the cluster, if it is of another kind than before.
    fn report_state(&mut self, notice: Notice) {
        let is_same = |last: &Notice| discriminant(last) == discriminant(&notice);
        if !self.last_state.as_ref().is_some_and(is_same) {
            self.last_state = Some(notice.clone());
            self.notices.push_back(notice);
        }
    }
}
