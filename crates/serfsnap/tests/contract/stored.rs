//! Checks that the facts, the journals and the guard's record that a release has written are still read in full.
//!
//! Facts of an older edition give no plan, and a recovery with such facts is undone, not continued.
//!
//! `corpus/released/README.md` says how they were written.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use cluster_guard::Status;
use cluster_guard::file::{Condition, Reader};
use cluster_recovery::{Details, Facts};
use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::{command, contained, has_programs, paths_in, skip};

use crate::common::{assert_code, corpus, inspect, nodes, serfsnap, stderr};
use crate::session::copy_tree;

const SERVERS: [&str; 3] = ["s1", "s2", "s3"];
const FACTS: [&str; 3] = ["s1.json", "s2.json", "s3.json"];
/// The move of the stored recoveries.
const MAP: &str = "--map=10.0.1.0/24=10.0.2.0/24";
/// The voters after the move, sorted by id.
const VOTERS: [(&str, &str); 3] = [
    ("158300b2-49f5-bcb0-8dd5-601448192885", "10.0.2.12:4647"),
    ("7832b7fc-e545-2983-f541-cfd3a9e9e92e", "10.0.2.11:4647"),
    ("8a5a32cf-eac0-1557-9550-4e0f7aa53833", "10.0.2.13:4647"),
];

/// The release with the facts of `corpus/nomad-servers` in the present edition, and its two recoveries with [`MAP`].
const CURRENT: &str = "aeb5e42";
const CURRENT_RECOVERIES: [&str; 2] = ["aeb5e42/interrupted", "aeb5e42/recovered"];
/// The releases with these facts in an older edition.
const WITH_FACTS: [&str; 4] = ["dc97166", "4342ba1", "71ca5e0", "7c7b54b"];
/// The recoveries of these servers with [`MAP`] that were killed.
const INTERRUPTED: [&str; 3] =
    ["dc97166/interrupted", "71ca5e0/interrupted", "7c7b54b/interrupted"];
/// The recoveries of these servers with [`MAP`] that ran to their end.
const FINISHED: [&str; 3] = ["4342ba1/recovered", "71ca5e0/recovered", "7c7b54b/recovered"];

const RELEASES: [Release; 3] = [
    Release {
        commit: "dc97166",
        guard: GuardRecord {
            ids: [
                "61df33b0-c2ea-561b-59a6-5b70a2efd767",
                "247ff413-2431-43e3-5992-f71bf18a62e6",
                "b91825f9-b36a-fa4a-00b3-b86a5c4d02f0",
            ],
            last_seal_ms: 1_798_297_679_150,
            failed_seen_ms: 1_798_297_634_083,
            life: None,
        },
    },
    Release {
        commit: "4342ba1",
        guard: GuardRecord {
            ids: [
                "acd96037-1d09-693c-2eeb-8a03882dc06e",
                "3b276a35-63ec-c946-6dbf-4fdb69d29a3a",
                "cdef2102-0ff9-ed49-9491-4c65b38d0a39",
            ],
            last_seal_ms: 1_798_404_285_775,
            failed_seen_ms: 1_798_404_235_740,
            life: Some("# life: 1798404235719 0\n"),
        },
    },
    Release {
        commit: CURRENT,
        guard: GuardRecord {
            ids: [
                "8c4e1dfe-15aa-d999-9e79-25440b74c381",
                "7b1f82a4-0c20-1681-cdef-906850fc45cb",
                "1eb204a4-3cb4-0a7c-1fd4-9549a0847397",
            ],
            last_seal_ms: 1_799_575_755_157,
            failed_seen_ms: 1_799_575_715_013,
            life: Some("# life: 1799575714993 0\n"),
        },
    },
];

/// The files of the first release with `--any-order`. The log of its s1 is stale, and its guard's server is ahead.
const ANY_ORDER: &str = "released/8c62fcc";

/// A release with the record of a guard in `corpus/released`.
struct Release {
    commit: &'static str,
    guard: GuardRecord,
}

