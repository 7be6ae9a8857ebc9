//! Tests `record --members`, which records the differences between successive member lists.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::Command;

use crate::common::{
    KillOnDrop, assert_code, inspect, nodes, run_with_input, serfsnap, start, stderr, temporary,
    wait_until,
};

fn recorder(path: &Path, options: &[&str]) -> Command {
    let mut command = serfsnap();
    command.args(["record", "--members", "-"]).args(options).arg(path);
    command
}

/// Returns a member list in the JSON format of Consul.
fn list(members: &[(&str, u8)]) -> String {
    let members = members.iter().map(|(name, status)| {
        let tags = r#""Tags":{"dc":"dc1","role":"node"}"#;
        format!(
            r#"{{"Name":"{name}","Addr":"10.0.0.{status}","Port":8301,{tags},"Status":{status}}}"#
        )
    });
    format!("[{}]\n", members.collect::<Vec<_>>().join(","))
}

#[track_caller]
fn check(path: &Path, alive: &[&str], failed: &[&str]) {
    let object = inspect(path, &[]).unwrap();
    assert_eq!((nodes(&object, "alive"), nodes(&object, "failed")), (text(alive), text(failed)));
    assert_eq!(object["verdict"], "clean");
}

fn text(nodes: &[&str]) -> Vec<String> {
    nodes.iter().map(|&node| node.to_owned()).collect()
}

#[test]
fn only_changes_between_lists_are_recorded() {
    let (_directory, path) = temporary("members.snap");
    let first = list(&[("a", 1), ("b", 1), ("c", 2), ("d", 4), ("f", 1)]);
    assert_code(&run_with_input(&mut recorder(&path, &["--node", "a"]), first.as_bytes()), 0);
    let all = ["a 10.0.0.1:8301", "b 10.0.0.1:8301", "c 10.0.0.2:8301", "f 10.0.0.1:8301"];
    check(&path, &all, &["d 10.0.0.4:8301"]);
    let before = fs::read(&path).unwrap();
    assert_code(
        &run_with_input(&mut recorder(&path, &["--node", "a"]), first.repeat(50).as_bytes()),
        0,
    );
    assert_eq!(fs::read(&path).unwrap(), before, "known members are not written again");
    // b has failed, c has left, d and f are missing, e is new.
    let second = list(&[("a", 1), ("b", 4), ("c", 3), ("e", 1)]);
    let output =
        run_with_input(&mut recorder(&path, &["--node", "a"]), second.repeat(3).as_bytes());
    assert_code(&output, 0);
    let reported = "serfsnap: line 1 of the input: missing from the list, and kept as failed: f; \
        Consul hides members that a token may not read; only members that are listed as `left` are removed\n";
    assert_eq!(stderr(&output), reported, "it is reported once");
    let failed = ["b 10.0.0.1:8301", "d 10.0.0.4:8301", "f 10.0.0.1:8301"];
    check(&path, &["a 10.0.0.1:8301", "e 10.0.0.1:8301"], &failed);
    // Missing members may still leave, or return.
    let third = list(&[("a", 1), ("b", 4), ("d", 3), ("e", 1), ("f", 1)]);
    assert_code(&run_with_input(&mut recorder(&path, &["--node", "a"]), third.as_bytes()), 0);
    let alive = ["a 10.0.0.1:8301", "e 10.0.0.1:8301", "f 10.0.0.1:8301"];
    check(&path, &alive, &["b 10.0.0.1:8301"]);
}

/// Reads a saved member list.
fn saved(name: &str) -> Vec<u8> {
    fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/inputs").join(name)).unwrap()
}

#[test]
fn lists_are_read_in_all_formats_and_encodings() {
    let servers = ["srv-a.global 10.0.0.8:4648", "srv-b.global 10.0.0.9:4648"];
    let web = ["web-1 10.0.0.1:8301", "web-2 10.0.0.2:8301"];
    let now =
        ["consul-0 10.20.0.173:8301", "consul-1 10.21.0.104:8301", "consul-2 10.20.0.172:8301"];
    let cases: [(&str, &[&str], &[&str]); 3] = [
        ("nomad-members-cli.json", &servers, &[]),
        ("consul-members-pretty.json", &web, &["db-1 10.0.0.3:8301"]),
        ("k8s-members-now.txt", &now, &["edge-7d9f 10.20.0.171:8301"]),
    ];
    let utf16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>();
    for (name, alive, failed) in cases {
        let text = String::from_utf8(saved(name)).unwrap();
        let dos = text.replace('\n', "\r\n");
        let marked = format!("\u{feff}{text}");
        let forms = [text.clone().into_bytes(), utf16(&marked), utf16(&format!("\u{feff}{dos}"))];
        let forms = forms.into_iter().chain([dos.into_bytes(), marked.repeat(2).into_bytes()]);
        for form in forms {
            let (_directory, path) = temporary("members.snap");
            let output = run_with_input(&mut recorder(&path, &[]), &form);
            assert_code(&output, 0);
            assert_eq!(stderr(&output), "", "{name}");
            check(&path, alive, failed);
            let mut compare = serfsnap();
            compare.args(["check", "--min-share", "100", "--members", "-"]).arg(&path);
            assert_code(&run_with_input(&mut compare, &form), 0);
        }
    }
}

