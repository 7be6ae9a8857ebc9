//! Finds the mistakes in Raft's list of servers that a `peers.json` by hand has left.
//!
//! An agent applies that file without comparing it with anything. It makes a snapshot with the new list, and removes
//! all entries. So a list under which no leader has written an entry is *untried*, and proves nothing: where it
//! contradicts an agent's own `node-id` or ports, the agent is right. Entries from a leader with another list do not
//! count.
//!
//! A wrong host looks like a move, and a server too many like a lost one. They need no rule of their own.

use super::draft::{Agent, Draft};
use super::{Refusal, lost};
use crate::facts::{Facts, Product, host_of, is_id};
use crate::log::{Log, Server};

/// The default ports on which Consul and Nomad serve something other than Raft.
const OTHER_PORTS: [&[&str]; 2] =
    [&["8301", "8302", "8500", "8501", "8502", "8503", "8600"], &["4646", "4648"]];

/// Returns a server's log with the ids that its untried list should have had, if they differ.
pub(super) fn with_real_ids(facts: &Facts, servers: &[&Facts]) -> Option<Log> {
    let log = facts.log().filter(|_| is_untried(facts, servers))?;
    let mut list = log.servers().to_vec();
    for at in 0..list.len() {
        let is_free = |id: &&str| is_id(id) && list.iter().all(|other| other.id != *id);
        if let Some(id) = real_id(&list[at], servers).filter(is_free) {
            id.clone_into(&mut list[at].id);
        }
    }
    list.sort_unstable();
    let mut corrected = (list != log.servers()).then(|| log.clone())?;
    corrected.configurations.first_mut()?.servers = list;
    Some(corrected)
}

/// Returns an id in the list of a server that [`with_real_ids`] has replaced.
pub(super) fn wrong_id<'a>(agent: &Agent<'a>) -> Option<&'a Server> {
    let corrected = agent.log?.servers();
    agent.facts.log()?.servers().iter().find(|listed| !corrected.contains(listed))
}

/// Describes a mistake in the newest list, which only another `peers.json` corrects.
pub(super) fn fault(draft: &Draft<'_>, newest: &Log) -> Option<String> {
    if let Some(Server { id, address, .. }) = draft.fresh_agents().find_map(wrong_id) {
        return Some(format!(
            "a peers.json has told Raft that the server at {address} has the id {id}, which is not its node id"
        ));
    }
    newest.servers().iter().find_map(|server| {
        let at = draft.holder(server)?;
        let right = with_rpc_port(draft, at, &server.address).ok()?;
        (right != server.address).then(|| {
            let (title, listed, port) = (draft.title(at), &server.address, port_of(&right));
            format!(
                "a peers.json has told Raft that {title} is at {listed}, but its RPC port is {port}"
            )
        })
    })
}

/// Returns an address that Raft has for a server, with the port on which the server really serves Raft.
pub(super) fn with_rpc_port(draft: &Draft<'_>, at: usize, listed: &str) -> Result<String, Refusal> {
    let (agent, product) = (&draft.agents[at], draft.product);
    let own = agent.facts.gossip.owner.as_ref().or_else(|| draft.node_at(listed));
    let gossip = own.map_or(product.gossip_port(), |own| port_of(&own.address));
    let has_usual_ports = gossip == product.gossip_port();
    let others = OTHER_PORTS[usize::from(product == Product::Nomad)];
    let may_be_rpc = |port: &&str| *port != gossip && !(has_usual_ports && others.contains(port));
    let all: Vec<_> = draft.agents.iter().map(|agent| agent.facts).collect();
    let tried = tried_servers(&all).filter(|server| agent.has_id(&server.id));
    let tried: Vec<_> = tried.map(|server| port_of(&server.address)).filter(may_be_rpc).collect();
    let port = port_of(listed);
    if tried.contains(&port) {
        return Ok(listed.to_owned());
    }
    let configured = agent.config().and_then(|config| config.rpc_address.as_deref()).map(port_of);
    let usual = Some(product.rpc_port()).filter(|_| has_usual_ports);
    let right = configured.or(tried.first().copied()).or(Some(port).filter(may_be_rpc)).or(usual);
    right.map(|port| format!("{}:{port}", host_of(listed))).ok_or_else(|| {
        Refusal::new(format!(
            "Raft has {} at its gossip address {listed}, and no file shows its RPC port; add --config",
            agent.title()
        ))
    })
}

