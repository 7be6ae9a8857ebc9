//! Every edit names the lost peers whose lines it drops, with a command that restores them afterwards.

use std::fmt::Write as _;
use std::fs;

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::common::check_in;

/// The file of `me`, which has lost s1, and s2 for good, and still knows s3.
const LOG: &str = "alive: me 10.0.0.9:8301\nalive: s1 10.0.0.1:8301\nalive: s2 10.0.0.2:8301\n\
    alive: s3 10.0.0.3:8301\nnot-alive: s2\nnot-alive: s2\nnot-alive: s1\nclock: 9\n";
const BOTH: [&str; 2] = ["s1 10.0.0.1:8301", "s2 10.0.0.2:8301"];

fn directory_with(log: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("a file"), log).unwrap();
    fs::write(directory.path().join("members"), "s3 10.9.0.3:8301 alive\ns1 10.9.0.1:8301 alive\n")
        .unwrap();
    fs::write(directory.path().join("names"), "me\ns1\n").unwrap();
    directory
}

/// Checks the peers that an edit drops, and that its offered commands restore exactly those of `restored`.
#[track_caller]
fn check(log: &str, edit: &str, dropped: &[&str], restored: &[&str]) {
    let directory = directory_with(log);
    let (command, rest) = edit.split_once(' ').unwrap_or((edit, ""));
    let run = |flags: &str, code| {
        check_in(&directory, &format!("{command} 'a file' {rest} {flags}"), code, &[])
    };
    let plan: Value = serde_json::from_str(&run("--json", 1)).unwrap();
    let peers = dropped.iter().map(|peer| peer.split_once(' ').unwrap());
    let peers: Vec<_> = peers.map(|(name, addr)| json!({ "name": name, "addr": addr })).collect();
    assert_eq!(plan.get("dropped_peers").unwrap_or(&json!([])), &json!(peers), "{edit}");

    let (shown, done) = (run("", 1), run("--yes --assume-stopped", 0));
    for peer in dropped {
        let note = format!("drops the lost peer {}", peer.replace(' ', " at "));
        assert!(shown.contains(&note) && done.contains(&note), "{shown}{done}");
    }
    assert!(!done.contains("use --with-removed"), "{done}");
    let offers = done.split('`').filter_map(|it| it.strip_prefix("serfsnap revive "));
    let offers: Vec<_> = offers.collect();
    assert_eq!(offers.len(), restored.len(), "{done}");
    for offer in offers {
        check_in(&directory, &format!("revive {offer} --assume-stopped"), 0, &["1 node changed"]);
    }
    let file = fs::read_to_string(directory.path().join("a file")).unwrap();
    for peer in restored {
        assert!(file.contains(&format!("\nalive: {peer}\n")), "{done}{file}");
    }
}

#[test]
fn each_edit_offers_the_peers_that_it_drops() {
    for edit in ["compact", "prune --name s3", "set-clock --clock 1", "revive s4=10.0.0.4:8301"] {
        check(LOG, edit, &BOTH, &BOTH);
    }
    for damaged in [format!("{LOG}clock: 1"), format!("{LOG}nonsense\n"), LOG.replace('\n', "\r\n")]
    {
        check(&damaged, "repair", &BOTH, &BOTH);
    }
}

#[test]
fn revive_offers_the_peers_that_it_leaves_out() {
    check(LOG, "revive s1", &BOTH[1..], &BOTH[1..]);
    check(LOG, "revive --with-removed", &BOTH[..1], &BOTH[..1]);
    check(LOG, "revive --since-line 7 s1", &BOTH[1..], &BOTH[1..]);
    check(LOG, "revive s1 s2", &[], &[]);
}

#[test]
fn readdress_offers_a_peer_at_its_new_address() {
    let moved = ["s1 10.9.0.1:8301", "s2 10.9.0.2:8301"];
    check(LOG, "readdress --map 10.0.0.0/24=10.9.0.0/24", &moved, &moved);
    let listed = [moved[0], BOTH[1]];
    check(LOG, "readdress --members members", &listed, &listed);
}

#[test]
fn prune_offers_no_peer_that_its_flags_select() {
    check(LOG, "prune --cidr 10.0.0.2/31", &BOTH, &BOTH[..1]);
    check(LOG, "prune --keep-cidr 10.0.0.8/29", &BOTH, &[]);
    check(LOG, "prune --keep-names names", &BOTH, &BOTH[..1]);
    check(&format!("{LOG}#@failed: s4 10.0.0.4:8301 5\n"), "prune --drop-failed", &BOTH, &BOTH);
}

#[test]
fn a_node_that_revive_needs_no_older_line_for_or_refuses_is_no_lost_peer() {
    let start = "alive: me 10.0.0.9:8301\nalive: s1 10.0.0.1:8301\n";
    for rest in [
        "not-alive: s1\nalive: s1 10.0.0.1:8301\n",
        "not-alive: s1\n#@failed: s1 10.0.0.1:8301 5\n",
        "not-alive: s1\nalive: successor 10.0.0.1:8301\n",
    ] {
        check(&[start, rest].concat(), "compact", &[], &[]);
    }
    let recovered = directory_with(&start.replace("alive: s1", "not-alive: me\nalive: s1"));
    let printed = check_in(&recovered, "compact 'me=a file'", 1, &[]);
    assert!(!printed.contains("lost peer"), "{printed}");
}

#[test]
fn an_edit_that_writes_nothing_drops_nothing() {
    let directory = directory_with(LOG);
    let printed = check_in(&directory, "repair --yes --json 'a file'", 0, &[]);
    assert!(!printed.contains("s1"), "{printed}");
}

#[test]
fn the_latest_of_many_lost_peers_have_a_note_and_all_are_in_the_json() {
    let mut log = "alive: me 10.0.1.1:8301\n".to_owned();
    for n in 1..=50 {
        writeln!(log, "alive: n{n} 10.0.0.{n}:8301\nnot-alive: n{n}").unwrap();
    }
    let directory = directory_with(&log);
    check_in(&directory, "compact 'a file'", 1, &["peer n50 ", "peer n31 ", "30 more lost peers"]);
    let plan = check_in(&directory, "compact --json 'a file'", 1, &[]);
    let plan: Value = serde_json::from_str(&plan).unwrap();
    assert_eq!(plan["dropped_peers"].as_array().unwrap().len(), 50);
}
