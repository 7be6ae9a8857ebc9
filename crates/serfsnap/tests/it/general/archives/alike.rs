//! Every command finds the same inputs in a folder and in its archive.

use std::fs;

use serde_json::Value;
use tempfile::TempDir;

use super::{
    ARCHIVES, Files, LAN, check, gzip, nomad_servers, pack_all, packed, printed, run, servers,
};
use crate::common::{assert_code, stderr, stdout};

const MOVE: &str = "--map 10.0.1.0/24=10.0.2.0/24";

fn below(folder: &str, files: Files) -> Files {
    files.into_iter().map(|(name, bytes)| (format!("{folder}/{name}"), bytes)).collect()
}

/// Checks that `ALL` as a folder and as each archive gives the output of `named`, which names the files themselves.
#[track_caller]
fn check_alike(directory: &TempDir, line: &str, named: &str, code: i32) {
    let expect = run(directory, named, b"");
    assert_code(&expect, code);
    for all in ARCHIVES.into_iter().chain(["all"]) {
        let found = run(directory, &line.replace("ALL", all), b"");
        assert_code(&found, code);
        assert_eq!(printed(&found).replace(all, "all"), printed(&expect), "{line} with {all}");
    }
}

/// Returns the output of `facts` for three Nomad servers, as if they were on other machines.
fn facts() -> [Value; 3] {
    let directory = packed(&nomad_servers());
    ["s1", "s2", "s3"].map(|server| {
        let output = run(&directory, &format!("facts all/{server}"), b"");
        let mut facts: Value = serde_json::from_slice(&output.stdout).unwrap();
        facts["host"] = format!("{server}.example").into();
        facts
    })
}

/// Returns the names of the agents that `doctor` has judged, and its standard error.
#[track_caller]
fn judged(directory: &TempDir, arguments: &str, input: &[u8]) -> (String, String) {
    let output = run(directory, &format!("doctor --json {arguments}"), input);
    assert_code(&output, 0);
    let json: Value = serde_json::from_slice(&output.stdout).unwrap();
    let names =
        json["agents"].as_array().unwrap().iter().map(|agent| agent["name"].as_str().unwrap());
    (names.collect::<Vec<_>>().join(" ").replace(".global", ""), stderr(&output).replace('\\', "/"))
}

#[test]
fn a_data_directory_is_an_argument_of_each_command_that_reads_one_snapshot() {
    let directory = packed(&servers());
    for command in ["inspect --json", "dump", "history --json", "export --to csv", "diff all/s1"] {
        let named = format!("{command} all/s2/serf/local.snapshot");
        check_alike(&directory, &format!("{command} ALL/s2"), &named, 0);
        check(
            &directory,
            &format!("{command} all/s2"),
            0,
            &["name it: all/s2/serf/remote.snapshot"],
        );
        check(&directory, &format!("{command} all"), 2, &["all: it has 6 snapshots; name one"]);
    }
    check(&directory, "follow all", 2, &["all: it has 6 snapshots; name one"]);
    let lan_and_wan = "fleet s1=all/s1/serf/local.snapshot s1=all/s1/serf/remote.snapshot";
    let code = run(&directory, lan_and_wan, b"").status.code().unwrap();
    check_alike(&directory, "fleet s1=ALL/s1", lan_and_wan, code);
}

#[test]
fn follow_takes_a_data_directory() {
    use std::io::{BufRead, BufReader};
    use std::process::Stdio;

    let directory = packed(&servers());
    let mut command = crate::common::serfsnap();
    command.current_dir(&directory).args(["follow", "--from-start", "all/s2"]);
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap);
    let row = lines.find(|line| line.contains("10.0.0.3:"));
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(row.unwrap().contains("10.0.0.3:8301"));
}

#[test]
fn a_folder_of_copies_stands_for_its_snapshots() {
    let copies = servers().into_iter().filter_map(|(name, bytes)| {
        let (server, file) = name.split_once('/')?;
        (file == "serf/local.snapshot").then(|| (format!("{server}.snap"), bytes))
    });
    let directory =
        packed(&copies.chain([("notes.txt".into(), b"Copied today.\n".into())]).collect());
    check_alike(&directory, "check ALL", "check all/s1.snap all/s2.snap all/s3.snap", 0);
}

