//! Servers whose gossip snapshots were compacted, so that the first node that is repeated may be any node.

use std::fs;

use serde_json::json;

use super::site::{Site, host, named};
use crate::common::{run_in, stdout};

const MAP: &str = "--map 10.1.0.0/24=10.2.0.0/24";

/// Gives the first server a snapshot with these nodes, three clock lines, and one of the nodes again.
fn compact(site: &Site, pool: &str, nodes: &[&str], repeated: &str) {
    let port = if pool == "local" { 8301 } else { 8302 };
    let line = |node: &&str| {
        let (name, number) = node.split_once('@').unwrap();
        format!("alive: {name} {}:{port}\n", host(number.parse().unwrap()))
    };
    let clocks = "clock: 8\nevent-clock: 2\nquery-clock: 0\n".to_owned();
    let lines: String = nodes.iter().map(line).chain([clocks, line(&repeated)]).collect();
    fs::write(site.snapshot(0, pool), lines).unwrap();
}

fn with_repeated(node: &str) -> Site {
    let site = Site::new(3);
    compact(&site, "local", &["node-2@3", "web@9", "node-0@1", "node-1@2"], node);
    site
}

#[test]
fn a_client_that_returns_is_never_the_server() {
    let mut site = with_repeated("web@9");
    assert_eq!(site.places(""), Ok(site.now.clone()));
    assert_eq!(site.plan("")["verdict"], "serves");
    for machine in ["node-0", "laptop", "node-1", "web"] {
        site.use_facts(&[(0, machine)], |_| {});
        let plan = site.plan(&format!("--lost node-1,node-2 {MAP}"));
        let peers = plan["steps"].as_array().unwrap().last().unwrap();
        assert_eq!(peers["servers"][0]["address"], "10.2.0.1:8300", "{machine}: {plan}");
    }
}

#[test]
fn the_name_of_the_host_comes_before_a_peer_that_returns() {
    let mut site = with_repeated("node-1@2");
    site.use_own_hosts();
    assert_eq!(site.places(""), Ok(site.now.clone()));
    site.use_facts(&[(0, "node-0")], |_| {});
    assert_eq!(site.places("--lost node-1,node-2"), Ok(site.now[..1].to_vec()));
}

#[test]
fn a_client_that_is_taken_for_the_server_does_not_dispute_its_name() {
    let mut site = with_repeated("web@9");
    site.use_own_hosts();
    let client = site.path().join("web/serf");
    fs::create_dir_all(&client).unwrap();
    compact(&site, "local", &["node-1@2", "node-0@1", "web@9"], "node-0@1");
    fs::rename(site.snapshot(0, "local"), client.join("local.snapshot")).unwrap();
    site.inputs += " web";
    assert_eq!(site.plan("")["verdict"], "serves");
}

#[test]
fn without_the_wan_a_repeated_node_against_the_host_name_is_a_reason_to_ask() {
    let mut site = with_repeated("web@9");
    fs::remove_file(site.snapshot(0, "remote")).unwrap();
    site.use_own_hosts();
    assert!(site.plan("")["fill_in"].is_string());
}

#[test]
fn a_server_of_another_datacenter_that_returns_changes_nothing() {
    let site = Site::new(3);
    let nodes = ["node-1.dc1@2", "far.dc2@9", "node-0.dc1@1", "node-2.dc1@3"];
    compact(&site, "remote", &nodes, "far.dc2@9");
    assert_eq!(site.plan("")["verdict"], "serves");
}

#[test]
fn a_map_of_networks_names_the_addresses_that_it_assumes() {
    let mut site = Site::new(3);
    assert_eq!(site.plan(MAP)["warnings"], json!([]));
    site.run(named("task", &[4, 5, 6]));
    assert_eq!(site.hosts(MAP), Ok(vec![1, 2, 3]));
    let warnings = site.plan(MAP)["warnings"].to_string();
    assert!(warnings.contains("node-1 from 10.1.0.2 to 10.2.0.2, "), "{warnings}");
    assert!(!site.doctor(&site.answers("", &[4, 5, 6])).contains("map of the networks"));
}

#[test]
fn inspect_calls_the_owner_a_guess() {
    let site = with_repeated("web@9");
    let inspect = |file: &str| stdout(&run_in(site.path(), &format!("inspect {file}")));
    fs::copy(site.snapshot(0, "local"), site.path().join("old")).unwrap();
    let guess = "Owner: web, a guess, because the file was compacted; name it with NODE=old\n";
    assert!(inspect("old").contains(guess), "{}", inspect("old"));
    assert!(inspect("node-0=old").contains("Owner: node-0, as given\n"));
}
