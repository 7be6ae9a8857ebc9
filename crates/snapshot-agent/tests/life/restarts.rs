//! Agents that are killed and rejoin with only their snapshot.

use std::fs;

use rustix::process::Signal;
use serde_json::json;
use test_support::{temporary, wait_until};

use crate::agent::{Agent, program_after};

#[test]
fn the_engine_starts_with_the_clocks_of_the_snapshot() {
    let (_dir, file) = temporary("snapshot");
    fs::write(&file, "clock: 41\nevent-clock: 1000\nquery-clock: 7\n").unwrap();
    let a = Agent::start("a", &[&"--snapshot", &file]);
    // Each clock is one after the last time seen. Starting the agent has not advanced the first one further.
    let health = a.get_json("/v1/health");
    let clocks = ["clock", "event_clock", "query_clock"].map(|clock| health[clock].clone());
    assert_eq!(clocks, [json!(42), json!(1001), json!(8)]);
    assert_eq!(a.send("first"), 1001);
    assert_eq!(a.send("second"), 1002);
    a.user_events("second");
    a.kill();
    // Delivered events are in the file, although the agent was killed at once.
    let text = fs::read_to_string(&file).unwrap();
    assert!(text.contains("\nevent-clock: 1002\n"), "{text}");
}

#[test]
fn a_killed_agent_is_back_without_seeds_and_hears_each_event_once() {
    let (_dir, file) = temporary("b");
    let a = Agent::start("a", &[]);
    let b = Agent::start("b", &[&"--snapshot", &file, &"--join", &a.addr]);
    a.wait_for_join("b");
    a.send("before");
    assert_eq!(b.user_events("before"), ["before"]);
    let addr = b.addr.clone();
    b.kill();
    a.send("while it is away");

    let b = Agent::start("b", &[&"--snapshot", &file, &"--bind", &addr]);
    // The events may arrive in any order.
    let mut missing = 2;
    let events = b.events_until(|event| {
        missing -= i32::from(event["event"] == "user" || event["event"] == "rejoined");
        missing == 0
    });
    let users: Vec<_> = events.iter().filter(|event| event["event"] == "user").collect();
    assert_eq!((users.len(), &users[0]["payload"]), (1, &json!("while it is away")));
    a.send("after");
    assert_eq!(b.user_events("after"), ["after"]);
    let rejoin = b.get_json("/v1/health")["rejoin"].clone();
    assert_eq!((&rejoin["state"], &rejoin["remaining"]), (&json!("done"), &json!(0)));
}

/// Otherwise a kill before a peer has heard of that time would make the peer's next event old.
#[test]
fn an_agent_does_not_store_the_time_at_which_it_announces_its_clock() {
    // Rarely, the peer announces its clock, too, and that time is stored.
    wait_until("the announcement leaves the stored time alone", || {
        let (_dir, file) = temporary("b");
        fs::write(&file, "event-clock: 100\n").unwrap();
        let a = Agent::start("a", &[]);
        let b = Agent::start("b", &[&"--snapshot", &file, &"--join", &a.addr]);
        a.wait_for_event_clock(102);
        b.terminate();
        b.end();
        let text = fs::read_to_string(&file).unwrap();
        text.lines().rfind(|line| line.starts_with("event-clock")) == Some("event-clock: 100")
    });
}

#[test]
fn a_running_agent_looks_for_the_members_that_it_loses() {
    let a = Agent::start("a", &[]);
    let b = Agent::start("b", &[&"--join", &a.addr]);
    let c = Agent::start("c", &[&"--join", &a.addr]);
    wait_until("all are members", || a.members().len() == 3);
    b.kill();
    a.log_line("could not contact a node list=Snapshot name=\"b\"");
    assert!(a.members().contains(&c.name), "the agent is not isolated");
}

