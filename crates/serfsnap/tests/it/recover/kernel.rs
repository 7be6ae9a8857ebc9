//! `doctor` and `recover` on a real kernel: crashes and errors at every change, locks, owners, and the usual places.

mod boots;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Output;

use tempfile::TempDir;
use test_support::quoted;

use super::low_term::Site;
use crate::common::kernel::Case;
use crate::common::nobody::NOBODY;
use crate::common::{assert_code, copy_program, corpus, stderr, stdout};

/// Two servers exchange their addresses, and one of them also has a node of another region.
const RECOVER: &str = "./serfsnap recover --yes --assume-stopped --lost s3 \
    --map 7832b7fc-e545-2983-f541-cfd3a9e9e92e=10.0.1.12 --map @other.eu=10.0.1.12 \
    --map 158300b2-49f5-bcb0-8dd5-601448192885=10.0.1.11 s1 s2 s3";

/// Needs each kind of step. The key is 16 bytes that the test makes.
const OUTAGE: &str = r#"
    printf '["%s"]' "$(printf %016d 7 | base64)" > s1/server/serf.keyring
    : > s2/server/serf.keyring
    echo 'alive: other.eu 10.0.1.11:5648' >> s1/server/serf/snapshot
    rm s2/server/node-id s1/server/raft/peers.info
    truncate -s 5000 s3/server/raft/raft.db"#;

/// The undo of every server.
const UNDO: &str = "for s in $(ls -dr s?); do for u in $(ls -dr $s/serfsnap-recover/0*); do ./serfsnap recover --yes --assume-stopped --undo $u || exit; done; done";

/// Undoes the recovery of every server, with the consent that the refusal offers.
const GIVE_UP: &str = r#"for s in s?; do
        offer=$(PATH=$PWD:$PWD/..:$PATH serfsnap recover --yes --assume-stopped --undo $s/serfsnap-recover/0* | grep -e --give-up-writes=) || exit
        PATH=$PWD:$PWD/..:$PATH sh -c "$offer" || exit
    done"#;

/// Gives a `peers.json` to every server with a log.
const MOVED: &str =
    "./serfsnap recover --yes --assume-stopped --map 10.0.1.0/24=10.0.2.0/24 s1 s2 s3";

