//! A machine of the runbook with a Consul agent.

use std::fs;
use std::ops::{Deref, DerefMut};
use std::path::{Path, PathBuf};

use serde_json::json;
pub(crate) use test_support::Pool;
use test_support::http::names;
use test_support::{Agent, Product, Signal};

use crate::common::inspect;
use crate::docs::runbook::scenario::{Machine, home};

/// An agent that handles signals as Consul does by default, because the runbook describes that.
#[derive(Debug)]
pub(crate) struct Host {
    /// The name of the machine; two clusters may give their agents the same names.
    pub(crate) name: String,
    agent: Agent,
}

impl Machine for Host {
    const SERVICE: &str = "consul";
    const HOME: &str = "/opt/consul";
    const CONFIGURATION: &str = "/etc/consul.d";
    const RETRIED: &[&str] =
        &["consul join", "consul members", "consul operator raft list", "consul watch"];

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
        ("CONSUL_HTTP_ADDR", self.http_addr().to_string())
    }

    #[track_caller]
    fn start(&mut self) {
        self.start_joining(None);
    }

    #[track_caller]
    fn stop(&mut self) {
        self.end(Signal::TERM);
    }
}

impl Host {
    /// A machine whose agent has not run yet, with a node ID that ends with its number.
    pub(crate) fn new(
        root: &Path,
        name: &str,
        addr: String,
        number: u8,
        servers: Option<usize>,
    ) -> Self {
        let mut agent = Agent::new(Product::Consul, name, home(root, name), servers);
        agent.addr = addr;
        fs::write(agent.node_id_file(), format!("00000000-0000-0000-0000-{number:012}")).unwrap();
        agent.configure(&json!({
            // Instead of 30 seconds.
            "retry_interval": "1s",
            "retry_interval_wan": "1s",
            // Elections take 2 to 4 seconds instead of 5 to 10, and new servers vote after 1 second instead of 10.
            "performance": { "raft_multiplier": 2 },
            "autopilot": { "server_stabilization_time": "1s" },
            // Failures in the WAN pool are noticed as fast as in the LAN pool.
            "gossip_wan": { "probe_interval": "1s", "probe_timeout": "500ms", "suspicion_mult": 4 },
        }));
        Self { name: name.to_owned(), agent }
    }

    /// Starts the agent, which joins this address once.
    ///
    /// Returns when the agent answers and has tried the nodes of its snapshots.
    #[track_caller]
    pub(crate) fn start_joining(&mut self, other: Option<&str>) {
        let pools = [Pool::Lan, Pool::Wan].into_iter();
        let tries = pools.filter(|pool| !self.snapshot_nodes(*pool).is_empty()).count();
        self.configure(&json!({ "start_join": other.as_slice() }));
        self.agent.start();
        self.daemon().wait_for_rejoins(tries);
    }

    /// Returns the names of the nodes that the agent would take from its snapshot at the next start.
    pub(crate) fn snapshot_nodes(&self, pool: Pool) -> Vec<String> {
        let rejoins = self.configuration()["rejoin_after_leave"] == true;
        let rejoin = format!("--rejoin-after-leave={rejoins}");
        let object = inspect(&self.snapshot(pool), &["--as", "consul", &rejoin]);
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

    /// Returns the names of the Raft group's voters if a leader answers.
    pub(crate) fn voter_names(&self) -> Vec<String> {
        let group = self.ask("GET", "/v1/operator/raft/configuration").unwrap_or_default();
        names(&group["Servers"], "Node", |server| server["Voter"] == true)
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
