//! The machines of a scenario, each with an agent and perhaps a guard.

mod alerts;
mod refusals;

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use test_support::{Agent, Cluster, OLD_KEYS, Pool, Product, Release, holds_within};

use self::alerts::Scraper;
pub(super) use self::alerts::{MISSES_DATACENTER, REFUSED_JOIN};
use super::Scenario;
use super::network::Network;
use crate::common::guard::Guard;

/// The file with the metrics of a guard, in the directory of its agent.
const METRICS: &str = "guard.prom";

/// What brings agents together again.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    /// Every agent has the addresses of all first servers in `retry_join`, and tries them each second.
    RetryJoin,
    Guard,
    Both,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Security {
    Plain,
    /// Only gossip is encrypted. Other clusters have the same key, or no join could be wrong.
    Encrypted,
    /// Encrypted gossip, TLS between the agents, and ACLs.
    Full,
}

pub(super) struct Site {
    guards: BTreeMap<String, Guard>,
    scraper: Scraper,
    pub(super) cluster: Cluster,
    pub(super) product: Product,
    pub(super) mode: Mode,
    /// The networks, if the agents do not share that of the test.
    pub(super) network: Option<Network>,
    /// The gossip addresses of other clusters, each with the length that the logs of the guards had before.
    strangers: Vec<(String, BTreeMap<String, usize>)>,
    pub(super) is_merged: bool,
    pub(super) is_skipped: bool,
    /// Whether new guards get only what the product's own tool needs, which the RPC ports refuse.
    pub(super) has_only_http: bool,
    security: Security,
    limit: Duration,
}

impl Site {
    pub(super) fn new(scenario: &Scenario, release: Release, mode: Mode, limit: Duration) -> Self {
        let [servers, clients] = scenario.size;
        let cluster = Cluster::of(release, servers, clients).unwrap();
        let mut site = Self {
            guards: BTreeMap::new(),
            scraper: Scraper::new(cluster.root()),
            cluster,
            product: release.product(),
            mode,
            network: None,
            strangers: Vec::new(),
            is_merged: false,
            is_skipped: false,
            has_only_http: false,
            security: scenario.security,
            limit,
        };
        if site.security == Security::Full {
            site.cluster.secure();
        }
        if site.security != Security::Plain {
            site.cluster.encrypt();
        }
        if mode != Mode::Guard {
            let addrs: Vec<_> =
                site.cluster.agents[..servers].iter().map(Agent::gossip_addr).collect();
            site.cluster
                .agents
                .iter_mut()
                .for_each(|agent| agent.configure_retry_join(&json!(addrs)));
        }
        site
    }

    /// Adds a stopped server with the settings of `s1`, which elects a leader with this number of servers.
    pub(super) fn add_server(&mut self, name: &str, servers: usize) {
        let mut settings = self.cluster["s1"].configuration();
        for key in [
            "node_name",
            "name",
            "bind_addr",
            "client_addr",
            "advertise",
            "data_dir",
            "bootstrap_expect",
        ] {
            settings[key] = Value::Null;
        }
        if self.product == Product::Nomad {
            settings["server"]["bootstrap_expect"] = Value::Null;
        }
        let mut agent =
            Agent::new(self.product, name, self.cluster.root().join(name), Some(servers));
        agent.release = self.cluster["s1"].release;
        agent.configure(&settings);
        agent.configure_retry_join(&Value::Null);
        agent.token.clone_from(&self.cluster["s1"].token);
        self.cluster.agents.push(agent);
    }

    /// Takes the own address out of the `retry_join` of each server.
    pub(super) fn retry_only_others(&mut self) {
        let addrs: Vec<_> = self.cluster.agents.iter().map(Agent::gossip_addr).collect();
        for agent in self.cluster.agents.iter_mut().filter(|_| self.mode != Mode::Guard) {
            let others: Vec<_> =
                addrs.iter().filter(|addr| **addr != agent.gossip_addr()).collect();
            agent.configure_retry_join(&json!(others));
        }
    }

    /// Forms the cluster, and waits until each guard knows it.
    pub(super) fn form(&mut self) {
        self.form_without_guards();
        for name in self.cluster.names() {
            self.start_guard(&name);
        }
        self.wait_for_guards();
    }

