//! No command advises a contact that can do harm without saying so.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::{Agent, Cluster, Pool, Product, command, in_parallel, wait_until, write_file};

use crate::common::{check_in, run_in, stderr, stdout};

const CONDITION: &str = "can lose data, so first check";

fn said(root: &Path, line: &str) -> String {
    let output = run_in(root, line);
    assert!(matches!(output.status.code(), Some(0 | 1)), "{line}: {}", stderr(&output));
    stdout(&output) + &stderr(&output)
}

/// Writes the snapshots of s1, s2 and so on. In a log, `+2` is the join of s2, and `-2` its removal.
fn agents(file: &str, port: u16, logs: &[&str]) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    for (number, log) in (1..).zip(logs) {
        let lines = log.split_whitespace().map(|line| match line.split_at(1) {
            ("+", node) => format!("alive: s{node} 10.0.0.{node}:{port}\n"),
            ("-", node) => format!("not-alive: s{node}\n"),
            _ => format!("{line}\n"),
        });
        write_file(root.path().join(format!("s{number}/{file}")), lines.collect::<String>());
    }
    root
}

#[track_caller]
fn assert_no_advice(root: &Path, agents: &str, obstacle: &str, instead: &str) {
    let (text, page) =
        (said(root, &format!("fleet {agents}")), said(root, &format!("report -o - {agents}")));
    for advice in ["consul join", "server join", "serf join", "revive", "retry_join", "Start order"]
    {
        assert!(!text.contains(advice) && !page.contains(advice), "{advice}: {text}");
    }
    assert!(text.contains(instead), "{text}");
    let fleet: Value =
        serde_json::from_str(&said(root, &format!("fleet --json {agents}"))).unwrap();
    assert_eq!(
        json!([fleet["obstacle"], fleet["hints"], fleet["joins"]]),
        json!([obstacle, [], []])
    );
}

#[test]
fn every_advice_that_may_connect_servers_has_the_condition() {
    for (file, port, product) in [
        ("serf/local.snapshot", 8301, Some("consul")),
        ("copy", 8301, Some("consul")),
        ("server/serf/snapshot", 4648, Some("nomad")),
        ("serf/remote.snapshot", 8302, None),
        ("snapshot", 7946, None),
    ] {
        let root = agents(file, port, &["+1 +2 -2", "+2", "+3 +1 leave", "+4 +1"]);
        for line in [
            "fleet s1 s2",
            "fleet s1 s4",
            "fleet --json s1 s2",
            "report -o - s1 s2",
            "report -o - s3/FILE",
            "check s3/FILE",
            "inspect s3/FILE",
            "revive s1/FILE",
            "revive --json s1/FILE",
            "revive s3/FILE",
            "readdress --map 10.0.0.1=10.0.0.9 s4/FILE",
            "export --to retry-join s4/FILE",
        ] {
            let text = said(root.path(), &line.replace("FILE", file));
            assert_eq!(text.contains(CONDITION), product.is_some(), "{line}: {text}");
            assert!(
                product.is_none_or(|it| text.contains(&format!("{it} operator raft list-peers")))
            );
        }
        let text = said(root.path(), "fleet s1 s2");
        assert_eq!(text.matches(CONDITION).count(), usize::from(product.is_some()), "{text}");
        assert_eq!(text.contains("if they are stopped, ask `serfsnap doctor`"), product.is_some());
        for line in ["check", "prune --name s1", "compact"] {
            assert!(!said(root.path(), &format!("{line} s4/{file}")).contains(CONDITION), "{line}");
        }
    }
}

#[test]
fn the_pools_of_consul_share_one_caution() {
    let root = agents("serf/local.snapshot", 8301, &["+1", "+2"]);
    for number in 1..=2 {
        let log = format!("alive: s{number}.dc1 10.0.0.{number}:8302\n");
        write_file(root.path().join(format!("s{number}/serf/remote.snapshot")), log);
    }
    let text = check_in(&root, "fleet s1 s2", 1, &["consul join 10", "consul join -wan 10"]);
    assert_eq!(text.matches(CONDITION).count(), 1, "{text}");
}

#[test]
fn islands_of_clients_get_the_plain_advice() {
    let root = agents("serf/local.snapshot", 8301, &["+1 +7", "+2 +7", "+3 +1 -1", "+4 +9", "+5"]);
    for number in 1..=5 {
        write_file(root.path().join(format!("s{number}/node-id")), "");
    }
    for server in ["s1", "s5"] {
        fs::create_dir(root.path().join(server).join("raft")).unwrap();
    }
    let has_condition = |line, advice| check_in(&root, line, 1, &[advice]).contains(CONDITION);
    assert!(!has_condition("fleet s1 s2 s3", "consul join"));
    assert!(!has_condition("revive s3/serf/local.snapshot s1", "revived"));
    assert!(has_condition("fleet s1 s2 s5", "consul join"));
    // s9 may be a server.
    assert!(has_condition("fleet s1 s4", "consul join"));
}

#[test]
fn raft_data_that_cannot_be_read_is_named_and_leaves_the_condition() {
    let root = agents("serf/local.snapshot", 8301, &["+1", "+2"]);
    for server in ["s1", "s2"] {
        fs::create_dir(root.path().join(server).join("raft")).unwrap();
    }
    // Not even root can read a link to itself.
    std::os::unix::fs::symlink("raft.db", root.path().join("s2/raft/raft.db")).unwrap();
    let line = "fleet s1/serf/local.snapshot s2/serf/local.snapshot";
    check_in(&root, line, 1, &["not all Raft data was compared", "raft.db", CONDITION]);
}

