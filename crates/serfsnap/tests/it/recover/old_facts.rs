//! Facts that the operator still has: those from before a recovery, and those of an older edition.

use std::fs;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;
use test_support::write_file;

use crate::common::{check_in, copy_directory, corpus};

const MOVE: &str = "--map 10.0.1.0/24=10.0.2.0/24";
const RECOVER: &str = "recover --yes --assume-stopped";
const FACTS: &str = "s1.json s2.json s3.json";
const OLD: &str = "from before `recover`";

#[test]
fn doctor_makes_no_plan_from_them() {
    let (root, plan) = recovered_on_first(MOVE);
    let root = root.path();
    for command in ["doctor", "report -o -"] {
        check_in(root, &format!("{command} {MOVE} {FACTS}"), 2, &[OLD, &plan, "start the servers"]);
    }
    collect(root, "s1");
    for arguments in [format!("{MOVE} {FACTS}"), FACTS.into(), "all/s1 s2.json s3.json".into()] {
        let pieces = ["Cannot judge", "the facts in s2.json, s3.json", &plan];
        let text = check_in(root, &format!("doctor {arguments}"), 2, &pieces);
        assert!(!text.contains("Steps") && !text.contains("Found so far"), "{text}");
        check_in(root, &format!("report -o - {arguments}"), 0, &pieces);
    }
    check_in(root, &format!("{RECOVER} {MOVE} all"), 0, &["Done: 4 steps"]);
    for server in ["s1", "s2", "s3"] {
        collect(root, server);
    }
    check_in(root, &format!("doctor {FACTS}"), 0, &["will serve: just start"]);
}

#[test]
fn a_server_without_steps_knows_them_too() {
    let map = "--map 10.0.1.11=10.0.2.11";
    let (root, plan) = recovered_on_first(map);
    check_in(&root, &format!("doctor {map} {FACTS}"), 2, &["s2.json, s3.json", OLD, &plan]);
}

#[test]
fn recover_takes_them_and_warns_if_the_plan_is_another() {
    let (root, plan) = recovered_on_first(MOVE);
    let again =
        check_in(&root, &format!("{RECOVER} {MOVE} {FACTS}"), 0, &["an earlier run", &plan]);
    assert!(!again.contains(OLD), "{again}");
    let corrected = format!("{RECOVER} --map 10.0.1.0/24=10.0.3.0/24 {FACTS}");
    check_in(&root, &corrected, 0, &["Done: 2 steps", OLD, &plan]);
}

#[test]
fn one_file_of_an_older_edition_stops_every_command() {
    let root = tempfile::tempdir().unwrap();
    copy_directory(&corpus("nomad-servers"), &root.path().join("all"));
    // The first is of this machine, and the second of another one.
    for older in ["s1", "s2"] {
        for server in ["s1", "s2", "s3"] {
            collect(root.path(), server);
        }
        let path = root.path().join(format!("{older}.json"));
        let mut facts: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
        facts["details"]["edition"] = 1.into();
        write_file(path, facts.to_string());
        let cause = format!("the facts in {older}.json are from an older version");
        let pieces = ["Cannot judge", "s1.global", "s3.global", &cause, "serfsnap facts"];
        for (command, code) in [("doctor", 2), (RECOVER, 2), ("report -o -", 0)] {
            // The second map matches nothing, which is not the cause.
            for arguments in [MOVE, "--map 10.9.0.1=10.9.0.2", "all/s1"] {
                check_in(&root, &format!("{command} {arguments} {FACTS}"), code, &pieces);
            }
        }
    }
    assert!(!root.path().join("all/s1/serfsnap-recover").exists());
}

/// Recovers s1 with the facts of three machines, and returns the words that name the plan.
fn recovered_on_first(map: &str) -> (TempDir, String) {
    let root = tempfile::tempdir().unwrap();
    copy_directory(&corpus("nomad-servers"), &root.path().join("all"));
    for server in ["s1", "s2", "s3"] {
        collect(root.path(), server);
    }
    let done = check_in(&root, &format!("{RECOVER} {map} {FACTS}"), 0, &[]);
    let plan = done[done.find("(plan ").unwrap()..].lines().next().unwrap().to_owned();
    (root, plan)
}

/// Writes the facts of a server. Only s1 is on this machine.
fn collect(root: &Path, server: &str) {
    let facts = check_in(root, &format!("facts all/{server}"), 0, &[]);
    let host = if server == "s1" { r#""host":""# } else { r#""host":"other-"# };
    write_file(root.join(format!("{server}.json")), facts.replacen(r#""host":""#, host, 1));
}
