//! Runs a guard with the clocks of the system, and makes its calls in other threads.

use alloc::vec::Vec;
use core::net::SocketAddr;
use std::hash::{BuildHasher, RandomState};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use snapshot_engine::Now;
use snapshot_format::UnixMillis;

use crate::raft::Report;
use crate::{
    AgentConfig, Files, Guard, Members, Next, Notice, OwnList, Question, Record, Run, Settings,
};

/// The calls to the agents. They run in other threads, so they may block.
pub trait Agents: Send + Sync + 'static {
    /// Returns the members that the guarded agent lists, or `None` if it does not answer.
    fn list(&self) -> Option<OwnList>;

    /// Asks the agent at this gossip address for its members without joining it.
    fn ask(&self, addr: SocketAddr) -> Option<Members>;

    /// Lets the guarded agent join this address, and returns whether it did.
    fn join(&self, addr: SocketAddr) -> bool;

    /// Asks the server at this gossip address about its Raft group, and returns `None` if no server runs there.
    ///
    /// Without these reports, a guard of Consul or Nomad refuses to join servers. A guard of Serf never calls it.
    fn ask_raft(&self, addr: SocketAddr) -> Option<Report> {
        let _ = addr;
        None
    }

    /// Returns how far the Raft log of a server has come, after its report; see [`Guard::handle_index`].
    ///
    /// It is needed only if the guarded agent is a server. Without the indexes, a server that Raft
    /// has removed does not return.
    fn ask_index(&self, report: &Report) -> Option<u64> {
        let _ = report;
        None
    }

    /// Returns whether the members may have changed since the last list, with a request that is cheaper than a list.
    ///
    /// Return `true` after any failure. A list then follows. In a large cluster that changes all the time, it may follow
    /// up to a minute later; so also call [`Handle::members_changed`] if the agent has restarted or lost a server.
    fn has_changed(&self) -> bool {
        true
    }

    /// Returns whether an agent runs at this gossip address, or `None` if only [`ask`](Self::ask) can find that out.
    fn ping(&self, addr: SocketAddr) -> Option<bool> {
        let _ = addr;
        None
    }

    /// Returns the gossip addresses that the configuration of the agent names, resolved anew.
    ///
    /// They are asked only for a Consul client that sees no server and can join none that it knows.
    fn seeds(&self) -> Vec<SocketAddr> {
        Vec::new()
    }
}

/// Keeps what the guard finds out. The methods are called in the thread of [`Runner::run`].
pub trait Journal {
    /// Stores the record, which has changed.
    fn save(&mut self, record: &Record);

    /// Sets the stored record aside, because it is about another cluster. A new one follows.
    fn set_aside(&mut self);

    /// Tells the operator about a change.
    fn notice(&mut self, notice: &Notice);

    /// Is called after each result, for example to update metrics.
    fn progress(&mut self, guard: &Guard) {
        let _ = guard;
    }

    /// Returns the names of the nodes that an operator wants forgotten. Is called with each list and each
    /// [check](Agents::has_changed). Members that are alive are not forgotten.
    fn nodes_to_forget(&mut self) -> Vec<Vec<u8>> {
        Vec::new()
    }
}

/// Makes the calls of a [`Guard`] until it is done or [stopped](Handle::stop).
///
/// ```no_run
/// use std::net::SocketAddr;
/// use cluster_guard::{Agents, Encryption, Guard, Journal, Members, Notice, OwnList, Pool, Record, Run, Runner, Settings};
///
/// struct MyAgent;
///
/// impl Agents for MyAgent {
///     fn list(&self) -> Option<OwnList> {
///         None // the members of this agent
///     }
///     fn ask(&self, _addr: SocketAddr) -> Option<Members> {
///         None // the members of the agent at this address
///     }
///     fn join(&self, _addr: SocketAddr) -> bool {
///         false // whether this agent has joined it
///     }
/// }
///
/// struct Log;
///
/// impl Journal for Log {
///     fn save(&mut self, _record: &Record) {}
///     fn set_aside(&mut self) {}
///     fn notice(&mut self, notice: &Notice) {
///         println!("{notice}");
///     }
/// }
///
/// let settings = Settings { pool: Pool::Consul, encryption: Encryption::Off, trust_names: false };
/// Runner::new(settings, Run::default(), Record::default()).run(MyAgent, &mut Log);
/// ```
#[derive(Debug)]
pub struct Runner {
    guard: Guard,
    origin: Instant,
    sender: Sender<Input>,
    inputs: Receiver<Input>,
    /// The nodes to forget, unless the next list has them as alive.
    to_forget: Vec<Vec<u8>>,
}

