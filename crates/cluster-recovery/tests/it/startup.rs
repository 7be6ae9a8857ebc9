//! What an agent loads at its start, compared with real servers.

use std::fs;

use cluster_recovery::read::{self, Settings};
use cluster_recovery::{Facts, KeysInRaft};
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

#[test]
fn a_configuration_is_refused_if_the_agent_refuses_it() {
    let files = [
        ("a.json", r#"{"datacenter": "a"}"#),
        ("a.json", ""),
        ("a.json", r#"{"datacenter": "a",}"#),
        ("a.json", r#"{"telemetry": {"prefix_filter": ["+a",]}}"#),
        ("a.json", r#"{"datacenter": "a" "log_level": "INFO"}"#),
        ("a.json", "{\"datacenter\": \"a\" // b\n}"),
        ("a.json", r#"datacenter = "a""#),
        ("a.json", "\u{FEFF}{\"datacenter\": \"a\"}"),
        ("a.hcl", "\u{FEFF}datacenter = \"a\""),
        ("a.hcl", r#"{"datacenter": "a",}"#),
        ("a.hcl", "datacenter = \"a\" // b"),
    ];
    for cluster in lone_servers() {
        let agent = &cluster["s1"];
        let own = agent
            .product
            .choose(cluster_recovery::Product::Consul, cluster_recovery::Product::Nomad);
        fs::create_dir_all(&agent.dir).unwrap();
        fs::write(agent.dir.join("agent.json"), agent.configuration().to_string()).unwrap();
        for (name, text) in files {
            fs::write(agent.dir.join(name), text).unwrap();
            let command = ["config", "validate", "agent.json", name];
            let output = agent.run(&command[agent.product.choose(1, 0)..]);
            let refused =
                Settings::read(&[agent.dir.join(name)]).unwrap().config(own).details.refused;
            assert_eq!(
                output.contains("Configuration is valid!"),
                refused.is_none(),
                "{text}: {output}"
            );
        }
    }
}

#[test]
fn old_nomad_has_its_keys_in_files() {
    let Some(mut cluster) = Cluster::running(Product::Nomad, 1, 0) else { return };
    cluster.stop(&["s1"]);
    let healthy = facts(&cluster["s1"]);
    let [name] = &healthy.keystore[..] else { panic!("{healthy:?}") };
    let path = cluster["s1"].dir.join("server/keystore").join(name);

    // The file is still JSON with the right fields.
    let mut file: serde_json::Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    file["KEK"] = json!(format!("{}=", "A".repeat(43)));
    fs::write(&path, file.to_string()).unwrap();
    assert_eq!(facts(&cluster["s1"]).details.keystore.damaged, healthy.keystore);
    cluster["s1"].spawn();
    assert!(!cluster["s1"].becomes_ready());

    fs::remove_file(path).unwrap();
    check_keys_in_raft(&mut cluster, KeysInRaft::Variables);
}

#[test]
fn current_nomad_has_its_keys_in_raft() {
    let Some(mut cluster) = Cluster::current_nomad(1) else { return };
    cluster.form();
    cluster.stop(&["s1"]);
    check_keys_in_raft(&mut cluster, KeysInRaft::Keys);
}

/// Checks what the log of a stopped server shows, and then what a snapshot alone shows.
fn check_keys_in_raft(cluster: &mut Cluster, expect: KeysInRaft) {
    assert_eq!(facts(&cluster["s1"]).details.keystore.in_raft, expect);
    // A server that applies a `peers.json` writes a snapshot.
    cluster.write_peers(&["s1"]);
    cluster.start(&["s1"]);
    cluster.kill(&["s1"]);
    fs::remove_file(cluster["s1"].raft_dir().join("raft.db")).unwrap();
    assert_eq!(facts(&cluster["s1"]).details.keystore.in_raft, expect);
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
