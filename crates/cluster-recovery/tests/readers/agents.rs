//! Compares the readers with real servers.

use std::fs;
use std::path::Path;

use cluster_recovery::{Log, read};
use serde_json::json;
use test_support::{Agent, Cluster, Product, wait_until};

use crate::damage::logs_after_damage;
use crate::settings::SPELLINGS;

const ALL: [&str; 3] = ["s1", "s2", "s3"];

#[test]
fn the_log_is_what_consul_reports() {
    check_log(Product::Consul);
}

#[test]
fn the_log_is_what_nomad_reports() {
    check_log(Product::Nomad);
}

#[test]
fn both_agents_accept_the_spellings() {
    for product in [Product::Consul, Product::Nomad].into_iter().filter(|p| p.can_run()) {
        let dir = tempfile::tempdir().unwrap();
        let agent = Agent::new(product, "s1", dir.path().to_owned(), Some(1));
        fs::write(dir.path().join("agent.json"), agent.configuration().to_string()).unwrap();
        for (number, (text, ..)) in SPELLINGS.iter().enumerate() {
            let extension = if text.starts_with('{') { "json" } else { "hcl" };
            fs::write(dir.path().join(format!("{number}.{extension}")), text).unwrap();
        }
        let output = agent.run(product.choose(&["validate", "."], &["config", "validate", "."]));
        assert!(output.contains("Configuration is valid!"), "{output}");
    }
}

fn check_log(product: Product) {
    let Some(mut cluster) = Cluster::new(product, 3, 0) else { return };
    let trailing = json!({ "raft_trailing_logs": 4 });
    cluster.configure(&product.choose(trailing.clone(), json!({ "server": trailing })));
    cluster.form();
    cluster.agents.iter().for_each(wait_until_equal);

    // A backup makes the leader write a snapshot and remove old entries.
    let leader = cluster.leader(&ALL);
    cluster[leader].run(&["operator", "snapshot", "save", "backup"][product.choose(1, 0)..]);
    wait_until("a large value is written", || cluster[leader].put("large", &"x".repeat(15_000)));
    cluster.agents.iter().for_each(wait_until_equal);
    cluster.kill(&ALL);

    let logs = ALL.map(|name| log(&cluster[name]).unwrap());
    assert!(logs.iter().any(|log| log.snapshot.is_some() && log.terms[0].index > 1));
    let mut ids = ALL.map(|name| cluster[name].node_id());
    ids.sort();
    for (agent, log) in cluster.agents.iter().zip(&logs) {
        assert!(log.configurations[0].servers.iter().map(|server| &server.id).eq(&ids));
        for other in &logs {
            let pairs = log.blocks.iter().flat_map(|a| other.blocks.iter().map(move |b| (a, b)));
            let same: Vec<_> =
                pairs.filter(|(a, b)| (a.first, a.last) == (b.first, b.last)).collect();
            assert!(!same.is_empty() && same.iter().all(|(a, b)| a.sum == b.sum), "{same:?}");
        }
        if product == Product::Nomad {
            let info = agent.run(&["operator", "raft", "info", "."]);
            let range =
                format!("first index: {}\nlast index:  {}\n", log.terms[0].index, log.last.index);
            assert!(info.ends_with(&range), "{info}{range}");
        }
    }
    logs_after_damage(&cluster[leader].raft_dir(), Path::new("raft.db"));

    cluster.write_peers(&[leader]);
    cluster.start(&[leader]);
    wait_until_equal(&cluster[leader]);
    assert_eq!(log(&cluster[leader]).unwrap().configurations[0].servers.len(), 1);
}

/// Waits until the files of a running server say the same as its statistics and its list of voters.
fn wait_until_equal(agent: &Agent) {
    wait_until(&format!("the files of {} match its statistics", agent.url()), || {
        let answer = agent.ask("GET", "/v1/agent/self").unwrap_or_default();
        let stats = &answer.get("Stats").unwrap_or(&answer["stats"])["raft"];
        let Some(log) = log(agent) else { return false };
        let snapshot = log.snapshot.unwrap_or_default();
        let numbers = [
            ("term", log.current_term),
            ("last_log_index", log.last.index),
            ("last_log_term", log.last.term),
            ("last_snapshot_index", snapshot.index),
            ("last_snapshot_term", snapshot.term),
        ];
        let voters = log.configurations[0].servers.iter().filter(|server| server.is_voter);
        let mut voters: Vec<_> = voters.map(|server| server.address.clone()).collect();
        voters.sort();
        numbers.iter().all(|(name, number)| stats[name].as_str() == Some(&number.to_string()))
            && voters == agent.voters()
    });
}

/// Returns the log of a server. While the server writes, reading may fail.
fn log(agent: &Agent) -> Option<Log> {
    read::raft(&agent.raft_dir()).ok()?
}
