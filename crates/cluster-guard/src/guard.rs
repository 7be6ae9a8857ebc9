//! The loop of the guard: which call comes next, and when.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::mem::discriminant;
use core::net::SocketAddr;
use core::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use snapshot_engine::{Instant, Now};

use self::target::{FIRST_CONFIRMATION, Purpose, Target};
use crate::raft::Report;
use crate::{AgentConfig, Members, Notice, OwnList, Record, Settings, State, Status, rules};

mod answers;
mod search;
mod target;

/// How often the agent lists its members when there is nothing to find.
const LIST_SLOWLY: Duration = Duration::from_secs(5);
/// How often it does so while new nodes are missing. Up to half of it is cut at random.
const LIST_OFTEN: Duration = Duration::from_secs(2);
/// How long the agent gets after a join to learn of the members there, so that they are not joined one by one.
const LIST_AFTER_JOIN: Duration = Duration::from_secs(1);

/// Identifies a question, to be passed to [`Guard::handle_answer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Question(u64);

/// What the host does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a host must handle each")]
pub enum Next {
    /// Ask the guarded agent for its members, and pass them to [`Guard::handle_list`].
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
    /// The servers that the agent lists as alive, of all datacentres or regions of the pool.
    pub servers_alive: usize,
}

/// Records who is a member, and decides which missing nodes to ask and to join. Time and randomness are arguments.
///
/// Call [`poll`](Self::poll) after each `handle_*` and when the time that it returned is reached, until it returns
/// [`Wait`](Next::Wait) or [`Done`](Next::Done). Then print the [notices](Self::poll_notice), and write the
/// [record](Self::record) if [`take_changed`](Self::take_changed) says so.
///
/// The calls may run at the same time. A call to the guarded agent that takes long does not mean that the agent is dead:
/// wait 30 seconds before you report a failure.
#[derive(Clone, Debug)]
pub struct Guard {
    settings: Settings,
    run: Run,
    has_raft_rule: bool,
    /// The reports that showed a split last. They stand in for servers that have gone down since.
    split: Vec<Report>,
    record: Record,
    /// The last complete list of the agent, and when it came.
    list: Option<(Instant, OwnList)>,
    /// The missing nodes, and those whose join is not yet confirmed.
    targets: BTreeMap<Vec<u8>, Target>,
    agent: Agent,
    /// When the agent lists its members next.
    list_at: Instant,
    last_list: LastList,
    /// The node that is joined next, unless a new list contains it.
    verified: Option<Verified>,
    questions: BTreeMap<Question, Asked>,
    next_question: u64,
    /// Servers that left, if it is not known yet why.
    unclear: Vec<Vec<u8>>,
    notices: VecDeque<Notice>,
    /// The last notice about the agent or the whole cluster. It is not repeated.
    last_state: Option<Notice>,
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
    Ready(Vec<u8>),
    Joining(Vec<u8>),
}

/// What came when the agent was asked for its list last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LastList {
    /// Nothing since the start or the last join.
    Awaited,
    Complete,
    /// Nothing, or a list without the agent itself. It can join nobody, so no other node is asked.
    Incomplete,
}

/// A node that may be joined, with its answer.
#[derive(Clone, Debug)]
struct Verified {
    name: Vec<u8>,
    there: Members,
    /// What the servers said just before, if they were asked.
    reports: Option<Vec<Report>>,
    at: Instant,
}

#[derive(Clone, Debug)]
enum Asked {
    Node {
        name: Vec<u8>,
        servers: Vec<SocketAddr>,
        reports: Vec<Report>,
    },
    /// The guarded agent itself, about servers that left.
    Own(Vec<Vec<u8>>),
    /// The answer no longer matters.
    Nothing,
}

impl Guard {
    /// Creates a guard with the record of its last run, or an empty one.
    #[must_use]
    pub fn new(settings: Settings, run: Run, record: Record, seed: u64, now: Instant) -> Self {
        Self {
            settings,
            run,
            has_raft_rule: false,
            split: Vec::new(),
            record,
            list: None,
            targets: BTreeMap::new(),
            agent: Agent::Idle,
            list_at: now,
            last_list: LastList::Awaited,
            verified: None,
            questions: BTreeMap::new(),
            next_question: 0,
            unclear: Vec::new(),
            notices: VecDeque::new(),
            last_state: None,
            random: SmallRng::seed_from_u64(seed),
            is_changed: false,
            set_aside: false,
            joins: 0,
        }
    }

