//! `doctor` and `recover` on a real kernel: crashes and errors at every change, locks, owners, and the usual places.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Output;

use tempfile::TempDir;

use crate::common::{assert_code, copy_program, corpus, stderr, stdout};
use crate::environment::Case;

/// Two servers exchange their addresses, so a move that is done twice undoes itself.
const RECOVER: &str = "./serfsnap recover --yes --assume-stopped --lost s3 \
    --map 10.0.1.11=10.0.1.12 --map 10.0.1.12=10.0.1.11 s1 s2 s3";

/// Needs each kind of step. The key is 16 bytes that the test makes.
const OUTAGE: &str = r#"
    printf '["%s"]' "$(printf %016d 7 | base64)" > s1/server/serf.keyring
    : > s2/server/serf.keyring
    echo 'alive: other.eu 10.0.1.11:5648' >> s1/server/serf/snapshot
    rm s2/server/node-id s1/server/raft/peers.info
    truncate -s 5000 s3/server/raft/raft.db"#;

/// A copy of three Nomad servers, and of the program.
struct Servers(TempDir);

impl Servers {
    fn new() -> Self {
        let servers = Self(tempfile::tempdir().unwrap());
        copy_program(&servers.path("serfsnap"));
        servers.reset("true");
        servers
    }

    fn reset(&self, outage: &str) {
        let from = corpus("nomad-servers");
        self.check(&format!("set -e; rm -rf s?; cp -R '{}'/s? .; {outage}", from.display()), 0);
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn shell(&self, line: &str) -> Output {
        test_support::command("sh").args(["-c", line]).current_dir(self.0.path()).output().unwrap()
    }

    #[track_caller]
    fn check(&self, line: &str, code: i32) -> String {
        let output = self.shell(line);
        assert_code(&output, code);
        stdout(&output) + &stderr(&output)
    }

    /// Returns the files that the agents read.
    fn files(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        fn walk(path: &Path, files: &mut BTreeMap<PathBuf, Vec<u8>>) {
            if path.is_dir() {
                for entry in fs::read_dir(path).unwrap() {
                    walk(&entry.unwrap().path(), files);
                }
            } else if !path.to_str().unwrap().contains(".tmp-") {
                files.insert(path.to_owned(), fs::read(path).unwrap());
            }
        }
        let mut files = BTreeMap::new();
        for server in ["s1", "s2", "s3"] {
            walk(&self.path(server).join("server"), &mut files);
        }
        files
    }
}

#[test]
fn a_recovery_continues_after_a_crash_or_an_error_at_any_change() {
    let case = Case("recover-crash");
    if !case.can_trace() {
        return;
    }
    let servers = Servers::new();
    servers.reset(OUTAGE);
    let before = servers.files();
    let said = servers.check(RECOVER, 0);
    let kinds = ["Copy ", "Move ", "Create ", "Put ", "into server/node-id", "peers.json with"];
    assert!(kinds.iter().all(|kind| said.contains(kind)), "{said}");
    let after = servers.files();
    servers.check(RECOVER, 0);
    assert!(servers.files() == after, "a second run has changed files");
    // Each change becomes visible through one rename.
    let mut stops = 0;
    loop {
        servers.reset(OUTAGE);
        let fault = if stops % 2 == 0 { "signal=KILL" } else { "error=ENOSPC" };
        let calls = "?rename,?renameat,renameat2";
        let inject = format!("-e 'trace={calls}' -e 'inject={calls}:{fault}:when={}'", stops + 1);
        if servers.shell(&format!("strace -o trace {inject} {RECOVER}")).status.success() {
            break;
        }
        stops += 1;
        if servers.files() != after {
            let verdict = servers.shell("./serfsnap doctor s1 s2 s3");
            assert_ne!(verdict.status.code(), Some(0), "stop {stops}: {}", stdout(&verdict));
        }
        servers.check(RECOVER, 0);
        assert!(servers.files() == after, "stop {stops} gives other files");
        servers.check("for j in s?/serfsnap-recover/*/journal.json; do sh -e \"${j%/*}/undo.sh\" || exit; done", 0);
        assert!(servers.files() == before, "stop {stops} cannot be undone");
    }
    assert!(stops > 20, "only {stops} changes");
    case.proof(&format!("stops={stops}"));
}

#[test]
fn doctor_and_facts_change_nothing_and_show_no_key() {
    let servers = Servers::new();
    servers.reset(OUTAGE);
    let before = servers.files();
    let said = servers.check(
        "./serfsnap facts s1; ./serfsnap doctor --json s1 s2 s3; ./serfsnap doctor s1 s2 s3",
        1,
    );
    let keyring = fs::read_to_string(servers.path("s1/server/serf.keyring")).unwrap();
    assert!(
        said.contains("Copy server/serf.keyring from s1") && !said.contains(&keyring[2..12]),
        "{said}"
    );
    assert!(servers.files() == before && !servers.path("s1/serfsnap-recover").exists());
}

#[test]
fn no_recovery_begins_beside_a_running_agent() {
    let servers = Servers::new();
    servers.reset(OUTAGE);
    let before = servers.files();
    let log = File::open(servers.path("s2/server/raft/raft.db")).unwrap();
    log.lock().unwrap();
    assert!(servers.check(RECOVER, 2).contains("an agent still runs on s2"));
    log.unlock().unwrap();
    // A client has no log, but it holds its snapshot open.
    let held = format!(
        "exec 3>> s3/server/serf/snapshot; {} 3>&-; exit $?",
        RECOVER.replace("--assume-stopped", "")
    );
    assert!(servers.check(&held, 2).contains("--assume-stopped"));
    assert!(servers.files() == before);
}

#[test]
fn new_files_belong_to_the_user_of_the_agent() {
    const NOBODY: u32 = 65_534;
    let servers = Servers::new();
    servers.reset(OUTAGE);
    if !servers.shell(&format!("rm -r s3/server && chown -R {NOBODY} s?")).status.success() {
        return Case("recover-owner").skip("only root can give files away");
    }
    servers.check(RECOVER, 0);
    assert_eq!(servers.check(&format!("find s? ! -user {NOBODY}"), 0), "");
    assert_eq!(fs::metadata(servers.path("s3/server/serf.keyring")).unwrap().mode() & 0o077, 0);
}

#[test]
fn doctor_finds_the_agent_of_this_machine() {
    let (case, servers) = (Case("doctor-places"), Servers::new());
    let alone = |line: &str| {
        let hide = "for d in /etc /opt /var/lib; do mount -t tmpfs tmpfs $d || exit 9; done";
        servers.shell(&format!("unshare --mount sh -c '{hide}; {line}'"))
    };
    if !case.has(&["unshare", "mount"]) {
        return;
    }
    if !alone("true").status.success() {
        return case.skip("no mount namespace");
    }
    let output = alone("./serfsnap doctor");
    assert!(stderr(&output).contains("found no data directory"), "{}", stderr(&output));
    let output =
        alone("mkdir /opt/nomad && cp -R s1 /opt/nomad/data && ./serfsnap doctor --lost s2,s3");
    assert!(stdout(&output).contains("On s1.global (/opt/nomad/data):"), "{}", stdout(&output));
    let config =
        format!("data_dir = {:?}\nadvertise {{ rpc = \"10.0.7.7\" }}\n", servers.path("s2"));
    fs::write(servers.path("nomad.hcl"), config).unwrap();
    let output =
        alone("mkdir /etc/nomad.d && cp nomad.hcl /etc/nomad.d && ./serfsnap doctor --lost s1,s3");
    assert_code(&output, 1);
    assert!(stdout(&output).contains("peers.json with 10.0.7.7:4647"), "{}", stdout(&output));
}