/// The record of a guard for three servers, of which the third has failed.
struct GuardRecord {
    ids: [&'static str; 3],
    /// A member counts as seen until the guard's last write.
    last_seal_ms: u64,
    /// When the third server was last seen.
    failed_seen_ms: u64,
    /// The line with the times since which the machine has its files and its address.
    life: Option<&'static str>,
}

#[test]
fn released_facts_list_their_servers_and_give_no_plan() {
    for release in released(WITH_FACTS).chain([corpus(ANY_ORDER)]) {
        for flags in [&[][..], &[MAP], &["--any-order"]] {
            let mut doctor = serfsnap();
            doctor.current_dir(release.join("facts")).args(["doctor", "--json"]).args(flags);
            assert_asks_for_new_facts(&doctor.args(FACTS).output().unwrap());
        }
    }
}

#[test]
fn released_facts_have_all_that_their_plan_needed() {
    for release in released(WITH_FACTS).chain(released([CURRENT])) {
        let doctor = |flags: &[&str], code| plan_as_current(&release, flags, code);
        let agent = |number| {
            let (name, address) = (format!("s{number}.global"), format!("10.0.1.1{number}:4647"));
            json!({ "name": name, "address": address, "last": { "term": 2, "index": 7 } })
        };
        let healthy = json!({ "verdict": "serves", "steps": [], "agents": ([1, 2, 3].map(agent)) });
        contained(&healthy, &doctor(&[], 0)).unwrap();

        let moved = doctor(&[MAP], 1);
        let voters = VOTERS.map(|(id, address)| json!({ "id": id, "address": address }));
        let edit = json!({ "action": "edit-snapshot", "file": "server/serf/snapshot" });
        let peers = json!({ "action": "write-peers", "servers": voters });
        contained(&json!([edit, edit, edit, peers, peers, peers]), &moved["steps"]).unwrap();
    }
}

/// The fields of facts have defaults, so a renamed one would be dropped without an error.
#[test]
fn released_facts_keep_every_field() {
    for release in released(WITH_FACTS).chain(released([CURRENT])) {
        for name in SERVERS {
            let mut stored = read_json(&release.join(format!("facts/{name}.json")));
            let facts: Facts = serde_json::from_value(stored.clone()).unwrap();
            // The tool adds these fields to those of `Facts`.
            for key in ["serfsnap_facts", "time", "machine_addresses", "may_be_copy"] {
                stored.as_object_mut().unwrap().remove(key);
            }
            contained(&stored, &json!(facts)).unwrap();
        }
    }
}

#[test]
fn released_facts_change_no_directory() {
    for release in released(WITH_FACTS) {
        let Some(host) = Host::with(&corpus("nomad-servers")) else { return };
        copy_tree(&release.join("facts"), host.0.path());
        let before = contents(host.0.path());
        assert_asks_for_new_facts(&host.recover(FACTS));
        assert!(contents(host.0.path()) == before, "the refusal has changed files");
        host.assert_recovers(SERVERS);
    }
}

/// Servers on several machines get their facts as files, and `facts` is the first step of a new attempt.
#[test]
fn every_command_advises_the_undo_of_an_interrupted_recovery_of_a_release() {
    for recovery in released(INTERRUPTED) {
        let Some(host) = Host::with(&recovery) else { return };
        copy_tree(&recovery.with_file_name("facts"), host.0.path());
        let before = contents(host.0.path());
        let folders = SERVERS.map(|name| host.relative_undo_folder(name));
        for agents in [SERVERS, FACTS] {
            let doctor = host.serfsnap().args(["doctor", "--json"]).args(agents).output().unwrap();
            for output in [doctor, host.recover(agents)] {
                let refused = plan(&output, 2);
                let commands = undo_commands(refused["refusal"].as_str().unwrap());
                assert_eq!((commands.len(), &refused["steps"]), (3, &json!([])), "{refused}");
                assert!(
                    commands.iter().zip(&folders).all(|(it, end)| it.contains(end)),
                    "{refused}"
                );
            }
        }
        let facts = host.serfsnap().args(["facts", "s1"]).output().unwrap();
        assert_code(&facts, 2);
        assert!(facts.stdout.is_empty() && undo_commands(&stderr(&facts))[0].contains(&folders[0]));
        assert!(contents(host.0.path()) == before, "a refusal has changed files");
    }
}

#[test]
fn a_recovery_with_facts_of_this_edition_is_continued() {
    for recovery in released(CURRENT_RECOVERIES) {
        let Some(host) = Host::with(&recovery) else { return };
        host.assert_recovers(SERVERS);
        let doctor =
            host.serfsnap().args(["doctor", "--json", MAP]).args(SERVERS).output().unwrap();
        assert_eq!(plan(&doctor, 0)["steps"], json!([]));
    }
}

#[test]
fn a_finished_recovery_of_a_release_needs_no_further_step() {
    for recovery in released(FINISHED) {
        let Some(host) = Host::with(&recovery) else { return };
        host.assert_is_done(&[MAP], &SERVERS);
        for (name, file) in SERVERS.into_iter().zip(FACTS) {
            fs::write(host.0.path().join(file), host.facts(name).to_string()).unwrap();
        }
        host.assert_is_done(&[MAP], &FACTS);
    }
}

#[test]
fn a_recovery_of_a_release_is_undone() {
    for recovery in
        released(INTERRUPTED).chain(released(CURRENT_RECOVERIES)).chain(released(FINISHED))
    {
        let Some(host) = Host::with(&recovery) else { return };
        for name in SERVERS {
            let original = contents(&corpus("nomad-servers").join(name).join("server"));
            let is_original = || contents(&host.0.path().join(name).join("server")) == original;
            assert!(!is_original(), "the recovery has not changed {name}");
            let words = ["recover", "--yes", "--undo", &host.relative_undo_folder(name)];
            assert_code(&host.serfsnap().args(words).output().unwrap(), 0);
            assert!(is_original(), "{name} does not have its original files");
        }
        host.assert_recovers(SERVERS);
    }
}

#[test]
fn the_record_of_a_released_guard_is_read() {
    for release in releases() {
        let mut reader = Reader::new(1);
        let file = File::open(release.path("guard.snapshot")).unwrap();
        let decoder = snapshot_io::tools::read_blocks(file, |block| reader.block(block)).unwrap();
        let contents = reader.finish(decoder.torn());
        assert_eq!((contents.condition, contents.report.findings_total), (Condition::Usable, 0));
        assert_eq!(contents.other_pool(cluster_guard::Pool::Nomad, Some(b"s1.global")), None);
        assert!(contents.other_pool(cluster_guard::Pool::Consul, Some(b"s1.global")).is_some());
        assert_eq!(contents.record.own(), Some(&b"s1.global"[..]));

        let GuardRecord { ids, last_seal_ms, failed_seen_ms, life } = release.guard;
        let expected = [
            (1, ids[0], Status::Member, last_seal_ms),
            (2, ids[1], Status::Member, last_seal_ms),
            (3, ids[2], Status::Failed, failed_seen_ms),
        ];
        assert_eq!(contents.record.nodes().count(), expected.len());
        for (number, id, status, last_seen_ms) in expected {
            let node = contents.record.node(format!("s{number}.global").as_bytes()).unwrap();
            assert_eq!(node.addr.to_string(), format!("127.0.1.1{number}:4648"));
            assert_eq!((node.id.as_deref(), node.is_server), (Some(id), true));
            assert_eq!((node.status, node.last_seen.0), (status, last_seen_ms));
        }
        // A record shows its life only in the lines that it writes.
        let mut lines = contents.record.lines().map(|line| String::from_utf8(line).unwrap());
        assert_eq!(lines.find(|line| line.starts_with("# life:")).as_deref(), life);
    }
}

#[test]
fn released_facts_have_all_that_their_plan_for_any_order_needed() {
    let voters =
        [VOTERS[0], VOTERS[2]].map(|(id, address)| json!({ "id": id, "address": address }));
    let steps = json!([
        { "agent": "s1.json", "action": "move-away", "file": "server/raft" },
        { "agent": "s1.json", "action": "empty-log", "file": "server/raft/raft.db", "term": 4 },
        { "agent": "s1.json", "action": "edit-snapshot" },
        { "agent": "s2.json", "action": "edit-snapshot" },
        { "agent": "s3.json", "action": "edit-snapshot" },
        { "agent": "s2.json", "action": "write-peers", "servers": voters },
        { "agent": "s3.json", "action": "write-peers", "servers": voters },
    ]);
    let start = json!({ "first": FACTS, "later": [] });
    let expected = json!({ "any_order": true, "machines": FACTS, "start": start, "steps": steps });
    contained(&expected, &plan_as_current(&corpus(ANY_ORDER), &["--any-order", MAP], 1)).unwrap();
}

#[test]
fn released_facts_with_votes_keep_every_field() {
    for name in SERVERS {
        let stored = facts_before_any_order(name);
        let facts: Facts = serde_json::from_value(stored.clone()).unwrap();
        contained(&stored, &json!(facts)).unwrap();
    }
}

/// The stored facts have none of these faults, so they lack the fields that describe them.
#[test]
fn released_details_of_faults_keep_every_field() {
    let stored = json!({
        "raft": {
            "oversized": { "file": "raft/raft.db", "size_bytes": 1_u64 << 40, "used_bytes": 32_768 },
            "wal": { "covered_damage": [3, 5], "missing_tail": "last.wal", "is_tail_sealed": true },
        },
        "client_state": { "unread": "permission denied" },
        "read_only": { "folder": ".", "is_configured": true },
        "unread_config": { "fault": "s1.hcl: permission denied", "is_fatal": true },
    });
    let details: Details = serde_json::from_value(stored.clone()).unwrap();
    contained(&stored, &json!(details)).unwrap();
}

#[test]
fn a_released_hole_and_bootstrap_expect_are_kept() {
    let mut stored = facts_before_any_order("s1");
    stored["details"]["raft"]["wal"]["before_hole"] = json!(38);
    let facts: Facts = serde_json::from_value(stored.clone()).unwrap();
    contained(&stored, &json!(facts)).unwrap();

    let stored = json!({ "bootstrap_expect": 3 });
    let config: cluster_recovery::ConfigDetails = serde_json::from_value(stored.clone()).unwrap();
    contained(&stored, &json!(config)).unwrap();
}

#[test]
fn released_new_names_and_start_join_and_the_place_of_a_hole_are_kept() {
    let stored = json!({
        "gossip": { "arrivals": [{ "name": "s4", "address": "10.0.1.12:8301" }], "successors": ["s4"] },
        "raft": { "wal": { "hole": { "file": "last.wal", "kept_bytes": 216, "size_bytes": 4096 } } },
    });
    let details: Details = serde_json::from_value(stored.clone()).unwrap();
    contained(&stored, &json!(details)).unwrap();

    let stored = json!({ "start_join": ["10.0.1.12:8301"] });
    let config: cluster_recovery::ConfigDetails = serde_json::from_value(stored.clone()).unwrap();
    contained(&stored, &json!(config)).unwrap();
}

#[test]
fn the_released_details_of_low_terms_are_kept() {
    let stored = json!({
        "has_low_term": true,
        "before_low_term": 60,
        "outranked": { "term": 2, "index": 90 },
        "has_deposed_tail": true,
    });
    let raft: cluster_recovery::RaftDetails = serde_json::from_value(stored.clone()).unwrap();
    contained(&stored, &json!(raft)).unwrap();
}

#[test]
fn the_released_addresses_of_a_machine_are_read() {
    let plan = plan_as_current(&corpus("released/7b8f186"), &["--lost=s2,s3"], 2);
    assert!(plan["refusal"].to_string().contains("10.0.7.11"), "{plan}");
}

#[test]
fn a_released_recovery_for_any_order_needs_no_further_step() {
    let Some(host) = Host::after_any_order() else { return };
    host.assert_is_done(&["--any-order", MAP], &SERVERS);
    assert_asks_for_new_facts(&host.recover(FACTS));
}

/// That release has left the lost servers in the snapshot.
#[test]
fn a_released_recovery_with_lost_servers_is_kept_or_undone() {
    check_recovery_with_lost_servers(ANY_ORDER, &json!([{ "name": "s2.global" }, {}]));
}

/// Only the journal still has the names that `--lost` gives.
#[test]
fn a_released_recovery_that_has_removed_lost_servers_is_kept_or_undone() {
    for release in ["released/e65f74b", "released/7b8f186", "released/3987ca8"] {
        check_recovery_with_lost_servers(release, &json!([]));
    }
}

fn check_recovery_with_lost_servers(release: &str, outside: &Value) {
    let Some(host) = Host::with(&corpus(release).join("lost")) else { return };
    let verdict = host.assert_is_done(&[MAP, "--lost=s2,s3"], &["s1"]);
    contained(outside, &verdict["outside"]).unwrap();
    let peers = || read_json(&host.0.path().join("s1/server/raft/peers.json"));
    let released = peers();
    undo_and_recover(&host, &[]);
    assert_eq!(peers(), released);
}

/// That release has left the old addresses in Raft, so a new plan has a `peers.json`, and its plan has none.
#[test]
fn a_released_recovery_of_two_moved_servers_is_completed_or_undone() {
    for is_interrupted in [false, true] {
        let Some(host) = Host::with(&corpus("released/e65f74b/pair")) else { return };
        let run = |words: &[&str], code| {
            let flags = ["--json", MAP, "s1", "s2"];
            plan(&host.serfsnap().args(words).args(flags).output().unwrap(), code)
        };
        let mut steps = vec![json!({ "action": "write-peers" }); 2];
        if is_interrupted {
            host.mark_unfinished("s2");
            host.undo_as_advised(&run(&["recover", "--yes"], 2));
            steps.splice(..0, vec![json!({ "action": "edit-snapshot" }); 4]);
        }
        contained(&json!(steps), &run(&["doctor"], 1)["steps"]).unwrap();
        contained(&json!(steps), &run(&["recover", "--yes"], 0)["steps"]).unwrap();
        assert_eq!(run(&["doctor"], 0)["steps"], json!([]));
    }
}

/// That release is the first whose journal has the applied map.
#[test]
fn a_released_exchange_of_addresses_is_not_repeated_and_is_undone() {
    let Some(host) = Host::with(&corpus("released/ad01f03/exchanged")) else { return };
    let flags = ["--map=10.0.1.11=10.0.1.12", "--map=10.0.1.12=10.0.1.11"];
    let journal = read_json(&host.undo_folder("s2").join("journal.json"));
    let applied = &host.facts("s2")["details"]["gossip"]["applied_map"];
    assert_eq!(applied["addresses"][VOTERS[0].0], "10.0.1.11:4647");
    contained(&journal["applied_map"], applied).unwrap();
    let agents = [12, 11, 13].map(|host| json!({ "address": format!("10.0.1.{host}:4647") }));
    let mut doctor = host.serfsnap();
    let asked =
        plan(&doctor.args(["doctor", "--json"]).args(flags).args(SERVERS).output().unwrap(), 2);
    let by_id = [0, 1].map(|at| format!("--map={}", asked["moves"][at].as_str().unwrap()));
    let done = host.assert_is_done(&[by_id[0].as_str(), &by_id[1]], &SERVERS);
    contained(&json!(agents), &done["agents"]).unwrap();

    // The advice must also name the two directories in which the recovery has finished.
    host.mark_unfinished("s2");
    let mut doctor = host.serfsnap();
    doctor.args(["doctor", "--json"]).args(flags).args(SERVERS);
    host.undo_as_advised(&plan(&doctor.output().unwrap(), 2));
    for name in SERVERS {
        let files = |root: &Path| contents(&root.join(name).join("server"));
        assert!(files(host.0.path()) == files(&corpus("nomad-servers")), "{name} is not as before");
    }
}

/// That release has written the address of another node into `peers.json`, so its plan must not be continued.
#[test]
fn an_interrupted_recovery_for_the_wrong_node_is_refused_with_its_undo() {
    check_wrong_recovery("released/ad01f03/compacted", &[], "10.0.2.21:4647", "10.0.2.11:4647");
}

/// That release has written the address of the server's old name, although its configuration has the new one.
#[test]
fn an_interrupted_recovery_for_an_old_name_is_refused_with_its_undo() {
    let flags = ["--config=s1.hcl"];
    check_wrong_recovery("released/685c737/redeployed", &flags, "10.0.2.11:4647", "10.0.2.21:4647");
}

/// That release has written the address that belongs to a configured name, although Raft has moved the server on.
#[test]
fn an_interrupted_recovery_against_a_move_in_raft_is_refused_with_its_undo() {
    let flags = ["--config=s1.hcl"];
    check_wrong_recovery("released/7b8f186/old-name", &flags, "10.0.2.11:4647", "10.0.2.21:4647");
}

/// That release could ask to leave out a clone, and has then written the clone's address.
#[test]
fn an_interrupted_recovery_without_the_facts_of_a_clone_is_refused_with_its_undo() {
    let Some(host) = Host::with(&corpus("released/3987ca8/cloned")) else { return };
    // `recover` refuses facts of an older edition, and facts that are a day older than those of s1.
    let path = host.0.path().join("clone.json");
    let mut clone = read_json(&path);
    clone["time"] = host.facts("s1")["time"].take();
    clone["details"]["edition"] = Details::EDITION.into();
    fs::write(path, clone.to_string()).unwrap();
    undo_and_recover(&host, &["--config=s1.hcl", "clone.json"]);
    let expected = json!({ "id": null, "peers_file": null });
    contained(&expected, &host.facts("s1")).unwrap();
}

fn check_wrong_recovery(folder: &str, flags: &[&str], wrong: &str, right: &str) {
    let Some(host) = Host::with(&corpus(folder)) else { return };
    let peers = || read_json(&host.0.path().join("s1/server/raft/peers.json"));
    assert_eq!(peers()[0]["address"], wrong);
    undo_and_recover(&host, flags);
    assert_eq!(peers()[0]["address"], right);
}

/// Interrupts the stored recovery, and checks that `recover` refuses until the undo that it prints has run.
fn undo_and_recover(host: &Host, flags: &[&str]) {
    let recover = |code| {
        let words = ["recover", "--yes", "--json", MAP, "--lost=s2,s3", "s1"];
        plan(&host.serfsnap().args(words).args(flags).output().unwrap(), code)
    };
    host.mark_unfinished("s1");
    fs::remove_file(host.0.path().join("s1/server/raft/peers.json")).unwrap();
    host.undo_as_advised(&recover(2));
    recover(0);
}

#[test]
fn a_released_journal_shows_the_log_that_was_emptied() {
    let Some(host) = Host::after_any_order() else { return };
    let emptied = json!({
        "folder": host.undo_folder("s1").strip_prefix(host.0.path().join("s1")).unwrap(),
        "kept": { "term": 2, "index": 7 },
        "newest": { "term": 3, "index": 10 },
        "is_any_order": true,
        "address": "10.0.1.11:4647",
    });
    contained(&emptied, &host.facts("s1")["details"]["raft"]["emptied"]).unwrap();
}

#[test]
fn a_released_journal_shows_which_facts_are_outdated() {
    let Some(host) = Host::after_any_order() else { return };
    // These servers are on other machines.
    for name in ["s2", "s3"] {
        fs::remove_dir_all(host.0.path().join(name)).unwrap();
    }
    let mut doctor = host.serfsnap();
    doctor.args(["doctor", "--json", "s1", "s2.json", "s3.json"]);
    let refused = plan(&doctor.output().unwrap(), 2);
    // The sentence may change, but no other refusal has a reason to name the earlier plan.
    let journal = read_json(&host.undo_folder("s1").join("journal.json"));
    let refusal = refused["refusal"].as_str().unwrap();
    assert!(refusal.contains(journal["plan"].as_str().unwrap()), "{refusal}");
}

#[test]
fn a_released_recovery_for_any_order_is_undone() {
    let Some(host) = Host::after_any_order() else { return };
    for name in SERVERS {
        let before = facts_before_any_order(name);
        assert_ne!(host.facts(name)["gossip"], before["gossip"], "{name} has not moved");
        let folder = host.undo_folder(name);
        let mut undo = host.serfsnap();
        undo.args(["recover", "--yes", "--undo"]).arg(folder.strip_prefix(&host.0).unwrap());
        assert_code(&undo.output().unwrap(), 0);
        // Other fields, such as the edition, may differ in a later version.
        let now = host.facts(name);
        for field in ["/id", "/raft", "/peers_file", "/gossip", "/details/raft"] {
            contained(before.pointer(field).unwrap(), now.pointer(field).unwrap()).unwrap();
        }
    }
    let is_original =
        contents(&host.0.path().join("s1/server")) == contents(&corpus("nomad-servers/s1/server"));
    assert!(is_original, "s1 does not have its original files");
}

#[test]
fn the_record_of_a_released_guard_shows_that_its_server_was_ahead() {
    let mut reader = Reader::new(1);
    let file = File::open(corpus(ANY_ORDER).join("guard.snapshot")).unwrap();
    let decoder = snapshot_io::tools::read_blocks(file, |block| reader.block(block)).unwrap();
    let contents = reader.finish(decoder.torn());
    assert_eq!((contents.condition, contents.report.findings_total), (Condition::Usable, 0));
    assert_eq!(contents.other_pool(cluster_guard::Pool::Nomad, Some(b"s1.global")), None);
    assert_eq!(contents.record.own(), Some(&b"s1.global"[..]));

    let expected = [
        (1, "6c15497e-ceaa-3906-02e2-52e22d3a83a8", Status::Member, 1_798_525_871_865),
        (2, "1581615d-2585-7626-a2ae-d4c7b4226f04", Status::Failed, 1_798_525_855_222),
        (3, "3acc9642-426d-b294-68b1-3921997c98d1", Status::Failed, 1_798_525_855_222),
    ];
    assert_eq!(contents.record.nodes().count(), expected.len());
    for (number, id, status, last_seen_ms) in expected {
        let node = contents.record.node(format!("s{number}.global").as_bytes()).unwrap();
        assert_eq!(node.addr.to_string(), format!("127.0.1.1{number}:4648"));
        assert_eq!((node.id.as_deref(), node.is_server), (Some(id), true));
        assert_eq!((node.status, node.last_seen.0), (status, last_seen_ms));
    }
    for line in ["# life: 1798525855185 0\n", "# ahead: 1798525855223\n"] {
        assert!(contents.record.lines().any(|found| found == line.as_bytes()), "no {line}");
    }
}

impl Release {
    fn path(&self, name: &str) -> PathBuf {
        corpus("released").join(self.commit).join(name)
    }
}

/// The machine on which the release ran. Facts and the id of a plan depend on its name and on the paths.
struct Host(TempDir);

impl Host {
    /// Returns a machine with a copy of this folder as `/srv`, or `None` if the test is skipped.
    fn with(folder: &Path) -> Option<Self> {
        if !has_programs(&["unshare", "mount", "hostname"]) {
            return None;
        }
        if !Self::unshare().arg("true").output().unwrap().status.success() {
            skip("user namespaces, or root with the right to make namespaces");
            return None;
        }
        let host = Self(tempfile::tempdir().unwrap());
        copy_tree(folder, host.0.path());
        Some(host)
    }

