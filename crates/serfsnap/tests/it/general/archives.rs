//! Commands that only read take data directories, compressed files and archives; the others refuse archives.

mod alike;

use std::fs;
use std::io::{Cursor, Write};
use std::path::Path;
use std::process::Output;

use flate2::Compression;
use flate2::write::GzEncoder;
use tempfile::TempDir;
use test_support::write_file;
use zip::write::SimpleFileOptions;

use crate::common::{assert_code, contents, corpus, run_with_input, serfsnap, stderr, stdout};

const LAN: &str =
    "alive: s1 10.0.0.1:8301\nalive: s2 10.0.0.2:8301\nalive: s3 10.0.0.3:8301\nclock: 5\n";
const WAN: &str =
    "alive: s1.dc1 10.0.0.1:8302\nalive: s2.dc1 10.0.0.2:8302\nalive: s3.dc1 10.0.0.3:8302\n";
const ARCHIVES: [&str; 3] = ["all.tar", "all.tgz", "all.zip"];

type Files = Vec<(String, Vec<u8>)>;

/// Returns the data directories of three Consul servers, with a backup and undo data.
fn servers() -> Files {
    let files = [
        ("node-id", "7d3c1a52-0b5e-4c56-9f0e-2a6d8e4b1c70"),
        ("raft/peers.info", "A note.\n"),
        ("serf/local.snapshot", LAN),
        ("serf/local.snapshot.bak-20260101T000000Z", "leave\n"),
        ("serf/remote.snapshot", WAN),
        ("serfsnap-recover/serf/local.snapshot", "leave\n"),
    ];
    let of = |server: &str| {
        files.map(|(name, text)| {
            // Each agent records itself first; equal files would be those of clones.
            let own = text.split_inclusive('\n').find(|line| line.contains(server));
            (format!("{server}/{name}"), [own.unwrap_or_default(), text].concat().into())
        })
    };
    ["s1", "s2", "s3"].into_iter().flat_map(of).collect()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

/// Writes files into the directory `all`, and into each of [`ARCHIVES`] with the metadata that macOS adds.
fn packed(files: &Files) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    let mut tar = tar::Builder::new(Vec::new());
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let metadata = ("s1/serf/._local.snapshot".to_owned(), b"\0\x05\x16\x07".to_vec());
    for (name, bytes) in files.iter().chain([&metadata]) {
        let mut header = tar::Header::new_gnu();
        header.set_mode(0o600);
        header.set_size(bytes.len() as u64);
        tar.append_data(&mut header, name, &bytes[..]).unwrap();
        zip.start_file(name, SimpleFileOptions::default()).unwrap();
        zip.write_all(bytes).unwrap();
    }
    for (name, bytes) in files {
        write_file(directory.path().join("all").join(name), bytes);
    }
    let (tar, zip) = (tar.into_inner().unwrap(), zip.finish().unwrap().into_inner());
    for (name, bytes) in ARCHIVES.into_iter().zip([tar.clone(), gzip(&tar), zip]) {
        fs::write(directory.path().join(name), bytes).unwrap();
    }
    directory
}

fn run(directory: &TempDir, line: &str, input: &[u8]) -> Output {
    run_with_input(serfsnap().current_dir(directory).args(line.split(' ')), input)
}

/// Returns the output with the separators of Unix, also in JSON.
fn printed(output: &Output) -> String {
    stdout(output).replace(r"\\", "/").replace('\\', "/")
}

/// Checks the exit code, and that the output has each of these pieces.
#[track_caller]
fn check(directory: &TempDir, line: &str, code: i32, pieces: &[&str]) {
    let output = run(directory, line, b"");
    assert_code(&output, code);
    let text = (stdout(&output) + &stderr(&output)).replace('\\', "/");
    for piece in pieces {
        assert!(text.contains(piece), "{line}: no {piece:?} in {text}");
    }
}

