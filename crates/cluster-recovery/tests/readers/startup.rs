//! What an agent loads at its start, compared with real servers.

use cluster_recovery::Facts;
use cluster_recovery::read::{self, Settings};
use serde_json::json;
use test_support::{Agent, Cluster, Product, wait_until};

#[test]
fn the_addresses_of_a_configuration_are_those_that_servers_record() {
    for mut cluster in lone_servers() {
        let agent = &cluster["s1"];
        let (ip, product) = (agent.gossip_addr().ip(), agent.product);
        cluster.configure(&product.choose(
            json!({ "advertise_addr_ipv4": "127.0.0.1" }),
            // The port in Raft differs from that on which the server listens.
            json!({ "advertise": { "rpc": "127.0.0.1:5647" } }),
        ));
        cluster.start(&["s1"]);
        wait_until("the server leads", || cluster["s1"].leader().is_some());
        cluster.stop(&["s1"]);
        let facts = facts(&cluster["s1"]);
        let recorded = &facts.log().unwrap().configurations[0].servers[0].address;
        assert_eq!(*recorded, format!("{ip}:{}", product.choose(8300, 5647)));
        assert_eq!(facts.config.as_ref().unwrap().rpc_address.as_ref(), Some(recorded));
    }
}

/// Returns a cluster of one server for Consul and for each version of Nomad.
fn lone_servers() -> impl Iterator<Item = Cluster> {
    let old = [Product::Consul, Product::Nomad].map(|product| Cluster::new(product, 1, 0));
    old.into_iter().chain([Cluster::current_nomad(1)]).flatten()
}

fn facts(agent: &Agent) -> Facts {
    let settings = Settings::read(&[agent.dir.join("etc")]).unwrap();
    read::directory(&agent.dir, Some(&settings)).unwrap()
}
