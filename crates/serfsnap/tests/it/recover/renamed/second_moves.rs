//! A map of an exchange that the servers have already followed is refused, and each way on that the refusal names works.

use std::fs;

use serde_json::json;

use super::map;
use super::site::{Site, host, named};

const ORIGINAL: [usize; 3] = [1, 2, 3];
const EXCHANGED: [usize; 3] = [2, 1, 3];

fn exchange() -> String {
    map(&[(1, 2), (2, 1)])
}

/// Lets the servers run at the exchanged addresses. An agent deletes its `peers.json` at the start.
fn run_exchanged(site: &mut Site) {
    site.run(named("node", &EXCHANGED));
    for at in 0..3 {
        let peers = site.path().join(format!("node-{at}/raft/peers.json"));
        if peers.exists() {
            fs::remove_file(peers).unwrap();
        }
    }
}

/// Returns servers that have run at the exchanged addresses, while Raft still has the original ones.
fn exchanged(is_recovered: bool) -> Site {
    let mut site = Site::new(3);
    if is_recovered {
        site.recover(&exchange(), &EXCHANGED);
    }
    run_exchanged(&mut site);
    site
}

/// Returns the flags of the exchange, and of a configuration for each server with its original address.
fn exchange_with_configurations(site: &Site) -> String {
    let flag = |at: usize| {
        let settings = json!({ "server": true, "bind_addr": host(ORIGINAL[at]) });
        fs::write(site.path().join(format!("{at}.json")), settings.to_string()).unwrap();
        format!("--config node-{at}={at}.json")
    };
    format!("{} {}", exchange(), [0, 1, 2].map(flag).join(" "))
}

/// Checks that the exchange is refused, and that the node ids, which the refusal asks for, move the servers back.
#[track_caller]
fn check_way_back(site: &Site) {
    let refusal = site.hosts(&exchange()).unwrap_err();
    assert!(refusal.ends_with("each new host as --map NODEID=ADDRESS"), "{refusal}");
    let by_id = [0, 1].map(|at| format!("--map={}={}", site.id_of(at), host(ORIGINAL[at])));
    site.recover(&by_id.join(" "), &ORIGINAL);
}

#[test]
fn node_ids_move_servers_back_after_a_leader_has_corrected_raft() {
    // Without Raft's earlier lists, only the journal of a recovery shows the exchange.
    for (is_recovered, earlier_lists) in [(false, 1), (true, 1), (true, 0)] {
        let mut site = exchanged(is_recovered);
        site.heal_and_keep(earlier_lists);
        assert_eq!(site.hosts(""), Ok(EXCHANGED.to_vec()));
        check_way_back(&site);
    }
}

#[test]
fn node_ids_move_servers_back_while_raft_has_their_original_addresses() {
    check_way_back(&exchanged(true));
}

#[test]
fn a_configuration_confirms_the_way_back_only_if_the_plan_takes_it() {
    let mut site = exchanged(true);
    site.heal();
    assert_eq!(site.hosts(&exchange_with_configurations(&site)), Ok(ORIGINAL.to_vec()));

    // Raft has the original addresses, so the plan would take the exchange for done.
    let site = exchanged(true);
    let refusal = site.hosts(&exchange_with_configurations(&site)).unwrap_err();
    assert!(refusal.contains("NODEID=ADDRESS"), "{refusal}");
}

#[test]
fn a_new_port_is_named_without_the_earlier_move_of_its_host() {
    let mut site = Site::new(3);
    site.run(named("node", &[7, 2, 3]));
    site.heal();
    let port = format!("--map={0}:8301={0}:8311", host(7));
    let refusal = site.hosts(&format!("{} {port}", map(&[(1, 7)]))).unwrap_err();
    assert!(refusal.contains("name only the new moves"), "{refusal}");
    site.recover(&format!("--any-order {port}"), &[7, 2, 3]);
    let alive = format!("alive: node-0 {}:8311\n", host(7));
    assert!(site.snapshots().contains(&alive), "{}", site.snapshots());
}