    /// Switches on the [rule against joining two Raft groups](crate::raft), which every guard of Consul or Nomad needs.
    ///
    /// Before each [question](Next::Ask), the host must then ask the [`servers_to_ask`](Self::servers_to_ask).
    #[must_use]
    pub const fn with_raft_rule(mut self) -> Self {
        self.has_raft_rule = true;
        self
    }

    /// Follows the configuration of the agent. It can be called at any time.
    pub const fn configure(&mut self, config: AgentConfig) {
        self.settings.encryption = config.encryption;
    }

    /// Returns the numbers of nodes.
    #[must_use]
    pub fn counts(&self) -> Counts {
        let alive = || self.list().into_iter().flat_map(|list| list.members.alive());
        Counts {
            known: self.record.nodes().filter(|node| node.status.is_kept()).count(),
            alive: alive().count(),
            missing: self.missing().count(),
            servers_alive: alive().filter(|member| member.is_server).count(),
        }
    }

    /// Returns what to do next.
    pub fn poll(&mut self, now: Instant) -> Next {
        if core::mem::take(&mut self.set_aside) {
            return Next::SetAside;
        }
        if self.is_done() {
            return Next::Done;
        }
        if let Agent::Ready(name) = &self.agent {
            let name = name.clone();
            if let Some(addr) = self.record.node(&name).map(|node| node.addr) {
                self.agent = Agent::Joining(name);
                self.joins += 1;
                return Next::Join { addr };
            }
            self.agent = Agent::Idle;
        }
        if self.agent == Agent::Idle && self.list_at <= now {
            self.agent = Agent::Listing;
            return Next::List;
        }
        self.poll_question(now).unwrap_or_else(|| Next::Wait(self.next_due()))
    }

    /// Handles the list of the guarded agent, or `None` if the agent did not answer.
    ///
    /// Read the name of the agent again after a failure, because it may have restarted with another one.
    pub fn handle_list(&mut self, now: Now, list: Option<OwnList>) {
        if self.agent == Agent::Listing {
            self.agent = Agent::Idle;
        }
        let verified = self.verified.take();
        self.list_at = now.instant + self.cut(LIST_OFTEN);
        let problem = match &list {
            None => Some(Notice::AgentSilent),
            Some(list) => list.own().is_none().then_some(Notice::AgentNotListed),
        };
        self.last_list = if problem.is_some() { LastList::Incomplete } else { LastList::Complete };
        if let Some(problem) = problem {
            self.report_state(problem);
        }
        let Some(list) = list.filter(|list| list.own().is_some()) else {
            // The list that the verified node needs did not come.
            if let Some(verified) = verified {
                self.retry(now.instant, &verified.name);
            }
            return;
        };
        if rules::has_moved(self.settings.pool, &list, &self.record) {
            self.set_aside();
        }
        let changes = self.record.update(now, &list);
        self.is_changed |= changes.is_changed;
        self.notices.extend(changes.new_ids.into_iter().map(|name| Notice::NewId { name }));
        self.unclear.extend(changes.unclear);
        self.split.retain(|report| list.members.named_alive(&report.server.name).is_none());
        self.list = Some((now.instant, list));
        self.update_targets(now.instant);
        if !self.is_searching() {
            self.list_at = now.instant + LIST_SLOWLY;
        }
        if let Some(verified) = verified {
            self.join_if_fresh(now.instant, verified);
        }
    }

    /// Handles the reports of those [`servers_to_ask`](Self::servers_to_ask) that run. Call it before
    /// [`handle_answer`](Self::handle_answer).
    pub fn handle_reports(&mut self, question: Question, new: Vec<Report>) {
        if let Some(Asked::Node { reports, .. }) = self.questions.get_mut(&question) {
            reports.extend(new);
        }
    }

