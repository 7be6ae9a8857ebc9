//! What the agent and its data directory know about the nodes, apart from the snapshot.

use std::collections::{HashMap, HashSet};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use agent_client::consul;
use agent_client::http::RaftServer;
use agent_client::members::Tags;
use cluster_guard::{Members, Pool, State};
use cluster_recovery::Log;
use cluster_recovery::read::{self, RaftError};
use serfsnap_files::layout;
use serfsnap_files::output::stdio::print_error;

use super::history::History;
use crate::agent_info::AgentInfo;
use crate::api::{Api, listed};

/// How often the Raft log is read. The agent may reuse a page meanwhile, which looks like damage.
const READS: usize = 3;
/// The number of servers of a cluster without `bootstrap_expect`: the smallest that survives a failure.
const USUAL_SERVERS: usize = 3;

/// The sources of ids, and the state of the cluster.
#[derive(Debug)]
pub(super) struct AgentKnowledge {
    pub(super) pool: Pool,
    /// The name of the agent.
    pub(super) own: Vec<u8>,
    /// The members that the agent lists.
    pub(super) listed: Members,
    /// Whether the agent has a leader and is no island.
    pub(super) is_healthy: bool,
    /// The number of servers that the cluster is meant to have.
    pub(super) expected_servers: usize,
    /// The servers of Raft's current configuration.
    pub(super) current: Vec<Server>,
    /// The servers that only earlier configurations have, the one that was removed last first.
    pub(super) former: Vec<Server>,
    /// The id and the IP address of each name in Consul's catalog.
    pub(super) catalog: HashMap<Vec<u8>, (String, IpAddr)>,
    /// The requests that failed. They matter only if an id remains unknown.
    pub(super) problems: Vec<String>,
}

/// A server as Raft knows it: without a name, and with the port for RPC.
#[derive(Clone, Debug)]
pub(super) struct Server {
    pub(super) id: String,
    pub(super) addr: SocketAddr,
}

impl AgentKnowledge {
    /// Returns the knowledge of an agent that knows nothing.
    pub(super) fn none(pool: Pool, own: &[u8]) -> Self {
        Self {
            pool,
            own: own.to_vec(),
            listed: Members::default(),
            is_healthy: false,
            expected_servers: USUAL_SERVERS,
            current: Vec::new(),
            former: Vec::new(),
            catalog: HashMap::new(),
            problems: Vec::new(),
        }
    }

    /// Asks the sources that need no token first, and the slow ones only if the agent does not list a node.
    pub(super) fn gather(api: &Api, info: &AgentInfo, history: &History) -> Self {
        let mut knowledge = Self::none(api.pool(), &info.name);
        knowledge.ask_members(api, info);
        if knowledge.pool == Pool::Serf {
            return knowledge;
        }
        let mut peers = history.peers.iter();
        let is_complete = knowledge.is_healthy
            && peers.all(|(name, peer)| !peer.fate.is_kept() || knowledge.lists(name));
        knowledge.current = servers(&info.raft_servers);
        if !is_complete {
            let data = info.data_dir.as_deref();
            if let Some(log) = data.and_then(|data| read_log(&data.join(layout::RAFT))) {
                knowledge.add_log(&log);
            }
            if knowledge.current.is_empty() {
                knowledge.ask_raft(api);
            }
            if history.peers.keys().any(|name| !knowledge.lists(name)) {
                knowledge.ask_catalog(api);
            }
        }
        knowledge
    }

    /// Returns whether the agent is this node or lists it, in any state.
    pub(super) fn lists(&self, name: &[u8]) -> bool {
        name == self.own || self.listed.named(name).is_some()
    }

    /// Returns what the names of the agent's datacenter or region end with, in a pool that has several.
    pub(super) fn suffix(&self) -> &[u8] {
        let dot = self.own.iter().rposition(|byte| *byte == b'.');
        let has_areas = matches!(self.pool, Pool::ConsulWan | Pool::Nomad);
        dot.filter(|_| has_areas).and_then(|dot| self.own.get(dot..)).unwrap_or_default()
    }

