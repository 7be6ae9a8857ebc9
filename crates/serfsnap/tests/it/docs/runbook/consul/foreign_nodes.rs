//! Agents that find nodes of other clusters.

use std::fs;

use serde_json::json;
use test_support::{Pool, write_old_keys};

use crate::common::wait_until;
use crate::docs::instructions::remove_foreign_peers;
use crate::docs::runbook::scenario::{Machine, Scenario};

const OURS: [&str; 3] = ["s1", "s2", "s3"];
const THEIRS: [&str; 3] = ["x1", "x2", "x3"];

#[test]
fn consul_clusters_that_merged() {
    let names = [OURS, THEIRS].concat();
    let Some(mut scenario) = Scenario::with_consul(129, &names) else { return };
    for (name, last) in THEIRS.into_iter().zip(145..) {
        scenario.host(name).addr = format!("127.0.66.{last}");
    }
    // When two Raft groups merge, either may lose its data. Ours wins if it has had more elections and the others are
    // slow to start another one.
    for name in THEIRS {
        scenario.host(name).configure(&json!({ "performance": { "raft_multiplier": 10 } }));
    }
    scenario.start_agents(&THEIRS);
    scenario.start_agents(&OURS);
    for cluster in [OURS, THEIRS] {
        scenario.wait_for_all_members(&cluster);
        write_old_keys(&scenario.servers(&cluster));
        scenario.host(cluster[0]).run(&["kv", "put", "owner", cluster[0]]);
    }
    scenario.host("x1").run(&["snapshot", "save", "backup.snap"]);
    while scenario.host("s1").raft().1 <= scenario.host("x1").raft().1 {
        let leader = scenario.leader(&OURS);
        scenario.host(leader).stop();
        let others = OURS.into_iter().filter(|name| *name != leader).collect::<Vec<_>>();
        scenario.leader(&others);
        scenario.host(leader).start();
        scenario.assert_serves(&OURS);
    }
    // Our leader learns of the others first, so that it adds them before they start an election.
    let leader = scenario.leader(&OURS);
    // Gossip about a single join often misses a server, which may then wait a minute for a full exchange.
    for ours in [scenario.servers(&[leader]), scenario.servers(&OURS)].concat() {
        for theirs in scenario.servers(&THEIRS) {
            ours.wait_join(theirs);
        }
    }
    scenario.wait_for_all_members(&names);
    wait_until("their data is replaced", || {
        scenario.host("x1").run(&["kv", "get", "owner"]) == "s1\n"
    });
    for name in THEIRS {
        scenario.host(name).configure(&json!({ "performance": { "raft_multiplier": 2 } }));
    }
    // The operator does not tell the guards about the split.
    let guards = ["s1", "x1"].map(|name| scenario.host(name).guard(&[]));
    for guard in &guards {
        guard.wait_for("no node is missing");
    }
    scenario.run_blocks(3);
    remove_foreign_peers(scenario.servers(&OURS)[0], &scenario.servers(&THEIRS));
    scenario.run_blocks(1);
    scenario.assert_serves(&OURS);
    scenario.run_blocks(1);
    // A new leader is listed before it accepts a restore.
    scenario.assert_serves(&THEIRS);
    scenario.run_blocks(1);
    for guard in &guards {
        guard.wait_for("split: ");
    }
    scenario.run_blocks(2);
    scenario.assert_serves(&OURS);
    scenario.assert_serves(&THEIRS);
    scenario.finish();
}

#[test]
fn a_cloned_consul_client() {
    let names = ["s1", "c1", "c2"];
    let Some(mut scenario) = Scenario::with_consul(111, &names) else { return };
    scenario.start_consul_of(&["s1", "c1"]);
    scenario.flush_consul();
    let (from, to) = (scenario.host("c1").dir.clone(), scenario.host("c2").dir.clone());
    fs::create_dir(to.join("serf")).unwrap();
    for file in ["node-id", Pool::Lan.file()] {
        fs::copy(from.join(file), to.join(file)).unwrap();
    }
    scenario.host("c2").start();
    scenario.run_blocks(2);
    scenario.assert_serves(&["c1", "c2", "s1"]);
    scenario.finish();
}
