//! Clusters of Consul or Nomad, and the check that they serve.

mod security;

use std::ops::{Index, IndexMut};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::Value;
use tempfile::TempDir;

pub use self::security::{gossip_key, token};
use crate::agent::Release;
use crate::{
    Agent, Pool, Product, Signal, TIMEOUT, Turn, holds_within, print_logs_on_failure, wait_until,
};

/// The keys that a cluster gets before a test disturbs it. The value of each is its name.
pub const OLD_KEYS: [&str; 5] = ["old/1", "old/2", "old/3", "old/4", "old/5"];

/// Servers `s1`, `s2`, … and clients `c1`, `c2`, …; `cluster["s1"]` is an [`Agent`].
///
/// A new cluster waits for its [`Turn`]. If the test fails, the logs are printed.
#[derive(Debug)]
pub struct Cluster {
    /// The servers, and then the clients.
    pub agents: Vec<Agent>,
    root: TempDir,
    _turn: Turn,
}

impl Cluster {
    /// Returns a cluster that has [formed](Self::form), or `None` if the test is skipped.
    #[track_caller]
    pub fn running(product: Product, servers: usize, clients: usize) -> Option<Self> {
        let mut cluster = Self::new(product, servers, clients)?;
        cluster.form();
        Some(cluster)
    }

    /// Returns agents that have not run yet, or `None` if the test is skipped. Only Consul may have clients.
    #[track_caller]
    pub fn new(product: Product, servers: usize, clients: usize) -> Option<Self> {
        Self::of(Release::usual(product), servers, clients)
    }

    /// Returns servers of Nomad 1.11.3 that have not run yet, or `None` if the test is skipped.
    #[track_caller]
    pub fn current_nomad(servers: usize) -> Option<Self> {
        Self::of(Release::CurrentNomad, servers, 0)
    }

    /// Returns agents of this version that have not run yet, or `None` if the test is skipped.
    #[track_caller]
    pub fn of(release: Release, servers: usize, clients: usize) -> Option<Self> {
        if !release.can_run() {
            return None;
        }
        let product = release.product();
        let root = tempfile::tempdir().unwrap();
        let servers = (1..=servers).map(|number| (format!("s{number}"), Some(servers)));
        let roles = servers.chain((1..=clients).map(|number| (format!("c{number}"), None)));
        let agents = roles
            .map(|(name, servers)| Agent::new(product, &name, root.path().join(&name), servers));
        let mut cluster = Self { agents: agents.collect(), root, _turn: Turn::take() };
        cluster.agents.iter_mut().for_each(|agent| agent.release = release);
        cluster.configure(&product.cluster_settings());
        Some(cluster)
    }

    /// Calls [`Agent::configure`] for every agent.
    pub fn configure(&mut self, settings: &Value) {
        self.agents.iter_mut().for_each(|agent| agent.configure(settings));
    }

    /// Starts all agents, and [connects](Self::connect) them.
    #[track_caller]
    pub fn form(&mut self) {
        let names = self.names();
        let names: Vec<_> = names.iter().map(String::as_str).collect();
        self.start(&names);
        self.connect(&names);
    }

    /// Joins these running agents, and waits until their servers vote and have the [`OLD_KEYS`].
    #[track_caller]
    pub fn connect(&self, names: &[&str]) {
        let agents = self.select(names);
        // Joining each pair is faster than gossip.
        for (at, agent) in agents.iter().enumerate() {
            agents[..at].iter().for_each(|other| agent.wait_join(other));
        }
        self.bootstrap_acls();
        let servers: Vec<_> = agents.iter().copied().filter(|agent| agent.is_server()).collect();
        wait_until("all agents know each other, and all servers vote", || {
            agents.iter().all(|agent| agent.alive(Pool::Lan).len() == agents.len())
                && servers.iter().all(|server| server.voters().len() == servers.len())
        });
        write_old_keys(&servers);
    }

    /// Starts these agents at the same time, and waits until they answer.
    #[track_caller]
    pub fn start(&mut self, names: &[&str]) {
        for name in names {
            self[name].spawn();
        }
        for name in names {
            self[name].wait_until_ready();
        }
    }

    /// Stops these agents cleanly at the same time, without a leave.
    #[track_caller]
    pub fn stop(&mut self, names: &[&str]) {
        self.end(names, Signal::INT);
    }

    /// Kills these agents at the same time.
    #[track_caller]
    pub fn kill(&mut self, names: &[&str]) {
        self.end(names, Signal::KILL);
    }

    /// Kills these agents, and starts them without their snapshots, so that each is alone.
    #[track_caller]
    pub fn restart_alone(&mut self, names: &[&str]) {
        self.kill(names);
        self.select(names).into_iter().for_each(Agent::remove_snapshots);
        self.start(names);
    }

    /// Waits until each of the `others` has seen autopilot remove a stopped server.
    #[track_caller]
    pub fn wait_for_removal(&self, name: &str, others: &[&str]) {
        // If the leader fails before it has spread the news, the next one counts too many failures to remove any.
        let has_seen = |other: &&str| {
            self[other].members(Pool::Lan).contains(&(name.to_owned(), "left"))
                && self[other].voters().len() == others.len()
        };
        // Nomad needs 40 seconds on an idle machine.
        assert!(
            holds_within(3 * TIMEOUT, || others.iter().all(has_seen)),
            "autopilot removes {name}"
        );
    }

