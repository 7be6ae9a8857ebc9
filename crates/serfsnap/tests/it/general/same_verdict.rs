//! The same file gets the same verdict: as text and as JSON, and from every command that judges it.

use std::fs;
use std::path::Path;

use proptest::prelude::*;
use proptest::sample::select;
use serde_json::Value;

use crate::common::{check_in, command_in, run_in, run_with_input, stderr, stdout, temporary};

const NODES: &str = "alive: a 10.0.0.1:7946\nalive: b 10.0.0.2:7946\nalive: c 10.0.0.3:7946\n";
/// What agents, crashes and people add to a file.
const LINES: &[&str] = &[
    "leave\n",
    "not-alive: b\n",
    "not-alive: c \n",
    "alive: a 10.0.0.1:7946\n",
    "alive: old-a 10.0.0.1:7946\n",
    "alive: d 10.0.0.4\n",
    "Alive: e 10.0.0.5:7946\n",
    "alive: f 10.0.0.6:7946 \n",
    "alive: g 10.0.",
    "clock: 7\n",
    "event-clock: 18446744073709551615\n",
    "\0\0\0\0",
];
const FLAGS: &[&str] = &["", " --as serf", " --as consul", " --as nomad", " --rejoin-after-leave"];

#[derive(Clone, Copy, Debug)]
enum Saved {
    AsWritten,
    WindowsLineEnds,
    Utf16,
}

impl Saved {
    fn bytes(self, text: &str) -> Vec<u8> {
        match self {
            Self::AsWritten => text.into(),
            Self::WindowsLineEnds => text.replace('\n', "\r\n").into(),
            Self::Utf16 => {
                format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
            }
        }
    }
}

/// Returns the text and the JSON of a command, which must have the same exit code and the same warnings.
#[track_caller]
fn both(directory: &Path, line: &str) -> (String, Value) {
    let [text, json] = ["", " --json"].map(|flag| run_in(directory, &format!("{line}{flag}")));
    assert_eq!((text.status.code(), stderr(&text)), (json.status.code(), stderr(&json)), "{line}");
    let is_refused = json.status.code() == Some(2) && json.stdout.is_empty();
    (
        stdout(&text),
        if is_refused { Value::Null } else { serde_json::from_slice(&json.stdout).unwrap() },
    )
}

#[track_caller]
fn assert_same_faults(text: &str, json: &Value) {
    let faults = json["troubles"].as_array().unwrap();
    assert_eq!(text.matches("Act: ").count(), faults.len(), "{text}{json}");
    assert!(
        faults.iter().all(|fault| text.contains(fault["text"].as_str().unwrap())),
        "{text}{json}"
    );
}

fn check(file: &[u8], flags: &str) {
    let (directory, path) = temporary("a.snap");
    fs::write(&path, file).unwrap();
    fs::write(path.with_file_name("b.snap"), NODES).unwrap();
    let run = |line: &str| both(directory.path(), line);

    let (text, json) = run(&format!("check a.snap{flags}"));
    let checked = &json["files"][0];
    let [result, verdict, outlook] =
        ["result", "verdict", "outlook"].map(|key| checked[key].as_str().unwrap());
    assert!(text.starts_with(&format!("{result:<7} a.snap: {verdict}")), "{text}{json}");
    assert!(text.contains(outlook), "{text}{json}");

    let (text, json) = run(&format!("inspect a.snap{flags}"));
    assert!(
        text.starts_with(&format!("a.snap: {verdict}")) && text.contains(outlook),
        "{text}{checked}"
    );
    for key in ["verdict", "candidates", "peers", "owner"] {
        assert_eq!(json[key], checked[key], "{key}");
    }
    assert_same_faults(&text, &json);

    let (text, json) = run(&format!("fleet a.snap b.snap{flags}"));
    let headline = match json["verdict"].as_str().unwrap() {
        "whole" if json["gaps"].is_null() => "Gossip is connected",
        "whole" => "Gossip is partly checked",
        "order" => "Gossip needs a start order",
        _ => "Gossip is split",
    };
    assert!(text.starts_with(headline), "{text}{json}");
    assert_same_faults(&text, &json);

    let (text, json) = run(&format!("diff a.snap b.snap{flags}"));
    assert_eq!(text.contains(": the same"), json["same"], "{text}{json}");
    for edit in [
        "repair",
        "compact",
        "revive",
        "prune --name b",
        "readdress --map 10.0.0.2=10.0.0.9",
        "set-clock --clock 7",
    ] {
        let (text, json) = run(&format!("{edit} a.snap"));
        assert_eq!(text.contains("use --yes"), json["changes"] == true, "{edit}: {text}{json}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: test_support::rounds(60), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn json_changes_no_verdict(
        lines in prop::collection::vec(select(LINES), 0..5),
        saved in prop_oneof![3 => Just(Saved::AsWritten), 1 => Just(Saved::WindowsLineEnds), 1 => Just(Saved::Utf16)],
        flags in select(FLAGS),
    ) {
        check(&saved.bytes(&format!("{NODES}{}", lines.concat())), flags);
    }
}

#[test]
fn nomad_does_not_rejoin_after_a_leave_in_json_either() {
    check(format!("{NODES}leave\n").as_bytes(), " --as nomad");
}

#[test]
fn json_changes_no_verdict_of_doctor() {
    let servers = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../corpus/nomad-servers");
    for (arguments, verdict, headline) in [
        ("s1 s2 s3", "serves", "The Nomad cluster will serve"),
        ("--map 10.0.1.0/24=10.0.2.0/24 s1 s2 s3", "steps", "The Nomad cluster will not serve"),
        ("s1", "unknown", "Cannot judge"),
    ] {
        for command in ["doctor", "recover"] {
            let (text, json) = both(&servers, &format!("{command} {arguments}"));
            assert!(text.starts_with(headline) && json["verdict"] == verdict, "{text}{json}");
        }
    }
}

#[test]
fn no_command_counts_peers_that_the_agent_cannot_dial() {
    let (directory, path) = temporary("a.snap");
    let none = "contacts no peers: the addresses of 2 nodes cannot be dialled";
    for (file, outlook) in [
        (Saved::WindowsLineEnds.bytes(NODES), none),
        (Saved::Utf16.bytes(NODES), none),
        (NODES.replace("alive: c", "Alive: c").into(), "contacts 1 peer"),
    ] {
        fs::write(&path, &file).unwrap();
        let expect = [outlook, "the agent cannot dial", "fix: `serfsnap repair a.snap`"];
        check_in(&directory, "check a.snap", 1, &expect);
        check_in(&directory, "inspect a.snap", 0, &expect);
        check_in(&directory, "report a.snap -o page.html", 0, &[outlook]);
        let piped = stdout(&run_with_input(&mut command_in(&directory, "check a=-"), &file));
        assert!(piped.contains(outlook), "{piped}");
        check_in(&directory, "repair --yes --assume-stopped a.snap", 0, &[]);
        check_in(&directory, "check --as serf a.snap", 0, &["contacts 2 peers"]);
    }
}
