//! Checks that the facts, the journals and the guard's record that a release has written are still read in full.
//!
//! `corpus/released/README.md` says how they were written.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use cluster_guard::Status;
use cluster_guard::file::{Condition, Reader};
use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::{command, contained, has_programs, skip};

use crate::common::{assert_code, corpus, inspect, nodes, serfsnap, stderr};
use crate::session::copy_tree;

const SERVERS: [&str; 3] = ["s1", "s2", "s3"];
/// The move that the stored recovery had begun.
const MAP: &str = "--map=10.0.1.0/24=10.0.2.0/24";
/// The voters after the move, sorted by id.
const VOTERS: [(&str, &str); 3] = [
    ("158300b2-49f5-bcb0-8dd5-601448192885", "10.0.2.12:4647"),
    ("7832b7fc-e545-2983-f541-cfd3a9e9e92e", "10.0.2.11:4647"),
    ("8a5a32cf-eac0-1557-9550-4e0f7aa53833", "10.0.2.13:4647"),
];

#[test]
fn released_facts_give_the_plan() {
    let files = SERVERS.map(|name| released(&format!("facts/{name}.json")));
    let doctor = |options: &[&str], code| {
        plan(
            &serfsnap().args(["doctor", "--json"]).args(options).args(&files).output().unwrap(),
            code,
        )
    };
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

#[test]
fn released_facts_match_only_their_unchanged_directories() {
    let Some(host) = Host::with(&corpus("nomad-servers")) else { return };
    copy_tree(&released("facts"), host.0.path());
    let files = ["s1.json", "s2.json", "s3.json"];

    let id = host.0.path().join("s2/server/node-id");
    let unchanged = fs::read(&id).unwrap();
    fs::write(&id, "00000000-0000-4000-8000-000000000000").unwrap();
    assert_code(&host.recover(files), 2);
    fs::write(&id, unchanged).unwrap();

    host.assert_recovers(files);
}

#[test]
fn a_recovery_that_a_release_began_is_continued() {
    let Some(host) = Host::with(&released("interrupted")) else { return };
    host.assert_recovers(SERVERS);
    // Users may repeat a command that has succeeded.
    host.assert_recovers(SERVERS);
}

/// Servers on several machines get their facts as files, which must match those in the journals.
#[test]
fn a_recovery_that_a_release_began_is_continued_with_its_facts() {
    let Some(host) = Host::with(&released("interrupted")) else { return };
    copy_tree(&released("facts"), host.0.path());
    host.assert_recovers(["s1.json", "s2.json", "s3.json"]);
}

#[test]
fn the_record_of_a_released_guard_is_read() {
    /// A member counts as seen until the guard's last write.
    const LAST_SEAL_MS: u64 = 1_798_297_679_150;
    let mut reader = Reader::new(1);
    let file = File::open(released("guard.snapshot")).unwrap();
    let decoder = snapshot_io::read_blocks(file, |block| reader.block(block)).unwrap();
    let contents = reader.finish(decoder.torn());
    assert_eq!((contents.condition, contents.report.findings_total), (Condition::Usable, 0));
    assert_eq!(contents.other_pool(cluster_guard::Pool::Nomad, Some(b"s1.global")), None);
    assert!(contents.other_pool(cluster_guard::Pool::Consul, Some(b"s1.global")).is_some());
    assert_eq!(contents.record.own(), Some(&b"s1.global"[..]));

    let expected = [
        (1, "61df33b0-c2ea-561b-59a6-5b70a2efd767", Status::Member, LAST_SEAL_MS),
        (2, "247ff413-2431-43e3-5992-f71bf18a62e6", Status::Member, LAST_SEAL_MS),
        (3, "b91825f9-b36a-fa4a-00b3-b86a5c4d02f0", Status::Failed, 1_798_297_634_083),
    ];
    assert_eq!(contents.record.nodes().count(), expected.len());
    for (number, id, status, last_seen_ms) in expected {
        let node = contents.record.node(format!("s{number}.global").as_bytes()).unwrap();
        assert_eq!(node.addr.to_string(), format!("127.0.1.1{number}:4648"));
        assert_eq!((node.id.as_deref(), node.is_server), (Some(id), true));
        assert_eq!((node.status, node.last_seen.0), (status, last_seen_ms));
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
        let host = Self(tempfile::tempdir().unwrap());
        let trial = host.serfsnap().arg("--version").output().unwrap();
        if !trial.status.success() {
            skip(format_args!("no namespaces for a host name and a mount: {}", stderr(&trial)));
            return None;
        }
        copy_tree(folder, host.0.path());
        Some(host)
    }

    fn serfsnap(&self) -> Command {
        // The program is opened first, because the mount may hide it.
        const ENTER: &str = r#"exec 3<"$0" && hostname example && mount --bind . /srv && cd /srv &&
            exec /proc/self/fd/3 "$@""#;
        let mut unshare = command("unshare");
        if !rustix::process::geteuid().is_root() {
            unshare.arg("--map-root-user");
        }
        unshare.args(["--mount", "--uts", "sh", "-c", ENTER, env!("CARGO_BIN_EXE_serfsnap")]);
        unshare.current_dir(&self.0);
        unshare
    }

    fn recover(&self, agents: [&str; 3]) -> Output {
        self.serfsnap().args(["recover", "--yes", "--json", MAP]).args(agents).output().unwrap()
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

            let entries = fs::read_dir(now.join("serfsnap-recover")).unwrap();
            let mut folders: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
            folders.retain(|path| path.is_dir());
            let [undo] = folders.as_slice() else { panic!("not one recovery: {folders:?}") };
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

fn released(name: &str) -> PathBuf {
    corpus("released/dc97166").join(name)
}

#[track_caller]
fn plan(output: &Output, code: i32) -> Value {
    assert_code(output, code);
    serde_json::from_slice(&output.stdout).unwrap()
}

fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}