    /// Returns a machine with the directories that `recover --any-order` has left, and the facts from before.
    fn after_any_order() -> Option<Self> {
        let host = Self::with(&corpus(ANY_ORDER).join("recovered"))?;
        copy_tree(&corpus(ANY_ORDER).join("facts"), host.0.path());
        Some(host)
    }

    fn serfsnap(&self) -> Command {
        // The program is opened first, because the mount may hide it.
        const ENTER: &str = r#"exec 3<"$0" && hostname example && mount --bind . /srv && cd /srv &&
            exec /proc/self/fd/3 "$@""#;
        let mut unshare = Self::unshare();
        unshare.args(["sh", "-c", ENTER, env!("CARGO_BIN_EXE_serfsnap")]).current_dir(&self.0);
        unshare
    }

    fn unshare() -> Command {
        let mut unshare = command("unshare");
        if !rustix::process::geteuid().is_root() {
            unshare.arg("--map-root-user");
        }
        unshare.args(["--mount", "--uts"]);
        unshare
    }

    fn recover(&self, agents: [&str; 3]) -> Output {
        self.serfsnap().args(["recover", "--yes", "--json", MAP]).args(agents).output().unwrap()
    }

    #[track_caller]
    fn facts(&self, name: &str) -> Value {
        plan(&self.serfsnap().args(["facts", name]).output().unwrap(), 0)
    }