    fn ask_members(&mut self, api: &Api, info: &AgentInfo) {
        let members = self.noted(api.members_of(info));
        if let Some(own) = members.iter().find(|member| member.name == self.own) {
            self.expected_servers = expected_servers(&own.tags);
        }
        self.listed = members.into_iter().filter_map(listed).collect();
        let sees_server = self.listed.iter().any(|member| {
            (member.is_server && member.state == State::Alive)
                && (member.name != self.own || self.expected_servers == 1)
                && member.name.ends_with(self.suffix())
        });
        // Raft needs no gossip, so an island can have a leader.
        self.is_healthy =
            sees_server && self.noted(api.raft_status().map(|status| status.leader)).is_some();
    }

    fn add_log(&mut self, log: &Log) {
        let server = |server: &cluster_recovery::Server| {
            Some(Server { id: server.id.clone(), addr: server.address.parse().ok()? })
        };
        if self.current.is_empty() {
            self.current = log.servers().iter().filter_map(server).collect();
        }
        let mut seen: HashSet<_> = self.current.iter().map(|server| &server.id).collect();
        self.former =
            log.ever_known().filter(|known| seen.insert(&known.id)).filter_map(server).collect();
    }

    /// Asks the endpoint for operators, which a client of Consul passes on to a server.
    fn ask_raft(&mut self, api: &Api) {
        let answer = match api {
            Api::Consul(client, _) => client.current().raft_servers(),
            Api::Nomad(client) => client.current().raft_servers(),
            Api::Serf(_) => return,
        };
        self.current = servers(&self.noted(answer));
    }

    /// Asks for the catalog. It also has clients, but a leader removes all nodes that it does not see.
    fn ask_catalog(&mut self, api: &Api) {
        let Api::Consul(client, pool) = api else { return };
        for node in self.noted(client.current().nodes()) {
            let name = match pool {
                consul::Pool::Lan => node.name,
                consul::Pool::Wan => format!("{}.{}", node.name, node.datacenter),
            };
            if let Ok(ip) = node.address.parse()
                && !node.id.is_empty()
            {
                self.catalog.insert(name.into_bytes(), (node.id, ip));
            }
        }
    }

    /// Returns the answer, or keeps the reason why there is none.
    fn noted<T: Default>(&mut self, answer: Result<T, impl ToString>) -> T {
        answer.unwrap_or_else(|error| {
            self.problems.push(error.to_string());
            T::default()
        })
    }
}

/// Reads the log of a running server without its lock. A client has none.
fn read_log(raft_dir: &Path) -> Option<Log> {
    let mut result = read::raft(raft_dir);
    for _ in 1..READS {
        if matches!(result, Err(RaftError::Damaged { .. })) {
            result = read::raft(raft_dir);
        }
    }
    result.unwrap_or_else(|error| {
        let advice = match error {
            RaftError::Io { .. } => "run the guard as the user of the agent",
            _ => "check the directory with `serfsnap doctor` while the agent is stopped",
        };
        print_error(&format_args!("{error}; servers that Raft has removed stay unknown; {advice}"));
        None
    })
}

/// Converts the servers that have an id. With Raft protocol 2, the address takes its place.
fn servers(servers: &[RaftServer]) -> Vec<Server> {
    let server = |server: &RaftServer| {
        Some(Server { id: server.id.clone(), addr: server.address.parse().ok()? })
    };
    servers.iter().filter(|server| server.id != server.address).filter_map(server).collect()
}

fn expected_servers(tags: &Tags) -> usize {
    let expected = tags.get("expect").and_then(|count| count.parse().ok());
    tags.get("bootstrap").map(|_| 1).or(expected).unwrap_or(USUAL_SERVERS)
}
