//! The machines of the runbook with agents of Consul or Nomad.

use std::fs;
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};

use serde_json::json;

use test_support::http::names;
use test_support::{Agent, Pool, Product, Signal, Turn, assert_serves};

use crate::common::serf::reserve_network;
use crate::common::{inspect, wait_until};
use crate::docs::runbook::scenario::{Machine, Scenario, Service, home};

const CONSUL: Service = Service {
    name: "consul",
    home: "/opt/consul",
    configuration: "/etc/consul.d",
    retried: &["consul join", "consul members", "consul operator raft list", "consul watch"],
};
const NOMAD: Service = Service {
    name: "nomad",
    home: "/opt/nomad/data",
    configuration: "/etc/nomad.d",
    retried: &["nomad server members"],
};

/// An agent that handles signals as the runbook describes.
///
/// Consul has its defaults. Nomad leaves at SIGTERM, and its service stops it with SIGINT, as that of its packages does.
#[derive(Debug)]
pub(crate) struct Host {
    /// The name of the machine; two clusters may give their agents the same names.
    pub(crate) name: String,
    agent: Agent,
}

impl Machine for Host {
    fn name(&self) -> &str {
        &self.name
    }

    fn dir(&self) -> &Path {
        &self.dir
    }

    fn journal(&self) -> PathBuf {
        self.log()
    }

    fn agent_address(&self) -> (&'static str, String) {
        let consul = ("CONSUL_HTTP_ADDR", self.http_addr().to_string());
        self.product.choose(consul, ("NOMAD_ADDR", self.url()))
    }

    #[track_caller]
    fn start(&mut self) {
        self.start_joining(None);
    }

    #[track_caller]
    fn end(&mut self, signal: Signal) {
        self.agent.end(signal);
    }

    #[track_caller]
    fn stop(&mut self) {
        self.agent.end(self.product.choose(Signal::TERM, Signal::INT));
    }
}

impl Scenario<Host> {
    /// Returns machines at `127.0.66.first` and on, or `None` if agents cannot run here.
    ///
    /// The names of clients begin with `c`; the servers of a cluster begin with the same other letter.
    pub(crate) fn with_consul(first: u8, names: &[&str]) -> Option<Self> {
        Self::with_agents(Product::Consul, first, names)
    }

    /// Returns servers at `127.0.67.first` and on. Those whose names begin with `s` elect the first leader.
    pub(crate) fn with_nomad(first: u8, names: &[&str]) -> Option<Self> {
        Self::with_agents(Product::Nomad, first, names)
    }

    fn with_agents(product: Product, first: u8, names: &[&str]) -> Option<Self> {
        let mut scenario = product.can_run().then(|| Self::begin(product.choose(CONSUL, NOMAD)))?;
        scenario.turn = Some(Turn::take());
        reserve_network();
        for (name, number) in names.iter().zip(1..) {
            let letter = product.choose(&name[..1], "s");
            let servers = names.iter().filter(|name| name.starts_with(letter)).count();
            let dir = home(scenario.root(), name);
            let mut agent = Agent::new(product, name, dir, (letter != "c").then_some(servers));
            agent.addr = format!("127.0.{}.{}", product.choose(66, 67), first + number - 1);
            scenario.hosts.push(Host::new(agent, number));
        }
        Some(scenario)
    }

    /// Waits until these agents are one cluster that serves.
    #[track_caller]
    pub(crate) fn assert_serves(&mut self, names: &[&str]) {
        self.wait_for_all_members(names);
        assert_serves(&self.servers(names));
    }

    /// Returns the servers among these machines.
    pub(crate) fn servers(&self, names: &[&str]) -> Vec<&Agent> {
        let hosts = self.hosts.iter().filter(|host| names.contains(&host.name.as_str()));
        hosts.map(|host| &host.agent).filter(|agent| agent.is_server()).collect()
    }

