//! Tests the user events that an agent accepts before it has met its cluster.

use std::ffi::OsStr;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::Instant;

use memberlist_core::proto::{Data, PushNodeState, PushPull, State};
use rustix::process::Signal;
use serde_json::json;
use serf::types::Tags;
use test_support::{TIMEOUT, temporary, wait_until};

use crate::agent::{Agent, insecure, program};
use crate::gossip::{ask, encode, silent_node};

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
    wait_until("the file is removed", || !early.exists());
    b.kill();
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
fn a_comment_in_the_snapshot_costs_no_early_events() {
    let (_dir, file) = temporary("b");
    let (_port, seed) = silent_node();
    let moves = "--on-foreign-cluster=set-aside";
    let start = |seed: &str| Agent::start("b", &[&"--snapshot", &file, &"--join", &seed, &moves]);
    let b = start(&seed);
    b.send("early");
    b.terminate();
    assert!(b.end().success());
    fs::write(&file, fs::read_to_string(&file).unwrap() + "# checked\n").unwrap();
    let a = Agent::start("a", &[]);
    let b = start(&a.addr);
    b.send("later");
    assert_eq!(a.user_events("later"), ["early", "later"]);
}

#[test]
fn a_lone_agent_keeps_taking_events_and_reports_those_that_it_drops() {
    const MAX: usize = 4096;
    let (_port, seed) = silent_node();
    let b = Agent::start("b", &[&"--join", &seed]);
    let sent: Vec<String> = (0..MAX + 2).map(|event| event.to_string()).collect();
    for (event, count) in sent.iter().zip(1..) {
        let body = json!({ "name": "deploy", "payload": event }).to_string();
        let unsent = json!({ "waiting": MAX.min(count), "dropped": count.saturating_sub(MAX) });
        let answer = json!({ "ltime": count, "unsent": unsent });
        assert_eq!(b.post("/v1/event", &body), (200, answer));
    }
    b.log_line("are never sent");
    assert_eq!(b.user_events(&sent[MAX + 1]), sent);
    let a = Agent::start("a", &[&"--join", &b.addr]);
    assert_eq!(a.user_events(&sent[MAX + 1]), sent[2..]);
}

#[test]
fn early_events_do_not_hide_the_events_of_the_cluster() {
    let (_dir, file) = temporary("b");
    let a = Agent::start("a", &[]);
    a.send("missed");
    let (_port, seed) = silent_node();
    let b = Agent::start("b", &[&"--snapshot", &file, &"--join", &seed]);
    b.send("early");
    b.terminate();
    assert!(b.end().success());
    // An agent with nodes in its snapshot gets the events of its absence.
    fs::write(&file, fs::read_to_string(&file).unwrap() + &format!("alive: a {}\n", a.addr))
        .unwrap();
    let b = Agent::start("b", &[&"--snapshot", &file]);
    assert_eq!(a.user_events("early"), ["missed", "early"]);
    assert_eq!(b.user_events("missed"), ["missed"]);
}

/// Plays a member that compares events with an agent without a key, until the agent sends an event with this payload.
/// It does not confirm that event. Returns the open connection, and all that the agent has sent on it.
fn receive_unconfirmed(agent: &Agent, payload: &str) -> (TcpStream, Vec<u8>) {
    let (port, addr) = silent_node();
    let tags = Tags::from_iter([("events", "1")]).encode_to_vec().unwrap();
    let member = PushNodeState::new(1, "mute".into(), addr.parse().unwrap(), State::Alive);
    let member = member.with_meta(tags.try_into().unwrap());
    ask(agent, &encode(PushPull::new(true, [member].into_iter()).into(), None));
    let message = |stream: &mut TcpStream| {
        let mut len = [0; 4];
        stream.read_exact(&mut len).unwrap();
        let mut message = vec![0; u32::from_le_bytes(len) as usize];
        stream.read_exact(&mut message).unwrap();
        [&len[..], &message].concat()
    };
    // The length; then the span, an empty label, and a digest with one empty part.
    let hello = [0, 1, 0, 8, 0].map(u64::to_le_bytes).concat();
    let hello = [&40_u32.to_le_bytes(), &hello[..]].concat();
    let start = Instant::now();
    loop {
        assert!(start.elapsed() < TIMEOUT, "the agent does not send {payload}");
        let (mut stream, mut first) = (port.accept().unwrap().0, [0]);
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        // The engine connects, too.
        if stream.read_exact(&mut first).is_ok() && first == [0xe5] {
            let theirs = message(&mut stream);
            stream.write_all(&hello).unwrap();
            let sent = [first.to_vec(), theirs, message(&mut stream)].concat();
            if String::from_utf8_lossy(&sent).contains(payload) {
                return (stream, sent);
            }
        }
    }
}

