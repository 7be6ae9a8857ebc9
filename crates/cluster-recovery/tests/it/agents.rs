//! Compares the readers with real servers.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::UNIX_EPOCH;

use cluster_recovery::{Log, Raft, RaftDetails, empty_log, read};
use serde_json::json;
use test_support::{Agent, Cluster, Product, wait_until};

use crate::damage::logs_after_damage;
use crate::settings::{SPELLINGS, in_utf16};

const ALL: [&str; 3] = ["s1", "s2", "s3"];

#[test]
fn the_log_is_what_consul_reports() {
    check_log(Product::Consul);
}

#[test]
fn the_log_is_what_nomad_reports() {
    check_log(Product::Nomad);
}

#[test]
fn both_agents_accept_the_spellings() {
    for product in [Product::Consul, Product::Nomad].into_iter().filter(|p| p.can_run()) {
        let dir = tempfile::tempdir().unwrap();
        let agent = Agent::new(product, "s1", dir.path().to_owned(), Some(1));
        fs::write(dir.path().join("agent.json"), agent.configuration().to_string()).unwrap();
        for (number, (text, ..)) in SPELLINGS.iter().enumerate() {
            let extension = if text.starts_with('{') { "json" } else { "hcl" };
            fs::write(dir.path().join(format!("{number}.{extension}")), text).unwrap();
        }
        let output = agent.run(product.choose(&["validate", "."], &["config", "validate", "."]));
        assert!(output.contains("Configuration is valid!"), "{output}");
    }
}

#[test]
fn neither_agent_reads_utf16() {
    for product in [Product::Consul, Product::Nomad].into_iter().filter(|p| p.can_run()) {
        let dir = tempfile::tempdir().unwrap();
        let agent = Agent::new(product, "s1", dir.path().to_owned(), Some(1));
        let is_valid = |bytes: &[u8]| {
            fs::write(dir.path().join("agent.json"), bytes).unwrap();
            let output =
                agent.run(product.choose(&["validate", "."], &["config", "validate", "."]));
            output.contains("Configuration is valid!")
        };
        let text = agent.configuration().to_string();
        assert!(is_valid(text.as_bytes()));
        assert!(!in_utf16(&text).any(|bytes| is_valid(&bytes)));
    }
}

#[test]
fn consul_does_without_a_damaged_snapshot_or_log() {
    check_salvage(Cluster::new(Product::Consul, 1, 0));
}

#[test]
fn nomad_does_without_a_damaged_snapshot_or_log() {
    check_salvage(Cluster::new(Product::Nomad, 1, 0));
}

#[test]
fn current_nomad_does_without_a_damaged_snapshot_or_log() {
    check_salvage(Cluster::current_nomad(1));
}

#[test]
fn a_large_value_of_consul_has_chunks() {
    let Some(mut cluster) = Cluster::running(Product::Consul, 1, 0) else { return };
    // With the JSON around it, this is the largest value that Consul accepts.
    let large = "x".repeat((512 << 10) - 22);
    assert!(cluster["s1"].put("half", &large[256 << 10..]));
    cluster.kill(&["s1"]);
    let (before, details) = facts(&cluster["s1"]);
    assert_eq!(details.last_chunk, None);

    cluster.start(&["s1"]);
    wait_until("a large value is written", || cluster["s1"].put("large", &large));
    cluster.assert_serves(&["s1"]);
    cluster.kill(&["s1"]);
    let (after, details) = facts(&cluster["s1"]);
    assert!((before.last.index + 2..after.last.index).contains(&details.last_chunk.unwrap()));
}

#[test]
fn a_server_that_is_killed_while_it_writes_has_an_intact_log() {
    let usual = [Product::Consul, Product::Nomad].map(|product| Cluster::new(product, 1, 0));
    for mut cluster in usual.into_iter().chain([Cluster::current_nomad(1)]).flatten() {
        let trailing = json!({ "raft_trailing_logs": 4 });
        let product = cluster["s1"].product;
        cluster.configure(&product.choose(trailing.clone(), json!({ "server": trailing })));
        cluster.form();
        let server = cluster["s1"].remote();
        thread::scope(|scope| {
            for writer in 1..=4 {
                let server = server.remote();
                let value = "x".repeat(writer * 3000);
                scope
                    .spawn(move || (0..2000).all(|n| server.put(&format!("{writer}/{n}"), &value)));
            }
            wait_until("the log has grown", || server.own_copy("4/10").is_some());
            // The compaction frees many pages, which the next entries use again.
            save_snapshot(&server);
            cluster.kill(&["s1"]);
        });
        assert!(facts(&cluster["s1"]).0.snapshot.is_some());
    }
}