    /// Returns the folder of the only recovery of a server, apart from those that are undone.
    #[track_caller]
    fn undo_folder(&self, name: &str) -> PathBuf {
        let mut folders = paths_in(self.0.path().join(name).join("serfsnap-recover"));
        folders.retain(|path| path.join("journal.json").is_file());
        assert_eq!(folders.len(), 1, "not one recovery: {folders:?}");
        folders.remove(0)
    }

    /// Returns that folder as a path from `/srv`, because the mount may hide the path outside of the namespace.
    fn relative_undo_folder(&self, name: &str) -> String {
        self.undo_folder(name).strip_prefix(&self.0).unwrap().to_str().unwrap().to_owned()
    }

    /// Changes a journal as if its recovery was interrupted before the end.
    fn mark_unfinished(&self, name: &str) {
        let path = self.undo_folder(name).join("journal.json");
        let mut journal = read_json(&path);
        journal["after"] = Value::Null;
        fs::write(path, journal.to_string()).unwrap();
    }

    /// Runs the commands for an undo that a refusal has.
    #[track_caller]
    fn undo_as_advised(&self, refused: &Value) {
        let commands = undo_commands(refused["refusal"].as_str().unwrap());
        assert!(!commands.is_empty(), "{refused}");
        for undo in commands {
            assert_code(&self.serfsnap().args(undo.split(' ').skip(1)).output().unwrap(), 0);
        }
    }