#[test]
fn a_kill_before_the_confirmation_neither_loses_nor_repeats_early_events() {
    for has_arrived in [false, true] {
        let (dir, file) = temporary("b");
        let start = |name: &str, args: &[&OsStr]| {
            let mut command = insecure();
            // With this profile, a member that answers no probe stays alive for long enough.
            command.args(["--profile=wan", "--name", name]).args(args);
            Agent::run(command)
        };
        let start_b = |seed: &str| {
            start("b", &["--snapshot".as_ref(), file.as_ref(), "--join".as_ref(), seed.as_ref()])
        };
        let (_port, seed) = silent_node();
        let b = start_b(&seed);
        b.send("early");
        let (_stream, sent) = receive_unconfirmed(&b, "early");
        b.kill();

        let a = start("a", &[]);
        if has_arrived {
            ask(&a, &sent);
        }
        let b = start_b(&a.addr);
        wait_until("a peer has the event", || !dir.path().join("b.early").exists());
        b.send("later");
        assert_eq!(a.user_events("later"), ["early", "later"], "{has_arrived}");
        assert_eq!(b.user_events("later"), ["later"], "{has_arrived}");
    }
}

#[test]
fn early_events_lie_beside_the_target_of_a_link() {
    let (dir, link) = temporary("link");
    let target = dir.path().join("target");
    symlink(&target, &link).unwrap();
    let (_port, seed) = silent_node();
    let b = Agent::start("b", &[&"--snapshot", &link, &"--join", &seed]);
    b.send("early");
    b.kill();
    let a = Agent::start("a", &[]);
    let b = Agent::start("b", &[&"--snapshot", &target, &"--join", &a.addr]);
    b.send("later");
    assert_eq!(a.user_events("later"), ["early", "later"]);
}

#[test]
fn the_early_events_of_a_released_agent_are_sent_once() {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../corpus/released");
    // 0.7.0 has kept the events beside a link, and not beside its target.
    let of_0_7 = ["b", "link", "linked-directory/b"].map(|path| ("7c7b54b", path));
    for (commit, path) in of_0_7.into_iter().chain([("aeb5e42", "b")]) {
        let released = corpus.join(commit);
        let dir = tempfile::tempdir().unwrap();
        symlink("b", dir.path().join("link")).unwrap();
        symlink(".", dir.path().join("linked-directory")).unwrap();
        let file = dir.path().join(path);
        fs::copy(released.join("alone.snapshot"), dir.path().join("b")).unwrap();
        fs::copy(released.join("alone.snapshot.early"), file.with_extension("early")).unwrap();
        let start = |seed: &str| Agent::start("b", &[&"--snapshot", &file, &"--join", &seed]);
        // The events also survive a run that meets no peer.
        start(&silent_node().1).kill();

        let a = Agent::start("a", &[]);
        let b = start(&a.addr);
        b.send("later");
        let expect = ["v1", "", "v1", "\"gr\u{fc}n\"\n", "later"];
        assert_eq!(a.user_events("later"), expect, "{path}");
        assert_eq!(b.user_events("later"), ["later"], "{path}");
        let is_gone = |name| !dir.path().join(name).exists();
        wait_until("the files are removed", || is_gone("b.early") && is_gone("link.early"));
        b.kill();
        let b = start(&a.addr);
        b.send("last");
        assert_eq!([a.user_events("last"), b.user_events("last")], [["last"], ["last"]], "{path}");
    }
}

#[test]
fn the_application_has_each_event_whose_request_has_succeeded() {
    let (_dir, file) = temporary("b");
    let (_port, seed) = silent_node();
    fs::write(&file, format!("alive: a {seed}\n")).unwrap();
    for number in 0..20 {
        // With a node in its snapshot, an agent takes an early event without a delay.
        let early: &[&dyn AsRef<OsStr>] = &[&"--snapshot", &file];
        let other: &[&dyn AsRef<OsStr>] =
            &[&"--snapshot", &file.with_extension("alone"), &"--durability=always"];
        let b = Agent::start("b", if number % 2 == 0 { early } else { other });
        b.send(&number.to_string());
        b.signal(Signal::KILL);
        assert_eq!(b.user_events(&number.to_string()), [number.to_string()]);
    }
}
