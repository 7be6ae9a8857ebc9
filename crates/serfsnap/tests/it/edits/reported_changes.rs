//! Tests with random files and edits that an edit changes exactly what it reports, according to the oracle.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use crate::common::changes::{apply_changes, model_of};
use crate::common::{contents, serfsnap, stderr, temporary};
use proptest::prelude::*;
use proptest::test_runner::TestCaseResult;
use serde_json::Value;
use snapshot_model::{Model, Rules, replay, warnings};
use test_support::snapshots::{comments, sealed};

type Nodes = BTreeMap<Vec<u8>, Vec<u8>>;

const NAMES: [&str; 6] = ["a", "b", "c c", "d\r", "#e", "leave"];

fn line() -> impl Strategy<Value = String> {
    let name = || prop::sample::select(NAMES.to_vec());
    let addr = || {
        prop_oneof![
            4 => (0_u8..3, 0_u8..3, 1_u8..3).prop_map(|(net, host, port)| format!("10.0.{net}.{host}:{port}")),
            1 => (0_u8..3).prop_map(|host| format!("[fd00::{host}]:1")),
            1 => Just("web-1:1".to_owned()),
        ]
    };
    prop_oneof![
        8 => (name(), addr()).prop_map(|(name, addr)| format!("alive: {name} {addr}\n")),
        4 => name().prop_map(|name| format!("not-alive: {name}\n")),
        3 => (name(), addr(), 0_u8..9).prop_map(|(name, addr, at)| format!("#@failed: {name} {addr} {at}\n")),
        1 => (0_u8..9).prop_map(|time| format!("clock: {time}\n")),
        1 => (0_u8..9).prop_map(|time| format!("event-clock: {time}\n")),
        1 => (0_u8..9).prop_map(|time| format!("query-clock: {time}\n")),
        2 => Just("leave\n".to_owned()),
        1 => "[a-z]{0,3}".prop_map(|text| format!("# {text}\n")),
    ]
}

/// Generates snapshots as agents and our recorder write them, with comments and sometimes a torn tail.
fn file() -> impl Strategy<Value = Vec<u8>> {
    let lines = prop::collection::vec(line(), 0..12).prop_map(|lines| lines.concat().into_bytes());
    let batch =
        (lines, any::<bool>()).prop_map(|(lines, seal)| if seal { sealed(&lines) } else { lines });
    let torn = prop::sample::select(vec![&b""[..], b"", b"alive: x 10.0.0"]);
    (prop::collection::vec(batch, 0..4), torn)
        .prop_map(|(batches, torn)| [&batches.concat()[..], torn].concat())
}

/// Generates snapshots with all kinds of damage.
fn damaged_file() -> impl Strategy<Value = Vec<u8>> {
    let damage = prop::sample::select(vec![
        &b"\r\n"[..],
        b"alive: x nowhere\n",
        b"alive: y 10.0.0alive: z 10.0.0.1:1\n",
        b"alive: a 10.0.0alive: b 10.0.2.2:1\n",
        b"\0\0\0\0\0\0\0\0\0alive: c c 10.0.0.1:1\n",
        b"clock: x\n",
        b"event-clock: 18446744073709551615\n",
        b"leave\r\n",
        b"\xef\xbb\xbf",
        b"#@what: ever\n",
        b"not-alive: a\r\n",
        b"alive: \xff\x1b[2J 10.0.0.1:1\n",
    ]);
    let part = prop_oneof![2 => file(), 1 => damage.prop_map(<[u8]>::to_vec)];
    prop::collection::vec(part, 0..5).prop_map(|parts| parts.concat())
}

