//! A real cluster during an outage, and what the test knows about it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::json;
use test_support::{Agent, Cluster, Product, Signal, command, holds_within, http, wait_until};

use super::fault::Fault;
use super::load::{Load, PREFIX};
use super::outage::{Feature, Outage, SERVERS};
use super::random::shuffled;
use crate::common::workload::Rng;

/// The directory in which the data directories are kept as the outage left them.
const SAVED: &str = "outage";
/// The number of confirmed writes before the first fault, which is enough for a compaction.
const WARM_UP_WRITES: usize = 60;

#[derive(Debug)]
pub(super) struct Site<'a> {
    pub(super) outage: &'a Outage,
    pub(super) load: Load,
    pub(super) cluster: Cluster,
    /// The agents whose machines still exist.
    pub(super) machines: Vec<&'static str>,
    /// The node IDs before the outage.
    pub(super) ids: BTreeMap<&'static str, String>,
    /// The changes of addresses, as `OLD=NEW`.
    pub(super) moves: Vec<String>,
    /// The keys that each server had applied just before it ended.
    applied: BTreeMap<&'static str, Vec<String>>,
    rng: Rng,
}

impl<'a> Site<'a> {
    /// Prepares the agents without starting them.
    pub(super) fn new(outage: &'a Outage) -> Self {
        let clients = usize::from(outage.has(Feature::Client));
        Self {
            outage,
            load: Load::default(),
            cluster: Cluster::new(outage.product, outage.servers, clients).unwrap(),
            machines: [&SERVERS[..outage.servers], &["c1"][..clients]].concat(),
            ids: BTreeMap::new(),
            moves: Vec::new(),
            applied: BTreeMap::new(),
            rng: Rng::new(!outage.seed),
        }
    }

    /// Forms the cluster, causes the faults, and saves the directories of the stopped agents.
    pub(super) fn cause_outage(&mut self) {
        self.form();
        let faults = self.outage.faults.iter();
        let (early, late): (Vec<_>, _) = faults.partition(|fault| fault.0.needs_running_agents());
        for (fault, names) in early {
            fault.cause(self, names);
        }
        let signal = if self.outage.has(Feature::Load) { Signal::KILL } else { Signal::INT };
        self.end(&self.machines.clone(), signal);
        self.load.stop();
        self.configure_retry_join();
        for (fault, names) in late {
            fault.cause(self, names);
            self.configure_retry_join();
        }
        fs::create_dir(self.path(SAVED)).unwrap();
        for name in &self.machines {
            copy(&self.path(name), &self.path(SAVED));
        }
    }

    fn form(&mut self) {
        let mut settings = json!({ "encrypt": self.new_gossip_key() });
        if self.outage.has(Feature::Compaction) {
            settings["raft_snapshot_threshold"] = json!(20);
            settings["raft_snapshot_interval"] = json!("500ms");
            settings["raft_trailing_logs"] = json!(10);
        }
        let nomad = json!({ "server": settings });
        self.cluster.configure(self.outage.product.choose(&settings, &nomad));
        if self.outage.product == Product::Consul {
            // With the short times of `Cluster`, many clusters on a busy machine keep losing their leaders.
            let performance = json!({ "raft_multiplier": 2 });
            let times =
                json!({ "gossip_lan": null, "gossip_wan": null, "performance": performance });
            self.cluster.configure(&times);
        }
        if self.outage.has(Feature::Secured) {
            self.cluster.secure();
        }
        self.cluster.form();
        for name in self.servers() {
            self.ids.insert(name, self.cluster[name].node_id());
            if self.outage.has(Feature::Load) {
                self.load.start(&self.cluster[name]);
            }
        }
        if self.outage.has(Feature::Load) {
            wait_until("writes are confirmed", || self.load.confirmed().len() >= WARM_UP_WRITES);
        }
    }

    fn configure_retry_join(&mut self) {
        if self.outage.has(Feature::RetryJoin) {
            let servers = self.servers().into_iter();
            let seeds: Vec<_> = servers.map(|name| self.cluster[name].gossip_addr()).collect();
            let consul = json!({ "retry_join": seeds, "retry_interval": "1s" });
            let nomad = json!({ "server": { "server_join": consul } });
            self.cluster.configure(self.outage.product.choose(&consul, &nomad));
        }
    }

    /// Returns 32 random bytes in base64.
    pub(super) fn new_gossip_key(&mut self) -> String {
        let letters: Vec<_> = ('A'..='Z').chain('a'..='z').collect();
        (0..42).map(|_| letters[self.rng.index(letters.len())]).chain("A=".chars()).collect()
    }

