//! Gives each server the id under which Raft knows it, and each other agent one of its own.

use std::collections::{BTreeMap, BTreeSet};

use super::draft::{Agent, Draft, Group};
use super::lost::{self, MIN_PREFIX};
use super::{Action, Kind, Question, Refusal, any_order, emptying, twins};
use crate::facts::{PeersFile, Raft, host_of, is_id};
use crate::log::{Log, Server};

/// Writes back the ids of servers with a log that are missing, cut, copied or newly generated.
pub(super) fn restore(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    let (known, before) = (draft.ever_known(), draft.agents.clone());
    let mut rightful = Group::new();
    for (at, log) in draft.logs() {
        let (agent, title) = (&before[at], draft.title(at));
        let id = agent.id.as_deref().unwrap_or_default();
        let is_twin = |other: &&Agent<'_>| other.number != agent.number && other.has_id(id);
        let twin = before.iter().filter(|other| other.log.is_some() && is_id(id)).find(is_twin);
        // After a recovery, the only log that knew the id may be set aside.
        let planned = match &agent.facts.peers_file {
            Some(PeersFile::Planned(servers)) => servers.as_slice(),
            _ => &[],
        };
        let is_known = known.iter().copied().chain(planned).any(|server| server.id == id);
        if twin.is_none() && is_id(id) && is_known {
            continue;
        }
        let fault = match (twin, &agent.id) {
            (Some(twin), _) => format!("{title} has the node id of {}", twin.title()),
            (None, None) => format!("{title} has no node-id, and Raft would not know a new one"),
            (None, Some(_)) if is_id(id) => {
                format!("{title} has a node id that Raft does not know")
            }
            (None, Some(_)) => format!("{title} has an empty or damaged node-id, and would exit"),
        };
        // A copy of a whole directory must not vote: one log would count twice.
        let owner = &agent.facts.gossip.owner;
        let is_copy = twin.is_some_and(|twin| owner.is_some() && twin.facts.gossip.owner == *owner);
        // A server that has left is only in older configurations.
        let former = || {
            fitting_id(draft, agent, log, log.ever_known()).filter(|_| twin.is_none() && !is_id(id))
        };
        let right = right_id(draft, agent, log).or_else(former);
        // A server that left long ago is in no configuration, and may now have the address of another one.
        let is_taken =
            |right: &str| before.iter().any(|it| it.facts.raft != Raft::Empty && it.has_id(right));
        let is_own = twin.is_none() && is_id(id);
        rightful.extend((right == Some(id)).then_some(at));
        if right == Some(id) || (is_own && right.is_none_or(is_taken)) {
            continue;
        }
        draft.cause(Kind::NodeId, fault);
        match right {
            Some(right) if !is_copy => set(draft, at, right),
            _ if twin.is_some() => {}
            _ => give_up_nameless(draft, at, log)?,
        }
    }
    twins::settle(draft, &rightful)
}

/// Sets the log of a server without a known id aside, if a newer log has its writes or the operator gives them up.
fn give_up_nameless(draft: &mut Draft<'_>, at: usize, log: &Log) -> Result<(), Refusal> {
    let (agent, title) = (&draft.agents[at], draft.title(at));
    let others: Group = draft.logs().iter().map(|it| it.0).filter(|other| *other != at).collect();
    let is_covered = twins::is_covered(draft, at);
    if is_covered && draft.newest().is_some_and(|newest| newest.last > log.last) {
        draft.discard_log(at);
        return Ok(());
    }
    if !others.is_empty() && lost::is_named(draft, agent) {
        twins::give_up(draft, at);
        return Ok(());
    }
    let advice = agent.advice_on_address();
    let or_else = match (others.is_empty(), is_covered) {
        (true, _) => "",
        (false, true) => "; or else name it with --lost, which loses no write",
        (false, false) => "; or else name it with --lost, which loses the writes that only it has",
    };
    let side = (!others.is_empty()).then(|| twins::side(draft, &others, &Group::from([at])));
    Err(Refusal {
        question: side.map(|side| Question::Side(vec![side])),
        text: format!("no file shows the right node id of {title}; {advice}{or_else}"),
    })
}