/// Tells a running guard about events. It can be cloned and sent to other threads.
#[derive(Clone, Debug)]
pub struct Handle(Sender<Input>);

#[derive(Debug)]
enum Input {
    List(Option<OwnList>),
    Checked { has_changed: bool },
    Seeds(Vec<SocketAddr>),
    Answer(Question, Vec<(Report, Option<u64>)>, Option<Members>),
    Pinged(Question, bool),
    Joined(bool),
    Changed,
    Configured(AgentConfig),
    Files(Files),
    Leader(bool),
    Left,
    Removed(Vec<u8>),
    Stop,
}

#[derive(Debug)]
enum Call {
    List,
    Check,
    Seeds,
    Ask { question: Question, addr: SocketAddr, servers: Vec<SocketAddr> },
    Ping(Question, SocketAddr),
    Join(SocketAddr),
}

impl Call {
    fn make(&self, agents: &impl Agents) -> Input {
        match *self {
            Self::List => Input::List(agents.list()),
            Self::Check => Input::Checked { has_changed: agents.has_changed() },
            Self::Seeds => Input::Seeds(agents.seeds()),
            Self::Ask { question, addr, ref servers } => {
                let reports = ask_servers(agents, servers);
                Input::Answer(question, reports, agents.ask(addr))
            }
            Self::Ping(question, addr) => match agents.ping(addr) {
                Some(runs) => Input::Pinged(question, runs),
                None => Input::Answer(question, Vec::new(), agents.ask(addr)),
            },
            Self::Join(addr) => Input::Joined(agents.join(addr)),
        }
    }

    /// Returns the result of a call that could not be made.
    const fn failed(&self) -> Input {
        match *self {
            Self::List => Input::List(None),
            Self::Check => Input::Checked { has_changed: true },
            Self::Seeds => Input::Seeds(Vec::new()),
            Self::Ask { question, .. } => Input::Answer(question, Vec::new(), None),
            Self::Ping(question, _) => Input::Pinged(question, false),
            Self::Join(_) => Input::Joined(false),
        }
    }
}

/// Makes calls in other threads, and sends their results to the runner.
struct Calls<A> {
    agents: Arc<A>,
    results: Sender<Input>,
    /// The thread for all lists. Allocators keep freed memory for each thread, so new threads would each keep a list.
    lists: Option<Sender<Call>>,
}

impl<A: Agents> Calls<A> {
    fn new(agents: A, results: Sender<Input>) -> Self {
        let (lists, requests) = mpsc::channel();
        let mut calls = Self { agents: Arc::new(agents), results, lists: None };
        calls.lists = calls.spawn(requests).then_some(lists);
        calls
    }

    fn begin(&self, call: Call) {
        let failed = call.failed();
        let has_begun = match (&call, &self.lists) {
            (Call::List | Call::Check, Some(lists)) => lists.send(call).is_ok(),
            _ => self.spawn([call]),
        };
        if !has_begun {
            let _ = self.results.send(failed);
        }
    }

    /// Starts a thread that makes these calls one after another, and returns whether that was possible.
    fn spawn(&self, calls: impl IntoIterator<Item = Call> + Send + 'static) -> bool {
        let (agents, results) = (Arc::clone(&self.agents), self.results.clone());
        let work = move || {
            for call in calls {
                let result = catch_unwind(AssertUnwindSafe(|| call.make(&*agents)));
                // If the runner has ended, the result is not needed.
                let _ = results.send(result.unwrap_or_else(|_| call.failed()));
            }
        };
        thread::Builder::new().name("guard".into()).spawn(work).is_ok()
    }
}

