//! Tests what exports, reports, manual pages and the guard do to a file that exists.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Output;

use tempfile::TempDir;
use test_support::write_file;

use crate::common::{
    KillOnDrop, assert_code, command_in, contents, corpus, run_in, stderr, stdout,
};
use crate::guard::joins::{OTHER, agent_with_missing_node};

const SNAPSHOT: &[u8] = b"alive: s1 10.0.0.1:8301\nalive: s2 10.0.0.2:8301\n";
const ID: &[u8] = b"0f8fad5b-d9cb-469f-a165-70867728950e";

/// Creates a directory with the snapshot `in`, and these files.
fn directory(files: &[(&str, &[u8])]) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    for (name, bytes) in files.iter().chain([&("in", SNAPSHOT)]) {
        write_file(directory.path().join(name), bytes);
    }
    directory
}

fn backups(directory: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let is_backup = |(path, _): &(PathBuf, _)| path.to_str().unwrap().contains(".bak-");
    contents(directory).into_iter().filter(is_backup).collect()
}

#[test]
fn generated_output_never_replaces_a_file_of_an_agent() {
    let bolt = [&[0; 16][..], b"\xed\xda\x0c\xed"].concat();
    let damaged = [&[0; 8192][..], SNAPSHOT].concat();
    let binary = fs::read(corpus("serf-crate/a-three-nodes.bin")).unwrap();
    let files: [(&str, &[u8]); 16] = [
        ("consul/serf/remote.snapshot", b""),
        ("consul/serf/local.keyring", b"[\"cut"),
        ("consul/node-id", b""),
        ("consul/services/web", b"{}"),
        ("consul/raft/snapshots/1-2-3/state.bin", b"x"),
        ("nomad/server/raft/peers.info", b"text"),
        ("nomad/server/serf/snapshot", b""),
        ("nomad/server/serf.keyring", b""),
        ("plain", SNAPSHOT),
        ("damaged", &damaged),
        ("crlf", b"clock: 1\r\n"),
        ("utf-16", b"\xff\xfel\0e\0a\0v\0e\0\n\0"),
        ("binary", &binary),
        ("bolt", &bolt),
        ("keys", b"[\n  \"AAAAAAAAAAAAAAAAAAAAAA==\"\n]"),
        ("id", ID),
    ];
    let directory = directory(&files);
    let path = |name: &str| directory.path().join(name);
    let missing = ["consul/raft/peers.json", "consul/serf/local.snapshot"];
    let agent = agent_with_missing_node(OTHER);
    fs::hard_link(path("plain"), path("hard")).unwrap();
    for name in files.iter().map(|(name, _)| *name).chain(missing).chain(["hard"]) {
        let before = fs::read(path(name)).ok();
        symlink(name, path("serfsnap.1")).unwrap();
        for output in [
            run_in(&directory, &format!("export --to csv in -o {name}")),
            run_in(&directory, "export --to retry-join in -o serfsnap.1"),
            run_in(&directory, &format!("report in -o {name}")),
            run_in(&directory, "man --dir ."),
            agent.guard(&path("state"), &["--metrics", path(name).to_str().unwrap()]),
        ] {
            assert!(stderr(&output).contains("an agent may need"), "{name}: {}", stderr(&output));
            assert_code(&output, 2);
        }
        assert_eq!(fs::read(path(name)).ok(), before, "{name}");
        fs::remove_file(path("serfsnap.1")).unwrap();
    }
    // Nothing shows whose file this is, so only the second name gets the page.
    fs::hard_link(path("consul/serf/remote.snapshot"), path("empty")).unwrap();
    assert_code(&run_in(&directory, "report in -o empty"), 0);
    assert_eq!(fs::read(path("consul/serf/remote.snapshot")).unwrap(), b"");
    for harmless in ["peers.json", "consul/nodes.csv", "consul/serf/nodes.csv", "consul/raft/../a"]
    {
        assert_code(&run_in(&directory, &format!("export --to csv in -o {harmless}")), 0);
    }
}

#[test]
fn no_snapshot_replaces_another_file_of_an_agent() {
    let binary = fs::read(corpus("serf-crate/a-three-nodes.bin")).unwrap();
    let files = [("node-id", &b""[..]), ("id", ID), ("serf.keyring", b""), ("binary", &binary)];
    let directory = directory(&files);
    let before = contents(directory.path());
    let agent = agent_with_missing_node(OTHER);
    for (name, _) in &files[..3] {
        for line in ["record", "repair --yes --allow-empty", "import binary --yes -o"] {
            assert_code(&run_in(&directory, &format!("{line} {name}")), 2);
        }
        assert_code(&agent.guard(&directory.path().join(name), &[]), 2);
    }
    assert!(contents(directory.path()) == before);
}