fn check_salvage(cluster: Option<Cluster>) {
    let Some(mut cluster) = cluster else { return };
    let now = || UNIX_EPOCH.elapsed().unwrap().as_secs();
    let (began, product) = (now(), cluster["s1"].product);
    let raft_dir = cluster["s1"].raft_dir();
    cluster.form();
    save_snapshot(&cluster["s1"]);
    cluster.kill(&["s1"]);
    let (log, details) = facts(&cluster["s1"]);
    let snapshot = details.snapshot.unwrap();
    assert_eq!((Some(snapshot.at), &snapshot.servers[..]), (log.snapshot, log.servers()));
    assert_eq!((snapshot.servers_index, details.last_chunk), (1, None));
    let is_of_this_test = |time: u64| (began..=now()).contains(&time);
    assert!(is_of_this_test(snapshot.time.unwrap()));
    // Consul 1.8 stores no times.
    assert_eq!(details.last_time.map(is_of_this_test), product.choose(None, Some(true)));

    let folder = raft_dir.with_file_name(&snapshot.folder);
    fs::write(folder.join("state.bin"), "damaged").unwrap();
    assert!(read::raft(&raft_dir).is_err());
    cluster["s1"].spawn();
    assert!(!cluster["s1"].becomes_ready());
    assert_eq!(facts(&cluster["s1"]).1.damaged_snapshots, [snapshot.folder]);
    fs::remove_dir_all(folder).unwrap();
    cluster.start(&["s1"]);
    cluster.assert_serves(&["s1"]);

    save_snapshot(&cluster["s1"]);
    cluster.kill(&["s1"]);
    let snapshot = facts(&cluster["s1"]).1.snapshot.unwrap().at;
    assert!(snapshot.term > 2, "a server without a term would reach this one, too");
    fs::write(raft_dir.join("raft.db"), empty_log(snapshot.term)).unwrap();
    cluster.start(&["s1"]);
    cluster.assert_serves(&["s1"]);
    cluster.kill(&["s1"]);
    let log = facts(&cluster["s1"]).0;
    assert!(log.terms[0].term > snapshot.term && log.terms[0].index == snapshot.index + 1);
}

/// Makes the leader write a snapshot and remove old entries.
fn save_snapshot(leader: &Agent) {
    leader.run(&["operator", "snapshot", "save", "backup"][leader.product.choose(1, 0)..]);
    fs::remove_file(leader.dir.join("backup")).unwrap();
}

#[track_caller]
fn facts(agent: &Agent) -> (Log, RaftDetails) {
    let facts = read::directory(&agent.dir, None).unwrap();
    let Raft::Log(log) = facts.raft else { panic!("{:?}", facts.raft) };
    (log, facts.details.raft)
}

fn check_log(product: Product) {
    let Some(mut cluster) = Cluster::new(product, 3, 0) else { return };
    let trailing = json!({ "raft_trailing_logs": 4 });
    cluster.configure(&product.choose(trailing.clone(), json!({ "server": trailing })));
    cluster.form();
    cluster.agents.iter().for_each(wait_until_equal);

    let leader = cluster.leader(&ALL);
    save_snapshot(&cluster[leader]);
    wait_until("a large value is written", || cluster[leader].put("large", &"x".repeat(15_000)));
    cluster.agents.iter().for_each(wait_until_equal);
    cluster.kill(&ALL);

    let logs = ALL.map(|name| log(&cluster[name]).unwrap());
    assert!(logs.iter().any(|log| log.snapshot.is_some() && log.terms[0].index > 1));
    let mut ids = ALL.map(|name| cluster[name].node_id());
    ids.sort();
    for (agent, log) in cluster.agents.iter().zip(&logs) {
        assert!(log.configurations[0].servers.iter().map(|server| &server.id).eq(&ids));
        for other in &logs {
            let pairs = log.blocks.iter().flat_map(|a| other.blocks.iter().map(move |b| (a, b)));
            let same: Vec<_> =
                pairs.filter(|(a, b)| (a.first, a.last) == (b.first, b.last)).collect();
            assert!(!same.is_empty() && same.iter().all(|(a, b)| a.sum == b.sum), "{same:?}");
        }
        if product == Product::Nomad {
            let info = agent.run(&["operator", "raft", "info", "."]);
            let range =
                format!("first index: {}\nlast index:  {}\n", log.terms[0].index, log.last.index);
            assert!(info.ends_with(&range), "{info}{range}");
        }
    }
    logs_after_damage(&cluster[leader].raft_dir(), Path::new("raft.db"));

    cluster.write_peers(&[leader]);
    cluster.start(&[leader]);
    wait_until_equal(&cluster[leader]);
    assert_eq!(log(&cluster[leader]).unwrap().configurations[0].servers.len(), 1);
}

/// Waits until the files of a running server say the same as its statistics and its list of voters.
fn wait_until_equal(agent: &Agent) {
    wait_until(&format!("the files of {} match its statistics", agent.url()), || {
        let answer = agent.ask("GET", "/v1/agent/self").unwrap_or_default();
        let stats = &answer.get("Stats").unwrap_or(&answer["stats"])["raft"];
        let Some(log) = log(agent) else { return false };
        let snapshot = log.snapshot.unwrap_or_default();
        let numbers = [
            ("term", log.current_term),
            ("last_log_index", log.last.index),
            ("last_log_term", log.last.term),
            ("last_snapshot_index", snapshot.index),
            ("last_snapshot_term", snapshot.term),
        ];
        let voters = log.configurations[0].servers.iter().filter(|server| server.is_voter);
        let mut voters: Vec<_> = voters.map(|server| server.address.clone()).collect();
        voters.sort();
        numbers.iter().all(|(name, number)| stats[name].as_str() == Some(&number.to_string()))
            && voters == agent.voters()
    });
}

/// Returns the log of a server. While the server writes, reading may fail.
fn log(agent: &Agent) -> Option<Log> {
    read::raft(&agent.raft_dir()).ok()?
}