#[test]
fn an_archive_gives_the_results_of_its_directory() {
    let directory = packed(&servers());
    for line in [
        "check --json ALL",
        "fleet --json ALL",
        "inspect --json ALL/s2",
        "inspect --as consul ALL/s2/serf/remote.snapshot",
        "dump ALL/s1/serf/local.snapshot",
        "history --json ALL/s1/serf/local.snapshot",
        "export --to retry-join ALL/s3/serf/local.snapshot",
        "diff --json all/s1/serf/local.snapshot ALL/s2/serf/local.snapshot",
    ] {
        let expect = run(&directory, &line.replace("ALL", "all"), b"");
        assert_code(&expect, 0);
        for archive in ARCHIVES {
            let found = run(&directory, &line.replace("ALL", archive), b"");
            assert_code(&found, 0);
            assert_eq!(printed(&found).replace(archive, "all"), printed(&expect), "{line}");
        }
    }
    check(&directory, "report all.zip -o -", 0, &["Consul LAN", "Consul WAN", "all.zip/s3/serf"]);
    check(&directory, "report all.zip/s1/serf/local.snapshot -o -", 0, &["contacts 2 peers"]);
}

#[test]
fn a_compressed_snapshot_is_recognised_by_its_content() {
    let directory = packed(&vec![("s2".to_owned(), LAN.into())]);
    fs::write(directory.path().join("s2"), gzip(LAN.as_bytes())).unwrap();
    for command in ["inspect --json", "check --as serf", "fleet", "dump", "export --to csv"] {
        let expect = run(&directory, &format!("{command} all/s2"), b"");
        let found = run(&directory, &format!("{command} s2"), b"");
        let plain = stdout(&expect).replace("all/s2", "s2");
        assert_eq!((found.status, stdout(&found)), (expect.status, plain), "{command}");
    }
    check(&directory, "diff s2 all.tgz", 0, &["reading all.tgz/s2, the only snapshot in all.tgz"]);
    check(&directory, "report all.tar -o -", 0, &["contacts 2 peers"]);
}

#[test]
fn standard_input_may_be_an_archive() {
    let directory = packed(&servers());
    for archive in ARCHIVES {
        let bytes = fs::read(directory.path().join(archive)).unwrap();
        let output = run(&directory, "check -", &bytes);
        assert_code(&output, 0);
        assert_eq!(stdout(&output).matches("by its path").count(), 6, "{}", stdout(&output));
        assert_code(&run(&directory, "fleet -", &bytes), 0);
    }
    assert!(stdout(&run(&directory, "dump -", &gzip(LAN.as_bytes()))).contains("10.0.0.3:8301"));
}

#[test]
fn a_data_directory_stands_for_its_snapshots() {
    let mut files = servers();
    files.push(("nomad/server/serf/snapshot".to_owned(), LAN.into()));
    files.push(("client/serf/local.snapshot.compact".to_owned(), LAN.into()));
    files.push(("new/raft/peers.info".to_owned(), Vec::new()));
    let directory = packed(&files);
    for all in ["all", "all.tgz"] {
        let check = |line: &str, code, pieces: &[&str]| {
            check(&directory, &line.replace("ALL", all), code, pieces);
        };
        check("inspect ALL/s1", 0, &["/s1/serf/local.snapshot: clean", "/s1/serf/remote.snapshot"]);
        check("inspect ALL/s1/serf/", 0, &["the snapshot of the LAN"]);
        check("inspect ALL/nomad", 0, &["server/serf/snapshot, the only snapshot"]);
        check("inspect ALL", 2, &["it has 8 snapshots; name one", "/s3/serf/local.snapshot"]);
        check("check ALL/s1", 0, &["local.snapshot: clean", "remote.snapshot: clean"]);
        check("check s2=ALL/s1", 0, &["owner s2,", "owner s2.dc1,"]);
        check("check s2=ALL", 2, &["name one"]);
        check("check ALL/client ALL/s2", 2, &["an interrupted compaction", "owner s2"]);
    }
    check(&directory, "check all/new", 2, &["all/new: this is a directory without a snapshot"]);
    check(
        &directory,
        "dump all.zip",
        2,
        &["it has 8 snapshots; name one: all.zip/client/serf/local"],
    );
    check(
        &directory,
        "dump all.zip/s9",
        2,
        &["no snapshot with this path", "all.zip/s1/serf/local"],
    );
    check(&directory, "dump all.zip/s1/node-id", 2, &["node-id: this is not a snapshot"]);
}