#[test]
fn the_catalog_is_refused() {
    let (_directory, path) = temporary("members.snap");
    let why = "this is Consul's catalog, which has no gossip ports and states; \
        use `/v1/agent/members` instead of `/v1/catalog/nodes`\n";
    let output = run_with_input(&mut recorder(&path, &[]), &saved("catalog-nodes.json"));
    assert_code(&output, 1);
    assert_eq!(stderr(&output), format!("serfsnap: line 1 of the input: {why}"));
    let mut compare = serfsnap();
    let output = run_with_input(
        compare.args(["check", "--members", "-"]).arg(&path),
        &saved("catalog-nodes.json"),
    );
    assert_code(&output, 2);
    let place = "serfsnap: the member list of standard input: line 1: ";
    assert_eq!(stderr(&output), format!("{place}{why}"));
}

#[test]
fn a_list_is_recorded_while_the_pipe_stays_open() {
    let (_directory, path) = temporary("members.snap");
    let mut child = KillOnDrop(start(&mut recorder(&path, &["--flush-interval", "1ms"])));
    let mut stdin = child.0.stdin.take().unwrap();
    let is_known = |name: &str| {
        let found = || {
            let alive = inspect(&path, &[]).map(|object| nodes(&object, "alive"));
            alive.is_some_and(|alive| alive.iter().any(|node| node.starts_with(name)))
        };
        wait_until(name, found);
    };
    // First JSON without a newline, as curl prints it, then a table, which ends when nothing follows.
    stdin.write_all(list(&[("json", 1), ("other", 1)]).trim_end().as_bytes()).unwrap();
    is_known("json");
    stdin.write_all(b"Node   Address         Status\ntable  10.0.0.9:8301  alive\n").unwrap();
    is_known("table");
    stdin.write_all(b"serf  10.0.0.8:8301  alive  role=db\n").unwrap();
    is_known("serf");
}

#[test]
fn an_empty_or_single_member_list_removes_no_node() {
    let (_directory, path) = temporary("members.snap");
    let full = list(&[("a", 1), ("b", 1), ("c", 1)]);
    let input = [&*full, "[]\n", "[]\n", &list(&[("a", 1)])].concat();
    let output = run_with_input(&mut recorder(&path, &[]), input.as_bytes());
    assert_code(&output, 1);
    assert!(stderr(&output).starts_with("serfsnap: line 2 of the input: the list is empty, but"));
    assert_eq!(stderr(&output).lines().count(), 1, "a repeated problem is reported once");
    check(&path, &["a 10.0.0.1:8301", "b 10.0.0.1:8301", "c 10.0.0.1:8301"], &[]);
}

#[test]
fn invalid_lists_are_reported_and_change_nothing() {
    let (_directory, path) = temporary("members.snap");
    let full = list(&[("a", 1), ("b", 1)]);
    let cut = &full[..70];
    let hostile = list(&[("a", 1), ("b", 1), (r"x\nleave", 1), ("y", 7)]);
    let input = [&*full, cut, "\n", "hello\n", "\n", &hostile, &hostile].concat();
    let output = run_with_input(&mut recorder(&path, &[]), input.as_bytes());
    assert_code(&output, 1);
    let expect = "\
serfsnap: line 2 of the input: broken JSON at byte 71: it ends in the middle; create the list again
serfsnap: line 5 of the input: member 3 (x\\nleave): the member's name: byte 1 is a newline, which is not allowed here (at 10.0.0.1:8301); member 4 (y): unknown status: 7
";
    assert_eq!(stderr(&output), expect);
    check(&path, &["a 10.0.0.1:8301", "b 10.0.0.1:8301"], &[]);
}

#[test]
fn a_long_line_needs_little_memory_and_later_members_survive_a_kill() {
    let (_directory, path) = temporary("members.snap");
    let mut child = KillOnDrop(start(&mut recorder(&path, &[])));
    let mut stdin = child.0.stdin.take().unwrap();
    let piece = vec![b'['; 1 << 20];
    for _ in 0..160 {
        stdin.write_all(&piece).unwrap();
    }
    stdin.write_all(b"\n").unwrap();
    stdin.write_all(list(&[("a", 1), ("b", 1)]).as_bytes()).unwrap();
    // Nothing follows, and the pipe stays open.
    wait_until("the list is in the file", || {
        inspect(&path, &[]).is_some_and(|object| nodes(&object, "alive").len() == 2)
    });
    let status = fs::read_to_string(format!("/proc/{}/status", child.0.id())).unwrap();
    let most = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    let kib: u64 = most.trim().trim_end_matches(" kB").parse().unwrap();
    assert!(kib < 96 * 1024, "{kib} KiB");
    drop(child);
    check(&path, &["a 10.0.0.1:8301", "b 10.0.0.1:8301"], &[]);
}