fn command() -> impl Strategy<Value = Vec<String>> {
    let one = |options: Vec<&'static str>| {
        let options: Vec<Vec<String>> =
            options.iter().map(|one| one.split(' ').map(str::to_owned).collect()).collect();
        prop::sample::select(options)
    };
    let name = prop::sample::select(NAMES.to_vec())
        .prop_map(|name| vec!["prune".to_owned(), "--name".to_owned(), name.to_owned()]);
    let allow = any::<bool>();
    let prune = one(vec![
        "prune --cidr 10.0.1.0/24",
        "prune --cidr 10.0.0.0/16 --port 2",
        "prune --cidr fd00::/8,10.0.2.0/24",
        "prune --port 1",
        "prune --drop-failed",
        "prune --drop-failed --cidr 10.0.1.0/24",
        "prune --keep-cidr 10.0.0.0/23",
    ]);
    let prune = (prop_oneof![prune, name], allow).prop_map(|(mut command, allow)| {
        command.extend(allow.then(|| "--allow-empty".to_owned()));
        command
    });
    let others = one(vec![
        "compact",
        "repair",
        "readdress --map 10.0.0.0/24=10.0.9.0/24",
        "readdress --map 10.0.1.0/24=10.0.2.0/24 --map 10.0.1.1=web-7 --map [fd00::1]:1=10.0.0.1:9",
        "revive",
        "revive --with-failed",
        "revive --since-line 5",
        "set-clock --clock 2",
        "set-clock --clock 0 --event-clock 3 --query-clock 7",
    ]);
    prop_oneof![2 => prune, 3 => others]
}

fn run(command: &[String], options: &[&str], path: &Path) -> Output {
    let mut line = serfsnap();
    line.args(command).args(options).args(["--format", "json"]).arg(path);
    line.stdin(Stdio::null()).output().unwrap()
}

/// Checks the purpose of a command with a simple independent rule.
fn check_purpose(command: &[String], file: &[u8], before: &Model, after: &Model) {
    let is = |words: &str| command.join(" ").trim_end_matches(" --allow-empty") == words;
    let nodes = |model: &Model| -> Nodes {
        let failed = model.failed.iter().map(|(name, (addr, _))| (name.clone(), addr.clone()));
        failed.chain(model.alive.clone()).collect()
    };
    let kept = |is_pruned: fn(&str) -> bool| -> Nodes {
        let mut nodes = nodes(before);
        nodes.retain(|_, addr| !is_pruned(str::from_utf8(addr).unwrap()));
        nodes
    };
    if is("prune --cidr 10.0.1.0/24") {
        assert!(nodes(after).values().all(|addr| !addr.starts_with(b"10.0.1.")));
    } else if is("prune --keep-cidr 10.0.0.0/23") {
        assert!(
            nodes(after)
                .values()
                .all(|addr| addr.starts_with(b"10.0.0.") || addr.starts_with(b"10.0.1."))
        );
    } else if is("prune --cidr 10.0.0.0/16 --port 2") {
        let is_pruned = |addr: &str| addr.starts_with("10.") && addr.ends_with(":2");
        assert!(nodes(after).values().all(|addr| !is_pruned(str::from_utf8(addr).unwrap())));
        // Other readers may see a node at another address, so more nodes may be removed, but none may be added.
        assert!(nodes(after).keys().all(|name| kept(is_pruned).contains_key(name)));
    } else if is("prune --drop-failed") {
        assert!(after.failed.is_empty() && after.alive == before.alive);
    } else if command[0] == "readdress" {
        assert!(nodes(after).keys().eq(nodes(before).keys()));
        let old: &[u8] = if command.len() == 3 { b"10.0.0." } else { b"10.0.1." };
        assert!(nodes(after).values().all(|addr| !addr.starts_with(old)));
    } else if is("set-clock --clock 2") {
        assert_eq!(after.clock, before.clock.min(2));
    } else if command[0] == "revive" {
        // A node is not revived if another node, or the agent itself, has or had its address later.
        let is_taken = |name: &[u8], addr: &[u8]| {
            let [here, itself] = [&b"alive:"[..], name].map(|begin| [begin, b" ", addr].concat());
            let is_of_another_node = |line: &&[u8]| {
                let node =
                    line.strip_prefix(b"alive: ").or_else(|| line.strip_prefix(b"#@failed: "));
                node.is_some_and(|node| {
                    let node = &node[..node.len() - time(line)];
                    node.ends_with(&here[b"alive:".len()..]) && *node != *itself
                })
            };
            file.split(|byte| *byte == b'\n').any(|line| is_of_another_node(&line))
        };
        // A node that was alive before a `leave` may be the agent itself.
        let rejoining = model_of(file, true).alive;
        let is_own = |addr: &Vec<u8>| rejoining.values().any(|own| own == addr);
        let is_left =
            after.failed.iter().any(|(name, (addr, _))| !is_taken(name, addr) && !is_own(addr));
        assert!(!is("revive --with-failed") || !is_left);
        check_revived(file, before, after, command.len() == 1);
    } else if command[0] == "prune" && command[1] == "--name" {
        let name = command[2].as_bytes();
        let mut expect = before.clone();
        _ = (expect.alive.remove(name), expect.failed.remove(name));
        assert_eq!(&expect, after);
    } else if command[0] == "compact" {
        assert_eq!(before, after);
    }
}

