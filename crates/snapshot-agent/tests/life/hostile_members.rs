//! Tests hostile members and members of other clusters.

use std::fs;
use std::net::SocketAddr;

use memberlist_core::proto::{EncryptionAlgorithm, SecretKey};
use serf::event::{Event, EventProducer, EventSubscriber};
use serf::net::{NetTransportOptions, TokioNetTransport};
use serf::tokio::{TokioSocketAddrResolver, TokioTcp};
use serf::types::{MaybeResolvedAddress, SmolStr};
use serf::{DefaultDelegate, MemberlistOptions, Options, Serf};
use test_support::{TIMEOUT, temporary};

use crate::agent::{Agent, KEY};

type Transport = TokioNetTransport<SmolStr, TokioSocketAddrResolver, TokioTcp>;
type Engine = Serf<Transport>;
type Events = EventSubscriber<Transport, DefaultDelegate<Transport>>;

/// Joins with the bare engine, which accepts any name.
async fn join_as(name: &str, addr: &str) -> (Engine, Events) {
    let mut transport = NetTransportOptions::new(SmolStr::new(name));
    transport.add_bind_address(SocketAddr::from(([127, 0, 0, 1], 0)));
    let gossip = MemberlistOptions::local()
        .with_primary_key(SecretKey::Aes256(KEY))
        .with_encryption_algo(EncryptionAlgorithm::NoPadding)
        .with_gossip_verify_outgoing(true);
    let options = Options::new().with_memberlist_options(gossip);
    let (producer, events) = EventProducer::unbounded();
    let engine = Engine::with_event_producer(transport, options, producer).await.unwrap();
    engine.join(MaybeResolvedAddress::resolved(addr.parse().unwrap()), false).await.unwrap();
    (engine, events)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_name_of_a_member_writes_no_line_of_its_own() {
    const GHOST: &str = "evil\nalive: ghost 10.0.0.9:7946";
    const BELL: &str = "bell \u{7}\u{1b}[31m";
    let (_dir, file) = temporary("a");
    let a = Agent::start("a", &[&"--snapshot", &file]);
    let _evil = join_as(GHOST, &a.addr).await;
    let _good = join_as(BELL, &a.addr).await;
    // It is a member, and is reported as one on a single line.
    let mut missing = vec![GHOST, BELL];
    a.events_until(|event| {
        missing.retain(|name| event["members"][0]["name"] != *name);
        missing.is_empty()
    });
    // The engine logs the name, too.
    for words in ["member join: evil", "a member cannot be recorded"] {
        let line = a.log_line(words);
        assert!(line.contains("evil\\nalive: ghost"), "{line}");
    }
    a.post("/v1/sync", "");
    let text = fs::read_to_string(&file).unwrap();
    assert!(!text.contains("ghost") && text.contains("alive: bell \u{7}"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_early_event_reaches_a_member_that_has_only_the_engine() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let a = Agent::start("a", &[&"--join", &silent.local_addr().unwrap().to_string()]);
    a.send("early");
    let (_engine, events) = join_as("bare", &a.addr).await;
    let is_early =
        |event| matches!(event, Event::User(event) if event.payload().starts_with(b"early"));
    let arrival = async { while !is_early(events.recv().await.unwrap()) {} };
    tokio::time::timeout(TIMEOUT, arrival).await.unwrap();
    a.send("later");
    assert_eq!(a.user_events("later"), ["early", "later"]);
}

#[test]
fn clusters_of_different_names_do_not_meet() {
    let a = Agent::start("a", &[&"--cluster", &"red"]);
    let b = Agent::start("b", &[&"--cluster", &"blue", &"--join", &a.addr]);
    b.log_line("could not contact a node");
    let c = Agent::start("c", &[&"--cluster", &"red", &"--join", &a.addr]);
    c.wait_for_join("a");
    a.wait_for_join("c");
    let members = a.get_json("/v1/members")["members"].as_array().unwrap().len();
    assert_eq!(members, 2, "b is none of them");
}
