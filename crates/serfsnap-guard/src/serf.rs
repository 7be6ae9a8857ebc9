//! A Serf agent, whose events report each change.

use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use agent_client::members::{Member, Status};
use agent_client::rpc::{Change, Client, Error};
use agent_client::without_secrets;
use cluster_guard::Handle;
use serfsnap_files::failure::{Cause, Failure};

use super::agent_info::AgentInfo;
use super::sync::{lock, start_thread};

/// Time limit for an answer.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How often the agent is asked whether it is about to leave. It may end before it reports that.
const OWN_INTERVAL: Duration = Duration::from_secs(1);
/// How often the whole list is requested without an event. An agent drops events if a client is slow.
const LIST_INTERVAL: Duration = Duration::from_secs(60);
/// How long to wait for further events, which often come together.
const BURST: Duration = Duration::from_millis(20);
/// The first and the longest wait before the next connection.
const RETRY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(5));

/// How to reach the agent, and the members that it reported last.
pub(crate) struct Serf {
    addr: String,
    key: Option<String>,
    members: Arc<Mutex<Reported>>,
    pruned: Arc<Mutex<Vec<Vec<u8>>>>,
}

/// `None` until the agent has reported them, or why it could not.
type Reported = Option<Result<Vec<Member>, Arc<Failure>>>;

impl Serf {
    pub(crate) fn new(addr: String, key: Option<String>) -> Self {
        Self { addr, key, members: Arc::default(), pruned: Arc::default() }
    }

    pub(crate) fn info(&self) -> Result<AgentInfo, Cause> {
        let stats = self.connect().and_then(|mut client| client.stats());
        let stats = stats.map_err(|error| explain(&self.addr, error))?;
        let is_encrypted = Some(stats.is_encrypted);
        Ok(AgentInfo { name: stats.node, is_encrypted, ..AgentInfo::default() })
    }

    pub(crate) fn members(&self) -> Result<Vec<Member>, Cause> {
        let reported = lock(&self.members).clone();
        if let Some(members) = reported {
            return Ok(members?);
        }
        let members = self.connect().and_then(|mut client| client.members());
        Ok(members.map_err(|error| explain(&self.addr, error))?)
    }

    /// Returns the nodes that an operator has pruned since the last call. Later lists no longer have them.
    pub(crate) fn take_pruned(&self) -> Vec<Vec<u8>> {
        std::mem::take(&mut lock(&self.pruned))
    }

    pub(crate) fn join(&self, addr: &str) -> Result<(), Cause> {
        let joined = self.connect().and_then(|mut client| client.join(&[addr]));
        joined.map(drop).map_err(|error| explain(&self.addr, error).into())
    }

    fn connect(&self) -> Result<Client, Error> {
        Client::connect(&self.addr, self.key.clone(), TIMEOUT)
    }

    /// Updates the members from now on, and tells the guard about each change.
    pub(crate) fn follow(&self, own: Vec<u8>, guard: Handle) -> Result<(), Failure> {
        let (members, pruned) = (Arc::clone(&self.members), Arc::clone(&self.pruned));
        let (addr, key) = (self.addr.clone(), self.key.clone());
        start_thread(move || {
            let mut follower = Follower { own, members, reaped: Vec::new(), pruned, guard };
            let mut wait = RETRY.0;
            loop {
                let begun = Instant::now();
                let connected = Client::connect(&addr, key.clone(), TIMEOUT);
                if let Err(error) = connected.and_then(|client| follower.follow(client)) {
                    follower.set(Err(Arc::new(explain(&addr, error))));
                }
                if begun.elapsed() > RETRY.1 {
                    wait = RETRY.0;
                }
                thread::sleep(wait);
                wait = (wait * 2).min(RETRY.1);
            }
        })
    }
}

struct Follower {
    own: Vec<u8>,
    members: Arc<Mutex<Reported>>,
    /// Pruned nodes that `members` may still list as alive.
    reaped: Vec<Vec<u8>>,
    pruned: Arc<Mutex<Vec<Vec<u8>>>>,
    guard: Handle,
}

impl Follower {
    /// Follows the events of one connection until it fails.
    fn follow(&mut self, mut client: Client) -> Result<(), Error> {
        client.subscribe()?;
        self.own = client.stats()?.node;
        loop {
            self.set(Ok(client.members()?));
            let listed = Instant::now();
            while !self.has_changed(&mut client)? && listed.elapsed() < LIST_INTERVAL {}
        }
    }

    /// Waits a moment for events, and returns whether there were any.
    fn has_changed(&mut self, client: &mut Client) -> Result<bool, Error> {
        let mut change = client.next_change(OWN_INTERVAL)?;
        if change.is_none() && client.is_leaving(&self.own)? {
            self.guard.agent_leaves();
        }
        let has_changed = change.is_some();
        while let Some((kind, members)) = change {
            if kind == Change::Leave && members.iter().any(|member| member.name == self.own) {
                self.guard.agent_leaves();
            }
            if kind == Change::Reap {
                // A node that the agent gives up after `reconnect_timeout` is still failed.
                let removed = members.into_iter().filter(|member| member.status != Status::Failed);
                self.reaped.extend(removed.map(|member| member.name));
            }
            change = client.next_change(BURST)?;
        }
        Ok(has_changed)
    }

    fn set(&mut self, members: Result<Vec<Member>, Arc<Failure>>) {
        *lock(&self.members) = Some(members);
        lock(&self.pruned).append(&mut self.reaped);
        self.guard.members_changed();
    }
}

fn explain(addr: &str, error: Error) -> Failure {
    let is_refused = matches!(error, Error::Refused { .. });
    let failure = Failure::new(error).context(format!("agent at {}", without_secrets(addr)));
    if is_refused {
        failure.advice("if the agent has an RPC key, set SERF_RPC_AUTH")
    } else {
        failure
    }
}