#[test]
fn clones_with_one_name_are_renamed_and_not_joined() {
    let root = tempfile::tempdir().unwrap();
    for number in 1..=3 {
        let log = format!("alive: gateway 10.0.0.1:7946\nalive: gateway 10.0.0.{number}:7946\n");
        write_file(root.path().join(format!("n{number}/snapshot")), log);
    }
    assert_no_advice(root.path(), "n1 n2 n3", "same-name", "Rename them first");
}

#[test]
fn a_cloned_server_is_left_to_doctor() {
    let root = tempfile::tempdir().unwrap();
    let image = "alive: image 10.0.0.9:8301\nalive: old 10.0.0.8:8301\nclock: 5\nevent-clock: 3\n";
    for number in 1..=2 {
        let log = format!("{image}alive: s{number} 10.0.0.{number}:8301\n");
        write_file(root.path().join(format!("s{number}/serf/local.snapshot")), log);
    }
    check_in(&root, "fleet s1 s2", 1, &["are clones", "node-id"]);
    fs::create_dir(root.path().join("s2/raft")).unwrap();
    assert!(!check_in(&root, "fleet s1 s2", 1, &["copied Raft data"]).contains("node-id"));
}

#[test]
fn the_sides_of_a_fork_are_not_joined() {
    const SERVERS: [&str; 2] = ["s1", "s2"];
    in_parallel(vec![Product::Consul, Product::Nomad], 2, |product| {
        let mut cluster = Cluster::running(product, SERVERS.len(), 0)?;
        cluster.stop(&SERVERS);
        check_in(cluster.root(), "fleet s1 s2", 0, &["Gossip is connected ("]);
        let old = SERVERS.map(|name| fs::read(cluster[name].snapshot(Pool::Lan)).unwrap());
        for name in SERVERS {
            cluster[name].remove_snapshots();
            cluster.write_peers(&[name]);
        }
        cluster.start(&SERVERS);
        for name in SERVERS {
            wait_until("each side takes a write", || cluster[name].put(name, "own"));
        }
        let leaders = SERVERS.map(|name| cluster[name].run(&["operator", "raft", "list-peers"]));
        for (name, list) in SERVERS.iter().zip(leaders) {
            assert!(list.lines().any(|it| it.starts_with(name) && it.contains("leader")), "{list}");
        }
        cluster.stop(&SERVERS);
        check_in(cluster.root(), "doctor s1 s2", 2, &["do not start or join the sides"]);
        assert_no_advice(cluster.root(), "s1 s2", "separate-raft", "`serfsnap doctor s1 s2`");
        let mut tar = command("tar");
        tar.args(["-Sczf", "both.tgz", "s1", "s2"]).current_dir(cluster.root());
        assert!(tar.status().unwrap().success());
        assert_no_advice(
            cluster.root(),
            "both.tgz",
            "separate-raft",
            "serfsnap doctor both.tgz/s1",
        );
        // With these files, a start is a join.
        for (name, bytes) in SERVERS.into_iter().zip(old) {
            fs::write(cluster[name].snapshot(Pool::Lan), bytes).unwrap();
        }
        assert_no_advice(cluster.root(), "s1 s2", "separate-raft", "start none");
        Some(())
    });
}

#[test]
fn separate_clusters_are_joined_only_if_they_are_different_datacenters() {
    const SERVERS: [&str; 3] = ["s1", "s2", "s3"];
    in_parallel(vec![Product::Consul, Product::Nomad], 2, |product| {
        let mut cluster = Cluster::new(product, SERVERS.len(), 0)?;
        for (agent, site) in cluster.agents.iter_mut().zip(["east", "west", "east"]) {
            agent.configure(&json!({ product.choose("datacenter", "region"): site }));
            agent.configure_server(&json!({ "bootstrap_expect": 1 }));
        }
        cluster.start(&SERVERS);
        wait_until("each has a leader", || cluster.agents.iter().all(|it| it.leader().is_some()));
        cluster.stop(&SERVERS);
        assert_no_advice(cluster.root(), "s1 s3", "separate-raft", "two clusters");

        let text = said(cluster.root(), "fleet s1 s2");
        let lan =
            cluster["s1"].snapshot(Pool::Lan).strip_prefix(&cluster["s1"].dir).unwrap().to_owned();
        let of_files = said(cluster.root(), &format!("fleet s1/{0} s2/{0}", lan.display()));
        for text in [&text, &of_files] {
            let commands = text.split('`').filter_map(|it| it.strip_prefix("serfsnap doctor "));
            assert_eq!(commands.collect::<Vec<_>>(), ["s1", "s2"], "{text}");
        }
        for name in ["s1", "s2"] {
            check_in(cluster.root(), &format!("doctor {name}"), 0, &["will serve"]);
        }
        let hint = text.lines().find(|line| line.contains("s2.west does not know")).expect(&text);
        let last_word = |text: &str| text.rsplit(' ').next().unwrap().to_owned();
        let (address, setting) = (last_word(hint.split('`').nth(1).unwrap()), last_word(hint));
        cluster["s2"].configure_server(&json!({ setting: [address] }));
        cluster.start(&["s1"]);
        cluster.start(&["s2"]);
        let sites = |agent: &Agent| {
            agent.ask("GET", product.choose("/v1/catalog/datacenters", "/v1/regions"))
        };
        wait_until("the sites are federated", || {
            sites(&cluster["s1"]) == Some(json!(["east", "west"]))
        });
        Some(())
    });
}