#[test]
fn the_snapshots_of_tasks_are_not_those_of_the_cluster() {
    let mut files = servers();
    files.push(("s1/alloc/task/serf/local.snapshot".into(), b"alive: x 10.9.0.1:8301\n".into()));
    let directory = packed(&files);
    for all in ARCHIVES.into_iter().chain(["all"]) {
        for command in ["check", "fleet --json", "report -o -"] {
            let output = run(&directory, &format!("{command} {all}"), b"");
            assert_code(&output, 0);
            let text = printed(&output);
            assert!(text.contains("s3/serf") && !text.contains("alloc/task"), "{command} {all}");
        }
        check(&directory, &format!("check {all}/s1/alloc/task"), 1, &["task/serf/local.snapshot"]);
    }
}

#[test]
fn a_folder_with_one_snapshot_gives_the_report_of_that_file() {
    let directory = packed(&vec![("s2.snap".to_owned(), LAN.into())]);
    for all in ["all", "all.tgz"] {
        check(&directory, &format!("report {all} -o -"), 0, &["contacts 2 peers"]);
    }
}

#[cfg(target_os = "linux")]
#[test]
fn doctor_and_recover_take_the_folder_above_the_servers() {
    let directory = packed(&below("monday/data", nomad_servers()));
    for all in ARCHIVES.into_iter().chain(["all", "all/monday/data"]) {
        assert_eq!(judged(&directory, all, b""), ("s1 s2 s3".into(), String::new()), "{all}");
    }
    check(&directory, "facts all", 2, &["it has 3 data directories; name one: all/monday/data/s1"]);
    check(&directory, &format!("doctor {MOVE} all"), 1, &["serfsnap recover --yes"]);
    check(&directory, &format!("recover --yes {MOVE} all"), 0, &[]);
    for server in ["s1", "s2", "s3"] {
        let peers = format!("all/monday/data/{server}/server/raft/peers.json");
        assert!(fs::read_to_string(directory.path().join(peers)).unwrap().contains("10.0.2."));
    }
    // The old files that `recover` has kept are no further servers.
    assert_eq!(judged(&directory, "all", b"").0, "s1 s2 s3");
}

#[test]
fn a_wiped_server_counts_and_another_folder_is_named() {
    let directory = packed(&nomad_servers());
    let all = directory.path().join("all");
    fs::remove_dir_all(all.join("s3/server")).unwrap();
    let agents = |path: &str| {
        pack_all(&directory);
        let output = run(&directory, &format!("doctor --json {path}"), b"");
        let json: Value = serde_json::from_slice(&output.stdout).unwrap();
        (json["agents"].as_array().unwrap().len(), stderr(&output).replace('\\', "/"))
    };
    for path in ["all", "all.tgz"] {
        assert_eq!(agents(path), (3, String::new()));
    }
    fs::create_dir(all.join("logs")).unwrap();
    fs::write(all.join("logs/today"), "A line.\n").unwrap();
    for path in ["all", "all.tgz"] {
        let (count, warning) = agents(path);
        assert_eq!(count, 2);
        assert!(warning.contains(&format!("skipped {path}/logs, {path}/s3:")), "{warning}");
    }
}

#[test]
fn doctor_reads_an_archive_from_a_pipe_and_recover_refuses_it() {
    let directory = packed(&nomad_servers());
    for archive in ARCHIVES {
        let bytes = fs::read(directory.path().join(archive)).unwrap();
        assert_eq!(judged(&directory, "-", &bytes).0, "s1 s2 s3");
        let output = run(&directory, &format!("recover --yes {MOVE} -"), &bytes);
        assert_code(&output, 2);
        assert!(stderr(&output).contains("an archive cannot be changed"), "{}", stderr(&output));
    }
}

#[test]
fn a_folder_or_an_archive_may_have_facts() {
    let file =
        |(at, facts): (usize, &Value)| (format!("s{}.json", at + 1), format!("{facts}\n").into());
    let mut files: Files = facts().iter().enumerate().map(file).collect();
    files.push(("s4.json".into(), Vec::new()));
    let directory = packed(&files);
    for all in ARCHIVES.into_iter().chain(["all"]) {
        let (names, warning) = judged(&directory, all, b"");
        assert_eq!(names, "s1 s2 s3");
        assert!(warning.contains(&format!("skipped {all}/s4.json: no facts")), "{warning}");
        assert_eq!(
            judged(&directory, &format!("{all}/s3.json {all}/s1.json all/s2.json"), b"").0,
            "s1 s2 s3"
        );
        check(
            &directory,
            &format!("recover --yes {MOVE} {all}"),
            2,
            &["none of these facts are from this machine"],
        );
    }
}