    /// Waits until these agents are one cluster: on the LAN, among Consul's servers on the WAN, and in Raft.
    #[track_caller]
    pub(crate) fn wait_for_all_members(&mut self, names: &[&str]) {
        for name in names {
            self.host(name).wait_alive(Pool::Lan, names);
        }
        let servers = self.servers(names);
        let sorted = |text: fn(&Agent) -> String| {
            let mut texts: Vec<_> = servers.iter().copied().map(text).collect();
            texts.sort_unstable();
            texts
        };
        let wan = sorted(|server| format!("{}.dc1", server.node_name));
        for server in &servers {
            wait_until("all servers are voters, and members of the WAN", || match server.product {
                Product::Consul => {
                    server.alive(Pool::Wan) == wan
                        && voter_names(server) == sorted(|server| server.node_name.clone())
                }
                Product::Nomad => {
                    server.voters() == sorted(|server| server.raft_addr().to_string())
                }
            });
        }
    }
}

impl Host {
    /// Gives an agent that has not run yet its settings, and a node ID that ends with its number.
    fn new(mut agent: Agent, number: u8) -> Self {
        fs::create_dir_all(agent.node_id_file().parent().unwrap()).unwrap();
        fs::write(agent.node_id_file(), format!("00000000-0000-0000-0000-{number:012}")).unwrap();
        // New servers vote after 1 second instead of 10.
        agent.configure(&json!({ "autopilot": { "server_stabilization_time": "1s" } }));
        let consul = json!({
            // Instead of 30 seconds.
            "retry_interval": "1s",
            "retry_interval_wan": "1s",
            // Elections take 2 to 4 seconds instead of 5 to 10.
            "performance": { "raft_multiplier": 2 },
            // Failures in the WAN pool are noticed as fast as in the LAN pool.
            "gossip_wan": { "probe_interval": "1s", "probe_timeout": "500ms", "suspicion_mult": 4 },
        });
        agent.configure(&agent.product.choose(consul, json!({ "leave_on_terminate": true })));
        Self { name: agent.node_name.clone(), agent }
    }

    /// Starts the agent. That of Consul joins this address once.
    ///
    /// Returns when the agent answers and has tried the nodes of its snapshots.
    #[track_caller]
    pub(crate) fn start_joining(&mut self, other: Option<&str>) {
        let pools = self.product.choose(&[Pool::Lan, Pool::Wan][..], &[Pool::Lan]).iter();
        let tries = pools.filter(|pool| !self.snapshot_nodes(**pool).is_empty()).count();
        if self.product == Product::Consul {
            self.configure(&json!({ "start_join": other.as_slice() }));
        }
        self.agent.start();
        self.daemon().wait_for_rejoins(tries);
    }

    /// Returns the names of the nodes that the agent would take from its snapshot at the next start.
    pub(crate) fn snapshot_nodes(&self, pool: Pool) -> Vec<String> {
        let settings = self.configuration();
        let rejoins =
            self.product.choose(&settings, &settings["server"])["rejoin_after_leave"] == true;
        let rejoin = format!("--rejoin-after-leave={rejoins}");
        let object = inspect(&self.snapshot(pool), &["--as", self.product.program(), &rejoin]);
        names(&object.unwrap_or_default()["alive"], "name", |_| true)
    }

    /// Returns the names of the nodes that the leader has found alive.
    pub(crate) fn healthy(&self) -> Vec<String> {
        names(&self.ask("GET", "/v1/health/state/passing").unwrap_or_default(), "Node", |_| true)
    }

    /// Returns the names of all nodes in the catalog if a leader answers.
    pub(crate) fn catalog(&self) -> Vec<String> {
        names(&self.ask("GET", "/v1/catalog/nodes").unwrap_or_default(), "Node", |_| true)
    }
}

impl Deref for Host {
    type Target = Agent;

    fn deref(&self) -> &Agent {
        &self.agent
    }
}

impl DerefMut for Host {
    fn deref_mut(&mut self) -> &mut Agent {
        &mut self.agent
    }
}

/// Returns the names of the voters in Consul's Raft group if a leader answers.
fn voter_names(server: &Agent) -> Vec<String> {
    let group = server.ask("GET", "/v1/operator/raft/configuration").unwrap_or_default();
    names(&group["Servers"], "Node", |server| server["Voter"] == true)
}