/// Returns the length of the time at the end of a line about a failed node.
fn time(line: &[u8]) -> usize {
    let is_failed = line.starts_with(b"#@failed: ");
    let space = line.iter().rposition(|byte| *byte == b' ').filter(|_| is_failed);
    space.map_or(0, |at| line.len() - at)
}

/// Checks that a revive neither loses nor invents nodes, and that a removed node returns only if a `#@failed` line
/// shows that it failed. It then does return, unless another node has had its address.
fn check_revived(file: &[u8], before: &Model, after: &Model, all: bool) {
    let lines: Vec<_> = file.split(|byte| *byte == b'\n').collect();
    for (name, addr) in &after.alive {
        let is_record = |line: &&[u8]| {
            let alive = [b"alive: ", &name[..], b" ", addr].concat();
            let failed = [b"#@failed: ", &name[..], b" ", addr, b" "].concat();
            *line == alive || line.starts_with(&failed)
        };
        assert!(
            lines.iter().any(is_record),
            "the file never had {} at {}",
            name.escape_ascii(),
            addr.escape_ascii()
        );
    }
    assert!(before.alive.iter().all(|(name, addr)| after.alive.get(name) == Some(addr)));
    let is_plain = !lines.iter().any(|line| *line == b"leave" || line.starts_with(b"#@seal"));
    if !all || !is_plain {
        return;
    }
    for name in NAMES.map(str::as_bytes) {
        let alive = [b"alive: ", name, b" "].concat();
        let gone = [b"not-alive: ", name].concat();
        let last = lines[..lines.len() - 1].iter().rposition(|line| line.starts_with(&alive));
        let times = last.map_or(0, |at| lines[at..].iter().filter(|line| **line == gone).count());
        let addr = last.map_or(&[][..], |at| &lines[at][alive.len()..]);
        // A `#@failed` line may have a second address.
        let failed_at = before.failed.get(name).map(|(addr, _)| addr.as_slice());
        let is_taken = failed_at.into_iter().chain([addr]).any(|addr| {
            let own = [&b": "[..], name, b" ", addr].concat();
            let mut nodes = lines.iter().map(|line| &line[..line.len() - time(line)]);
            nodes.any(|line| line.ends_with(addr) && !line.ends_with(&own))
        });
        let may_be_back = last.is_some() && (times == 0 || times == 1 && failed_at.is_some());
        let is_back = after.alive.contains_key(name);
        assert!(is_back == may_be_back || !is_back && is_taken, "{}", name.escape_ascii());
    }
}