/// Asks all servers at the same time, so that dead ones cost one time limit together.
fn ask_servers(agents: &impl Agents, servers: &[SocketAddr]) -> Vec<(Report, Option<u64>)> {
    let ask = |addr: SocketAddr| {
        let report = agents.ask_raft(addr)?;
        let index = agents.ask_index(&report);
        Some((report, index))
    };
    thread::scope(|scope| {
        let start = |addr| thread::Builder::new().spawn_scoped(scope, move || ask(addr));
        let calls: Vec<_> = servers.iter().map(|addr| (*addr, start(*addr))).collect();
        let answer = |(addr, call): (_, Result<thread::ScopedJoinHandle<'_, _>, _>)| match call {
            Ok(call) => call.join().unwrap_or_else(|panic| resume_unwind(panic)),
            // A server that was not asked would count as dead.
            Err(_) => ask(addr),
        };
        calls.into_iter().filter_map(answer).collect()
    })
}

impl Handle {
    /// Ends the guard after its record is saved.
    pub fn stop(&self) {
        self.send(Input::Stop);
    }

    /// Makes the guard list the members now, because the agent has reported a change.
    pub fn members_changed(&self) {
        self.send(Input::Changed);
    }

    /// Tells the guard the configuration of its agent, see [`Guard::configure`].
    pub fn configure(&self, config: AgentConfig) {
        self.send(Input::Configured(config));
    }

    /// Tells the guard about the files of its agent, see [`Guard::handle_files`]. Call it in [`Agents::list`].
    pub fn report_files(&self, files: Files) {
        self.send(Input::Files(files));
    }

    /// Tells the guard whether its agent has a leader, see [`Guard::handle_leader`]. Call it in [`Agents::list`].
    pub fn report_leader(&self, has_leader: bool) {
        self.send(Input::Leader(has_leader));
    }

    /// Tells the guard that its agent leaves on purpose, see [`Guard::handle_leave`].
    pub fn agent_leaves(&self) {
        self.send(Input::Left);
    }

    /// Tells the guard that an operator has removed a node, see [`Guard::handle_removal`].
    ///
    /// A node that had left, or had failed for `reconnect_timeout`, keeps its status, because agents also drop such nodes
    /// by themselves.
    pub fn node_removed(&self, name: Vec<u8>) {
        self.send(Input::Removed(name));
    }

    fn send(&self, input: Input) {
        // If the guard has ended, there is nothing to tell.
        let _ = self.0.send(input);
    }
}

impl Runner {
    /// Creates a runner with the record of the last run, or an empty one.
    #[must_use]
    pub fn new(settings: Settings, run: Run, record: Record) -> Self {
        let seed = RandomState::new().hash_one(0);
        let guard = Guard::new(settings, run, record, seed, snapshot_engine::Instant::default());
        let (sender, inputs) = mpsc::channel();
        Self {
            guard: guard.with_seeds(),
            origin: Instant::now(),
            sender,
            inputs,
            to_forget: Vec::new(),
        }
    }

    /// Lets a client join new servers without evidence, see [`Guard::with_trusted_seeds`].
    #[must_use]
    pub fn with_trusted_seeds(self) -> Self {
        Self { guard: self.guard.with_trusted_seeds(), ..self }
    }

    /// Returns a handle for other threads.
    #[must_use]
    pub fn handle(&self) -> Handle {
        Handle(self.sender.clone())
    }

