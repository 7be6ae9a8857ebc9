//! The guarded agent: what it said last, and what its answers show about the health of the guard.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use agent_client::members::{Member, Status};
use agent_client::{gossip, raft};
use cluster_guard::{OwnList, Pool};
use serfsnap_files::failure::Failure;
use serfsnap_files::layout;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::output::time::now;

use super::agent_info::AgentInfo;
use super::api::{Api, Fault, listed};
use super::connection::{Clients, Source, missing_token_file};
use super::health::{Finding, Health, Item};
use super::keys::Keys;
use super::leaderless;
use super::network::Network;
use super::pruned::{Change, Watch};
use super::raft::Server;
use super::sync::{Replaceable, lock};

/// The agent, shared by the calls of the guard and by its self-check.
pub(crate) struct Agent {
    pub(crate) api: Api,
    /// Asks servers about Raft. Serf has none.
    pub(crate) servers: Option<Replaceable<raft::Client>>,
    pub(crate) keys: Keys,
    pub(crate) health: Health,
    pub(crate) network: Network,
    watch: Option<Mutex<Watch>>,
    source: Option<Mutex<Source>>,
    /// Held while the configuration is read again. It has the last reason why a new one is not used.
    renewal: Mutex<Option<String>>,
    /// The file of `--seed-from`.
    snapshot: Option<PathBuf>,
    /// The values of `--seed`.
    seeds: Vec<String>,
    /// The gossip address that the agent has in the record.
    recorded: Option<SocketAddr>,
    seen: Mutex<Seen>,
}

/// What the agent said last. It is kept while the agent is down.
#[derive(Clone, Default)]
pub(crate) struct Seen {
    pub(crate) info: Option<Arc<AgentInfo>>,
    /// The agent, as it listed itself.
    pub(crate) own: Option<Server>,
    /// A server of Consul that it listed as alive.
    pub(crate) server: Option<Server>,
    pub(crate) servers_alive: usize,
}

/// A list of the agent.
pub(crate) struct Listing {
    pub(crate) info: Arc<AgentInfo>,
    pub(crate) list: OwnList,
    /// Whether the agent may have restarted since the last list.
    pub(crate) is_first: bool,
}

impl Agent {
    pub(crate) fn new(
        clients: Clients,
        keys: Keys,
        health: Health,
        seeds: Vec<String>,
        snapshot: Option<PathBuf>,
        recorded: Option<SocketAddr>,
    ) -> Self {
        let Clients { api, watch, servers, source } = clients;
        let (watch, source) = (watch.map(Mutex::new), source.map(Mutex::new));
        let (network, renewal, seen) = Default::default();
        Self {
            api,
            servers,
            keys,
            health,
            network,
            watch,
            source,
            renewal,
            snapshot,
            seeds,
            recorded,
            seen,
        }
    }

    /// Reads the configuration of the agent again, and takes the address, the certificates and the key from it.
    pub(crate) fn follow_config(&self) {
        let mut last = lock(&self.renewal);
        let why = self.try_follow_config().err().map(|failure| failure.to_string());
        if let Some(why) = why.as_ref().filter(|_| why != *last) {
            print_error(&format_args!("{why}; the guard keeps the previous configuration"));
        }
        *last = why;
    }

    pub(crate) fn is_https(&self) -> bool {
        self.source().is_some_and(|source| source.is_https())
    }

    /// Asks the agent about itself. A failure is reported.
    pub(crate) fn info(&self) -> Option<Arc<AgentInfo>> {
        self.follow_config_if_down();
        let info = self.ask_info(self.watch().as_deref());
        info.map_err(|fault| self.report(&fault, "; will ask again")).ok()
    }

    /// Finds out without a list whether the last one is still right.
    pub(crate) fn change(&self) -> Change {
        let watch = self.watch().filter(|_| !self.health.has_failed(Item::Api));
        let Some(watch) = watch else { return Change::Urgent };
        // The list that follows a failure reports it.
        let Ok(info) = self.ask_info(Some(&watch)) else { return Change::Urgent };
        self.health.update(|values| values.last_success = now().0 / 1000);
        watch.change(&info)
    }

    /// Returns the list of the agent, and passes on the nodes that an operator has pruned. A failure is reported.
    pub(crate) fn list(&self, pruned: impl FnMut(Vec<u8>)) -> Option<Listing> {
        self.follow_config_if_down();
        self.try_list(pruned).map_err(|fault| self.report(&fault, "")).ok()
    }

    pub(crate) fn seen(&self) -> Seen {
        lock(&self.seen).clone()
    }

    /// Returns a client for gossip ports, with the keys that the agent has now.
    pub(crate) fn gossip(&self) -> Result<gossip::Client, Failure> {
        self.keys.client(&self.seen().info.unwrap_or_default())
    }

    /// Returns the entries of `--seed` and `retry_join`. Only the guard of a Consul client uses them.
    pub(crate) fn seeds(&self) -> Vec<String> {
        let is_client = |info: &Arc<AgentInfo>| self.api.pool() == Pool::Consul && !info.is_server;
        let client = self.seen().info.filter(is_client);
        client.map_or_else(Vec::new, |info| [&self.seeds[..], &info.gossip.retry_join].concat())
    }

    fn follow_config_if_down(&self) {
        if self.health.has_failed(Item::Api) {
            self.follow_config();
        }
    }