fn check(file: &[u8], command: &[String]) -> TestCaseResult {
    let (directory, path) = temporary("snapshot");
    fs::write(&path, file).unwrap();
    let dry = run(command, &[], &path);
    prop_assert!(
        contents(directory.path()) == [(path.clone(), file.to_vec())],
        "a dry run changes nothing"
    );
    let done = run(command, &["--yes"], &path);
    let after = fs::read(&path).unwrap();
    if dry.status.code() == Some(2) {
        prop_assert_eq!(stderr(&dry), stderr(&done));
        prop_assert!(after == file, "a refused command has written: {}", stderr(&done));
        return Ok(());
    }
    prop_assert_eq!(done.status.code(), Some(0), "{}", stderr(&done));
    let mut shown: Value = serde_json::from_slice(&done.stdout).unwrap();
    let would: Value = serde_json::from_slice(&dry.stdout).unwrap();
    let changes = would["changes"] == true;
    prop_assert_eq!(dry.status.code(), Some(i32::from(changes)));
    let is_damaged = would["findings_total"] != 0;
    if !is_damaged {
        for rejoins in [false, true] {
            check_purpose(command, file, &model_of(file, rejoins), &model_of(&after, rejoins));
        }
    }
    if !changes {
        prop_assert!(contents(directory.path()) == [(path.clone(), file.to_vec())]);
        return Ok(());
    }
    let backup = PathBuf::from(shown["backup"].as_str().unwrap());
    prop_assert!(fs::read(backup).unwrap() == file);
    shown["backup"] = Value::Null;
    shown["written"] = false.into();
    prop_assert_eq!(&shown, &would, "a dry run reports the same changes");
    prop_assert_eq!(&shown["new_bytes"], after.len());
    check_after(file, &after, &shown)?;
    // A failed node at the owner's address stays in the new file, whose order of lines no longer shows the owner.
    if command.contains(&"--with-failed".to_owned())
        && shown["notes"].to_string().contains("the agent itself")
    {
        return Ok(());
    }
    let again = run(command, &[], &path);
    prop_assert_eq!(again.status.code(), Some(0), "a second run has nothing to do");
    Ok(())
}

fn check_after(before: &[u8], after: &[u8], shown: &Value) -> TestCaseResult {
    for rejoins in [false, true] {
        let expect = apply_changes(model_of(before, rejoins), shown, rejoins);
        let found = model_of(after, rejoins);
        prop_assert_eq!(&found, &expect, "with rejoin {}: {}", rejoins, after.escape_ascii());
        let ours = replay(after, &Rules::hardened(rejoins));
        prop_assert_eq!(&ours, &found, "Serf reads our files in the same way");
    }
    let (old, new) = (model_of(before, false).alive, model_of(after, false).alive);
    let kept = old.iter().filter(|(name, addr)| new.get(*name) == Some(*addr)).count();
    prop_assert_eq!(&shown["kept"], kept);
    prop_assert_eq!(warnings(after), 0);
    prop_assert_eq!(comments(after), comments(before));
    Ok(())
}

#[test]
fn rare_files_are_revived_by_the_same_rules() {
    for file in [
        "alive: d\r 10.0.0.1:1\nnot-alive: d\r\nnot-alive: d\r\n",
        "alive: a 10.0.0.1:1\nalive: b 10.0.0.1:1\nnot-alive: b\n#@failed: b 10.0.0.2:1 0\n",
        "alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\nleave\n#@failed: a 10.0.0.1:1 0\n",
        "alive: c 10.0.0.1:1\nleave\n#@failed: a 10.0.0.2:1 0\n#@failed: b 10.0.0.1:1 0\n",
    ] {
        check(file.as_bytes(), &["revive".to_owned()]).unwrap();
        check(file.as_bytes(), &["revive", "--with-failed"].map(str::to_owned)).unwrap();
    }
}

#[test]
fn nodes_before_a_leave_cause_no_omissions_after_it() {
    let before = "alive: me 10.0.0.9:1\nalive: a 10.0.0.1:1\nleave\nalive: me 10.0.0.9:1\n";
    for after in [
        // The address has a new node.
        "alive: b 10.0.0.1:1\nnot-alive: b\n#@failed: b 10.0.0.1:1 0\n",
        // `a` returns at its old address, which leaves the new one to `b`.
        "#@failed: b 10.0.0.2:1 0\n#@failed: a 10.0.0.2:1 0\n",
    ] {
        let (_directory, path) = temporary("snapshot");
        fs::write(&path, [before, after].concat()).unwrap();
        let output = run(&["revive".to_owned()], &["--with-failed", "--yes"], &path);
        let shown: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(shown["notes"], Value::Array(Vec::new()), "{after}");
        assert!(model_of(&fs::read(&path).unwrap(), false).alive.contains_key(&b"b"[..]));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: test_support::rounds(150), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn an_edit_changes_exactly_what_it_reports(file in file(), command in command()) {
        check(&file, &command)?;
    }

    #[test]
    fn an_edit_of_a_damaged_file_changes_exactly_what_it_reports(file in damaged_file(), command in command()) {
        check(&file, &command)?;
    }
}
