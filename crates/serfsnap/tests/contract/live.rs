//! Checks output that also depends on other processes or on time.

use std::fs;
use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::process::Stdio;
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use test_support::contained;

use crate::common::{KillOnDrop, inspect, serfsnap};

/// Limit for the next line; only a hang reaches it.
const DEADLINE: Duration = Duration::from_secs(60);

#[track_caller]
fn check(promised: &Value, found: &Value) {
    if let Err(why) = contained(promised, found) {
        panic!("{why} in {found}");
    }
}

#[test]
fn inspect_probe_reports_which_peers_answer() {
    let open = TcpListener::bind("127.0.0.1:0").unwrap();
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("own.snap");
    let addr = open.local_addr().unwrap();
    fs::write(&path, format!("alive: own 127.0.0.1:1\nalive: peer {addr}\n")).unwrap();
    let probe = json!({ "result": "connected", "ms": "<number>" });
    let alive = json!([{ "name": "own" }, { "name": "peer", "probe": probe }]);
    check(&json!({ "alive": alive }), &inspect(&path, &["--probe"]).unwrap());
}

#[test]
fn follow_continues_in_a_new_file_and_exits_on_a_signal() {
    let directory = tempfile::tempdir().unwrap();
    let [path, next] = ["live.snap", "next"].map(|name| directory.path().join(name));
    fs::write(&path, "alive: a 10.0.0.1:1\nclock: 1\n").unwrap();
    fs::write(&next, "alive: b 10.0.0.2:1\nclock: 2\n").unwrap();
    let mut command = serfsnap();
    command.args(["follow", "--format", "jsonl", "--interval", "5ms"]).arg(&path);
    let mut child = KillOnDrop(command.stdout(Stdio::piped()).spawn().unwrap());
    let lines = BufReader::new(child.0.stdout.take().unwrap()).lines();
    let (sender, rows) = channel();
    thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| sender.send(line)));
    let row = || serde_json::from_str(&rows.recv_timeout(DEADLINE).unwrap()).unwrap();
    check(&json!({ "event": "following", "alive": 1, "failed": 0 }), &row());
    fs::rename(next, &path).unwrap();
    check(&json!({ "event": "rewritten", "bytes": 29, "before": 29 }), &row());
    check(&json!({ "event": "not-alive", "name": "a", "addr": "10.0.0.1:1" }), &row());
    check(&json!({ "event": "alive", "name": "b", "addr": "10.0.0.2:1" }), &row());
    check(&json!({ "event": "clock", "clock": "clock", "value": 2, "before": 1 }), &row());
    kill_process(Pid::from_child(&child.0), Signal::TERM).unwrap();
    assert_eq!(test_support::wait_for_exit(&mut child.0).code(), Some(0));
}
