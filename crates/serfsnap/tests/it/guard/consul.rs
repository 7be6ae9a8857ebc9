//! Unmodified Consul agents with a guard beside each.
//!
//! Each test has a control: what happens without a guard, or with one that trusts names and addresses.

use std::fs;

use rustix::process::Signal;
use serde_json::json;
use test_support::{Pool, assert_serves, write_old_keys};

use crate::common::guard::{Guard, alive_on_record, state};
use crate::common::wait_until;
use crate::docs::runbook::raft_host::Host;
use crate::docs::runbook::scenario::{Machine, Scenario};

const OURS: [&str; 3] = ["s1", "s2", "s3"];
const THEIRS: [&str; 3] = ["x1", "x2", "x3"];

impl Host {
    pub(crate) fn guard(&self, options: &[&str]) -> Guard {
        Guard::start(&self.dir, &["--consul", &format!("{}:8500", self.addr)], options)
    }
}

#[test]
fn guards_connect_islands() {
    let Some(mut scenario) = Scenario::with_consul(161, &OURS) else {
        return;
    };
    scenario.start_consul();
    scenario.kill_one_by_one(&OURS);
    scenario.start_alone(&OURS, Pool::Lan);
    // It never ran before, and begins with the snapshot of its agent.
    scenario.run_blocks(1);
    let _guards = OURS.map(|name| scenario.host(name).guard(&[]));
    scenario.assert_serves(&OURS);
    scenario.run_blocks(1);

    // The same with guards that run throughout.
    for name in OURS {
        scenario.host(name).end(Signal::KILL);
        wait_until("the others have noticed", || {
            let others = scenario.hosts.iter().filter(|host| host.is_running());
            let running = others.clone().count();
            others.clone().all(|host| host.alive(Pool::Lan).len() == running)
        });
    }
    scenario.start(&OURS);
    scenario.assert_serves(&OURS);
    scenario.finish();
}

#[test]
fn guards_connect_servers_and_clients_that_are_all_alone() {
    const NAMES: [&str; 8] = ["s1", "s2", "s3", "c1", "c2", "c3", "c4", "c5"];
    let Some(mut scenario) = Scenario::with_consul(221, &NAMES) else { return };
    start_guarded_clusters(&mut scenario, &[&NAMES]);
    scenario.start_alone(&NAMES, Pool::Lan);
    let _guards = NAMES.map(|name| scenario.host(name).guard(&[]));
    scenario.assert_serves(&NAMES);
}

/// For 30 seconds after a failure, the others refuse a node that has another address, although its join succeeds.
#[test]
fn a_node_that_moves_after_its_failure_is_joined_until_the_others_accept_it() {
    const NAMES: [&str; 3] = ["s1", "s2", "c1"];
    let Some(mut scenario) = Scenario::with_consul(231, &NAMES) else { return };
    scenario.start_consul();
    let guards = NAMES.map(|name| scenario.host(name).guard(&[]));
    for guard in &guards {
        guard.wait_for("no node is missing");
    }
    scenario.host("c1").end(Signal::KILL);
    scenario.host("s1").wait_alive(Pool::Lan, &["s1", "s2"]);
    // The agent is alone after its start, but has lost no file.
    fs::write(scenario.host("c1").snapshot(Pool::Lan), "not-alive: s1\nnot-alive: s2\n").unwrap();
    "127.0.66.234".clone_into(&mut scenario.host("c1").addr);
    let [_first, _second, old] = guards;
    old.stop();
    scenario.start_alone(&["c1"], Pool::Lan);
    // Without a configured address, the guard would take the machine for a copy.
    let seed = scenario.host("s1").addr.clone();
    let _guard = scenario.host("c1").guard(&["--seed", &seed]);
    for name in NAMES {
        scenario.host(name).wait_alive(Pool::Lan, &NAMES);
    }
    assert_serves(&scenario.servers(&NAMES));
}

#[test]
fn an_agent_that_left_stays_alone_until_it_is_joined() {
    let names = ["s1", "s2"];
    let Some(mut scenario) = Scenario::with_consul(171, &names) else { return };
    scenario.start_consul();
    let guards = names.map(|name| scenario.host(name).guard(&[]));
    for guard in &guards {
        guard.wait_for("no node is missing");
    }
    scenario.host("s2").run(&["leave"]);
    guards[1].wait_for("the agent left on purpose");
    scenario.host("s2").end(Signal::KILL);
    scenario.host("s2").start();
    wait_until("its guard has seen it alone", || {
        let text = fs::read_to_string(state(&scenario.host("s2").dir)).unwrap();
        text.contains("# member: s2 ") && text.contains(" left server ")
    });
    assert_eq!(scenario.host("s2").alive(Pool::Lan), ["s2"]);
    let address = scenario.host("s1").addr.clone();
    scenario.host("s2").run(&["join", &address]);
    scenario.assert_serves(&names);
}

/// Two clusters with equal names, whose servers `s3` exchange their addresses.
#[test]
fn clusters_that_exchange_an_address_are_not_merged() {
    let names = [OURS, THEIRS].concat();
    let Some(mut scenario) = Scenario::with_consul(181, &names) else { return };
    for (name, ours) in THEIRS.into_iter().zip(OURS) {
        // Their names are equal, but not their ids.
        ours.clone_into(&mut scenario.host(name).node_name);
    }
    start_guarded_clusters(&mut scenario, &[&OURS, &THEIRS]);
    let (ours, theirs) = (scenario.host("s3").addr.clone(), scenario.host("x3").addr.clone());
    scenario.host("s3").addr = theirs;
    scenario.host("x3").addr = ours;
    let _guards = THEIRS.map(|name| start_with_guard(&mut scenario, name));
    scenario.host("x1").wait_alive(Pool::Lan, &["s1", "s2"]);
    // With a new address and without its snapshot, it is no Raft peer that a guard could bring back.
    scenario.hosts[5].wait_join(&scenario.hosts[3]);
    for name in THEIRS {
        scenario.host(name).wait_alive(Pool::Lan, &OURS);
    }
    assert_serves(&scenario.servers(&THEIRS));
    // Only one member of our cluster runs, so nothing that it lists contradicts the other s3.
    let guard = start_with_guard(&mut scenario, "s1");
    guard.wait_for("the node there has a different id than before");
    stays_alone_unless_it_trusts_names(&mut scenario, "s1", "x3");
}