/// Warns of the servers that have left the cluster, and of ports that nothing confirms.
pub(super) fn warn(draft: &mut Draft<'_>) {
    let Some(newest) = draft.newest() else { return };
    let is_removed = |agent: &Agent<'_>| {
        let is_it = |server: &Server| agent.has_id(&server.id);
        agent.stored.is_some_and(|own| own.ever_known().any(is_it))
            && !newest.servers().iter().any(is_it)
    };
    let removed = draft.titles(is_removed);
    let advice = if draft.choices.any_order { ", name it with --lost," } else { "" };
    if !removed.is_empty() {
        draft.plan.warnings.push(format!(
            "Raft has removed {removed}, which this plan brings back; if it has left on purpose, leave out its \
             directory or facts{advice} and do not start it"
        ));
    }
    let all: Vec<_> = draft.agents.iter().map(|agent| agent.facts).collect();
    let is_unconfirmed = |(at, agent): &(usize, &Agent<'_>)| {
        let port = draft.in_raft(*at).and(agent.rpc.as_deref()).map(port_of);
        port.is_some_and(|port| port != draft.product.rpc_port())
            && agent.facts.details.raft.emptied.is_none()
            && agent.config().is_none_or(|config| config.rpc_address.is_none())
            && !tried_servers(&all).any(|server| agent.has_id(&server.id))
    };
    if let Some((_, agent)) = draft.agents.iter().enumerate().find(is_unconfirmed) {
        draft.plan.warnings.push(format!(
            "only a peers.json says that {} serves Raft at {}; if that port is wrong, add --config",
            agent.title(),
            agent.rpc.as_deref().unwrap_or_default()
        ));
    }
}

/// Returns the id of the server that an entry of an untried list means, unless something confirms the entry's own.
fn real_id<'a>(listed: &Server, servers: &[&'a Facts]) -> Option<&'a str> {
    let id_of = |facts: &'a Facts| {
        facts.config.as_ref().and_then(|config| config.id.as_deref()).or(facts.id.as_deref())
    };
    let is_confirmed = servers.iter().any(|facts| id_of(facts) == Some(&listed.id))
        || tried_servers(servers).any(|server| server.id == listed.id);
    if is_id(&listed.id) && is_confirmed {
        return None;
    }
    let only = |fits: &dyn Fn(&Facts) -> bool| {
        let mut fitting = servers.iter().filter(|facts| fits(facts));
        fitting.next().filter(|_| fitting.next().is_none()).and_then(|facts| id_of(facts))
    };
    let is_named = |facts: &Facts| {
        let recorded = facts.gossip.owner.iter().map(|owner| &owner.name);
        let mut names =
            facts.config.iter().filter_map(|config| config.name.as_ref()).chain(recorded);
        names.any(|name| lost::is_name(&listed.id, name))
    };
    let is_configured = |facts: &Facts| {
        facts
            .config
            .as_ref()
            .is_some_and(|config| config.rpc_address.as_ref() == Some(&listed.address))
    };
    let has_run_there = |facts: &Facts| {
        facts
            .gossip
            .owner
            .as_ref()
            .is_some_and(|own| host_of(&own.address) == host_of(&listed.address))
    };
    let before = || tried_servers(servers).find(|server| server.address == listed.address);
    only(&is_named)
        .or_else(|| only(&is_configured))
        .or_else(|| only(&has_run_there))
        .or_else(|| before().map(|server| server.id.as_str()))
}

/// Returns whether the list in force may be from a `peers.json` under which no leader was elected.
pub(super) fn is_untried(facts: &Facts, all: &[&Facts]) -> bool {
    let snapshot =
        facts.details.raft.snapshot.as_ref().filter(|snapshot| snapshot.servers_index == 1);
    let Some((log, snapshot)) = facts.log().zip(snapshot) else { return false };
    let has_it = |log: &Log| log.servers().iter().any(|it| facts.id.as_ref() == Some(&it.id));
    // For example, s3 has applied wrong ids, and then followed s2, which still has the right list.
    let has_followed = || {
        let mut others = all.iter().filter_map(|other| other.log());
        log.servers() == snapshot.servers
            && !has_it(log)
            && others.any(|other| other.last == log.last && has_it(other))
    };
    (log.terms.is_empty() && log.last == snapshot.at) || has_followed()
}

/// Returns the servers of all lists but the untried ones.
fn tried_servers<'a>(all: &[&'a Facts]) -> impl Iterator<Item = &'a Server> {
    all.iter().flat_map(move |facts| {
        let lists = facts.log().into_iter().flat_map(|log| &log.configurations);
        let tried = lists.skip(usize::from(is_untried(facts, all))).flat_map(|list| &list.servers);
        let salvaged = facts.details.raft.snapshot.iter().filter(|_| facts.log().is_none());
        tried.chain(salvaged.flat_map(|snapshot| &snapshot.servers))
    })
}

fn port_of(address: &str) -> &str {
    address.rsplit_once(':').map_or("", |(_, port)| port)
}