#[test]
fn an_agent_that_has_left_stays_away_unless_it_is_told_to_come_back() {
    let (_dir, file) = temporary("b");
    let a = Agent::start("a", &[]);
    let b = Agent::start("b", &[&"--snapshot", &file, &"--join", &a.addr]);
    b.wait_for_join("a");
    assert_eq!(b.post("/v1/leave", ""), (200, json!({ "left": true })));
    let text = fs::read_to_string(&file).unwrap();
    assert!(text.contains("\nleave\n"), "{text}");
    assert!(b.end().success());
    a.wait_for("member-leave");

    let b = Agent::start("b", &[&"--snapshot", &file]);
    assert_eq!(b.get_json("/v1/health")["rejoin"]["remaining"], 0);
    b.kill();
    let b = Agent::start("b", &[&"--snapshot", &file, &"--join", &a.addr]);
    b.wait_for_join("a");
    b.post("/v1/leave", "");
    assert!(b.end().success());
    let b = Agent::start("b", &[&"--snapshot", &file, &"--rejoin-after-leave"]);
    b.wait_for_join("a");
}

#[test]
fn agents_that_signals_have_stopped_meet_again() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str| dir.path().join(name);
    let a = Agent::start("a", &[&"--snapshot", &file("a")]);
    let addr = a.addr.clone();
    let [b, c] = ["b", "c"].map(|name| {
        let agent = Agent::start(name, &[&"--snapshot", &file(name), &"--join", &addr]);
        agent.wait_for_join("a");
        a.wait_for_join(name);
        agent
    });
    for (agent, signal) in [(a, Signal::TERM), (b, Signal::INT), (c, Signal::HUP)] {
        let file = file(&agent.name);
        agent.signal(signal);
        assert!(agent.end().success());
        let text = fs::read_to_string(file).unwrap();
        assert!(!text.contains("\nleave\n"), "{text}");
    }
    let a = Agent::start("a", &[&"--snapshot", &file("a"), &"--bind", &addr]);
    let _others = ["b", "c"].map(|name| Agent::start(name, &[&"--snapshot", &file(name)]));
    wait_until("they are one cluster", || a.members() == ["a", "b", "c"]);
}

#[test]
fn an_agent_that_is_stopping_confirms_no_event() {
    let a = Agent::start("a", &[]);
    let b = Agent::start("b", &[&"--join", &a.addr]);
    b.send("before");
    // It now takes a while to pass on the last events.
    a.signal(Signal::STOP);
    b.terminate();
    b.log_line("taking no more events");
    let (status, answer) = b.post("/v1/event", "{\"name\":\"n\"}");
    assert!(status == 503 && answer["error"].as_str().unwrap().contains("ending"), "{answer}");
}

#[test]
fn a_query_of_the_last_run_is_not_delivered_again() {
    let (_dir, file) = temporary("b");
    let query = |agent: &Agent, name: &str| {
        agent.post("/v1/query", &json!({ "name": name, "timeout_ms": 1 }).to_string());
    };
    // The agent has no peer yet, so the query waits in its queue for gossip.
    let a = Agent::start("a", &[]);
    query(&a, "old");
    fs::write(
        &file,
        format!("alive: a {}\nquery-clock: {}\n", a.addr, a.wait_for("query")["ltime"]),
    )
    .unwrap();
    let b = Agent::start("b", &[&"--snapshot", &file]);
    wait_until("the old query has arrived", || {
        !b.get("/metrics").1.contains("\nserfsnap_events_repeated_total 0\n")
    });
    query(&b, "new");
    assert_eq!(b.wait_for("query")["name"], "new");
}

#[test]
fn an_agent_stops_when_its_terminal_closes_unless_it_ignores_that() {
    let a = Agent::start("a", &[]);
    let mut command = program_after("trap '' HUP");
    command.args(["--name", "b", "--join", &a.addr]);
    let b = Agent::run(command);
    a.wait_for_join("b");
    b.signal(Signal::HUP);
    a.signal(Signal::HUP);
    b.wait_for("member-failed");
    assert!(a.end().success());
    assert_eq!(b.get("/v1/health").0, 200);
}

/// Number of Lamport times after which the engine uses the same slot of its buffer for another event.
const PLACES: u64 = 16 * 1024;