#[test]
fn a_member_list_applies_to_its_own_pool_in_a_directory() {
    let directory = packed(&servers());
    let check = |list: &str, code, expect: &str| {
        let output = run(&directory, "check --members - all/s1", list.as_bytes());
        assert_code(&output, code);
        let words: Vec<_> = stdout(&output).lines().map(|line| line[..2].to_owned()).collect();
        assert_eq!(words.join(" "), expect, "{list}");
    };
    check("s1 10.0.0.1:8301 alive\ns2 10.0.0.2:8301 alive\n", 0, "ok ok");
    check("s1.dc1 10.0.0.1:8302 alive\ns9.dc1 10.0.0.9:8302 alive\n", 1, "ok ac");
    check("n1.global 10.0.0.1:4648 alive\n", 2, "un un");
}

#[test]
fn a_snapshot_that_its_agent_cannot_read_is_not_unpacked_or_skipped() {
    for (bytes, why) in
        [(gzip(LAN.as_bytes()), "s2/serf/local.snapshot: this is"), (b"{\"a\":1}".into(), "JSON")]
    {
        let mut files = servers();
        files.iter_mut().find(|(name, _)| name == "s2/serf/local.snapshot").unwrap().1 = bytes;
        let directory = packed(&files);
        for line in
            ["check all/s2/serf/local.snapshot", "check all", "check all.tar", "fleet all.zip"]
        {
            check(&directory, line, 2, &[why]);
        }
    }
}

#[test]
fn a_cut_archive_gives_no_results() {
    let directory = packed(&servers());
    fs::write(directory.path().join("one.gz"), gzip(LAN.as_bytes())).unwrap();
    for (archive, command) in ARCHIVES
        .into_iter()
        .flat_map(|archive| [(archive, "check"), (archive, "fleet")])
        .chain(["inspect --as serf", "dump", "report -o -"].map(|command| ("one.gz", command)))
    {
        let bytes = fs::read(directory.path().join(archive)).unwrap();
        fs::write(directory.path().join("cut"), &bytes[..bytes.len() * 9 / 10]).unwrap();
        let output = run(&directory, &format!("{command} cut"), b"");
        assert_code(&output, 2);
        let text = stdout(&output) + &stderr(&output);
        assert!(text.contains("is cut off") && text.lines().count() == 1, "{archive}: {text}");
    }
    check(&directory, "fleet all.zip cut", 2, &["cut: this gzip file is cut off", "Consul WAN"]);
}

#[test]
fn archives_are_neither_edited_nor_followed() {
    let directory = packed(&vec![("a.snap".to_owned(), format!("{LAN}damage\nclock: 6\n").into())]);
    fs::remove_dir_all(directory.path().join("all")).unwrap();
    let before = contents(directory.path());
    for command in ["repair --yes", "compact", "record", "follow"] {
        for archive in ARCHIVES {
            check(&directory, &format!("{command} {archive}"), 2, &["does not edit, follow"]);
        }
        check(&directory, &format!("{command} all.tgz/a.snap"), 2, &["inside the archive all.tgz"]);
    }
    check(&directory, "inspect all.tgz", 0, &["`serfsnap repair FILE`"]);
    assert!(contents(directory.path()) == before, "no file is changed or added");
}

/// Packs the directory `all`, with its empty directories, as `all.tgz`.
fn pack_all(directory: &TempDir) {
    let mut tar = tar::Builder::new(Vec::new());
    tar.follow_symlinks(false);
    tar.append_dir_all("", directory.path().join("all")).unwrap();
    fs::write(directory.path().join("all.tgz"), gzip(&tar.into_inner().unwrap())).unwrap();
}

/// Returns the data directories of three Nomad servers.
fn nomad_servers() -> Files {
    let names = ["node-id", "raft/peers.info", "raft/raft.db", "serf/snapshot"];
    let of = |server| names.map(|name| format!("{server}/server/{name}"));
    let read = |name: String| (name.clone(), fs::read(corpus("nomad-servers").join(name)).unwrap());
    ["s1", "s2", "s3"].into_iter().flat_map(of).map(read).collect()
}