    /// Handles the answer to a question, or `None` if there was none.
    pub fn handle_answer(&mut self, now: Instant, question: Question, there: Option<Members>) {
        match self.questions.remove(&question) {
            Some(Asked::Node { name, servers, reports }) => {
                self.handle_node(now, name, there, (!servers.is_empty()).then_some(reports));
            }
            Some(Asked::Own(left)) => {
                let there = there.unwrap_or_default();
                let is_dead = |name: &&Vec<u8>| {
                    there.named(name).is_some_and(|member| member.state == State::Failed)
                };
                for name in left.iter().filter(is_dead) {
                    self.is_changed |= self.record.set_removed(name);
                }
            }
            Some(Asked::Nothing) | None => {}
        }
    }

    /// Handles the result of a join. A success does not make the node a member; the next list does.
    pub fn handle_join(&mut self, now: Instant, success: bool) {
        let Agent::Joining(name) = core::mem::replace(&mut self.agent, Agent::Idle) else { return };
        self.last_list = LastList::Awaited;
        self.list_at = now + self.cut(LIST_AFTER_JOIN);
        let Some(addr) = self.record.node(&name).map(|node| node.addr) else { return };
        let Some(target) = self.targets.get_mut(&name) else { return };
        if !success {
            target.report(Notice::JoinFailed { name: name.clone(), addr }, &mut self.notices);
            self.retry(now, &name);
        } else if target.purpose == Purpose::Confirm {
            // Joined again: the next confirmation comes after a longer time.
            let wait = target.back_off();
            target.due = Some(now + wait);
            target.was_asked = false;
        } else {
            target.begin(Purpose::Confirm, now + FIRST_CONFIRMATION, 2 * FIRST_CONFIRMATION);
            self.notices.push_back(Notice::Joined { name, addr });
        }
    }

    /// Lists the members at the next poll, because the agent has reported a change. Agents that report nothing are asked
    /// every few seconds anyway.
    pub fn handle_change(&mut self, now: Instant) {
        self.list_at = now;
    }

    /// Records that the guarded agent leaves on purpose. Its list shows that for less than a second, but its snapshot
    /// keeps a line `leave`.
    pub fn handle_leave(&mut self, now: Instant) {
        self.record.leave(now);
        self.is_changed = true;
        self.targets.clear();
        self.verified = None;
        if matches!(self.agent, Agent::Ready(_)) {
            self.agent = Agent::Idle;
        }
    }

    /// Stops looking for a node that an operator has removed, until the agent lists it as alive.
    pub fn handle_removal(&mut self, name: &[u8]) {
        if !self.record.forget(name) {
            return;
        }
        self.is_changed = true;
        self.targets.remove(name);
        self.notices.push_back(Notice::Forgotten { name: name.to_vec() });
        // The node that is about to be joined may be this one, or in its company.
        if let Agent::Ready(next) = &self.agent {
            if let Some(target) = self.targets.get_mut(next) {
                (target.was_asked, target.due) = (false, Some(self.list_at));
            }
            self.agent = Agent::Idle;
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
            Some(Asked::Node { servers, .. }) => servers,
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

    /// Returns the names of the missing nodes.
    pub fn missing(&self) -> impl Iterator<Item = &[u8]> {
        self.record.kept().filter(|node| node.status != Status::Member).map(|node| &*node.name)
    }

    fn is_done(&self) -> bool {
        self.run.once
            && self.last_list != LastList::Awaited
            && self.agent == Agent::Idle
            && self.verified.is_none()
            && self.questions.is_empty()
            && (self.last_list == LastList::Incomplete
                || self.unclear.is_empty() && self.targets.values().all(|target| target.was_asked))
    }

    /// Returns whether a node is about to be joined. Then no other is asked, because its answer may soon be different.
    const fn is_joining(&self) -> bool {
        self.verified.is_some() || matches!(self.agent, Agent::Ready(_) | Agent::Joining(_))
    }

    /// Begins an empty record, because the old one is about another cluster.
    fn set_aside(&mut self) {
        self.record = Record::default();
        self.targets.clear();
        self.unclear.clear();
        self.questions.values_mut().for_each(|asked| *asked = Asked::Nothing);
        self.set_aside = true;
        self.notices.push_back(Notice::Moved);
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
