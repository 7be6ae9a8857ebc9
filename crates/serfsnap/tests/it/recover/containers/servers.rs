//! The real servers and the volumes that the stand-in manages.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};
use test_support::{Agent, Cluster, Product, Signal};
use test_support::{command, has_programs, holds_within, wait_until};

use super::has_containers;
use super::terminal::PROGRAMS;
use crate::common::{copy_directory, stdout};

/// The last key before the outage, which backups lack.
pub(super) const NEWEST_KEY: &str = "newest";

/// The maximum time by which the last server starts after the others, which is enough for them to elect a leader.
const HEAD_START: Duration = Duration::from_secs(4);

/// A cluster whose data directories are the volumes of containers.
pub(super) struct Servers {
    pub(super) cluster: Cluster,
    pub(super) names: Vec<String>,
}

impl Servers {
    /// Returns servers with these names that serve, or `None` if the test is skipped.
    pub(super) fn running(product: Product, names: &[&str]) -> Option<Self> {
        if !has_containers()
            || !has_programs(&PROGRAMS)
            || !has_programs(&["setsid", "tar", "gzip"])
        {
            return None;
        }
        let mut cluster = Cluster::new(product, names.len(), 0)?;
        cluster.encrypt();
        for (agent, name) in cluster.agents.iter_mut().zip(names) {
            (*name).clone_into(&mut agent.node_name);
        }
        cluster.form();
        let servers =
            Self { cluster, names: names.iter().map(|name| (*name).to_owned()).collect() };
        servers.give_files_to_owner();
        Some(servers)
    }

    /// Gives the files the owner that they have in Consul's image, because the agents of the test run as root.
    pub(super) fn give_files_to_owner(&self) {
        for agent in &self.cluster.agents {
            shell("chown -R 100:1000 \"$0\"", &agent.dir);
        }
    }

    /// Crashes all servers, and leaves all but the last with a backup that lacks a confirmed write.
    pub(super) fn restore_all_but_last(&mut self) {
        self.stop(Signal::INT);
        let backup = |agent: &Agent| agent.dir.with_extension("backup");
        let stale = ..self.names.len() - 1;
        for agent in &self.cluster.agents[stale] {
            copy_directory(&agent.dir, &backup(agent));
        }
        self.cluster.agents.iter_mut().for_each(Agent::start);
        self.write(NEWEST_KEY);
        self.stop(Signal::KILL);
        for agent in &self.cluster.agents[stale] {
            fs::remove_dir_all(&agent.dir).unwrap();
            fs::rename(backup(agent), &agent.dir).unwrap();
        }
    }

    /// Ends the running servers at the same time. Their files then have the owner that Consul's image gives them.
    pub(super) fn stop(&mut self, signal: Signal) {
        let running = self.cluster.agents.iter_mut().filter(|agent| agent.is_running());
        let running: Vec<_> = running.inspect(|agent| agent.daemon().signal(signal)).collect();
        for agent in running {
            agent.wait_for_exit();
            shell("chown -R 100:1000 \"$0\"", &agent.dir);
        }
    }

    /// Starts all servers at these addresses, to which the names in their `retry_join` resolve.
    ///
    /// The volume of the last one attaches late, so stale servers have the chance to elect each other.
    pub(super) fn start(&mut self, addresses: &[String]) {
        for (agent, address) in self.cluster.agents.iter_mut().zip(addresses) {
            let foreign = shell("find \"$0\"/* ! -user 100 -o ! -group 1000", &agent.dir);
            assert_eq!(foreign, "", "these files are not those of the agent");
            agent.addr.clone_from(address);
            agent.configure_retry_join(&json!(addresses));
        }
        let (last, early) = self.cluster.agents.split_last_mut().unwrap();
        early.iter_mut().for_each(Agent::spawn);
        early.iter_mut().for_each(Agent::wait_until_ready);
        let _ = holds_within(HEAD_START, || early.iter().all(|agent| agent.leader().is_some()));
        last.start();
    }

    pub(super) fn is_any_running(&self) -> bool {
        self.cluster.agents.iter().any(Agent::is_running)
    }

    /// Returns the data directory of a server.
    pub(super) fn volume(&self, name: &str) -> Option<PathBuf> {
        let agent = self.cluster.agents.iter().find(|agent| agent.node_name == name)?;
        Some(agent.dir.clone())
    }

    /// Returns a volume with a configuration, which has the links of a `ConfigMap`.
    pub(super) fn config_volume(&self, config: &Value) -> PathBuf {
        let volume = self.cluster.root().join("config");
        fs::create_dir_all(volume.join("..1")).unwrap();
        fs::write(volume.join("..1/server.json"), config.to_string()).unwrap();
        symlink("..1", volume.join("..data")).unwrap();
        symlink("..data/server.json", volume.join("server.json")).unwrap();
        volume
    }

    /// Waits until all servers vote, take writes, and have all confirmed keys in their own copies.
    #[track_caller]
    pub(super) fn assert_serve(&self) {
        let agents: Vec<_> = self.cluster.agents.iter().collect();
        wait_until("all servers vote", || {
            agents.iter().all(|agent| agent.voters().len() == agents.len())
        });
        test_support::assert_serves(&agents);
        for agent in agents {
            assert!(agent.own_copy(NEWEST_KEY).is_some(), "{} has lost a write", agent.node_name);
        }
    }

    /// Writes a key, and waits until all servers have it.
    pub(super) fn write(&self, key: &str) {
        let agents = &self.cluster.agents;
        wait_until("all servers have the key", || {
            agents[0].put(key, "kept") && agents.iter().all(|agent| agent.own_copy(key).is_some())
        });
    }
}

/// Runs a line of shell code with a path as `$0`, and returns its output.
#[track_caller]
pub(super) fn shell(line: &str, path: &Path) -> String {
    let output = command("sh").args(["-ec", line]).arg(path).output().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
    stdout(&output)
}
