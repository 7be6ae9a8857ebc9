//! Agents that were stopped, killed or moved, and must become one cluster again.

use std::fs;

use rustix::process::Signal;
use serde_json::{Value, json};
use test_support::Pool;

use crate::common::{append, serfsnap, stdout, wait_until};
use crate::docs::runbook::raft_host::Host;
use crate::docs::runbook::scenario::{Machine, Scenario};

const SERVERS: [&str; 3] = ["s1", "s2", "s3"];

#[test]
fn consul_has_two_files_to_flush() {
    let names = ["c1", "s1", "s2", "s3"];
    let Some(mut scenario) = Scenario::with_consul(1, &names) else { return };
    scenario.start_consul();
    scenario.run_blocks(1);
    scenario.end(&names, Signal::KILL);
    scenario.start(&names);
    scenario.assert_serves(&names);
    scenario.finish();
}

#[test]
fn a_consul_client_leaves_when_it_is_stopped() {
    let names = ["c1", "s1"];
    let Some(mut scenario) = Scenario::with_consul(11, &names) else { return };
    scenario.start_consul();
    scenario.run_blocks(1);
    scenario.assert_serves(&names);
    // Either setting brings the client back by itself; the first one counts before the stop.
    scenario
        .host("c1")
        .configure(&json!({ "rejoin_after_leave": true, "leave_on_terminate": false }));
    scenario.host("c1").stop();
    scenario.host("c1").start();
    scenario.assert_serves(&names);
    scenario
        .host("c1")
        .configure(&json!({ "rejoin_after_leave": null, "leave_on_terminate": null }));
    scenario.host("c1").stop();
    scenario.host("c1").start();
    scenario.assert_serves(&names);
    scenario.finish();
}

#[test]
fn consul_islands_are_joined_by_hand() {
    let Some(mut scenario) = Scenario::with_consul(21, &SERVERS) else { return };
    scenario.start_consul();
    scenario.kill_one_by_one(&SERVERS);
    scenario.start_alone(&SERVERS, Pool::Lan);
    // Raft has its own list of addresses.
    wait_until("a leader has removed all others from the catalog", || {
        scenario.hosts.iter().any(|host| host.catalog() == [host.name.as_str()])
    });
    scenario.run_blocks(2);
    scenario.assert_serves(&SERVERS);
    wait_until("all return to the catalog", || scenario.host("s1").catalog() == SERVERS);
    scenario.finish();
}

#[test]
fn consul_servers_start_in_the_order_of_fleet() {
    let Some(mut scenario) = Scenario::with_consul(31, &SERVERS) else { return };
    scenario.start_consul();
    scenario.kill_one_by_one(&SERVERS);
    assert_eq!(order(&scenario), ["s3", "s2", "s1"]);
    scenario.run_blocks(2);
    scenario.assert_serves(&SERVERS);
    scenario.run_blocks(1);
    scenario.finish();
}

#[test]
fn a_server_that_autopilot_removed() {
    let names = ["s1", "s2", "s3", "s4"];
    let Some(mut scenario) = Scenario::with_consul(51, &names) else { return };
    scenario.start_consul();
    scenario.flush_consul();
    scenario.host("s1").end(Signal::KILL);
    for name in &names[1..] {
        // The failure of the server is one line, its removal another.
        wait_until("autopilot has removed the first", || {
            scenario.host(name).ask("PUT", "/v1/event/fire/flush");
            let text = fs::read_to_string(scenario.host(name).snapshot(Pool::Lan)).unwrap();
            text.matches("not-alive: s1\n").count() == 2
        });
    }
    scenario.end(&names[1..], Signal::KILL);
    assert_eq!(order(&scenario).last().unwrap(), "s1", "the others do not know it");
    scenario.run_blocks(1);
    scenario.assert_serves(&names);
    scenario.finish();
}

#[test]
fn a_consul_network_that_moved() {
    let Some(mut scenario) = Scenario::with_consul(65, &SERVERS) else { return };
    scenario.start_consul();
    scenario.flush_consul();
    for (name, last) in SERVERS.into_iter().zip(73..) {
        scenario.host(name).stop();
        scenario.host(name).addr = format!("127.0.66.{last}");
    }
    scenario.run_blocks(1);
    scenario.assert_serves(&SERVERS);
    scenario.run_blocks(1);
    scenario.finish();
}

#[test]
fn a_poisoned_consul_clock() {
    let names = ["s1", "s2"];
    let Some(mut scenario) = Scenario::with_consul(81, &names) else { return };
    scenario.start_consul();
    scenario.flush_consul();
    scenario.host("s2").stop();
    append(&scenario.host("s2").snapshot(Pool::Lan), "event-clock: 18446744073709551614\n");
    scenario.host("s2").start();
    scenario.assert_serves(&names);
    // These take the last times that the clock has; Consul may have sent events of its own. An agent whose clock overflowed
    // by an exchange of states has not recorded the last time.
    for _ in 0..3 {
        scenario.host("s1").ask("PUT", "/v1/event/fire/last");
    }
    scenario.run_blocks(2);
    scenario.assert_serves(&names);
    scenario.finish();
}

/// Returns the start order that `fleet` proposes for the data directories.
fn order(scenario: &Scenario<Host>) -> Vec<String> {
    let mut fleet = serfsnap();
    fleet.args(["fleet", "--as", "consul", "--format", "json"]);
    for host in &scenario.hosts {
        fleet.arg(scenario.root().join(&host.name));
    }
    let result: Value = serde_json::from_str(&stdout(&fleet.output().unwrap())).unwrap();
    let order = result["order"].as_array().expect("an order").iter();
    order.map(|name| name.as_str().unwrap().to_owned()).collect()
}
