//! Checks what released versions promise to operators, collectors of metrics and applications.
//!
//! Each directory in `contract` has the promises of one release and is named after its commit. They never change.
//! `<text>` and `<number>` stand for values that may differ.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use test_support::contained;

use crate::agent::{Agent, KEY_FILE, client};

/// Returns the text of this file for each release that has it. A release repeats no promise of an earlier one.
fn promises(name: &str) -> Vec<String> {
    let contract = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/life/contract");
    let releases: Vec<PathBuf> =
        fs::read_dir(contract).unwrap().map(|entry| entry.unwrap().path()).collect();
    let files = releases.iter().map(|release| release.join(name)).filter(|file| file.exists());
    let texts: Vec<_> = files.map(|file| fs::read_to_string(file).unwrap()).collect();
    assert!(!texts.is_empty(), "{name}");
    texts
}

fn command() -> Command {
    test_support::command(env!("CARGO_BIN_EXE_snapshot-agent"))
}

#[track_caller]
fn check(promised: &Value, found: &Value) {
    if let Err(why) = contained(promised, found) {
        panic!("{why} in {found}");
    }
}

/// With `--help` at the end, the flags before it are parsed but nothing is started.
#[test]
fn flags_are_understood() {
    let accepts = |words: &[&str]| {
        let output = command().args(words).arg("--help").output().unwrap();
        output.status.success()
    };
    for line in promises("flags.txt").iter().flat_map(|text| text.lines()) {
        let (flags, default) = line.split_once(" [default: ").unwrap_or((line, ""));
        let words: Vec<_> = flags.split(' ').skip(1).collect();
        assert!(accepts(&words), "{line}");
        let is_default =
            default.is_empty() || help_of(words[1]).contains(line.split_once(" [").unwrap().1);
        assert!(is_default, "{line}: this is no longer the default");
    }
    // Checks that the test above can fail.
    assert!(!accepts(&["run", "--no-such-flag"]) && !accepts(&["run", "--profile", "none"]));
}

/// Returns the short help of a flag of `run` as one line.
fn help_of(flag: &str) -> String {
    let help = String::from_utf8(command().args(["run", "-h"]).output().unwrap().stdout).unwrap();
    let lines =
        help.lines().map(str::trim).skip_while(|line| line.split([' ', '[']).next() != Some(flag));
    let rest = lines.clone().skip(1).take_while(|line| !line.starts_with('-'));
    lines.take(1).chain(rest).collect::<Vec<_>>().join(" ")
}

#[test]
fn settings_are_obeyed_as_flags_variables_and_keys_of_the_file() {
    let a = Agent::start("a", &[&"--cluster", &"east"]);
    for text in promises("settings.toml") {
        for way in ["flags", "variables", "file"] {
            let dir = tempfile::tempdir().unwrap();
            let [snapshot, file] = ["snapshot", "agent.toml"].map(|name| dir.path().join(name));
            let settings = text.lines().map(|line| line.split_once(" = ").unwrap());
            let settings = settings.map(|(key, value)| match value.trim_matches('"') {
                "KEY" => (key, KEY_FILE.to_str().unwrap()),
                "JOIN" => (key, a.addr.as_str()),
                "SNAPSHOT" => (key, snapshot.to_str().unwrap()),
                value => (key, value),
            });
            let mut command = command();
            command.arg("run");
            match way {
                "flags" => {
                    command.args(settings.map(|(key, value)| format!("--{key}={value}")));
                }
                "variables" => {
                    let variable = |key: &str| key.to_uppercase().replace('-', "_");
                    command.envs(
                        settings.map(|(key, value)| {
                            (format!("SNAPSHOT_AGENT_{}", variable(key)), value)
                        }),
                    );
                }
                _ => {
                    // A string of JSON is one of TOML, too.
                    let lines = settings.map(|(key, value)| format!("{key} = {}\n", json!(value)));
                    fs::write(&file, lines.collect::<Vec<_>>().concat()).unwrap();
                    command.env("SNAPSHOT_AGENT_CONFIG", &file);
                }
            }
            let b = Agent::run(command);
            assert_eq!(b.name, "b", "{way}");
            b.wait_for_join("a");
            a.wait_for_join("b");
            serde_json::from_str::<Value>(&b.log_line("")).unwrap();
            assert_eq!(b.post("/v1/leave", ""), (200, json!({ "left": true })), "{way}");
            assert!(b.end().success());
            a.wait_for("member-leave");
            let written = fs::read_to_string(&snapshot).unwrap();
            assert!(written.contains("\n#@cluster: east\n"), "{way}: {written}");
        }
    }
}