    /// Waits until each of these agents lists exactly them as alive.
    #[track_caller]
    pub fn wait_alive(&self, names: &[&str]) {
        self.select(names).iter().for_each(|agent| agent.wait_alive(Pool::Lan, names));
    }

    /// Gives each of these stopped servers a `peers.json` that makes them a Raft group of their own.
    pub fn write_peers(&self, names: &[&str]) {
        let voters = self.select(names);
        for voter in &voters {
            voter.write_peers(&voters);
        }
    }

    /// Waits until all these servers follow one of them, and returns its name.
    #[track_caller]
    pub fn leader<'a>(&self, names: &[&'a str]) -> &'a str {
        let mut leader = None;
        wait_until(&format!("{names:?} have one leader"), || {
            let followed: Vec<_> = names.iter().map(|name| self[name].leader()).collect();
            leader = names.iter().find(|name| {
                let own = Some(self[name].raft_addr().to_string());
                followed.iter().all(|followed| *followed == own)
            });
            leader.is_some()
        });
        leader.unwrap()
    }

    /// Calls [`serves`] for these servers.
    ///
    /// # Errors
    /// Names the first server that does not serve, and why.
    pub fn serves(&self, names: &[&str]) -> Result<(), String> {
        serves(&self.select(names))
    }

    /// Calls [`assert_serves`] for these servers.
    #[track_caller]
    pub fn assert_serves(&self, names: &[&str]) {
        assert_serves(&self.select(names));
    }

    /// Returns the names of all agents, as they index the cluster.
    pub fn names(&self) -> Vec<String> {
        let name = |agent: &Agent| agent.dir.file_name().unwrap().to_str().unwrap().to_owned();
        self.agents.iter().map(name).collect()
    }

    /// Writes a file beside the data directories, and returns its path.
    pub fn write(&self, name: &str, text: &str) -> String {
        let path = self.root().join(name);
        std::fs::write(&path, text).unwrap();
        path.display().to_string()
    }

    /// Returns the directory with the data directories and the logs.
    pub fn root(&self) -> &Path {
        self.root.path()
    }

    #[track_caller]
    fn end(&mut self, names: &[&str], signal: Signal) {
        for name in names {
            self[name].daemon().signal(signal);
        }
        for name in names {
            self[name].wait_for_exit();
        }
    }

    fn select(&self, names: &[&str]) -> Vec<&Agent> {
        names.iter().map(|name| &self[name]).collect()
    }

    /// Finds an agent by its directory, because a test may rename the node.
    #[track_caller]
    fn position(&self, name: &str) -> usize {
        let position = self.agents.iter().position(|agent| agent.dir.ends_with(name));
        position.expect("the cluster has this agent")
    }
}

impl<N: AsRef<str>> Index<N> for Cluster {
    type Output = Agent;

    fn index(&self, name: N) -> &Agent {
        &self.agents[self.position(name.as_ref())]
    }
}

impl<N: AsRef<str>> IndexMut<N> for Cluster {
    fn index_mut(&mut self, name: N) -> &mut Agent {
        let position = self.position(name.as_ref());
        &mut self.agents[position]
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        print_logs_on_failure(self.root.path());
    }
}

/// Writes the [`OLD_KEYS`], and waits until these servers serve.
#[track_caller]
pub fn write_old_keys(servers: &[&Agent]) {
    for key in OLD_KEYS {
        wait_until("a leader accepts a write", || servers[0].put(key, key));
    }
    assert_serves(servers);
}

/// Checks once that a write works through every server, and that each one's own copy has the [`OLD_KEYS`].
///
/// # Errors
/// Names the first server that does not serve, and why.
pub fn serves(servers: &[&Agent]) -> Result<(), String> {
    assert!(!servers.is_empty() && servers.iter().all(|server| server.is_server()));
    for server in servers {
        let name = &server.node_name;
        if !server.put("probe", name) {
            return Err(format!("a write through {name} fails"));
        }
        if let Some(key) = OLD_KEYS.iter().find(|key| server.own_copy(key).as_deref() != Some(key))
        {
            return Err(format!("the copy of {name} lacks {key}"));
        }
    }
    Ok(())
}

/// Waits until these servers [serve](serves), and a new key reaches all of them.
///
/// The new key shows that they are one cluster: the halves of a split one serve, too.
#[track_caller]
pub fn assert_serves(servers: &[&Agent]) {
    static CHECKS: AtomicU64 = AtomicU64::new(0);
    let mut result = Ok(());
    let served = holds_within(TIMEOUT, || {
        result = serves(servers);
        result.is_ok()
    });
    assert!(served, "the cluster does not serve: {}", result.unwrap_err());
    let key = format!("new/{}", CHECKS.fetch_add(1, Ordering::Relaxed));
    wait_until("a new key reaches every server", || {
        servers[0].put(&key, "new") && servers.iter().all(|server| server.own_copy(&key).is_some())
    });
}