#[cfg(target_os = "linux")]
#[test]
fn doctor_judges_an_archive_as_it_judges_the_directories() {
    let check = |change: &dyn Fn(&TempDir, &Path), options: &str, code| {
        let directory = packed(&nomad_servers());
        change(&directory, &directory.path().join("all"));
        pack_all(&directory);
        let result = |paths: &str| {
            let output = run(&directory, &format!("doctor --json {options}{paths}"), b"");
            assert_code(&output, code);
            let text = printed(&output).replace("all.tgz", "all");
            let json: serde_json::Value = serde_json::from_str(&text).unwrap();
            ["verdict", "causes", "steps", "start", "missing", "warnings"]
                .map(|key| json[key].clone())
        };
        let expect = result("all/s1 all/s2 all/s3");
        assert_eq!(result("all.tgz"), expect);
        assert_eq!(result("all.tgz/s1 all.tgz/s2 all/s3"), expect);
    };
    let wipe = |_: &TempDir, all: &Path| {
        for server in ["s2/server", "s3/server"] {
            fs::remove_dir_all(all.join(server)).unwrap();
        }
    };
    check(&|_, _| {}, "", 0);
    check(&|_, _| {}, "--map 10.0.1.0/24=10.0.2.0/24 ", 1);
    check(&|_, all| fs::write(all.join("s2/server/node-id"), "").unwrap(), "", 1);
    check(&|_, all| fs::write(all.join("s2/server/raft/raft.db"), "cut").unwrap(), "", 1);
    check(&wipe, "", 2);
    // Only the journal shows that this peers.json is not left over.
    let recover = |directory: &TempDir, _: &Path| {
        let line = "recover --yes --map 10.0.1.0/24=10.0.2.0/24 all/s1 all/s2 all/s3";
        assert_code(&run(directory, line, b""), 0);
    };
    check(&recover, "", 0);
}

#[test]
fn only_doctor_takes_an_archive_of_data_directories() {
    let directory = packed(&nomad_servers());
    for archive in ARCHIVES {
        check(&directory, &format!("doctor {archive}"), 0, &["will serve"]);
        check(&directory, &format!("recover --yes {archive}"), 2, &["cannot be changed"]);
    }
    check(
        &directory,
        "recover all/s1 all.zip/s2",
        2,
        &["all.zip/s2: an archive cannot be changed"],
    );
    check(&directory, "facts all.zip/s2", 2, &["`doctor` reads archives directly"]);
    check(&directory, "doctor all.zip/s9", 2, &["no data directory"]);
}

#[test]
fn a_link_in_an_archive_is_not_taken_for_missing_data() {
    let directory = packed(&nomad_servers());
    let raft = directory.path().join("all/s2/server/raft");
    fs::rename(&raft, directory.path().join("elsewhere")).unwrap();
    std::os::unix::fs::symlink("../../../elsewhere", raft).unwrap();
    pack_all(&directory);
    check(&directory, "doctor all.tgz", 2, &["s2/server/raft", "as `tar -h` does"]);
}

#[test]
fn the_verdict_of_doctor_is_found_from_an_archive() {
    let directory = packed(&nomad_servers());
    check(&directory, "report all.zip -o -", 0, &["The Nomad cluster will serve"]);
    check(&directory, "check --json all.zip/s1", 0, &["serfsnap doctor"]);
    let moved = "doctor --map 10.0.1.0/24=10.0.2.0/24 all.zip";
    check(&directory, moved, 1, &["serfsnap recover --yes", " DIR..."]);
    fs::write(directory.path().join("s1.hcl"), "name = \"other\"\nserver { enabled = true }\n")
        .unwrap();
    let with = |all: &str| {
        let line = format!("doctor --json --config {all}/s1=s1.hcl {all}/s1 {all}/s2 {all}/s3");
        // In JSON, a single backslash escapes a quote, which the path of the configuration may have.
        let text = stdout(&run(&directory, &line, b"")).replace(r"\\", "/").replace(all, "all");
        serde_json::from_str::<serde_json::Value>(&text).unwrap()["agents"].clone()
    };
    assert_eq!(with("all.zip"), with("all"));
    assert_eq!(with("all.zip")[0]["name"], "other.global");
}

#[test]
fn the_newer_of_two_names_at_an_address_is_found_in_an_archive() {
    let file = format!("{LAN}alive: new 10.0.0.3:8301\n");
    let directory = packed(&vec![("s1.snap".to_owned(), file.into())]);
    let troubles = |path: &str| {
        let output = run(&directory, &format!("inspect --json {path}"), b"");
        serde_json::from_slice::<serde_json::Value>(&output.stdout).unwrap()["troubles"][0]["text"]
            .clone()
    };
    assert!(troubles("all/s1.snap").is_string());
    assert_eq!(troubles("all.tar"), troubles("all/s1.snap"));
}
