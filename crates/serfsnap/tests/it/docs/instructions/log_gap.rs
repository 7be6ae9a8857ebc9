//! Follows docs/MERGED.md from step 8 on, for servers that exit with `log not found`.

use std::fs;

use serde_json::json;
use test_support::manual::block;
use test_support::{Agent, Cluster, Release, in_parallel, wait_until};

use super::{MERGED, text_after, type_merged};
use crate::common::copy_directory;

const SERVERS: [&str; 3] = ["s1", "s2", "s3"];
/// The number of writes that makes a log longer than that of the leading cluster.
const WRITES: usize = 80;

#[test]
fn servers_with_a_gap_in_their_logs_get_their_data_back() {
    let way_on = text_after(MERGED, "exits with `log not found`");
    let set_aside = way_on.split('`').find(|code| code.starts_with("mv ")).unwrap();
    in_parallel([Release::Consul, Release::Nomad, Release::CurrentNomad], 1, |release| {
        let mut cluster = with_gap(release)?;
        for server in &cluster.agents {
            type_merged(server, &block("merged-copy"));
        }
        cluster.write_peers(&SERVERS);
        cluster.stop(&SERVERS);
        for server in &mut cluster.agents {
            server.spawn();
            assert!(!server.becomes_ready(), "the server starts");
            assert!(fs::read_to_string(server.log()).unwrap().contains("log not found"));
        }

        let step_9 = block("merged-pack") + &block("merged-list").replace("KEY", "own/0");
        for server in &cluster.agents {
            assert_eq!(type_merged(server, &step_9).lines().count(), 1);
            type_merged(server, set_aside);
        }
        cluster.agents.iter_mut().for_each(Agent::start);
        let first = &cluster["s1"];
        wait_until("the new leader takes a write", || first.put("probe", "new"));
        assert_eq!(first.own_keys("own/"), Some(Vec::new()));
        let listed = type_merged(first, &step_9);
        let (archive, _) = listed.split_once(' ').unwrap();
        type_merged(first, &format!("consul snapshot restore {archive}"));
        assert_has_own_data(&cluster);
        cluster.kill(&SERVERS);
        cluster.agents.iter_mut().for_each(Agent::start);
        assert_has_own_data(&cluster);
        Some(())
    });
}

/// Returns running servers whose newest Raft snapshot is from another cluster, and ends before their logs begin.
///
/// In a merge, the foreign leader sends that snapshot. Here it is copied, because either cluster can win a merge.
fn with_gap(release: Release) -> Option<Cluster> {
    let mut cluster = Cluster::of(release, SERVERS.len(), 0)?;
    for server in &mut cluster.agents {
        server.configure_server(&json!({ "raft_trailing_logs": 1 }));
    }
    cluster.form();
    for key in (0..WRITES).map(|number| format!("own/{number}")) {
        wait_until("a leader takes a write", || cluster["s1"].put(&key, "own"));
    }
    assert_has_own_data(&cluster);
    let save = "consul snapshot save -stale unused.snap";
    cluster.agents.iter().for_each(|server| _ = type_merged(server, save));

    let term = cluster.agents.iter().map(|server| server.raft().1).max().unwrap();
    let mut leading = Cluster::of(release, 1, 0)?;
    leading.form();
    while leading["s1"].raft().1 <= term {
        leading.stop(&["s1"]);
        leading.start(&["s1"]);
        leading.assert_serves(&["s1"]);
    }
    type_merged(&leading["s1"], save);
    for server in &cluster.agents {
        copy_directory(&leading["s1"].raft_dir().join("snapshots"), &server.raft_dir());
    }
    Some(cluster)
}

#[track_caller]
fn assert_has_own_data(cluster: &Cluster) {
    cluster.assert_serves(&SERVERS);
    for server in &cluster.agents {
        assert_eq!(server.own_keys("own/").unwrap().len(), WRITES);
    }
}
