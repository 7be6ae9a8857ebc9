//! Tests that accepted user events arrive, under load and during a join.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::thread;

use rustix::process::Signal;
use serde_json::json;

use crate::agent::{Agent, client, read};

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

#[test]
fn an_agent_whose_seed_is_down_accepts_events() {
    let a = Agent::start("a", &[]);
    a.signal(Signal::STOP);
    let b = Agent::start("b", &[&"--join", &a.addr]);
    b.send("alone");
    assert_eq!(b.user_events("alone"), ["alone"]);
}
