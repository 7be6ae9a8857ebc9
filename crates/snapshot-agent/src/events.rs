//! Records the events of the cluster and passes them to the application.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use serde::Serialize;
use serf::event::{MemberEvent, MemberEventType};
use serf::types::SmolStr;
use snapshot_io::{Event as Record, InvalidMember, LamportTime, Member, Position};
use tracing::{debug, warn};

use crate::clock_announcer;
use crate::engine::{Event, Events};
use crate::event_id;
use crate::exchange::{self, window};
use crate::search;
use crate::shared::Agent;

/// A line for the application. `serfsnap record` accepts the events among them.
#[derive(Debug, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub(crate) enum Line<'a> {
    Ready { name: &'a str, addr: String, http: Option<String> },
    MemberJoin { members: Vec<MemberLine<'a>> },
    MemberLeave { members: Vec<MemberLine<'a>> },
    MemberFailed { members: Vec<MemberLine<'a>> },
    MemberUpdate { members: Vec<MemberLine<'a>> },
    MemberReap { members: Vec<MemberLine<'a>> },
    User { ltime: u64, name: &'a str, payload: Cow<'a, str> },
    Query { ltime: u64, name: &'a str, payload: Cow<'a, str> },
    Rejoined { tried: u64, members: usize },
}

#[derive(Debug, Serialize)]
pub(crate) struct MemberLine<'a> {
    name: &'a str,
    addr: String,
    port: u16,
}

/// Handles all events of the engine in order until it ends. `seen` is the time of the last query of the previous run.
pub(crate) async fn follow(agent: Arc<Agent>, events: Events, seen: LamportTime) {
    let start = Instant::now();
    while let Ok(event) = events.recv().await {
        match event {
            Event::Member(event) => {
                // With a peer in its snapshot, the next run wants all events after the stored time, so that time comes first.
                let is_peer = event.members().iter().any(|it| **it.node().id() != *agent.name);
                if is_peer && !agent.has_met_others.load(Ordering::Relaxed) {
                    agent.exchange.wait_for_join().await;
                }
                agent.read_clock().await;
                members(&agent, &event);
                search::report(&agent).await;
            }
            Event::User(event) => {
                let (time, name) = (event.ltime().into(), event.name().to_string());
                let event = window::Event { time, name, payload: event.payload().to_vec() };
                // An agent that is ending takes no more events.
                let _ = exchange::take(&agent, &[event]).await;
            }
            // Gossip repeats a query for a while, also to an agent that has restarted.
            Event::Query(event) if u64::from(event.lamport_time()) <= seen.0 => {
                agent.repeated.fetch_add(1, Ordering::Relaxed);
            }
            Event::Query(event) => {
                let time = u64::from(event.lamport_time());
                let after = record(&agent, Record::Query(LamportTime(time)));
                let (name, payload) = (event.name(), String::from_utf8_lossy(event.payload()));
                agent.delivery.send(&Line::Query { ltime: time, name, payload }, Some(after));
                if let Some(answer) = answer(&agent, name, start) {
                    tokio::spawn(async move {
                        if let Err(error) = event.respond(answer.into()).await {
                            debug!(%error, "could not answer a query");
                        }
                    });
                }
            }
        }
    }
}

/// Returns the agent's own answer to a query. The application answers all others.
fn answer(agent: &Agent, query: &str, start: Instant) -> Option<String> {
    match query {
        "uptime" => Some(start.elapsed().as_secs().to_string()),
        "health" => Some(agent.log.health().to_string()),
        _ => None,
    }
}

/// Passes a new user event to the application, once the snapshot has everything up to `after`.
pub(crate) fn deliver(
    agent: &Agent,
    time: u64,
    name: &str,
    payload: &[u8],
    after: Option<Position>,
) {
    let (payload, id) = event_id::split(payload);
    if name == clock_announcer::NAME {
        return;
    }
    let payload = String::from_utf8_lossy(payload);
    // Otherwise a kill after the answer could keep the event from this application.
    let waiting = id.and_then(|id| Some((agent.take_request(id)?, time)));
    agent.delivery.send_for(waiting, &Line::User { ltime: time, name, payload }, after);
}

fn members(agent: &Agent, event: &MemberEvent<SmolStr, std::net::SocketAddr>) {
    let mut lines = Vec::new();
    for member in event.members() {
        let (name, addr) = (member.node().id(), member.node().address());
        let text = addr.to_string();
        if let Err(error) = remember(agent, event.ty(), name, &text) {
            // It still is a member, but the snapshot will not have it after a restart.
            warn!(name = ?name, addr = text, %error, "a member cannot be recorded");
        }
        lines.push(MemberLine { name, addr: addr.ip().to_string(), port: addr.port() });
        let is_alive = matches!(event.ty(), MemberEventType::Join | MemberEventType::Update);
        agent.exchange.member(member, is_alive);
        if is_alive && **name != *agent.name {
            agent.has_met_others.store(true, Ordering::Relaxed);
        }
    }
    let members = lines;
    let line = match event.ty() {
        MemberEventType::Join => Line::MemberJoin { members },
        MemberEventType::Leave => Line::MemberLeave { members },
        MemberEventType::Failed => Line::MemberFailed { members },
        MemberEventType::Update => Line::MemberUpdate { members },
        MemberEventType::Reap => Line::MemberReap { members },
    };
    agent.delivery.send(&line, None);
}

fn remember(
    agent: &Agent,
    change: MemberEventType,
    name: &str,
    addr: &str,
) -> Result<(), InvalidMember> {
    let member = Member::new(name.as_bytes(), addr.as_bytes())?;
    record(agent, record_of(change, member));
    Ok(())
}

const fn record_of(change: MemberEventType, member: Member<'_>) -> Record<'_> {
    match change {
        MemberEventType::Join => Record::MemberJoin(member),
        MemberEventType::Leave => Record::MemberLeave(member),
        MemberEventType::Failed => Record::MemberFailed(member),
        MemberEventType::Update => Record::MemberUpdate(member),
        MemberEventType::Reap => Record::MemberReap(member),
    }
}

pub(crate) fn record(agent: &Agent, event: Record<'_>) -> Position {
    agent.recording.time(|| agent.log.record(event))
}