#[test]
fn facts_are_found_in_what_other_programs_make_of_them() {
    let (facts, directory) = (facts(), tempfile::tempdir().unwrap());
    let check = |text: &[u8], warning: &str| {
        fs::write(directory.path().join("facts"), text).unwrap();
        for argument in ["facts", "-"] {
            let input = if argument == "-" { text } else { b"" };
            let (names, said) = judged(&directory, argument, input);
            assert_eq!(names, "s1 s2 s3");
            assert!(said.contains(warning) && said.is_empty() == warning.is_empty(), "{said}");
        }
    };
    let each = |shape: &dyn Fn(usize, &Value) -> String| {
        facts.iter().enumerate().map(|(at, facts)| shape(at, facts)).collect::<Vec<_>>()
    };
    let array = Value::from(facts.to_vec());
    check(array.to_string().as_bytes(), "");
    check(format!("{array:#}").as_bytes(), "");
    check(&gzip(array.to_string().as_bytes()), "");
    let banners = each(&|_, facts| format!("[ Authorized use only ]\r\n{facts:#}\r\n"));
    check(banners.concat().as_bytes(), "skipped 3 lines without facts");
    let pdsh = each(&|at, facts| format!("s{at}: {facts}\n")).concat();
    check(pdsh.as_bytes(), "");
    check(format!("{pdsh}s9: Connection refused\n").as_bytes(), "line 4: s9: Connection refused");
    // `pdsh` mixes the lines of its hosts.
    let pretty = each(&|_, facts| format!("{facts:#}"));
    let numbered = pretty.iter().enumerate().flat_map(|(host, text)| {
        text.lines().enumerate().map(move |(number, line)| (number, format!("s{host}: {line}\n")))
    });
    let mut mixed: Vec<_> = numbered.collect();
    mixed.sort();
    check(mixed.into_iter().map(|(_, line)| line).collect::<String>().as_bytes(), "");
}

#[test]
fn facts_that_are_cut_off_give_no_verdict() {
    let ([s1, s2, s3], directory) =
        (facts().map(|facts| facts.to_string()), tempfile::tempdir().unwrap());
    // `facts` prints this key first.
    let start = r#"{"serfsnap_facts":1,"time":1,"host":"s"#;
    for len in [6, 20, start.len()] {
        let cut = &start[..len];
        for (text, line) in [
            (format!("{s1}\n{s2}\n{cut}"), 3),
            (format!("Welcome\n{s1}\n{cut}\n{s3}\n"), 3),
            (format!("s1: {s1}\ns2: {cut}\ns3: {s3}\n"), 2),
        ] {
            let output = run(&directory, "doctor -", text.as_bytes());
            assert_code(&output, 2);
            let expect = format!("the facts that begin in line {line} are cut off");
            assert!(stderr(&output).contains(&expect), "{cut}: {}", stderr(&output));
        }
    }
}

fn append(tar: &mut tar::Builder<Vec<u8>>, name: &str, bytes: &[u8]) {
    let mut header = tar::Header::new_ustar();
    header.set_mode(0o600);
    header.set_size(bytes.len() as u64);
    tar.append_data(&mut header, name, bytes).unwrap();
}

#[test]
fn a_sparse_raft_log_is_read_as_bsdtar_packs_it() {
    const PAGE_BYTES: usize = 4096;
    let mut tar = tar::Builder::new(Vec::new());
    // The library writes attributes without the name by which an archive is recognised.
    append(&mut tar, "s1/notes", b"");
    for (name, bytes) in nomad_servers() {
        let pages = bytes.chunks(PAGE_BYTES).enumerate();
        let used: Vec<_> = pages.filter(|(_, page)| page.iter().any(|byte| *byte != 0)).collect();
        let regions =
            used.iter().map(|(at, page)| format!("{}\n{}\n", at * PAGE_BYTES, page.len()));
        let mut data = format!("{}\n{}", used.len(), regions.collect::<String>()).into_bytes();
        data.resize(data.len().next_multiple_of(512), 0);
        data.extend(used.iter().flat_map(|(_, page)| *page));
        let size = bytes.len().to_string();
        let attributes =
            [("GNU.sparse.major", "1"), ("GNU.sparse.name", &name), ("GNU.sparse.realsize", &size)];
        tar.append_pax_extensions(attributes.map(|(key, value)| (key, value.as_bytes()))).unwrap();
        append(&mut tar, "GNUSparseFile.0/file", &data);
    }
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("bsd.tar"), tar.into_inner().unwrap()).unwrap();
    assert_eq!(judged(&directory, "bsd.tar", b""), ("s1 s2 s3".into(), String::new()));
}