/// Changes the files as a run of the recovered cluster does: s3 gets an id, a log and keys.
const RUN: &str = "set -e; mkdir -p s3/server; cp -RL s1/server/raft s1/server/node-id s3/server
    for s in s?/server; do
        rm -f $s/raft/peers.json; mkdir -p $s/keystore $s/raft/snapshots/3-9-9
        echo run | tee -a $s/keystore/a.nks.json $s/raft/raft.db $s/raft/snapshots/3-9-9/state.bin $s/serf/snapshot
    done";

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
        self.check(&format!("set -e; rm -rf s?; cp -R {}/s? .; {outage}", quoted(from)), 0);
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

    /// Asserts that a command is refused for this reason, and changes no file of an agent.
    #[track_caller]
    fn check_refusal(&self, line: &str, reason: &str) {
        let (before, said) = (self.files(), self.check(line, 2));
        assert!(said.contains(reason), "{said}");
        assert!(self.files() == before, "a refusal has changed files");
    }

    /// Returns the files that the agents read.
    fn files(&self) -> BTreeMap<PathBuf, Vec<u8>> {
        fn walk(path: &Path, files: &mut BTreeMap<PathBuf, Vec<u8>>) {
            if path.is_dir() {
                for entry in fs::read_dir(path).unwrap() {
                    walk(&entry.unwrap().path(), files);
                }
            } else if path.exists() && !path.to_str().unwrap().contains(".tmp-") {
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
    let kinds = ["Copy ", "Move ", "Create ", "Put ", "into server/node-id", "peers.json with"];
    let stops = interrupt_recovery(OUTAGE, RECOVER, &kinds);
    assert!(stops > 20, "only {stops} changes");
    let outage = "rm -r s1/server/raft; truncate -s 5000 s2/server/raft/raft.db";
    let any_order = "./serfsnap recover --yes --assume-stopped --any-order --lost s1,s2 s1 s2 s3";
    let more = interrupt_recovery(outage, any_order, &["Move ", "empty log", "peers.json with"]);
    assert!(more > 10, "only {more} changes");
    case.proof(&format!("stops={}", stops + more));
}

#[test]
fn a_recovery_that_lowers_terms_continues_after_a_crash_or_an_error_at_any_change() {
    let case = Case("lowering-crash");
    if !case.can_trace() {
        return;
    }
    let site = Site::new(&[
        "51-40 51-60 | 61-90@2 | 2",
        "51-60 51-80 | 61-90@2 | 2",
        "51-60 2-85 | 81-90@2 | 2",
    ]);
    let outage = format!("rm -r s?; cp -R {}/s? .", quoted(site.root()));
    let recover = |flag| format!("./serfsnap recover --yes --assume-stopped {flag} s1 s2 s3");
    let stops =
        interrupt_recovery(&outage, &recover("--give-up-snapshot 80"), &["Move ", "Lower "]);
    assert!(stops > 10, "only {stops} changes");
    let more = interrupt_recovery(&outage, &recover("--back-to 80"), &["Move ", "empty log"]);
    assert!(more > 10, "only {more} changes");
    case.proof(&format!("stops={}", stops + more));
}

/// Some systems report a failed write only with the next call, as `docs/DURABILITY.md` says.
#[test]
fn a_recovery_syncs_each_new_file_twice_before_its_rename() {
    let case = Case("recover-syncs");
    if !case.can_trace() {
        return;
    }
    let servers = Servers::new();
    servers.reset(OUTAGE);
    let calls = "fsync,?rename,?renameat,renameat2";
    servers.check(&format!("strace -o trace -y -e 'trace={calls}' {RECOVER}"), 0);
    let trace = fs::read_to_string(servers.path("trace")).unwrap();
    let calls: Vec<_> = trace.lines().collect();
    let is_new = |call: &str| call.contains(".tmp-") || call.contains(".rewrite");
    let mut files = 0;
    for (number, call) in calls.iter().enumerate() {
        if call.starts_with("rename") && is_new(call) {
            let syncs = &calls[number - 2..number];
            assert!(syncs[0] == syncs[1] && syncs[0].starts_with("fsync"), "{syncs:?}, {call}");
            files += 1;
        }
    }
    assert!(files > 10, "only {files} files:\n{trace}");
    case.proof(&format!("files={files}"));
}

/// Stops a recovery with these kinds of steps at each change in turn, repeats it, and undoes it.
fn interrupt_recovery(outage: &str, recover: &str, kinds: &[&str]) -> usize {
    let servers = Servers::new();
    servers.reset(outage);
    let before = servers.files();
    let said = servers.check(&recover.replace(" --yes", ""), 1);
    assert!(kinds.iter().all(|kind| said.contains(kind)), "{said}");
    servers.check(recover, 0);
    let after = servers.files();
    servers.check(recover, 0);
    assert!(servers.files() == after, "a second run has changed files");
    // Each change becomes visible through one rename.
    let mut stops = 0;
    for before_stop in (0..).filter(|number| test_support::is_tried(*number)) {
        servers.reset(outage);
        let fault = if before_stop % 2 == 0 { "signal=KILL" } else { "error=ENOSPC" };
        let calls = "?rename,?renameat,renameat2";
        let inject =
            format!("-e 'trace={calls}' -e 'inject={calls}:{fault}:when={}'", before_stop + 1);
        if servers.shell(&format!("strace -o trace {inject} {recover}")).status.success() {
            break;
        }
        stops = before_stop + 1;
        if servers.files() != after {
            let verdict = servers.shell("./serfsnap doctor s1 s2 s3");
            assert_ne!(verdict.status.code(), Some(0), "stop {stops}: {}", stdout(&verdict));
        }
        servers.check(recover, 0);
        assert!(servers.files() == after, "stop {stops} gives other files");
        servers.check(UNDO, 0);
        assert!(servers.files() == before, "stop {stops} cannot be undone");
    }
    stops
}

#[test]
fn an_undo_continues_after_a_crash_or_an_error_at_any_change() {
    let case = Case("undo-crash");
    if case.can_trace() {
        let servers = Servers::new();
        let plain = interrupt_undo(&servers, "true", "true");
        let link = "mv s1/server/raft s1/disk; ln -s ../disk s1/server/raft";
        let linked = interrupt_undo(&servers, link, "test -L s1/server/raft");
        case.proof(&format!("stops={}", plain + linked));
    }
}

#[test]
fn an_undo_exchanges_the_content_of_a_mount_point() {
    Case("undo-mount").in_namespace(&["umount"], |case| {
        let servers = Servers::new();
        if !case.can_trace() {
            return;
        }
        let mount = |what: &str| {
            format!("mv s1/server/raft s1/old; mkdir s1/server/raft s1/disk; mount {what} s1/server/raft
                cp -R s1/old/. s1/server/raft")
        };
        let stops = interrupt_undo(&servers, &mount("-t tmpfs tmpfs"), "umount s1/server/raft");
        // This one has the device of its folder.
        servers.reset(&mount("--bind s1/disk"));
        let before = servers.files();
        servers.check(&format!("set -e; {MOVED}; {RUN}; {GIVE_UP}"), 0);
        assert!(servers.files() == before);
        servers.check("umount s1/server/raft", 0);
        case.proof(&format!("stops={stops}"));
    });
}

/// Stops the undo of s1 at each change in turn, and repeats it. `end` checks that the `layout` is still there.
fn interrupt_undo(servers: &Servers, layout: &str, end: &str) -> usize {
    const ONE: &str = "./serfsnap recover --yes --assume-stopped --undo s1/serfsnap-recover/0*";
    let mut stops = 0;
    for calls in ["?rename,?renameat,renameat2", "?unlink,unlinkat", "?mkdir,mkdirat"] {
        let earlier = stops;
        for number in (1..).filter(|number| test_support::is_tried(number - 1)) {
            servers.reset(layout);
            let own = || {
                servers.files().into_iter().filter(|(path, _)| path.starts_with(servers.path("s1")))
            };
            let before: Vec<_> = own().collect();
            servers.check(&format!("set -e; {MOVED}; {RUN}"), 0);
            let ran: Vec<_> = own().collect();
            let offer = servers.check(ONE, 2);
            let agreed = format!("./{}", offer.lines().last().unwrap().trim());
            let fault = if number % 2 == 0 { "signal=KILL" } else { "error=EIO" };
            let inject = format!("-e 'trace={calls}' -e 'inject={calls}:{fault}:when={number}'");
            let is_done =
                servers.shell(&format!("strace -o trace {inject} {agreed}")).status.success();
            if !is_done {
                stops = earlier + number;
                if !own().eq(ran.iter().cloned()) {
                    let said =
                        servers.check("./serfsnap facts s1 || ./serfsnap doctor s1 s2 s3", 2);
                    assert!(said.contains("an undo was interrupted"), "{said}");
                    // That message has the command without the consent.
                    servers.check(ONE, 0);
                }
                servers.check(&agreed, 0);
            }
            assert!(own().eq(before.iter().cloned()), "{calls} {number} gives other files");
            let kept = servers.check("find s1/serfsnap-recover -type f -path '*.undone*'", 0);
            let kept: Vec<_> =
                kept.lines().map(|path| fs::read(servers.path(path)).unwrap()).collect();
            for file in ran.iter().filter(|file| !before.contains(file)) {
                assert!(kept.contains(&file.1), "{calls} {number} loses {}", file.0.display());
            }
            servers.check(end, 0);
            if is_done {
                break;
            }
        }
    }
    assert!(stops > 5, "only {stops} changes");
    stops
}

#[test]
fn a_new_history_is_undone_on_every_server_also_in_a_copy() {
    let servers = Servers::new();
    // In the second outage, s3 has no step.
    for outage in [
        "rm -r s3/server",
        "rm -r s3/server/raft s3/server/node-id; cp s1/server/serf/snapshot s3/server/serf
        sed -i s/10.0.1/10.0.2/ s3/server/serf/snapshot",
    ] {
        servers.reset(outage);
        let (before, facts) = (servers.files(), servers.check("./serfsnap doctor s1 s2 s3", 1));
        servers.check(
            &format!("set -e; {MOVED} --lost s3; {RUN}; rm -rf copy; mkdir copy; cp -R s? copy"),
            0,
        );
        let ran = servers.files();
        servers.check(&format!("cd copy; {GIVE_UP}"), 0);
        assert!(servers.files() == ran, "the undo of a copy has changed the original");
        servers.check("./serfsnap recover --assume-stopped --undo s1/serfsnap-recover/0*", 2);
        // `RUN` leaves a damaged log, which does not prove a run.
        servers.check_refusal(UNDO, "this server may have run since");
        servers.check(&format!("{GIVE_UP}; {UNDO}; for s in s?; do diff -r -x serfsnap-recover $s copy/$s || exit; done"), 0);
        assert!(servers.files() == before);
        assert_eq!(servers.check("./serfsnap doctor s1 s2 s3", 1), facts);
    }
}

#[test]
fn a_recovery_without_copies_of_the_logs_is_undone_only_before_a_run() {
    const MEND: &str = "./serfsnap recover --yes --assume-stopped s1 s2 s3";
    let undo = |name: &str| {
        format!("./serfsnap recover --yes --assume-stopped --undo {name}/serfsnap-recover/002*")
    };
    let servers = Servers::new();
    servers.check(&format!("{MEND} && ! ls s?/serfsnap-recover"), 0);
    servers.reset("truncate -s 5000 s3/server/raft/raft.db");
    let before = servers.files();
    servers.check(&format!("{MEND} && {UNDO}"), 0);
    assert!(servers.files() == before);
    // Only s3 has steps, and it has not started yet.
    servers.check(&format!("{MEND} && : > s1/server/raft/raft.db"), 0);
    servers.check_refusal(&undo("s1"), "this server has run since");
    servers.check_refusal(&undo("s3"), "s1 has run since");
    servers.check("cp -R s2/server/raft s3/server", 0);
    servers.check_refusal(&undo("s3"), "this server has run since");
}

#[test]
fn the_printed_undo_works_and_no_script_is_left_for_root() {
    let servers = Servers::new();
    let (before, said) = (servers.files(), servers.check(MOVED, 0));
    assert_eq!(servers.check("find s? -name '*.sh'", 0), "");
    let commands = said.lines().skip_while(|line| !line.starts_with("To undo")).skip(1);
    for command in commands.take_while(|line| !line.is_empty()) {
        servers.check(&format!("PATH=$PWD:$PATH; {command} --assume-stopped"), 0);
    }
    assert!(servers.files() == before);
}

#[test]
fn an_undo_is_refused_before_its_first_change() {
    const FIRST: &str = "./serfsnap recover --yes --undo s1/serfsnap-recover/001*";
    let servers = Servers::new();
    let (before, undo) = (servers.files(), format!("{FIRST} --assume-stopped"));
    servers.check(MOVED, 0);
    for (file, reason) in [
        ("server/raft/raft.db", "an agent still runs"),
        ("serfsnap-recover/lock", "another recovery"),
    ] {
        let holder = File::open(servers.path("s1").join(file)).unwrap();
        holder.lock().unwrap();
        servers.check_refusal(&undo, reason);
        holder.unlock().unwrap();
    }
    servers.check_refusal(
        &format!("exec 3>> s1/server/serf/snapshot; {FIRST} 3>&-; exit $?"),
        "--assume-stopped",
    );
    servers.check_refusal(
        "./serfsnap recover --yes --undo s1/server",
        "this is not a recovery folder",
    );
    servers.check_refusal(
        "./serfsnap recover --yes --undo s1/serfsnap-recover/0* s2",
        "cannot be used with",
    );
    // Each of these changes the folder, which is then restored.
    let renamed = |name: &str| {
        let name = serde_json::json!(name).to_string().replace('\\', r"\\");
        format!("sed -i {} journal.json", quoted(format!("s|\"server/node-id\"|{name}|")))
    };
    let above = "rm server-node-id.bak; ln -s ../../.. server-node-id.bak";
    for (change, reason) in [
        (renamed("../s2/server/node-id"), "not the name of an agent's file"),
        (renamed(servers.path("s2").to_str().unwrap()), "not the name of an agent's file"),
        (renamed("serfsnap-recover"), "not the name of an agent's file"),
        (above.to_owned(), "above the data directory"),
        ("rm -r server-raft.bak".to_owned(), "the copy of server/raft is missing"),
    ] {
        servers.check(
            &format!("cp -R s1/serfsnap-recover saved && cd s1/serfsnap-recover/0* && {change}"),
            0,
        );
        servers.check_refusal(&undo, reason);
        servers.check("rm -r s1/serfsnap-recover && mv saved s1/serfsnap-recover", 0);
    }
    servers.check(
        "./serfsnap recover --yes --assume-stopped --map 10.0.2.0/24=10.0.3.0/24 s1 s2 s3",
        0,
    );
    servers.check_refusal(&undo, "a newer recovery must be undone first");
    servers.check(UNDO, 0);
    assert!(servers.files() == before);
}

#[test]
fn an_undo_follows_no_link_of_the_agent_to_the_files_of_root() {
    let servers = Servers::new();
    servers.check(MOVED, 0);
    let link = "mv s1/server/raft disk && ln -s ../../disk s1/server/raft && chown -h 65534 s1/server/raft";
    if !rustix::process::geteuid().is_root() {
        return Case("undo-owner").skip("root");
    }
    servers.check(link, 0);
    let undo = "./serfsnap recover --yes --assume-stopped --undo s1/serfsnap-recover/0*";
    servers.check_refusal(undo, "files of another user");
    servers.check(&format!("chown -R 65534 disk && {UNDO}"), 0);
}

#[test]
fn a_recovery_of_the_first_release_can_be_undone() {
    let servers = Servers::new();
    let (before, from) = (servers.files(), corpus("released/dc97166/interrupted"));
    servers.reset(&format!("rm -r s?; cp -R {}/s? .", quoted(from)));
    assert!(servers.files() != before);
    let undo = "./serfsnap recover --yes --assume-stopped --undo $s/serfsnap-recover/0*";
    servers.check(&format!("for s in s?; do {undo} || exit; done"), 0);
    assert!(servers.files() == before);
}

#[test]
fn a_full_disk_leaves_no_copies() {
    Case("recover-full").in_namespace(&["umount"], |case| {
        let servers = Servers::new();
        // s1 gets all its copies, and s2 only the first few.
        let mount =
            "mkdir s2/serfsnap-recover && mount -t tmpfs -o size=16k tmpfs s2/serfsnap-recover";
        servers.check(mount, 0);
        servers.check_refusal(MOVED, "No space left on device");
        assert_eq!(servers.check("find s?/serfsnap-recover -mindepth 1 ! -name lock", 0), "");
        servers.check(&format!("umount s2/serfsnap-recover && {MOVED}"), 0);
        case.proof("copies=0");
    });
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
    let servers = Servers::new();
    servers.reset(OUTAGE);
    if !rustix::process::geteuid().is_root() {
        return Case("recover-owner").skip("root");
    }
    servers.check(&format!("rm -r s3/server && chown -R {NOBODY} s?"), 0);
    servers.check("chown 0 s2/server/raft && chmod 777 s2/server/raft", 0);
    servers.check(RECOVER, 0);
    let others = format!("find s? ! -user {NOBODY} ! -name raft ! -name '*raft.bak'");
    assert_eq!(servers.check(&others, 0), "");
    assert_eq!(fs::metadata(servers.path("s3/server/serf.keyring")).unwrap().mode() & 0o077, 0);
}

#[test]
fn doctor_finds_the_agent_of_this_machine() {
    let (case, servers) = (Case("doctor-places"), Servers::new());
    let alone = |line: &str| {
        let hide = "for d in /etc /opt /var/lib; do mount -t tmpfs tmpfs $d || exit 9; done";
        // Without a network, the addresses of this machine do not count.
        servers.shell(&format!("unshare --mount --net sh -c '{hide}; {line}'"))
    };
    if !case.has(&["unshare", "mount"]) {
        return;
    }
    if case.or_skip(test_support::Namespace::with_mounts("true", "")).is_none() {
        return;
    }
    let output = alone("./serfsnap doctor");
    assert!(stderr(&output).contains("found no data directory"), "{}", stderr(&output));
    let output =
        alone("mkdir /opt/nomad && cp -R s1 /opt/nomad/data && ./serfsnap doctor --lost s2,s3");
    assert!(stdout(&output).contains("On s1.global (/opt/nomad/data):"), "{}", stdout(&output));
    let report = "./serfsnap report --lost s2,s3 -o -";
    let page = stdout(&alone(&format!("mkdir /opt/nomad && cp -R s1 /opt/nomad/data && {report}")));
    assert!(page.contains("On s1.global (/opt/nomad/data):"), "{page}");
    let config =
        format!("data_dir = {:?}\nadvertise {{ serf = \"10.0.7.7\" }}\n", servers.path("s2"));
    fs::write(servers.path("nomad.hcl"), config).unwrap();
    let doctor =
        "mkdir /etc/nomad.d && cp nomad.hcl /etc/nomad.d && ./serfsnap doctor --lost s1,s3";
    let output = alone(doctor);
    assert_code(&output, 2);
    assert!(stdout(&output).contains("its configuration has 10.0.7.7:4647"), "{}", stdout(&output));
    let output = alone(&format!("{doctor} --map 10.0.1.12=10.0.7.7"));
    assert_code(&output, 1);
    assert!(stdout(&output).contains("peers.json with 10.0.7.7:4647"), "{}", stdout(&output));
}