/// Advances the clock of user events of `a` by joining an agent that has seen this number of further events.
fn advance(a: &Agent, after: u64) -> Agent {
    let (_dir, file) = temporary("c");
    fs::write(&file, format!("event-clock: {}\n", after + PLACES - 1)).unwrap();
    let c = Agent::start("c", &[&"--snapshot", &file, &"--join", &a.addr]);
    c.wait_for_join("a");
    a.wait_for_join("c");
    // The engine reports a new member before it takes its clocks.
    a.wait_for_event_clock(after + PLACES);
    c
}

#[test]
fn a_repeated_event_is_delivered_again() {
    let a = Agent::start("a", &[]);
    let b = Agent::start("b", &[&"--join", &a.addr]);
    a.wait_for_join("b");
    let taken: Vec<u64> = (0..16).map(|_| a.send("the same")).collect();
    // Gossip does not preserve the order.
    for _ in &taken {
        b.wait_for("user");
    }
    let _c = advance(&a, taken[0]);
    // It takes a few events until all clocks have advanced.
    let time = a.send("the same");
    assert!(taken.contains(&(time - PLACES)), "{time} has a place of its own");
    assert_eq!(b.wait_for("user")["ltime"], time);
}

#[test]
fn an_agent_gets_all_missed_events_however_many_there_were_before() {
    let (_dir, file) = temporary("b");
    let a = Agent::start("a", &[]);
    let b = Agent::start("b", &[&"--snapshot", &file, &"--join", &a.addr]);
    a.wait_for_join("b");
    let before: Vec<u64> = (0..40).map(|_| a.send("before")).collect();
    // Only one agent is left that can send what was missed.
    advance(&a, before[0]).kill();
    a.send("last");
    b.user_events("last");
    b.kill();
    let missed: Vec<String> = (0..20).map(|event| format!("missed {event}")).collect();
    let times: Vec<u64> = missed.iter().map(|event| a.send(event)).collect();
    assert!(before.contains(&(times[19] - PLACES)), "{times:?} have places of their own");
    let b = Agent::start("b", &[&"--snapshot", &file]);
    let mut delivered = b.user_events("missed 19");
    delivered.sort_by_key(|event| missed.iter().position(|one| one == event));
    assert_eq!(delivered, missed);
}

#[test]
fn a_new_agent_without_seeds_ignores_the_events_from_before_its_cluster_has_found_it() {
    let addr = crate::gossip::silent_node().1;
    let b = Agent::start("b", &[]);
    b.send("old");
    let c = Agent::start("c", &[&"--join", &b.addr, &"--join", &addr]);
    c.wait_for_join("b");
    b.send("also old");
    c.user_events("also old");
    let a = Agent::start("a", &[&"--bind", &addr]);
    // It reports its first peer only when it has the clock of the cluster.
    let is_peer = |event: &serde_json::Value| {
        event["event"] == "member-join" && event["members"][0]["name"] != "a"
    };
    assert!(a.events_until(is_peer).iter().all(|event| event["event"] != "user"));
    b.send("new");
    assert_eq!(a.user_events("new"), ["new"]);
}

#[test]
fn a_new_agent_stores_the_time_of_its_join_before_its_first_peer() {
    let (_dir, file) = temporary("b");
    let a = Agent::start("a", &[]);
    let last = ["old", "also old"].map(|payload| a.send(payload))[1];
    let b = Agent::start("b", &[&"--snapshot", &file, &"--join", &a.addr]);
    b.wait_for_join("a");
    b.post("/v1/sync", "");
    b.kill();
    // A kill can leave each prefix of these lines.
    let text = fs::read_to_string(&file).unwrap();
    let before_peer = text.split_once("\nalive: a ").unwrap().0;
    assert!(before_peer.contains(&format!("\nevent-clock: {last}")), "{text}");
    let b = Agent::start("b", &[&"--snapshot", &file]);
    a.send("new");
    assert_eq!(b.user_events("new"), ["new"]);
}