#[test]
fn repeated_paths_and_other_compressions_are_named() {
    let directory = tempfile::tempdir().unwrap();
    let mut tar = tar::Builder::new(Vec::new());
    for (name, bytes) in nomad_servers() {
        append(&mut tar, name.split_once('/').unwrap().1, &bytes);
    }
    fs::write(directory.path().join("mixed.tar"), tar.into_inner().unwrap()).unwrap();
    fs::write(directory.path().join("all.tar.zst"), b"\x28\xb5\x2f\xfd\x04\x58").unwrap();
    for command in ["doctor", "check", "fleet", "inspect", "dump"] {
        let said = stderr(&run(&directory, &format!("{command} mixed.tar"), b""));
        assert_eq!(said.matches("mixed.tar: it has 4 paths more than once").count(), 1, "{said}");
        let output = run(&directory, &format!("{command} all.tar.zst"), b"");
        assert_code(&output, 2);
        assert!((stdout(&output) + &stderr(&output)).contains("zstdcat FILE"), "{command}");
    }
}

/// Checks that a report has one verdict, which is that of `doctor`, and each command that `doctor` suggests.
#[track_caller]
fn check_report(directory: &TempDir, arguments: &str, input: &[u8], verdict: &str) {
    let doctor = stdout(&run(directory, &format!("doctor {arguments}"), input));
    let headline = doctor.lines().next().unwrap();
    assert!(headline.contains(verdict), "{arguments}: {doctor}");
    let report = run(directory, &format!("report {arguments} -o -"), input);
    assert_code(&report, 0);
    let page = stdout(&report);
    let titles = page.split("<h1").skip(1).map(|rest| rest.split(['>', '<']).nth(1).unwrap());
    assert_eq!(titles.collect::<Vec<_>>(), [headline], "{arguments}");
    let suggested = doctor.lines().map(str::trim).filter(|line| line.starts_with("serfsnap "));
    let copied = page.split("class=\"command\"><code>").skip(1);
    let copied = copied.map(|rest| rest.split_once("</code>").unwrap().0.replace("&quot;", "\""));
    assert_eq!(copied.collect::<Vec<_>>(), suggested.collect::<Vec<_>>(), "{arguments}");
    let (_, gossip) = page.split_once("<h2>Gossip</h2>").expect(arguments);
    for advice in ["Gossip is", "one cluster", "Start order"] {
        assert!(!gossip.contains(advice), "{arguments}: {advice}");
    }
}

#[test]
fn a_report_has_the_verdict_of_doctor() {
    let directory = packed(&nomad_servers());
    let check = |arguments: &str, verdict| check_report(&directory, arguments, b"", verdict);
    check("all", "will serve: just start");
    check(&format!("{MOVE} all"), "will not serve");
    check(&format!("{MOVE} all.zip"), "will not serve");
    check("all/s1", "Cannot judge");
    check("--lost 10.0.1.12,10.0.1.13 all/s1", "will not serve");

    let facts = facts().map(|facts| format!("{facts}\n"));
    fs::create_dir(directory.path().join("facts")).unwrap();
    for (at, text) in facts.iter().enumerate() {
        fs::write(directory.path().join(format!("facts/{at}.json")), text).unwrap();
    }
    check(&format!("{MOVE} facts"), "will not serve");
    check("facts/0.json facts/1.json all/s3", "will serve: just start");
    check_report(&directory, "-", facts.concat().as_bytes(), "will serve: just start");

    let wiped = directory.path().join("all/s3");
    fs::remove_dir_all(&wiped).and_then(|()| fs::create_dir(&wiped)).unwrap();
    check("all", "is not ready");
    check("all/s1 all/s2 all/s3", "is not ready");
    for server in ["s1", "s2"] {
        fs::write(directory.path().join(format!("all/{server}/server/raft/raft.db")), "x").unwrap();
    }
    check("all", "Cannot judge");
}
