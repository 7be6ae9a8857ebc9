//! Tests that accepted user events and members arrive, even under load.

use std::fs;
use std::thread;

use serde_json::json;
use test_support::temporary;

use crate::agent::{Agent, KEY, client, read};
use crate::gossip::{ask, encode, join, silent_node};

/// More than the engine alone would deliver.
const EVENTS: usize = 1600;
/// Number of clients that send at the same time.
const CLIENTS: usize = 8;

#[test]
fn every_accepted_event_reaches_every_agent() {
    let first = Agent::start("0", &[]);
    let others = ["1", "2", "3"].map(|name| {
        let agent = Agent::start(name, &[&"--join", &first.addr]);
        first.wait_for_join(name);
        agent
    });
    let agents: Vec<Agent> = [first].into_iter().chain(others).collect();
    let post = |agent: &str, url: &str, client_number: usize| {
        let event = |event| format!("{agent} {client_number} {event}");
        let is_accepted = |payload: &String| {
            let body = json!({ "name": "load", "payload": payload }).to_string();
            let request = client().post(url).content_type("application/json");
            let (status, answer) = read(request.send(body));
            assert!([200, 429].contains(&status), "{status} {answer}");
            status == 200
        };
        (0..EVENTS / CLIENTS).map(event).filter(is_accepted).collect::<Vec<String>>()
    };
    let targets: Vec<_> =
        agents.iter().map(|agent| (agent.name.clone(), agent.url("/v1/event"))).collect();
    let mut accepted: Vec<String> = thread::scope(|scope| {
        let clients = (0..CLIENTS).map(|number| {
            let (agent, url) = &targets[number % targets.len()];
            scope.spawn(move || post(agent, url, number))
        });
        let clients: Vec<_> = clients.collect();
        clients.into_iter().flat_map(|client| client.join().unwrap()).collect()
    });
    accepted.sort();
    assert!(accepted.len() > EVENTS / 10, "only {} events were accepted", accepted.len());
    for agent in &agents {
        let mut missing = accepted.len();
        let events = agent.events_until(|event| {
            missing -= usize::from(event["event"] == "user");
            missing == 0
        });
        let events = events.iter().filter(|event| event["event"] == "user");
        let mut delivered: Vec<&str> =
            events.map(|event| event["payload"].as_str().unwrap()).collect();
        delivered.sort_unstable();
        assert_eq!(delivered, accepted, "agent {}", agent.name);
    }
}

#[test]
fn all_members_of_a_burst_are_reported_and_stored() {
    let (_dir, file) = temporary("a");
    // With this profile, the members stay alive for long enough.
    let a = Agent::start("a", &[&"--snapshot", &file, &"--profile", &"wan", &"--log", &"off"]);
    let (_port, addr) = silent_node();
    let names: Vec<String> = (0..20_000).map(|node| format!("node-{node}")).collect();
    ask(&a, &encode(join(&names, addr.parse().unwrap()), Some(KEY)));
    let mut missing = names.len() + 1;
    a.events_until(|event| {
        missing -= usize::from(event["event"] == "member-join");
        missing == 0
    });
    a.terminate();
    assert!(a.end().success());
    let text = fs::read_to_string(&file).unwrap();
    assert_eq!(text.matches("\nalive: node-").count(), names.len());
}
