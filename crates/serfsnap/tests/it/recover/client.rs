//! A client is repaired while its servers run.

use std::fs;

use test_support::{Cluster, Pool, Product, wait_until};

use crate::common::check_in;

#[test]
fn a_client_without_keys_and_peers_is_repaired_alone() {
    let Some(mut cluster) = Cluster::new(Product::Consul, 1, 1) else { return };
    cluster.encrypt();
    cluster.form();
    cluster.kill(&["c1"]);
    for file in [cluster["c1"].keyring(Pool::Lan), cluster["c1"].snapshot(Pool::Lan)] {
        fs::write(file, "").unwrap();
    }
    check_in(cluster.root(), "doctor s1 c1", 2, &["give only its directory"]);
    check_in(cluster.root(), "doctor c1", 2, &["add --config", "copy the file from an agent"]);
    let recover = "recover --yes --assume-stopped --config c1/etc c1";
    check_in(cluster.root(), recover, 0, &["Done: 1 step", "`consul join SERVER`"]);

    cluster.start(&["c1"]);
    cluster["c1"].run(&["join", &cluster["s1"].addr]);
    wait_until("a write works through the client", || cluster["c1"].put("new", "value"));
}
