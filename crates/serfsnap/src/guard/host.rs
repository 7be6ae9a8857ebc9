//! Makes the calls of the guard.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use agent_client::gossip::{self, Client};
use agent_client::raft;
use cluster_guard::raft::Report;
use cluster_guard::{Agents, Handle, Members, OwnList};

use super::api::{Api, Itself, answered, listed, tags};
use super::connection::{ANSWER_TIMEOUT, Clients};
use super::keys::Keys;
use super::pruned::Watch;
use super::raft::Server;
use super::seed;
use crate::output::stdio::complain;
use crate::output::time::now;

/// Calls the guarded agent, and the gossip ports of others.
pub(super) struct Host {
    api: Api,
    watch: Option<Mutex<Watch>>,
    servers: Option<raft::Client>,
    /// The agent, as it listed itself last.
    own: Mutex<Option<Server>>,
    keys: Keys,
    guard: Handle,
    itself: Mutex<Option<Itself>>,
    /// The last message about the agent. It is not repeated.
    complaint: Mutex<String>,
    last_answer: Arc<AtomicU64>,
}

impl Host {
    pub(super) fn new(clients: Clients, keys: Keys, itself: Itself, guard: Handle) -> Self {
        let Clients { api, watch, servers, .. } = clients;
        if let Api::Serf(agent) = &api {
            agent.follow(itself.name.clone(), guard.clone());
        }
        Self {
            api,
            watch: watch.map(Mutex::new),
            servers,
            own: Mutex::default(),
            keys,
            guard,
            itself: Mutex::new(Some(itself)),
            complaint: Mutex::default(),
            last_answer: Arc::default(),
        }
    }

    /// Returns when the agent listed its members last, in seconds since 1970.
    pub(super) fn last_answer(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.last_answer)
    }

    fn try_list(&self) -> Result<OwnList, String> {
        let mut itself = self.itself.lock().unwrap_or_else(PoisonError::into_inner);
        let name = match &*itself {
            Some(itself) => itself.name.clone(),
            // The agent may have restarted with another name.
            None => itself.insert(self.api.itself()?).name.clone(),
        };
        let remove = |name| self.guard.node_removed(name);
        if let Api::Serf(agent) = &self.api {
            agent.take_pruned().into_iter().for_each(remove);
        }
        let members = match &self.watch {
            Some(watch) => watch.lock().unwrap_or_else(PoisonError::into_inner).members(remove)?,
            None => self.api.members()?,
        };
        let own = members.iter().find(|member| member.name == name);
        *self.own.lock().unwrap_or_else(PoisonError::into_inner) = own
            .and_then(|own| Some(Server { member: listed(own.clone())?, tags: own.tags.clone() }));
        Ok(OwnList { name, members: members.into_iter().filter_map(listed).collect() })
    }

    fn ask_gossip(&self, addr: SocketAddr) -> Option<Vec<gossip::Member>> {
        let keyring =
            self.keys.read().map_err(|error| self.complain_once(&error.to_string())).ok()?;
        // Most missing nodes are down, so the reason is no news.
        Client::new().keyring(keyring).timeout(ANSWER_TIMEOUT).members(addr).ok()
    }

    /// Forgets what the agent said about itself, and finds out whether it has left its cluster.
    fn forget_agent(&self) {
        let itself = self.itself.lock().unwrap_or_else(PoisonError::into_inner).take();
        let snapshot = itself.and_then(|itself| itself.snapshot);
        if snapshot.is_some_and(|path| seed::shows_leave(&path)) {
            self.guard.agent_leaves();
        }
    }

    /// Reports a problem with the agent, unless the last one had the same cause.
    fn complain_once(&self, why: &str) {
        // The request comes before the cause.
        let cause = why.split_once(": ").map_or(why, |(_, cause)| cause);
        let mut last = self.complaint.lock().unwrap_or_else(PoisonError::into_inner);
        if *last != cause {
            cause.clone_into(&mut last);
            complain(&why);
        }
    }
}

impl Agents for Host {
    fn list(&self) -> Option<OwnList> {
        match self.try_list() {
            Ok(list) => {
                self.complaint.lock().unwrap_or_else(PoisonError::into_inner).clear();
                self.last_answer.store(now().0 / 1000, Ordering::Relaxed);
                Some(list)
            }
            Err(why) => {
                self.complain_once(&why);
                self.forget_agent();
                None
            }
        }
    }

    fn ask(&self, addr: SocketAddr) -> Option<Members> {
        Some(self.ask_gossip(addr)?.iter().map(answered).collect())
    }

    fn ask_raft(&self, addr: SocketAddr) -> Option<Report> {
        let own = self.own.lock().unwrap_or_else(PoisonError::into_inner).clone()?;
        if addr == own.member.addr {
            return Some(own.report(self.api.raft_status()));
        }
        let members = self.ask_gossip(addr)?;
        let itself = members.iter().find(|member| {
            SocketAddr::new(member.addr, member.port) == addr
                && member.state == gossip::State::Alive
        })?;
        let server = Server { member: answered(itself), tags: tags(itself) };
        Some(server.report(server.ask(self.servers.as_ref()?, own.member.addr)))
    }

    fn join(&self, addr: SocketAddr) -> bool {
        let joined = self.api.join(addr);
        if let Err(why) = &joined {
            complain(why);
        }
        joined.is_ok()
    }
}
