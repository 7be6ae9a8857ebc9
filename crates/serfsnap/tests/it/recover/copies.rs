//! A backup is recovered while its original runs, in a network that keeps nothing apart.

use serde_json::json;
use test_support::{Agent, Cluster, Pool, Product, assert_serves, command, in_parallel};

use crate::common::check_in;

const SERVERS: [&str; 3] = ["s1", "s2", "s3"];

#[test]
fn the_copy_of_a_server_does_not_contact_those_that_are_named_as_lost() {
    in_parallel(vec![Product::Consul, Product::Nomad], 2, |product| {
        let mut cluster = Cluster::running(product, SERVERS.len(), 0)?;
        cluster.stop(&["s1"]);
        let mut copy = Agent::new(product, "s1", cluster.root().join("copy"), Some(3));
        let mut cp = command("cp");
        assert!(
            cp.arg("-a")
                .arg(cluster["s1"].dir.join("."))
                .arg(&copy.dir)
                .status()
                .unwrap()
                .success()
        );
        cluster.start(&["s1"]);
        cluster.assert_serves(&SERVERS);

        let flags = format!("--map {}={} --lost s2,s3 copy", cluster["s1"].addr, copy.addr);
        let said = ["none in these files", "a copy of a cluster that still runs"];
        check_in(cluster.root(), &format!("recover --yes --assume-stopped {flags}"), 0, &said);
        copy.configure_server(
            &product.choose(json!({ "performance": { "raft_multiplier": 1 } }), json!({})),
        );
        copy.start();
        // An agent dials the nodes of its snapshots long before its election.
        assert_serves(&[&copy]);
        assert!(copy.put("drill", "copy"));
        for pool in product.choose(&[Pool::Lan, Pool::Wan][..], &[Pool::Lan]) {
            assert_eq!(copy.members(*pool).len(), 1, "{:?}", copy.members(*pool));
        }
        cluster.assert_serves(&SERVERS);
        for server in &cluster.agents {
            assert_eq!(server.own_keys("drill"), Some(Vec::new()));
        }
        Some(())
    });
}
