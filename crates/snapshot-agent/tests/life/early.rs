//! Tests the user events that an agent accepts before it has met its cluster.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use rustix::process::Signal;
use serde_json::json;
use test_support::temporary;

use crate::agent::{Agent, program};
use crate::gossip::silent_node;

#[test]
fn an_event_during_the_first_join_reaches_the_cluster() {
    let a = Agent::start("a", &[]);
    a.send("before");
    a.signal(Signal::STOP);
    let b = Agent::start("b", &[&"--join", &a.addr]);
    let body = json!({ "name": "deploy", "payload": "early" }).to_string();
    let head = "POST /v1/event HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json";
    let mut stream = TcpStream::connect(b.url("").trim_start_matches("http://")).unwrap();
    write!(stream, "{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
    // The agent answers a later request, so it has received the event before its seed answers.
    b.get("/v1/health");
    a.signal(Signal::CONT);
    assert_eq!(BufReader::new(stream).lines().next().unwrap().unwrap(), "HTTP/1.1 200 OK");
    assert_eq!(a.user_events("early"), ["before", "early"]);
    assert_eq!(b.user_events("early"), ["early"]);
}

/// Lets `b` accept an event while it is alone. After `connect`, `a` must get it, and neither agent may get it twice.
#[track_caller]
fn check_early_event(b: &Agent, connect: impl FnOnce() -> Agent) {
    b.send("early");
    assert_eq!(b.user_events("early"), ["early"]);
    let a = connect();
    assert_eq!(a.user_events("early"), ["early"]);
    a.send("later");
    assert_eq!([a.user_events("later"), b.user_events("later")], [["later"], ["later"]]);
}

#[test]
fn an_event_before_the_first_join_is_sent_after_it() {
    let (dir, file) = temporary("a");
    for (case, is_own_seed) in [("new", false), ("own seed", true), ("restarted", false)] {
        // The cluster takes all events up to this time for old ones.
        fs::write(&file, "event-clock: 100\n").unwrap();
        let a = Agent::start("a", &[&"--snapshot", &file]);
        a.signal(Signal::STOP);
        let own = silent_node().1;
        let snapshot = dir.path().join(case);
        let mut command = program();
        command.args(["--name", "b", "--snapshot"]).arg(&snapshot);
        if case == "restarted" {
            fs::write(&snapshot, format!("alive: a {}\n", a.addr)).unwrap();
        } else {
            command.args(["--join", &a.addr]);
        }
        if is_own_seed {
            command.args(["--bind", &own, "--join", &own]);
        }
        check_early_event(&Agent::run(command), || {
            a.signal(Signal::CONT);
            a
        });
    }
}

#[test]
fn an_early_event_reaches_a_new_agent_that_joins_its_sender() {
    let (_port, seed) = silent_node();
    let b = Agent::start("b", &[&"--join", &seed]);
    check_early_event(&b, || Agent::start("a", &[&"--join", &b.addr]));
}

#[test]
fn early_events_survive_restarts_and_are_sent_once() {
    let (dir, file) = temporary("b");
    let early = dir.path().join("b.early");
    let (_port, seed) = silent_node();
    let start = |seed: &str| Agent::start("b", &[&"--snapshot", &file, &"--join", &seed]);
    let b = start(&seed);
    b.send("before a kill");
    b.kill();
    fs::write(&early, [&fs::read(&early).unwrap()[..], b"\n[\"torn"].concat()).unwrap();
    let b = start(&seed);
    b.send("before a signal");
    b.terminate();
    assert!(b.end().success());

    let a = Agent::start("a", &[]);
    let b = start(&a.addr);
    assert_eq!(a.user_events("before a signal"), ["before a kill", "before a signal"]);
    b.kill();
    assert!(!early.exists());
    let b = start(&a.addr);
    b.send("later");
    assert_eq!([a.user_events("later"), b.user_events("later")], [["later"], ["later"]]);
}

#[test]
fn an_early_event_that_cannot_be_stored_is_refused() {
    let (dir, file) = temporary("b");
    let (_port, seed) = silent_node();
    let b = Agent::start("b", &[&"--snapshot", &file, &"--join", &seed]);
    fs::create_dir(dir.path().join("b.early")).unwrap();
    let (status, answer) = b.post("/v1/event", "{\"name\":\"n\"}");
    assert!(
        status == 503 && answer["error"].as_str().unwrap().contains("cannot store"),
        "{answer}"
    );
}

#[test]
fn early_events_reach_no_other_cluster() {
    let (_port, seed) = silent_node();
    for leaves in [true, false] {
        let (_dir, file) = temporary("b");
        let before = if leaves { "west" } else { "east" };
        let b = Agent::start("b", &[&"--snapshot", &file, &"--join", &seed, &"--cluster", &before]);
        b.send("early");
        if leaves {
            b.post("/v1/leave", "");
        } else {
            b.terminate();
        }
        assert!(b.end().success());
        let a = Agent::start("a", &[&"--cluster", &"west"]);
        let moves = "--on-foreign-cluster=set-aside";
        let b = Agent::start(
            "b",
            &[&"--snapshot", &file, &"--join", &a.addr, &"--cluster=west", &moves],
        );
        b.send("later");
        assert_eq!(a.user_events("later"), ["later"]);
    }
}

#[test]
fn an_agent_refuses_more_early_events_than_it_can_keep() {
    const MAX: usize = 4096;
    let (_port, seed) = silent_node();
    let b = Agent::start("b", &[&"--join", &seed]);
    let sent: Vec<String> = (0..MAX).map(|event| event.to_string()).collect();
    for event in &sent {
        b.send(event);
    }
    let (status, answer) = b.post("/v1/event", "{\"name\":\"n\"}");
    assert!(status == 503 && answer["error"].as_str().unwrap().contains("4096 events"), "{answer}");
    let a = Agent::start("a", &[&"--join", &b.addr]);
    assert_eq!(a.user_events(&sent[MAX - 1]), sent);
}
