//! The guarded agent: what it said last, and what its answers show about the health of the guard.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard};

use agent_client::members::Member;
use agent_client::{gossip, raft};
use cluster_guard::{OwnList, Pool};
use cluster_recovery::read::Settings;

use super::api::{Api, Fault, listed};
use super::connection::{Clients, missing_token_file};
use super::health::{Finding, Health, Item};
use super::itself::Itself;
use super::keys::Keys;
use super::leaderless;
use super::pruned::{Change, Watch};
use super::raft::Server;
use super::sync::lock;
use crate::output::escape::shown_path;
use crate::output::time::now;

/// The agent, shared by the calls of the guard and by its self-check.
pub(super) struct Agent {
    pub(super) api: Api,
    /// Asks servers about Raft. Serf has none.
    pub(super) servers: Option<raft::Client>,
    pub(super) keys: Keys,
    pub(super) health: Health,
    watch: Option<Mutex<Watch>>,
    config: Option<Settings>,
    /// The values of `--seed`.
    seeds: Vec<String>,
    /// The gossip address that the agent has in the record.
    recorded: Option<SocketAddr>,
    seen: Mutex<Seen>,
}

/// What the agent said last. It is kept while the agent is down.
#[derive(Clone, Default)]
pub(super) struct Seen {
    pub(super) itself: Option<Arc<Itself>>,
    /// The agent, as it listed itself.
    pub(super) own: Option<Server>,
    pub(super) servers_alive: usize,
}

/// A list of the agent.
pub(super) struct Listing {
    pub(super) itself: Arc<Itself>,
    pub(super) list: OwnList,
    /// Whether the agent may have restarted since the last list.
    pub(super) is_first: bool,
}

impl Agent {
    pub(super) fn new(
        clients: Clients,
        keys: Keys,
        health: Health,
        seeds: Vec<String>,
        recorded: Option<SocketAddr>,
    ) -> Self {
        let Clients { api, watch, servers, config } = clients;
        let (watch, seen) = (watch.map(Mutex::new), Mutex::default());
        Self { api, servers, keys, health, watch, config, seeds, recorded, seen }
    }

    /// Asks the agent about itself. A failure is reported.
    pub(super) fn itself(&self) -> Option<Arc<Itself>> {
        let itself = self.ask_itself(self.watch().as_deref());
        itself.map_err(|fault| self.report(&fault, "; will ask again")).ok()
    }

    /// Finds out without a list whether the last one is still right.
    pub(super) fn change(&self) -> Change {
        let watch = self.watch().filter(|_| !self.health.has_failed(Item::Api));
        let Some(watch) = watch else { return Change::Urgent };
        // The list that follows a failure reports it.
        let Ok(itself) = self.ask_itself(Some(&watch)) else { return Change::Urgent };
        self.health.update(|values| values.last_success = now().0 / 1000);
        watch.change(&itself)
    }

    /// Returns the list of the agent, and passes on the nodes that an operator has pruned. A failure is reported.
    pub(super) fn list(&self, pruned: impl FnMut(Vec<u8>)) -> Option<Listing> {
        self.try_list(pruned).map_err(|fault| self.report(&fault, "")).ok()
    }

    pub(super) fn seen(&self) -> Seen {
        lock(&self.seen).clone()
    }

    /// Returns a client for gossip ports, with the keys that the agent has now.
    pub(super) fn gossip(&self) -> Result<gossip::Client, String> {
        self.keys.client(&self.seen().itself.unwrap_or_default())
    }

    /// Returns the entries of `--seed` and `retry_join`. Only the guard of a Consul client uses them.
    pub(super) fn seeds(&self) -> Vec<String> {
        let is_client = |itself: &Arc<Itself>| self.api.pool() == Pool::Consul && !itself.is_server;
        let client = self.seen().itself.filter(is_client);
        client.map_or_else(Vec::new, |itself| [&self.seeds[..], &itself.gossip.retry_join].concat())
    }