/// Lets agents without a log generate a new id if theirs is damaged or taken. `peers` are the new voters, if any.
///
/// A voter gets a new id, too. While it catches up, it has an old list and a part of the log, and under its old id it
/// could stand for election. A plan for any order has already ruled out that it wins.
pub(super) fn renew(draft: &mut Draft<'_>, peers: Option<&[Server]>) {
    let newest = draft.newest();
    let may_win = peers.is_none() && newest.is_some_and(|log| any_order::could_outvote(draft, log));
    let earlier = newest.filter(|_| may_win).into_iter().flat_map(Log::ever_known);
    let present = peers.or_else(|| newest.map(Log::servers)).unwrap_or_default();
    let voters: Vec<_> = present.iter().chain(earlier).collect();
    let with_log = draft.agents.iter().filter(|agent| agent.log.is_some());
    let mut taken: BTreeSet<_> = with_log.filter_map(|agent| agent.id.clone()).collect();
    for at in 0..draft.agents.len() {
        let (agent, title) = (&draft.agents[at], draft.title(at));
        let Some(id) = agent.id.clone().filter(|_| agent.log.is_none()) else { continue };
        let is_configured = agent.config().is_some_and(|config| config.id.is_some());
        let may_stay = is_configured || emptying::is_for_any_order(agent.facts);
        let is_voter = voters.iter().any(|voter| voter.id == id);
        let fault = if !is_id(&id) {
            Some("has an empty or damaged node-id, and would exit")
        } else if !taken.insert(id) {
            // If the agent had a log, `restore` has reported this.
            agent.facts.log().is_none().then_some("has the node id of another agent")
        } else if is_voter && !draft.choices.any_order && (may_win || !may_stay) {
            Some("would vote under its old node id, without the log that it had")
        } else {
            continue;
        };
        if let Some(fault) = fault {
            draft.cause(Kind::NodeId, format!("{title} {fault}"));
        }
        draft.renew_id(at);
    }
}

fn set(draft: &mut Draft<'_>, at: usize, id: &str) {
    draft.agents[at].id = Some(id.to_owned());
    if draft.agents[at].config().is_some_and(|config| config.id.is_some()) {
        return draft.step(
            at,
            Action::Configure,
            format!("Set node_id to {id} in its configuration"),
        );
    }
    let file = draft.path(at, "node-id");
    let text = format!("Write {id} into {file}");
    draft.step(at, Action::SetId { file, id: id.to_owned() }, text);
}

/// Returns the id that the configurations in force have for a server.
fn right_id<'a>(draft: &Draft<'a>, agent: &Agent<'a>, log: &'a Log) -> Option<&'a str> {
    fitting_id(draft, agent, log, log.servers().iter().chain(draft.newest()?.servers()))
}

/// Returns the id of the one server that fits the rest of a cut id, the address or the name.
fn fitting_id<'a>(
    draft: &Draft<'a>,
    agent: &Agent<'a>,
    log: &'a Log,
    servers: impl Iterator<Item = &'a Server>,
) -> Option<&'a str> {
    let servers: BTreeMap<&str, &Server> = servers
        .filter(|server| is_id(&server.id))
        .map(|server| (server.id.as_str(), server))
        .collect();
    let only = |fits: &dyn Fn(&str, &str) -> bool| {
        let mut fitting = servers.iter().filter(|(id, server)| fits(id, &server.address));
        fitting.next().filter(|_| fitting.next().is_none()).map(|(id, _)| *id)
    };
    let moved = |id: &str| lost::after_move(draft, servers[id]);
    let at = |own: &str| {
        let is_at_host = |address: &str| host_of(address) == host_of(own);
        only(&|_, address| address == own)
            .or_else(|| only(&|_, address| is_at_host(address)))
            .or_else(|| only(&|id, _| is_at_host(&moved(id))))
    };
    let cut = agent.id.as_deref().filter(|id| !is_id(id)).map(|id| id.trim_end_matches('?'));
    let configured = agent.config().and_then(|config| config.rpc_address.as_deref());
    let by_name = || {
        let name = agent.name.as_ref()?;
        only(&|_, address| draft.node_at(address).is_some_and(|node| node.name == *name))
    };
    // A log has the id of its own server. If other logs claim all of its ids but one, that is the one.
    let is_claimed = |id: &str| {
        let mut others = draft.agents.iter().filter(|other| other.number != agent.number);
        others.any(|other| other.log.is_some() && other.has_id(id))
    };
    let unclaimed: BTreeSet<_> =
        log.ever_known().map(|server| server.id.as_str()).filter(|id| !is_claimed(id)).collect();
    let has_no_id = agent.id.as_deref().is_none_or(|id| !is_claimed(id));
    // After a shift, the configured address is the one that Raft has for another server.
    let by_configuration = || {
        let id = only(&|id, _| Some(moved(id).as_str()) == configured);
        id.filter(|id| agent.has_id(id) || !is_claimed(id))
    };
    cut.filter(|cut| cut.len() >= MIN_PREFIX)
        .and_then(|cut| only(&|id, _| id.starts_with(cut)))
        .or_else(by_configuration)
        .or_else(|| at(&agent.facts.gossip.owner.as_ref()?.address))
        .or_else(|| at(configured?))
        .or_else(by_name)
        .or_else(|| only(&|id, _| has_no_id && unclaimed.iter().eq([&id])))
}
