//! Real servers that have taken writes after their `raft.db` was deleted.

use std::fs;

use serde_json::{Value, json};
use test_support::raft_db::set_term;
use test_support::{Agent, Cluster, Release, TIMEOUT, holds_within, unused_host, wait_until};

use crate::common::offers::offered;
use crate::common::{check_in, run_in, stdout};
use crate::recover::outages::remains::snapshots;

const ALL: [&str; 3] = ["s1", "s2", "s3"];
/// The term from which the old history goes on. No test has so many elections.
const OLD_TERM: u64 = 50;
/// The number of entries that a snapshot leaves in the log, and the larger number of writes between two snapshots.
const TRAILING_ENTRIES: usize = 5;
const WRITES: usize = 12;

/// A cluster, and the keys that it has confirmed.
struct Run {
    cluster: Cluster,
    servers: &'static [&'static str],
    keys: Vec<String>,
}

#[test]
fn a_moved_server_of_consul_keeps_its_new_writes() {
    let Some(mut run) = Run::with_old_snapshots(Release::Consul, &ALL[..1]) else { return };
    run.delete_logs();
    run.start_and_write(&["s1"]);
    run.cluster.kill(&["s1"]);
    let old = std::mem::replace(&mut run.cluster["s1"].addr, unused_host().to_string());
    run.recover(&format!("--map {old}={}", run.cluster["s1"].addr));
    run.check_through_snapshots_and_a_crash();
}

#[test]
fn a_later_old_snapshot_of_nomad_does_not_replace_the_new_writes() {
    let Some(mut run) = Run::with_old_snapshots(Release::CurrentNomad, &ALL) else { return };
    // Only this snapshot has these keys, so the deletion of the logs loses them.
    let kept = run.keys.len();
    run.write(&ALL);
    run.keys.truncate(kept);
    run.save("s3");
    run.delete_logs();
    run.cluster.start(&["s3"]);
    run.cluster.kill(&["s3"]);
    run.start_and_write(&ALL[..2]);
    run.cluster.kill(&ALL[..2]);
    let refusal = check_in(run.cluster.root(), "doctor s1 s2 s3", 2, &["give up the writes"]);
    run.recover(&offered(&refusal)[0][0]);
    run.check_through_snapshots_and_a_crash();
}

impl Run {
    /// Returns a running cluster in which each server has two snapshots of a high term.
    fn with_old_snapshots(release: Release, servers: &'static [&'static str]) -> Option<Self> {
        let mut cluster = Cluster::of(release, servers.len(), 0)?;
        let seeds: Vec<_> = cluster.agents.iter().map(Agent::gossip_addr).collect();
        cluster.configure(&json!({ "autopilot": { "cleanup_dead_servers": false } }));
        for agent in &mut cluster.agents {
            agent.configure_server(&json!({ "raft_trailing_logs": TRAILING_ENTRIES }));
            agent.configure_retry_join(&json!((servers.len() > 1).then_some(&seeds)));
        }
        cluster.form();
        cluster.stop(servers);
        for agent in &cluster.agents {
            set_term(&agent.raft_dir().join("raft.db"), OLD_TERM);
        }
        let mut run = Self { cluster, servers, keys: Vec::new() };
        run.cluster.start(servers);
        run.write_and_save(2);
        Some(run)
    }

    fn delete_logs(&mut self) {
        self.cluster.kill(self.servers);
        for agent in &self.cluster.agents {
            fs::remove_file(agent.raft_dir().join("raft.db")).unwrap();
        }
    }

    fn start_and_write(&mut self, names: &[&str]) {
        self.cluster.start(names);
        self.write(names);
        self.write(names);
    }

    /// Runs `recover`, and starts the servers as the plan says.
    fn recover(&mut self, flags: &str) {
        let (root, arguments) =
            (self.cluster.root(), format!("{flags} {}", self.servers.join(" ")));
        let output = run_in(root, &format!("doctor --json {arguments}"));
        let plan: Value = serde_json::from_str(&stdout(&output)).unwrap();
        check_in(root, &format!("recover --yes --assume-stopped {arguments}"), 0, &[]);
        let is_later =
            |name: &&str| plan["start"]["later"].as_array().unwrap().contains(&json!(name));
        let (later, first): (Vec<_>, Vec<_>) = self.servers.iter().copied().partition(is_later);
        self.cluster.start(&first);
        wait_until("a write succeeds", || self.cluster[first[0]].put("probe", "first"));
        self.cluster.start(&later);
    }

    fn check_through_snapshots_and_a_crash(&mut self) {
        self.check_keys();
        // With three, no snapshot from before the recovery is left.
        self.write_and_save(3);
        self.cluster.kill(self.servers);
        self.cluster.start(self.servers);
        self.check_keys();
    }

    /// Checks that the cluster serves, and that the own copy of each server has exactly the confirmed keys.
    fn check_keys(&self) {
        self.cluster.assert_serves(self.servers);
        for agent in &self.cluster.agents {
            let has_keys =
                holds_within(TIMEOUT, || agent.own_keys("key/").as_ref() == Some(&self.keys));
            assert!(
                has_keys,
                "{} has {:?}, not {:?}",
                agent.node_name,
                agent.own_keys("key/"),
                self.keys
            );
        }
    }

    fn write_and_save(&mut self, rounds: usize) {
        for _ in 0..rounds {
            self.write(self.servers);
            self.servers.iter().for_each(|name| self.save(name));
        }
    }

    /// Writes new keys, and waits until these servers have applied them.
    fn write(&mut self, names: &[&str]) {
        let term = |name: &&str| self.cluster[name].raft().1;
        for _ in 0..WRITES {
            // With the term in their names, the keys of the old and the new history differ.
            let key = format!("key/{:03}-{}", self.keys.len(), term(&names[0]));
            wait_until("a write succeeds", || self.cluster[names[0]].put(&key, "value"));
            self.keys.push(key);
        }
        // Consul forwards even a stale read until it has heard from a leader, so the key alone proves nothing.
        let last = names.iter().filter_map(|name| self.cluster[name].last_index()).max();
        wait_until("each server has applied the keys", || {
            let has_all = |agent: &Agent| {
                agent.last_index() >= last && agent.own_copy(self.keys.last().unwrap()).is_some()
            };
            names.iter().all(|name| has_all(&self.cluster[name]))
        });
    }

    /// Lets a server take a snapshot that stays.
    fn save(&self, name: &str) {
        let agent = &self.cluster[name];
        let before = snapshots(&agent.raft_dir());
        wait_until(&format!("{name} has a new snapshot"), || {
            save(agent);
            snapshots(&agent.raft_dir()) != before
        });
    }
}

fn save(agent: &Agent) {
    // Nomad overwrites no file.
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("backup.snap");
    let words = ["operator", "snapshot", "save", "-stale", file.to_str().unwrap()];
    agent.run(&words[agent.product.choose(1, 0)..]);
}