    fn try_follow_config(&self) -> Result<(), Failure> {
        let Some(source) = &self.source else { return Ok(()) };
        let old = lock(source).clone();
        let Some(Clients { api, watch: Some(watch), servers: Some(servers), source: Some(new) }) =
            old.renewed()?
        else {
            return Ok(());
        };
        // The agent may get the new configuration only at its next restart.
        if let Err(fault) = api.connect()
            && self.api.connect().is_ok()
        {
            return Err(Failure::new(fault));
        }
        self.api.replace(&api);
        self.servers.iter().for_each(|old| old.replace(&servers));
        self.keys.configure(new.settings());
        *lock(source) = new;
        if let Some(mut old) = self.watch() {
            *old = watch;
        }
        print_error(&"follows the new configuration of the agent");
        Ok(())
    }

    fn ask_info(&self, watch: Option<&Watch>) -> Result<Arc<AgentInfo>, Fault> {
        self.network.observe();
        let locate = |info: &mut AgentInfo| {
            if let Some(given) = &self.snapshot {
                locate_files(info, given, self.api.pool());
            }
        };
        let mut info = match watch.map_or_else(|| self.api.info(), Watch::info) {
            Err(fault) if fault.is_refusal() && self.is_leaderless_nomad() => {
                let (last, source) = (self.seen().info, self.source());
                let config = source.as_ref().and_then(Source::settings);
                leaderless::info(last.as_deref(), config, self.recorded, &self.keys, locate)
                    .map_err(Fault::Leaderless)?
            }
            answer => answer?,
        };
        locate(&mut info);
        if let Some(has_leader) = info.has_leader {
            self.health.update(|values| values.has_leader = has_leader);
        }
        Ok(Arc::clone(lock(&self.seen).info.insert(Arc::new(info))))
    }

    fn is_leaderless_nomad(&self) -> bool {
        // If this request fails, too, the refusal is reported as it is.
        self.api.pool() == Pool::Nomad
            && self.api.raft_status().is_ok_and(|status| status.leader.is_none())
    }

    fn try_list(&self, pruned: impl FnMut(Vec<u8>)) -> Result<Listing, Fault> {
        let mut watch = self.watch();
        let was_down = self.health.has_failed(Item::Api);
        let info = match self.seen().info {
            // Serf reports a restart, and a question would need a connection of its own.
            Some(info) if watch.is_none() && !was_down => info,
            _ => self.ask_info(watch.as_deref())?,
        };
        let mut is_first = was_down || self.seen().own.is_none();
        let (members, is_filtered) = match (&mut watch, &info.gossiped) {
            (Some(watch), Some(members)) => {
                is_first |= watch.is_connected();
                watch.reset();
                (members.clone(), false)
            }
            (Some(watch), None) => {
                is_first |= !watch.is_connected();
                watch.members(&info, pruned)?
            }
            (None, _) => {
                if let Api::Serf(agent) = &self.api {
                    agent.take_pruned().into_iter().for_each(pruned);
                }
                self.api.list()?
            }
        };
        let list = self.take_list(&info, members, is_filtered);
        Ok(Listing { info, list, is_first })
    }

    /// Converts a list, and reports what it shows.
    fn take_list(&self, info: &AgentInfo, members: Vec<Member>, is_filtered: bool) -> OwnList {
        let with_tags = |member: &Member| {
            Some(Server { member: listed(member.clone())?, tags: member.tags.clone() })
        };
        let own = members.iter().find(|member| member.name == info.name).and_then(with_tags);
        let is_server = |member: &&Member| {
            member.status == Status::Alive && member.tags.get("role") == Some("consul")
        };
        let server = members.iter().find(is_server).and_then(with_tags);
        let members = members.into_iter().filter_map(listed).collect();
        let list = OwnList { name: info.name.clone(), members };
        let name = info.name.escape_ascii();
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
        (seen.own, seen.server, seen.servers_alive) = (own, server, servers_alive);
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
        let file = missing_token_file().filter(|_| fault.is_refusal());
        let file = file.map(|path| format!("; {} does not exist", shown_path(path)));
        let advice = format!("{}{next}", file.unwrap_or_default());
        let (text, cause) = (format!("{fault}{advice}"), fault.cause() + &advice);
        self.health.report_with_cause(Item::Api, Finding::Failed(text), cause);
        self.health.update(|values| values.is_agent_up = fault.is_refusal());
        let reported = self.seen().info.and_then(|info| info.snapshot.clone());
        if let Some(snapshot) = reported.as_ref().or(self.snapshot.as_ref())
            && fault.is_unreachable()
        {
            self.network.look_for_agent(snapshot);
        }
    }

    fn watch(&self) -> Option<MutexGuard<'_, Watch>> {
        self.watch.as_ref().map(lock)
    }

    fn source(&self) -> Option<Source> {
        self.source.as_ref().map(|source| lock(source).clone())
    }
}

/// Takes the file of `--seed-from` for the snapshot of the agent, if the agent names none that exists here.
///
/// Serf reports no path, and a sidecar may have the data directory at another one. If the directory of the agent does
/// exist, the file may be a copy, which would show no later leave.
fn locate_files(info: &mut AgentInfo, given: &Path, pool: Pool) {
    let reported = info.snapshot.as_deref().and_then(Path::parent);
    if reported.is_some_and(|directory| directory.try_exists().unwrap_or(true)) {
        return;
    }
    if pool == Pool::Serf {
        info.snapshot = Some(given.to_owned()).filter(|path| path.is_file() || !path.exists());
    } else if let Some(directory) =
        given.parent().filter(|directory| directory.ends_with(layout::SERF))
    {
        info.snapshot = Some(given.to_owned());
        info.data_dir = directory.parent().map(Path::to_owned);
    }
}
