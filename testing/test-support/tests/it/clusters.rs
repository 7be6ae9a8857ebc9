//! Real clusters, which serve only with a quorum and with their data.

use std::fs;

use test_support::{Cluster, Pool, Product, wait_until};

const ALL: [&str; 3] = ["s1", "s2", "s3"];

#[test]
fn consul_serves_only_with_a_quorum_and_its_data() {
    check(Product::Consul, 1);
}

#[test]
fn nomad_serves_only_with_a_quorum_and_its_data() {
    check(Product::Nomad, 0);
}

#[test]
fn a_current_nomad_serves_with_tls_and_acls() {
    let Some(mut cluster) = Cluster::current_nomad(3) else { return };
    cluster.secure();
    cluster.form();
    cluster.assert_serves(&ALL);
    for agent in &cluster.agents {
        let itself = agent.ask("GET", "/v1/agent/self").expect("the agent answers");
        assert_eq!(itself["config"]["Version"]["Version"], "1.11.3");
        assert_eq!(itself["config"]["TLSConfig"]["EnableRPC"], true);
    }
    cluster["s1"].token = None;
    assert!(!cluster["s1"].put("key", "without a token"));
}

fn check(product: Product, clients: usize) {
    let Some(mut cluster) = Cluster::running(product, 3, clients) else { return };
    assert_eq!(cluster[cluster.leader(&ALL)].raft().0, "Leader");
    cluster["s3"].leave();
    let left = ("s3".to_owned(), "left");
    wait_until("s3 has left", || cluster["s1"].members(Pool::Lan).contains(&left));
    cluster.assert_serves(&["s1", "s2"]);

    cluster.kill(&["s2"]);
    assert_eq!(cluster.serves(&["s1"]), Err("a write through s1 fails".to_owned()));

    cluster.stop(&["s1"]);
    fs::remove_file(cluster["s1"].snapshot(Pool::Lan)).expect("the agent has a snapshot");
    cluster.write_peers(&["s1"]);
    cluster.start(&["s1"]);
    cluster.assert_serves(&["s1"]);
    assert_eq!(cluster["s1"].voters(), [cluster["s1"].raft_addr().to_string()]);

    assert!(cluster["s1"].put("old/2", "other"));
    assert_eq!(cluster.serves(&["s1"]), Err("the copy of s1 lacks old/2".to_owned()));
}