    /// Asserts that the cluster will serve, and that `recover` changes nothing. Returns the output of `doctor`.
    #[track_caller]
    fn assert_is_done(&self, flags: &[&str], agents: &[&str]) -> Value {
        let before = contents(self.0.path());
        let run = |words: &[&str]| {
            plan(&self.serfsnap().args(words).args(flags).args(agents).output().unwrap(), 0)
        };
        assert_eq!(run(&["recover", "--yes", "--json"])["steps"], json!([]));
        assert!(contents(self.0.path()) == before, "`recover` has changed files");
        run(&["doctor", "--json"])
    }

    /// Asserts that `recover` succeeds, and leaves each server moved, with its log and with one undo folder.
    #[track_caller]
    fn assert_recovers(&self, agents: [&str; 3]) {
        let plan = plan(&self.recover(agents), 0);
        contained(&json!({ "undo": ["<text>", "<text>", "<text>"] }), &plan).unwrap();
        let peers =
            VOTERS.map(|(id, address)| json!({ "id": id, "address": address, "non_voter": false }));
        for name in SERVERS {
            let (now, before) = (self.0.path().join(name), corpus("nomad-servers").join(name));
            assert_eq!(read_json(&now.join("server/raft/peers.json")), json!(peers), "{name}");
            let snapshot = inspect(&now.join("server/serf/snapshot"), &[]).unwrap();
            let others = (1..=3).filter(|number| name != format!("s{number}"));
            for other in others.map(|number| format!("s{number}.global 10.0.2.1{number}:4648")) {
                assert!(nodes(&snapshot, "alive").contains(&other), "{name} lacks {other}");
            }

            let undo = self.undo_folder(name);
            assert!(read_json(&undo.join("journal.json"))["after"].is_object(), "{name}");
            for (copy, original) in [
                (now.join("server/raft/raft.db"), "server/raft/raft.db"),
                (undo.join("server-raft.bak/raft.db"), "server/raft/raft.db"),
                (undo.join("server-serf-snapshot.bak"), "server/serf/snapshot"),
            ] {
                let is_equal = fs::read(&copy).unwrap() == fs::read(before.join(original)).unwrap();
                assert!(is_equal, "{} has changed", copy.display());
            }
        }
    }
}

/// Returns the releases, and prints each commit, so that the output of a failed test names it.
#[expect(clippy::print_stdout, reason = "the test runner shows the output only after a failure")]
fn releases() -> impl Iterator<Item = Release> {
    RELEASES.into_iter().inspect(|release| println!("files of {}", release.commit))
}

/// Returns these paths of `corpus/released`, and prints each, so that the output of a failed test names it.
#[expect(clippy::print_stdout, reason = "the test runner shows the output only after a failure")]
fn released<const N: usize>(paths: [&str; N]) -> impl Iterator<Item = PathBuf> {
    let shown = paths.into_iter().inspect(|path| println!("files of {path}"));
    shown.map(|path| corpus("released").join(path))
}

/// Returns the plan for the facts of a release after their edition is raised, which shows what was read of them.
#[track_caller]
fn plan_as_current(release: &Path, flags: &[&str], code: i32) -> Value {
    let folder = tempfile::tempdir().unwrap();
    let mut doctor = serfsnap();
    doctor.current_dir(&folder).args(["doctor", "--json"]).args(flags);
    for path in paths_in(release.join("facts")) {
        let (mut facts, name) = (read_json(&path), path.file_name().unwrap());
        facts["details"]["edition"] = Details::EDITION.into();
        fs::write(folder.path().join(name), facts.to_string()).unwrap();
        doctor.arg(name);
    }
    plan(&doctor.output().unwrap(), code)
}

/// Asserts that the output lists the three servers, has no plan, and says what to do.
#[track_caller]
fn assert_asks_for_new_facts(output: &Output) {
    let refused = plan(output, 2);
    let agents = SERVERS.map(|name| json!({ "name": format!("{name}.global") }));
    let expected = json!({ "verdict": "unknown", "steps": [], "offers": [], "agents": agents });
    contained(&expected, &refused).unwrap();
    let why = refused["refusal"].as_str().unwrap();
    assert!(why.contains("older version") && why.contains("`serfsnap facts` again"), "{why}");
}

/// Returns the commands for an undo that a sentence has in backticks.
fn undo_commands(sentence: &str) -> Vec<&str> {
    sentence.split('`').filter(|part| part.starts_with("serfsnap recover --yes --undo ")).collect()
}

/// Returns the stored facts of a server, without the fields that the tool adds to those of `Facts`.
fn facts_before_any_order(name: &str) -> Value {
    let mut stored = read_json(&corpus(ANY_ORDER).join(format!("facts/{name}.json")));
    stored.as_object_mut().unwrap().retain(|key, _| key != "serfsnap_facts" && key != "time");
    stored
}

/// Returns the bytes of each file below a folder, by its path from there.
fn contents(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    let mut paths = paths_in(folder);
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(paths_in(path));
        } else {
            files.insert(path.strip_prefix(folder).unwrap().to_owned(), fs::read(path).unwrap());
        }
    }
    files
}

#[track_caller]
fn plan(output: &Output, code: i32) -> Value {
    assert_code(output, code);
    serde_json::from_slice(&output.stdout).unwrap()
}

fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}