    /// Notes what these agents have applied, and ends those that run at the same time.
    pub(super) fn end(&mut self, names: &[&'static str], signal: Signal) {
        let mut names = names.to_vec();
        names.retain(|name| self.cluster[name].is_running());
        self.load.at_full_speed(|| {
            for name in names.iter().filter(|name| self.cluster[name].is_server()) {
                wait_until("the server lists its keys", || {
                    let keys = self.cluster[name].own_keys(PREFIX);
                    keys.map(|keys| self.applied.insert(name, keys)).is_some()
                });
            }
            for name in &names {
                self.cluster[name].daemon().signal(signal);
            }
        });
        for name in names {
            self.cluster[name].wait_for_exit();
        }
    }

    /// Starts an agent, and returns whether it runs.
    pub(super) fn start(&mut self, name: &str) -> bool {
        self.cluster[name].spawn();
        let runs = self.cluster[name].becomes_ready();
        self.note(&format!("started {name}, runs: {runs}, {}", self.cluster[name].log().display()));
        runs
    }

    /// Starts agents one after another in a random order, and returns those that have exited.
    pub(super) fn start_each(&mut self, names: Vec<&'static str>) -> Vec<&'static str> {
        let mut names = shuffled(&mut self.rng, names);
        names.retain(|name| !self.start(name));
        names
    }

    /// Starts the servers and then the clients, and returns the agents that have exited.
    pub(super) fn start_all(&mut self) -> Vec<&'static str> {
        let (servers, clients) =
            self.machines.iter().partition(|name| self.cluster[name].is_server());
        [self.start_each(servers), self.start_each(clients)].concat()
    }

    pub(super) fn stop_all(&mut self) {
        self.cluster.agents.iter_mut().filter(|agent| agent.is_running()).for_each(Agent::kill);
    }

    /// Replaces the data directories by those that the outage left.
    pub(super) fn restore(&self) {
        for name in &self.machines {
            fs::remove_dir_all(self.path(name)).unwrap();
            copy(&self.path(SAVED).join(name), self.cluster.root());
        }
    }

    /// Returns whether the data directories are as the outage left them.
    pub(super) fn is_unchanged(&self) -> bool {
        self.machines.iter().all(|name| {
            let mut diff = command("diff");
            diff.arg("-rq").arg(self.path(name)).arg(self.path(SAVED).join(name));
            diff.status().unwrap().success()
        })
    }

    /// Waits until a write works through every agent, and all servers have the old keys and the same new ones.
    ///
    /// Returns these new keys, or the last reason why the cluster does not serve.
    pub(super) fn serves_within(&mut self, limit: Duration) -> Result<Vec<String>, String> {
        // Only one cluster passes this key to all servers; the halves of a split one also accept writes.
        let key = format!("{PREFIX}check-{}", self.rng.number());
        let mut result = Ok(Vec::new());
        let _ = holds_within(limit, || {
            result = self.serves(&key);
            result.is_ok()
        });
        self.note(&format!("serves: {:?}", result.as_ref().map(Vec::len)));
        result
    }

    fn serves(&self, key: &str) -> Result<Vec<String>, String> {
        let servers = self.servers();
        self.cluster.serves(&servers)?;
        let first = &self.cluster[servers[0]];
        let has_key = |agent: &Agent| agent.own_copy(key).is_some();
        if !has_key(first) && !first.put(key, "check") {
            return Err(format!("a write through {} fails", servers[0]));
        }
        let keys = first.own_keys(PREFIX);
        for name in &self.machines {
            let agent = &self.cluster[name];
            if !agent.is_server() && !agent.put("probe", name) {
                return Err(format!("a write through {name} fails"));
            }
            if !has_key(agent) || agent.own_keys(PREFIX) != keys {
                return Err(format!("{name} and {} have different keys", servers[0]));
            }
        }
        keys.ok_or_else(|| "the servers do not list their keys".to_owned())
    }

    /// Returns whether every server counts all as voters, so that no leader will remove one of them any more.
    pub(super) fn all_vote(&self) -> bool {
        let servers: Vec<_> = self.servers().iter().map(|name| &self.cluster[name]).collect();
        servers.iter().all(|server| {
            let group = server.ask("GET", "/v1/operator/raft/configuration?stale");
            let group = &group.unwrap_or_default()["Servers"];
            let ids = http::names(group, "ID", |voter| voter["Voter"] == true);
            let addresses = http::names(group, "Address", |voter| voter["Voter"] == true);
            let moved =
                servers.iter().filter(|it| !addresses.contains(&it.raft_addr().to_string()));
            // A leader of fewer than three servers keeps its old address in the configuration.
            servers.iter().all(|server| ids.contains(&server.node_id()))
                && moved.count() <= usize::from(servers.len() < 3)
        })
    }

    /// Returns the confirmed writes that a server with an intact log is known to have had.
    pub(super) fn surviving_writes(&self) -> Vec<String> {
        let mut writes = self.load.confirmed();
        // A confirmed write is in the logs of a quorum, even before the followers apply it.
        if !self.outage.spares_quorum(Fault::destroys_log) {
            let destroyed = self.outage.hit(Fault::destroys_log);
            let survivors = self.applied.iter().filter(|(name, _)| !destroyed.contains(name));
            let applied: BTreeSet<_> = survivors.flat_map(|(_, keys)| keys).collect();
            writes.retain(|key| applied.contains(key));
        }
        writes
    }

    /// Returns the servers whose machines still exist.
    pub(super) fn servers(&self) -> Vec<&'static str> {
        self.machines.iter().copied().filter(|name| self.cluster[name].is_server()).collect()
    }

    pub(super) fn running_servers(&self) -> Vec<&'static str> {
        self.servers().into_iter().filter(|name| self.cluster[name].is_running()).collect()
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.cluster.root().join(name)
    }

    /// Adds a line to the log of the operator, which lies beside those of the agents.
    pub(super) fn note(&self, text: &str) {
        let log = File::options().create(true).append(true).open(self.path("operator.log"));
        writeln!(log.unwrap(), "{text}").unwrap();
    }
}

/// Copies a directory with the owners, modes and times of its files.
pub(super) fn copy(from: &Path, to: &Path) {
    assert!(command("cp").arg("-a").arg(from).arg(to).status().unwrap().success());
}
