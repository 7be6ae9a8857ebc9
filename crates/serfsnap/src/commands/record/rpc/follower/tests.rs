use agent_client::rpc::{Error, Protocol};

use super::*;
use crate::commands::record::notes::Notes;

const CAPTURED: &[u8] = include_bytes!("../../../../../../../corpus/rpc/stream-ipv6.bin");

/// The events of the capture.
const EXPECT: &[&str] = &[
    "join w1 [::1]:18946",
    "join w2 sp\\xe9 [::1]:18947",
    "join w3 [::1]:18948",
    "clock 2",
    "user 0",
    "query 0",
    "join w2 sp\\xe9 [::1]:18947",
    "join w3 [::1]:18948",
    "user 1",
    "query 1",
    "update w3 [::1]:18948",
    "failed w2 sp\\xe9 [::1]:18947",
    "update w3 [::1]:18948",
    "leave w3 0.0.0.0:1",
];

/// A connection with its follower, and the events that they have recorded.
struct Fixture {
    protocol: Protocol,
    follower: Follower,
    notes: Notes,
}

impl Fixture {
    fn new() -> Self {
        Self {
            protocol: Protocol::following(None),
            follower: Follower::default(),
            notes: Notes::default(),
        }
    }

    fn receive(&mut self, bytes: &[u8]) -> Result<(), Error> {
        for piece in bytes.chunks(1000) {
            self.protocol.space()[..piece.len()].copy_from_slice(piece);
            self.protocol.filled(piece.len());
            loop {
                let awaits = self.protocol.awaits_members();
                let Some(incoming) = self.protocol.poll()? else { break };
                self.follower.take(incoming, awaits, &mut self.notes).unwrap();
            }
        }
        Ok(())
    }
}

/// Encodes an answer or an event, with its body if there is one.
fn answer(seq: u64, error: &str, body: Option<serde_json::Value>) -> Vec<u8> {
    let mut bytes = rmp_serde::to_vec(&serde_json::json!({ "Error": error, "Seq": seq })).unwrap();
    bytes.extend(body.map(|body| rmp_serde::to_vec(&body).unwrap()).unwrap_or_default());
    bytes
}

fn stats(member: &str) -> serde_json::Value {
    let serf = serde_json::json!({ "member_time": member, "event_time": "5", "query_time": "1" });
    serde_json::json!({ "agent": { "name": "own" }, "serf": serf })
}

fn member(name: &str, status: &str) -> serde_json::Value {
    serde_json::json!({ "Name": name, "Addr": null, "Port": 1, "Status": status })
}

#[test]
fn the_events_of_a_capture_are_recorded() {
    let mut fixture = Fixture::new();
    fixture.receive(CAPTURED).unwrap();
    assert_eq!(fixture.notes.events, EXPECT);
}

#[test]
fn events_are_newer_than_a_list_requested_before() {
    let mut fixture = Fixture::new();
    fixture.notes.known.push(b"b".to_vec());
    fixture.receive(&[0, 1].map(|seq| answer(seq, "", None)).concat()).unwrap();
    let event = serde_json::json!({ "Event": "member-leave", "Members": [member("b", "left")] });
    fixture.receive(&answer(1, "", Some(event.clone()))).unwrap();
    let list = serde_json::json!({ "Members": [member("b", "failed"), member("c", "left")] });
    fixture.receive(&answer(2, "", Some(list.clone()))).unwrap();
    assert_eq!(fixture.notes.events, ["leave b 0.0.0.0:1", "leave c 0.0.0.0:1"], "b is newer");
    // The next list is requested after the event, so it is newer.
    fixture.protocol.request_members();
    fixture.receive(&answer(3, "", Some(stats("1")))).unwrap();
    fixture.notes.events.clear();
    fixture.receive(&answer(4, "", Some(list))).unwrap();
    assert_eq!(fixture.notes.events, ["failed b 0.0.0.0:1", "leave c 0.0.0.0:1"]);
}

#[test]
fn the_leave_of_the_agent_itself_is_recorded() {
    let mut fixture = Fixture::new();
    fixture.receive(&[0, 1].map(|seq| answer(seq, "", None)).concat()).unwrap();
    let list =
        |status| serde_json::json!({ "Members": [member("own", status), member("x", "left")] });
    fixture.receive(&answer(2, "", Some(list("left")))).unwrap();
    fixture.receive(&answer(3, "", Some(stats("7")))).unwrap();
    fixture.notes.events.clear();
    let leaves = [member("x", "left"), member("own", "left")];
    let event = serde_json::json!({ "Event": "member-leave", "Members": leaves });
    fixture.receive(&answer(1, "", Some(event))).unwrap();
    assert_eq!(fixture.notes.events, ["leave x 0.0.0.0:1", "leave"]);
    let mut is_back = |seq, status| {
        fixture.protocol.request_members();
        let bytes = answer(seq, "", Some(list(status)));
        fixture.protocol.space()[..bytes.len()].copy_from_slice(&bytes);
        fixture.protocol.filled(bytes.len());
        let incoming = fixture.protocol.poll().unwrap().unwrap();
        fixture.follower.is_back(&incoming)
    };
    assert!(!is_back(4, "left"));
    assert!(is_back(5, "alive"));
}

#[test]
fn an_agent_that_is_leaving_is_recorded_as_left() {
    let mut fixture = Fixture::new();
    fixture.receive(&[0, 1].map(|seq| answer(seq, "", None)).concat()).unwrap();
    let list = serde_json::json!({ "Members": [member("x", "left")] });
    fixture.receive(&answer(2, "", Some(list))).unwrap();
    assert_eq!(fixture.follower.own(), None, "the agent has not sent its name");
    fixture.receive(&answer(3, "", Some(stats("7")))).unwrap();
    assert_eq!(fixture.follower.own(), Some("own"));
    fixture.notes.events.clear();
    for (seq, status) in [(4, "alive"), (6, "leaving"), (8, "left")] {
        fixture.protocol.request_stats(Some("own"));
        let own = serde_json::json!({ "Members": [member("own", status), member("x", status)] });
        fixture.receive(&answer(seq, "", Some(own))).unwrap();
        fixture.receive(&answer(seq + 1, "", Some(stats("7")))).unwrap();
    }
    let clocks = ["clock 7", "user 4", "query 0"];
    let expect = [&clocks[..], &["leave"], &clocks, &clocks].concat();
    assert_eq!(fixture.notes.events, expect, "it leaves once, and is pending no more");
    assert_eq!(fixture.follower.own(), None);
}