    /// Runs the guard. Calls that are still in progress at the end are abandoned.
    pub fn run(mut self, agents: impl Agents, journal: &mut impl Journal) {
        let calls = Calls::new(agents, self.sender.clone());
        loop {
            let next = self.guard.poll(self.now().instant);
            while let Some(notice) = self.guard.poll_notice() {
                journal.notice(&notice);
            }
            if self.guard.take_seed_request() {
                calls.begin(Call::Seeds);
            }
            match next {
                Next::List if self.guard.needs_whole_list() => calls.begin(Call::List),
                Next::List => calls.begin(Call::Check),
                Next::Ask { question, addr } if !self.guard.needs_whole_answer(question) => {
                    calls.begin(Call::Ping(question, addr));
                }
                Next::Ask { question, addr } => {
                    let servers = self.guard.servers_to_ask(question).to_vec();
                    calls.begin(Call::Ask { question, addr, servers });
                }
                Next::Join { addr } => calls.begin(Call::Join(addr)),
                Next::SetAside => journal.set_aside(),
                Next::Wait(until) => {
                    self.save(journal);
                    // The journal may take this call as the sign that the nodes are forgotten.
                    if self.to_forget.is_empty() {
                        journal.progress(&self.guard);
                    }
                    if !self.wait(until, journal) {
                        return;
                    }
                }
                Next::Done => break,
            }
        }
        self.save(journal);
        journal.progress(&self.guard);
    }

    fn save(&mut self, journal: &mut impl Journal) {
        if self.guard.take_changed() {
            journal.save(self.guard.record());
        }
    }

    /// Waits for the next input until this time, and passes it to the guard. Returns false if the guard is stopped.
    fn wait(
        &mut self,
        until: Option<snapshot_engine::Instant>,
        journal: &mut impl Journal,
    ) -> bool {
        let input = match until {
            // The runner has a sender itself, so the channel stays open.
            None => self.inputs.recv().ok(),
            Some(until) => {
                match self.inputs.recv_timeout(until.0.saturating_sub(self.origin.elapsed())) {
                    Err(RecvTimeoutError::Timeout) => return true,
                    input => input.ok(),
                }
            }
        };
        let now = self.now();
        match input {
            Some(Input::List(list)) => {
                for name in self.to_forget.drain(..).chain(journal.nodes_to_forget()) {
                    if list.as_ref().is_none_or(|list| list.members.named_alive(&name).is_none()) {
                        self.guard.handle_removal(&name);
                    }
                }
                self.guard.handle_list(now, list);
            }
            Some(Input::Checked { has_changed }) => {
                self.to_forget.extend(journal.nodes_to_forget());
                if !self.to_forget.is_empty() {
                    self.guard.handle_change(now.instant);
                }
                self.guard.handle_check(now.instant, has_changed);
            }
            Some(Input::Seeds(addrs)) => self.guard.handle_seeds(now.instant, addrs),
            Some(Input::Answer(question, reports, there)) => {
                for (report, index) in reports {
                    if let Some(index) = index {
                        self.guard.handle_index(question, report.server.addr, index);
                    }
                    self.guard.handle_reports(question, alloc::vec![report]);
                }
                self.guard.handle_answer(now.instant, question, there);
            }
            Some(Input::Pinged(question, runs)) => {
                self.guard.handle_ping(now.instant, question, runs);
            }
            Some(Input::Joined(success)) => self.guard.handle_join(now.instant, success),
            Some(Input::Changed) => self.guard.handle_change(now.instant),
            Some(Input::Configured(config)) => self.guard.configure(config),
            Some(Input::Files(files)) => self.guard.handle_files(files),
            Some(Input::Leader(has_leader)) => self.guard.handle_leader(has_leader),
            Some(Input::Left) => self.guard.handle_leave(now.instant),
            Some(Input::Removed(name)) => {
                let record = self.guard.record();
                let is_pruned = |node| !record.may_be_reaped(now, node);
                if record.node(&name).filter(|node| node.status.is_kept()).is_some_and(is_pruned) {
                    self.guard.handle_removal(&name);
                }
            }
            Some(Input::Stop) | None => return false,
        }
        true
    }

    fn now(&self) -> Now {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let wall = UnixMillis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX));
        Now { instant: snapshot_engine::Instant(self.origin.elapsed()), wall }
    }
}
