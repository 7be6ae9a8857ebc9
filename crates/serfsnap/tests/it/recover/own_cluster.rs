//! A server that has begun a cluster of its own, as one does with an empty directory and `bootstrap_expect = 1`.

use std::fs;

use serde_json::Value;
use test_support::raft_db::{Entry, RaftDb};
use test_support::write_file;

use crate::common::offers::offered;
use crate::common::{check_in, copy_directory, corpus};

const BOTH: [&str; 2] = ["s1", "s2"];

/// The voters of a log's first entry, the term of its other entries, and the index of its last one.
type Log<'a> = (&'a [&'a str], u64, u64);

#[test]
fn the_server_that_has_begun_a_cluster_of_its_own_is_named() {
    let of = |server: &str| format!("so {server} has probably begun a cluster of its own");
    // It was stopped before its first election, or after it.
    for last in [1, 4] {
        check([(&["s1"], 2, last), (&BOTH, 3, 30)], &of("s1.global"));
        check([(&BOTH, 3, 30), (&["s2"], 2, last)], &of("s2.global"));
    }
    check([(&["s1", "s3"], 2, 4), (&BOTH, 3, 30)], &of("one of them"));
}

/// Checks that `doctor` refuses these logs of s1 and s2 with this cause, and offers to keep the side of s2 or of s1.
#[track_caller]
fn check(logs: [Log<'_>; 2], cause: &str) {
    let root = tempfile::tempdir().unwrap();
    for (name, log) in BOTH.into_iter().zip(logs) {
        copy_directory(&corpus("nomad-servers").join(name), root.path());
        write_file(root.path().join(name).join("server/raft/raft.db"), raft_db(log));
    }
    let plan = check_in(root.path(), "doctor --json s1 s2", 2, &[]);
    let plan: Value = serde_json::from_str(&plan).unwrap();
    let refusal = plan["refusal"].as_str().unwrap();
    assert!(refusal.contains(cause) && !refusal.contains("peers.json"), "{refusal}");

    let offers = offered(&check_in(root.path(), "doctor s1 s2", 2, &["Cannot judge"]));
    let mut lost: Vec<_> = offers.iter().map(|offer| offer[0].as_str()).collect();
    lost.sort_unstable();
    assert_eq!(lost, ["--lost=s1.global", "--lost=s2.global"]);
}

fn raft_db((voters, term, last): Log<'_>) -> Vec<u8> {
    let voter = |name: &&str| {
        let id = fs::read_to_string(corpus("nomad-servers").join(name).join("server/node-id"));
        (id.unwrap(), format!("10.0.1.1{}:4647", &name[1..]))
    };
    let voters: Vec<_> = voters.iter().map(voter).collect();
    let voters: Vec<_> = voters.iter().map(|(id, at)| (id.as_str(), at.as_str())).collect();
    let later = (2..=last).map(|index| Entry { index, term, kind: 0, data: Vec::new() });
    let entries = [Entry::configuration(1, 1, &voters)].into_iter().chain(later);
    RaftDb { page_bytes: 4096, is_shuffled: false, term }.file(entries)
}