    fn ask_itself(&self, watch: Option<&Watch>) -> Result<Arc<Itself>, Fault> {
        let itself = match watch.map_or_else(|| self.api.itself(), Watch::itself) {
            Err(fault) if fault.is_refusal && self.is_leaderless_nomad() => {
                let last = self.seen().itself;
                leaderless::itself(last.as_deref(), self.config.as_ref(), self.recorded, &self.keys)
                    .map_err(|why| Fault {
                        text: format!("Nomad has no leader, so it refuses every token; {why}"),
                        ..fault
                    })?
            }
            answer => answer?,
        };
        if let Some(has_leader) = itself.has_leader {
            self.health.update(|values| values.has_leader = has_leader);
        }
        Ok(Arc::clone(lock(&self.seen).itself.insert(Arc::new(itself))))
    }

    fn is_leaderless_nomad(&self) -> bool {
        // If this request fails, too, the refusal is reported as it is.
        self.api.pool() == Pool::Nomad
            && self.api.raft_status().is_ok_and(|status| status.leader.is_none())
    }

    fn try_list(&self, pruned: impl FnMut(Vec<u8>)) -> Result<Listing, Fault> {
        let mut watch = self.watch();
        let was_down = self.health.has_failed(Item::Api);
        let itself = match self.seen().itself {
            // Serf reports a restart, and a question would need a connection of its own.
            Some(itself) if watch.is_none() && !was_down => itself,
            _ => self.ask_itself(watch.as_deref())?,
        };
        let mut is_first = was_down || self.seen().own.is_none();
        let (members, is_filtered) = match (&mut watch, &itself.gossiped) {
            (Some(watch), Some(members)) => {
                is_first |= watch.is_connected();
                watch.reset();
                (members.clone(), false)
            }
            (Some(watch), None) => {
                is_first |= !watch.is_connected();
                watch.members(&itself, pruned)?
            }
            (None, _) => {
                if let Api::Serf(agent) = &self.api {
                    agent.take_pruned().into_iter().for_each(pruned);
                }
                self.api.list()?
            }
        };
        let list = self.take_list(&itself, members, is_filtered);
        Ok(Listing { itself, list, is_first })
    }

    /// Converts a list, and reports what it shows.
    fn take_list(&self, itself: &Itself, members: Vec<Member>, is_filtered: bool) -> OwnList {
        let own = members.iter().find(|member| member.name == itself.name);
        let own = own
            .and_then(|own| Some(Server { member: listed(own.clone())?, tags: own.tags.clone() }));
        let members = members.into_iter().filter_map(listed).collect();
        let list = OwnList { name: itself.name.clone(), members };
        let name = itself.name.escape_ascii();
        let finding = if is_filtered || own.is_none() {
            Finding::Failed(format!(
                "ACLs hide members of {name}, so the guard cannot know who is missing; give the token `node:read` for \
                 all nodes"
            ))
        } else {
            Finding::Ok(format!("the token sees all members of {name}"))
        };
        let servers_alive = list.members.alive().filter(|member| member.is_server).count();
        let mut seen = lock(&self.seen);
        (seen.own, seen.servers_alive) = (own, servers_alive);
        drop(seen);
        self.health.update(|values| {
            (values.is_agent_up, values.servers_alive) = (true, servers_alive);
            values.last_success = now().0 / 1000;
        });
        self.health.report(Item::Api, Finding::Ok(format!("the agent {name} answers")));
        self.health.report(Item::List, finding);
        list
    }

    fn report(&self, fault: &Fault, next: &str) {
        let file = missing_token_file().filter(|_| fault.is_refusal);
        let file = file.map(|path| format!("; {} does not exist", shown_path(path.as_os_str())));
        let text = format!("{}{}{next}", fault.text, file.unwrap_or_default());
        self.health.report(Item::Api, Finding::Failed(text));
        self.health.update(|values| values.is_agent_up = fault.is_refusal);
    }

    fn watch(&self) -> Option<MutexGuard<'_, Watch>> {
        self.watch.as_ref().map(lock)
    }
}