    pub(super) fn form_without_guards(&mut self) {
        self.cluster.form();
        self.write_token();
    }

    pub(super) fn wait_for_guards(&self) {
        self.guards.values().for_each(|guard| guard.wait_for("no node is missing"));
    }

    /// Stores the token of the guards. That of Nomad is no management token.
    pub(super) fn write_token(&self) {
        let s1 = &self.cluster["s1"];
        let Some(mut token) = s1.token.clone() else { return };
        if self.product == Product::Nomad {
            let rules = "agent { policy = \"read\" }\nnode { policy = \"read\" }";

            s1.create("POST", "/v1/acl/policy/guard", &json!({ "Name": "guard", "Rules": rules }));
            let created = s1.create(
                "POST",
                "/v1/acl/token",
                &json!({ "Type": "client", "Policies": ["guard"] }),
            );
            created["SecretID"].as_str().unwrap().clone_into(&mut token);
        }
        self.cluster.write("token", &token);
    }

    /// Starts the guard of an agent, if the mode has guards.
    pub(super) fn start_guard(&mut self, name: &str) {
        self.start_guard_with(name, &[], &[]);
    }

    /// Starts a guard with further options, after the words of `prefix`.
    pub(super) fn start_guard_with(&mut self, name: &str, prefix: &[String], options: &[&str]) {
        if self.mode == Mode::RetryJoin {
            return;
        }
        self.enter(name);
        let (dir, flags) = (&self.cluster[name].dir, self.flags(name));
        let metrics = format!("--metrics={}", dir.join(METRICS).display());
        let flags: Vec<_> = flags.iter().chain([&metrics]).map(String::as_str).collect();
        self.guards.insert(name.to_owned(), Guard::start_after(prefix, dir, &flags, options));
    }

    /// Returns the flags with which a guard reaches its agent and the servers.
    fn flags(&self, name: &str) -> Vec<String> {
        let (agent, root) = (&self.cluster[name], self.cluster.root());
        let mut files = vec![("config", agent.dir.join("etc"))];
        if self.security == Security::Full {
            let settings = agent.configuration();
            let tls = self.product.choose(&settings, &settings["tls"]);
            let file = |key: &str| root.join(tls[key].as_str().unwrap());
            let pair = ["client-cert", "client-key"].into_iter();
            let of_tool = ["global-cli-nomad.pem", "global-cli-nomad-key.pem"];
            match (self.has_only_http, self.product) {
                (false, _) => files.extend(pair.zip(["cert_file", "key_file"].map(file))),
                (true, Product::Nomad) => files.extend(pair.zip(of_tool.map(|it| root.join(it)))),
                // The configuration names the certificate of the server.
                (true, Product::Consul) => files.clear(),
            }
            files.extend([("token-file", root.join("token")), ("ca-file", file("ca_file"))]);
        }
        let flags = files.iter().map(|(flag, path)| format!("--{flag}={}", path.display()));
        flags.chain([format!("--{}={}", self.product.program(), agent.url())]).collect()
    }

    pub(super) fn guard(&self, name: &str) -> &Guard {
        &self.guards[name]
    }

    pub(super) fn guard_names(&self) -> Vec<String> {
        self.guards.keys().cloned().collect()
    }

    /// Ends a guard, and takes its metrics away.
    pub(super) fn stop_guard(&mut self, name: &str) {
        self.guards.remove(name).into_iter().for_each(Guard::stop);
        // A guard that has just started may have written none.
        let _ = fs::remove_file(self.cluster[name].dir.join(METRICS));
    }

    /// Ends the guards and kills the agents of these machines.
    pub(super) fn power_off(&mut self, names: &[&str]) {
        for name in names {
            self.stop_guard(name);
        }
        self.cluster.kill(names);
    }

    /// Starts the agents of these machines, and then their guards.
    pub(super) fn boot(&mut self, names: &[&str]) {
        self.start_agents(names);
        for name in names {
            self.start_guard(name);
        }
    }

    pub(super) fn start_agents(&mut self, names: &[&str]) {
        for name in names {
            self.enter(name);
            self.cluster[name].spawn();
        }
        for name in names {
            self.enter(name);
            self.cluster[name].wait_until_ready();
        }
    }