#[test]
fn only_a_file_that_the_command_did_not_write_is_kept_as_a_backup() {
    let check = |name: &str, old: &str, write: &dyn Fn(&TempDir) -> Output| {
        let directory = directory(&[(name, old.as_bytes())]);
        let [first, second] = [write(&directory), write(&directory)];
        assert_code(&first, 0);
        assert_code(&second, 0);
        let [(backup, bytes)] = &backups(directory.path())[..] else { panic!("{name}: {old}") };
        assert_eq!(bytes, old.as_bytes());
        assert!(stderr(&first).contains(backup.file_name().unwrap().to_str().unwrap()));
        assert_ne!(fs::read(directory.path().join(name)).unwrap(), old.as_bytes());
    };
    let join = "export --to retry-join in -o out";
    for (line, name, old) in [
        (join, "out", "{\n  \"retry_join\": [],\n  \"server\": true\n}\n"),
        (join, "out", "{\n  \"retry_join\": [\n    \"provider=aws\"\n  ]\n}\n"),
        (join, "out", "{\"retry_join\": [\"10.0.0.1:8301\"]}\n"),
        (join, "out", "{\n  \"retry_join\": [\n    \"10.5.0.1:8301\"\n  ]\n}\n"),
        ("export --to csv in -o out", "out", "name,rack\n"),
        (
            "export --to csv in -o out",
            "out",
            "name,name_hex,addr,addr_hex,host,port,status,failed_at_ms,peer\n# keep these\nweb-1\n",
        ),
        ("export --to jsonl in -o out", "out", "{\"name\":\"web\"}\n"),
        ("report in -o out", "out", "<!doctype html>\n<p>Our shop\n"),
        ("man --dir .", "serfsnap-check.1", "notes\n"),
    ] {
        check(name, old, &|directory| run_in(directory, line));
    }
    let agent = agent_with_missing_node(OTHER);
    check("out", "node_load1 3\n", &|directory| {
        let [state, out] = ["state", "out"].map(|name| directory.path().join(name));
        agent.guard(&state, &["--metrics", out.to_str().unwrap()])
    });
}

#[test]
fn an_earlier_export_of_other_nodes_needs_no_backup() {
    let directory = directory(&[("other", b"alive: a 10.0.0.7:1\nalive: b 10.0.0.8:1\n")]);
    for (form, file) in [("csv", "in"), ("csv", "other"), ("jsonl", "in"), ("jsonl", "other")] {
        assert_code(&run_in(&directory, &format!("export --to {form} {file} -o out")), 0);
    }
    assert_eq!(backups(directory.path()), []);
}

#[test]
fn an_empty_file_is_refused_only_if_a_process_appends_to_it() {
    let agent = agent_with_missing_node(OTHER);
    for (appends, code) in [(true, 2), (false, 0)] {
        let directory = directory(&[("out", b""), ("state", b"")]);
        let path = |name| directory.path().join(name);
        let open = |name| File::options().write(true).append(appends).open(path(name)).unwrap();
        let holder = test_support::command("sleep")
            .arg("600")
            .stdout(open("out"))
            .stderr(open("state"))
            .spawn();
        let _holder = KillOnDrop(holder.unwrap());
        assert_code(&run_in(&directory, "export --to csv in -o out"), code);
        assert_code(&agent.guard(&path("state"), &[]), code);
        for name in ["out", "state"] {
            assert_eq!(fs::read(path(name)).unwrap().is_empty(), appends);
        }
    }
}

#[test]
fn descriptors_are_written_and_never_read_or_replaced() {
    let directory = directory(&[("log", b"earlier\n")]);
    let page = stdout(&run_in(&directory, "report in -o /dev/stdout"));
    assert!(page.starts_with("<!doctype html") && page.trim_end().ends_with("</html>"));
    assert!(stderr(&run_in(&directory, "report in -o /dev/fd/2")).starts_with("<!doctype html"));
    let path = directory.path().join("log");
    let log = || File::options().append(true).open(&path).unwrap();
    let export = |out| command_in(&directory, &format!("export --to csv in -o {out}"));
    assert_code(&export("/dev/stdout").stdout(log()).output().unwrap(), 0);
    assert_code(&export("/dev/stderr").stderr(log()).output().unwrap(), 0);
    let snapshot = File::open(directory.path().join("in")).unwrap();
    assert_code(&export("/dev/fd/0").stdin(snapshot).output().unwrap(), 2);
    let csv = stdout(&export("-").output().unwrap());
    assert_eq!(fs::read_to_string(&path).unwrap(), format!("earlier\n{csv}{csv}"));
}

#[test]
fn the_guard_refuses_the_snapshot_of_any_agent() {
    let directory = directory(&[
        ("serf/remote.snapshot", b""),
        ("clocks", b"clock: 1\n"),
        ("edited", SNAPSHOT),
    ]);
    assert_code(&run_in(&directory, "compact --yes edited"), 0);
    let path = |name: &str| directory.path().join(name);
    fs::remove_file(path("edited.lock")).unwrap();
    symlink("serf", path("link")).unwrap();
    // As with Serf, this agent does not say where its files are.
    let agent = agent_with_missing_node(OTHER);
    for name in ["in", "clocks", "edited", "serf/remote.snapshot", "link/local.snapshot"] {
        let before = fs::read(path(name)).ok();
        for options in [&[][..], &["--dry-run"]] {
            let output = agent.guard(&path(name), options);
            assert_code(&output, 2);
            assert!(stderr(&output).contains("--seed-from"), "{name}: {}", stderr(&output));
        }
        assert_eq!(fs::read(path(name)).ok(), before, "{name}");
        assert!(!path(&format!("{name}.lock")).exists(), "{name}");
    }
}

#[test]
fn a_dry_run_of_the_guard_changes_no_file() {
    let directory = directory(&[]);
    let state = directory.path().join("state");
    for _ in ["without a record", "with a record"] {
        let agent = agent_with_missing_node(OTHER);
        let before = contents(directory.path());
        assert_code(&agent.guard(&state, &["--dry-run"]), 1);
        assert!(contents(directory.path()) == before);
        assert_code(&agent.guard(&state, &[]), 0);
    }
}