#[test]
fn routes_answer_as_they_did() {
    for text in promises("http.txt") {
        let dir = tempfile::tempdir().unwrap();
        let a = Agent::start("a", &[&"--snapshot", &dir.path().join("a")]);
        for exchange in text.split("\n\n") {
            let mut lines = exchange.lines();
            let mut line = |start| lines.next().unwrap().strip_prefix(start).unwrap();
            let (request, expected) = (line("> "), line("< "));
            let (method, request) = request.split_once(' ').unwrap();
            let (path, body) = request.split_once(' ').unwrap_or((request, ""));
            let answer = match method {
                "GET" => client().get(a.url(path)).call(),
                _ => client().post(a.url(path)).content_type("application/json").send(body),
            };
            let mut answer = answer.unwrap();
            let content = answer.headers()["content-type"].to_str().unwrap();
            assert_eq!(format!("{} {content}", answer.status().as_u16()), expected, "{request}");
            let body = answer.body_mut().read_to_string().unwrap();
            if let Some(promised) = lines.next() {
                let [promised, found] =
                    [promised, &body].map(|text| serde_json::from_str(text).unwrap());
                contained(&promised, &found).unwrap_or_else(|why| panic!("{request}: {why}"));
            }
        }
        assert!(a.end().success(), "it has left");
    }
}

#[test]
fn metrics_have_their_names_and_types() {
    let a = Agent::start("a", &[]);
    let (_, figures) = a.get("/metrics");
    for metric in promises("metrics.txt").iter().flat_map(|text| text.lines()) {
        let (name, kind) = metric.split_once(' ').unwrap();
        let suffixes: &[&str] = if kind == "summary" { &["_sum", "_count"] } else { &[""] };
        let has = |start: &str| figures.lines().any(|line| line.starts_with(start));
        assert!(
            figures.lines().any(|line| line == format!("# TYPE {metric}")),
            "{metric}\n{figures}"
        );
        for suffix in suffixes {
            assert!(has(&format!("{name}{suffix} ")), "{name}{suffix}\n{figures}");
        }
    }
}

#[test]
fn events_have_their_fields() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("b");
    let a = Agent::start("a", &[]);
    let b = Agent::start("b", &[&"--snapshot", &file, &"--join", &a.addr]);
    let members = |event: &str| {
        let member = json!({ "name": "b", "addr": "127.0.0.1", "port": "<number>" });
        json!({ "event": event, "members": [member] })
    };
    let is_of_b = |event: &Value| event["members"][0]["name"] == "b";
    check(&members("member-join"), a.events_until(is_of_b).last().unwrap());
    b.wait_for_join("a");
    a.send("v1");
    let user = json!({ "event": "user", "ltime": 1, "name": "deploy", "payload": "v1" });
    check(&user, &b.wait_for("user"));
    a.post("/v1/query", "{\"name\":\"uptime\",\"payload\":\"p\"}");
    let query = json!({ "event": "query", "ltime": "<number>", "name": "uptime", "payload": "p" });
    check(&query, &b.wait_for("query"));
    b.kill();
    check(&members("member-failed"), &a.wait_for("member-failed"));
    let b = Agent::start("b", &[&"--snapshot", &file]);
    let rejoined = json!({ "event": "rejoined", "tried": "<number>", "members": "<number>" });
    check(&rejoined, &b.wait_for("rejoined"));
    b.post("/v1/leave", "");
    check(&members("member-leave"), &a.wait_for("member-leave"));
}