    /// Removes the snapshots of these stopped agents.
    pub(super) fn lose_snapshots(&self, names: &[&str]) {
        for name in names {
            self.cluster[name].remove_snapshots();
        }
    }

    /// Removes the directory `serf` of a stopped agent.
    pub(super) fn delete_serf(&self, name: &str) {
        fs::remove_dir_all(self.cluster[name].snapshot(Pool::Lan).parent().unwrap()).unwrap();
    }

    /// Joins two agents, as an operator does.
    #[track_caller]
    pub(super) fn join(&self, name: &str, other: &str) {
        self.cluster[name].wait_join(&self.cluster[other]);
    }

    /// Moves this thread into the network of an agent.
    pub(super) fn enter(&self, name: &str) {
        if let Some(network) = &self.network {
            network.enter(name);
        }
    }

    /// Returns the time from `since` until these servers are one cluster that serves.
    pub(super) fn servers_serve(&self, names: &[&str], since: Instant) -> Option<Duration> {
        let servers: Vec<_> = names.iter().map(|name| &self.cluster[name]).collect();
        self.time(since, || {
            // A write without a leader takes seconds to fail, which would blur the time.
            servers.iter().all(|server| server.leader().is_some())
                && servers.iter().all(|server| server.alive(Pool::Lan).len() >= names.len())
                && self.cluster.serves(names).is_ok()
                && servers[0].put("after", "the outage")
                && servers.iter().all(|server| server.own_copy("after").is_some())
        })
    }

    /// Returns the time from `since` until a write and a read of the old data work through the client.
    pub(super) fn client_serves(&self, since: Instant) -> Option<Duration> {
        let client = &self.cluster["c1"];
        self.time(since, || {
            client.put("after", "the outage")
                && OLD_KEYS.iter().all(|key| client.own_copy(key).as_deref() == Some(key))
        })
    }

    /// Returns the time from `since` until a condition holds, unless that takes too long.
    pub(super) fn time(&self, since: Instant, serves: impl FnMut() -> bool) -> Option<Duration> {
        holds_within(self.limit, serves).then(|| since.elapsed())
    }

    /// Records that this agent belongs to another cluster from now on.
    pub(super) fn estrange(&mut self, name: &str) {
        self.estrange_from(name, &self.cluster.names());
    }

    fn estrange_from(&mut self, name: &str, guards: &[impl AsRef<str>]) {
        let lengths = guards.iter().map(AsRef::as_ref);
        let lengths = lengths.map(|guard| (guard.to_owned(), self.guard_log(guard).len()));
        self.strangers.push((self.cluster[name].gossip_addr().to_string(), lengths.collect()));
    }

    /// Returns how often guards have let their agents join the address of a stranger.
    pub(super) fn wrong_joins(&self) -> usize {
        let mut count = 0;
        for (addr, lengths) in &self.strangers {
            for (name, length) in lengths {
                let is_wrong = |line: &&str| line.contains(": joined ") && line.contains(addr);
                count += self.guard_log(name)[*length..].lines().filter(is_wrong).count();
            }
        }
        count
    }

    pub(super) fn guard_log(&self, name: &str) -> String {
        fs::read_to_string(self.cluster[name].dir.join("guard.log")).unwrap_or_default()
    }

    pub(super) fn guard_logs(&self) -> String {
        self.logs("guard", |name| self.guard_log(name))
    }

    pub(super) fn agent_logs(&self) -> String {
        self.logs("agent", |name| fs::read_to_string(self.cluster[name].log()).unwrap_or_default())
    }

    fn logs(&self, kind: &str, log: impl Fn(&str) -> String) -> String {
        self.cluster.names().iter().fold(String::new(), |mut text, name| {
            write!(text, "--- {kind} of {name} at {}\n{}", self.cluster[name].addr, log(name))
                .unwrap();
            text
        })
    }

    /// Returns what the system has set up, or skips the scenario.
    pub(super) fn or_skip<T>(&mut self, result: Result<T, String>) -> Option<T> {
        self.is_skipped = result.is_err();
        result.map_err(test_support::skip).ok()
    }
}
