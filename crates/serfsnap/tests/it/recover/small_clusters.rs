//! Clusters of one or two servers that have moved. Raft must list each at its new address, or the cluster cannot grow.

use serde_json::json;
use test_support::{Cluster, Product, Release, in_parallel, unused_host, wait_until};

use crate::common::offers::for_chain;
use crate::common::offers::offered;
use crate::common::{check_in, run_in, stdout};

/// Forms a cluster of `s1` alone. `s2` has not run yet.
fn only_server(release: Release) -> Option<Cluster> {
    let mut cluster = Cluster::of(release, 2, 0)?;
    cluster["s1"].configure_server(&json!({ "bootstrap_expect": 1 }));
    cluster["s2"].configure_server(&json!({ "bootstrap_expect": 0 }));
    cluster.start(&["s1"]);
    cluster.connect(&["s1"]);
    Some(cluster)
}

/// Stops `s1`, gives it a new address and `s2` its old one, and returns the flag for that move.
fn move_server(cluster: &mut Cluster) -> String {
    cluster.stop(&["s1"]);
    cluster["s2"].addr = std::mem::replace(&mut cluster["s1"].addr, unused_host().to_string());
    format!("--map {}={}", cluster["s2"].addr, cluster["s1"].addr)
}

/// Does step 7 of the recovery, and adds the second server.
fn verify_and_grow(cluster: &mut Cluster) {
    cluster.start(&["s1"]);
    cluster.assert_serves(&["s1"]);
    let peers = cluster["s1"].run(&["operator", "raft", "list-peers"]);
    let own = cluster["s1"].raft_addr().to_string();
    assert!(peers.lines().any(|row| row.contains(&own) && row.contains("leader")), "{peers}");
    cluster.start(&["s2"]);
    cluster["s2"].wait_join(&cluster["s1"]);
    wait_until("both servers vote", || cluster["s2"].voters().len() == 2);
    cluster.assert_serves(&["s1", "s2"]);
}

#[test]
fn the_only_server_leads_at_its_new_address_and_another_gets_the_old_one() {
    in_parallel(vec![Release::Consul, Release::Nomad], 2, |release| {
        let mut cluster = only_server(release)?;
        let map = move_server(&mut cluster);
        check_in(cluster.root(), &format!("doctor {map} s1"), 1, &["peers.json with"]);
        check_in(cluster.root(), &format!("recover --yes --assume-stopped {map} s1"), 0, &["Done"]);
        check_in(cluster.root(), &format!("doctor {map} s1"), 0, &["just start the agents"]);
        verify_and_grow(&mut cluster);
        Some(())
    });
}

#[test]
fn a_large_value_delays_the_new_address_until_a_snapshot() {
    let Some(mut cluster) = only_server(Release::Consul) else { return };
    let value = "x".repeat(512 * 1024 - 2);
    assert_eq!(cluster["s1"].request("PUT", "/v1/kv/large", &value).unwrap().0, 200);
    let map = move_server(&mut cluster);
    let warning =
        ["just start the agents", "is not safe", "`consul snapshot save -stale FILE` on each"];
    check_in(cluster.root(), &format!("doctor {map} s1"), 0, &warning);

    cluster.start(&["s1"]);
    cluster.assert_serves(&["s1"]);
    cluster["s1"].run(&["snapshot", "save", "../backup"]);
    cluster.stop(&["s1"]);
    let offers = offered(&stdout(&run_in(cluster.root(), "doctor s1")));
    let recover = format!("recover --yes --assume-stopped {}", offers[0].join(" "));
    check_in(cluster.root(), &recover, 0, &["Done"]);
    verify_and_grow(&mut cluster);
    let large = cluster["s2"].request("GET", "/v1/kv/large?stale&raw", "").unwrap();
    assert!(large == (200, value), "s2 lacks the large value");
}

#[test]
fn an_exchange_that_a_peers_file_has_followed_is_not_carried_out_again() {
    const BOTH: [&str; 2] = ["s1", "s2"];
    let Some(mut cluster) = Cluster::running(Product::Consul, 2, 0) else { return };
    cluster.stop(&BOTH);
    let [first, second] = BOTH.map(|name| cluster[name].addr.clone());
    let map = format!("--map {first}={second} --map {second}={first}");
    (cluster["s1"].addr, cluster["s2"].addr) = (second, first);
    cluster.write_peers(&BOTH);
    for name in BOTH {
        cluster.start(&[name]);
        cluster.stop(&[name]);
    }
    let doctor = format!("doctor {map} s1 s2");
    check_in(cluster.root(), &doctor, 2, &["If they have already moved"]);
    check_in(cluster.root(), "recover --yes --assume-stopped --any-order s1 s2", 0, &["Done"]);
    let done = for_chain(&check_in(cluster.root(), &doctor, 2, &[]), true).join(" ");
    // The names also correct the WAN, whose old addresses no other file shows.
    let plan = check_in(cluster.root(), &format!("doctor {done}"), 1, &["in the WAN"]);
    assert!(!plan.contains("local.snapshot") && !plan.contains("peers.json with"), "{plan}");
    check_in(cluster.root(), &format!("recover --yes --assume-stopped {done}"), 0, &["Done"]);
    check_in(cluster.root(), &format!("doctor {done}"), 0, &[]);
    cluster.start(&BOTH);
    cluster.assert_serves(&BOTH);
}

#[test]
fn node_ids_take_back_an_exchange_that_a_recovery_has_carried_out() {
    const BOTH: [&str; 2] = ["s1", "s2"];
    in_parallel(vec![Product::Consul, Product::Nomad], 2, |product| {
        let mut cluster = Cluster::running(product, 2, 0)?;
        let [first, second] = BOTH.map(|name| cluster[name].addr.clone());
        let exchange = format!("--map {first}={second} --map {second}={first}");
        let recover = |map: &str| format!("recover --yes --assume-stopped --any-order {map} s1 s2");
        let serve_at = |cluster: &mut Cluster, hosts: [&String; 2]| {
            for (name, host) in BOTH.into_iter().zip(hosts) {
                cluster[name].addr.clone_from(host);
            }
            for name in BOTH {
                cluster.start(&[name]);
            }
            cluster.assert_serves(&BOTH);
            cluster.stop(&BOTH);
        };
        cluster.stop(&BOTH);
        // The same map leads back after the first exchange.
        for hosts in [[&second, &first], [&first, &second]] {
            let refusal = check_in(cluster.root(), &recover(&exchange), 2, &[]);
            let by_id = for_chain(&refusal, false).join(" ");
            check_in(
                cluster.root(),
                &format!("recover --yes --assume-stopped {by_id}"),
                0,
                &["Done"],
            );
            serve_at(&mut cluster, hosts);
        }
        Some(())
    });
}