#[test]
fn a_member_that_moved_to_another_cluster_is_left_there() {
    let names = ["s1", "s2", "x1"];
    let Some(mut scenario) = Scenario::with_consul(191, &names) else { return };
    start_guarded_clusters(&mut scenario, &[&["s1", "s2"], &["x1"]]);
    scenario.start_agents(&["x1", "s2"]);
    scenario.host("s2").wait_alive(Pool::Lan, &["s2", "x1"]);
    let guard = start_with_guard(&mut scenario, "s1");
    guard.wait_for("its cluster has the member x1, which does not belong to this one");
    stays_alone_unless_it_trusts_names(&mut scenario, "s1", "s2");
}

#[test]
fn a_cloned_disk_does_not_join_the_original_cluster() {
    let names = ["s1", "s2", "x1"];
    let Some(mut scenario) = Scenario::with_consul(201, &names) else { return };
    start_guarded_clusters(&mut scenario, &[&["s1", "s2"]]);
    scenario.start_agents(&["s1", "s2"]);
    scenario.host("s2").wait_alive(Pool::Lan, &["s1", "s2"]);
    let (from, to) = (scenario.host("s1").dir.clone(), scenario.host("x1").dir.clone());
    for file in ["node-id", "guard.snapshot"] {
        fs::copy(from.join(file), to.join(file)).unwrap();
    }
    "s1".clone_into(&mut scenario.host("x1").node_name);
    let guard = start_with_guard(&mut scenario, "x1");
    guard.wait_for("its cluster has another s1, at ");
    assert_serves(&scenario.servers(&["s1", "s2"]));
    stays_alone_unless_it_trusts_names(&mut scenario, "x1", "s2");
}

#[test]
fn guards_use_the_gossip_key_of_their_agent() {
    let names = ["s1", "s2", "s3"];
    let Some(mut scenario) = Scenario::with_consul(211, &names) else { return };
    for name in names {
        scenario.host(name).configure(&json!({ "encrypt": "cg8StVXbQJ0gPvMd9o7yrg==" }));
    }
    start_guarded_clusters(&mut scenario, &[&names]);
    // s3 gets another key, and so belongs to another cluster.
    scenario.host("s3").configure(&json!({ "encrypt": "3q2+7wABAgMEBQYHCAkKCw==" }));
    fs::remove_file(scenario.host("s3").dir.join("serf/local.keyring")).unwrap();
    fs::remove_file(scenario.host("s3").dir.join("serf/remote.keyring")).unwrap();
    let _guards = ["s1", "s2"].map(|name| start_with_guard(&mut scenario, name));
    for name in ["s1", "s2"] {
        scenario.host(name).wait_alive(Pool::Lan, &["s1", "s2"]);
    }
    assert_serves(&scenario.servers(&["s1", "s2"]));
    // It starts last, because as the leader it would remove the servers that it does not see.
    let guard = start_with_guard(&mut scenario, "s3");
    guard.wait_for("nodes are missing");
    assert_eq!(scenario.host("s3").alive(Pool::Lan), ["s3"]);
    assert!(!guard.printed().contains("joined"));
}

/// Starts clusters with guards until these know all members. Then kills the agents and removes their snapshots, because
/// Serf itself would dial the old addresses.
#[track_caller]
fn start_guarded_clusters(scenario: &mut Scenario<Host>, clusters: &[&[&str]]) {
    for cluster in clusters {
        scenario.start_agents(cluster);
    }
    for cluster in clusters {
        let names: Vec<_> =
            cluster.iter().map(|name| scenario.host(name).node_name.clone()).collect();
        let mut names: Vec<_> = names.iter().map(String::as_str).collect();
        names.sort_unstable();
        for name in *cluster {
            let host = scenario.host(name);
            host.wait_alive(Pool::Lan, &names);
            let guard = host.guard(&[]);
            wait_until("the guard knows all members", || {
                alive_on_record(&host.dir).len() == names.len()
            });
            guard.stop();
        }
        write_old_keys(&scenario.servers(cluster));
    }
    for name in clusters.concat() {
        let host = scenario.host(name);
        host.end(Signal::KILL);
        host.remove_snapshots();
    }
}

fn start_with_guard(scenario: &mut Scenario<Host>, name: &str) -> Guard {
    scenario.host(name).start();
    scenario.host(name).guard(&[])
}

/// Checks that an agent is alone, and that it would not be if its guard had joined the node that the record names.
#[track_caller]
fn stays_alone_unless_it_trusts_names(scenario: &mut Scenario<Host>, name: &str, other: &str) {
    let own = scenario.host(name).node_name.clone();
    assert_eq!(scenario.host(name).alive(Pool::Lan), [own]);
    let address = scenario.host(other).addr.clone();
    scenario.host(name).run(&["join", &address]);
    wait_until("the clusters are merged", || scenario.host(name).alive(Pool::Lan).len() > 1);
}
