//! Edits snapshots so that the agents form one cluster, in whichever order the servers start.
//!
//! A leader removes the voters that gossip does not show, so this is needed even with a right `peers.json`.

use std::collections::BTreeMap;

use super::draft::{Agent, Draft, listed};
use super::{Action, Contacts, Kind, Turn};
use crate::facts::{Gossip, Node, Product, at_host_of, host_of};

/// Lets each server with data know all others, and each other agent at least one of them.
pub(super) fn connect(draft: &mut Draft<'_>) -> Result<(), String> {
    let agents = draft.agents.clone();
    let first: Vec<_> = draft.logs().into_iter().map(|(at, _)| at).collect();
    let contacts: Vec<_> = agents.iter().map(|agent| contacts(&agents, agent)).collect();
    let reached = (draft.circumstances.reach)(draft.product, &contacts);
    let addresses: BTreeMap<_, _> = agents
        .iter()
        .filter_map(|agent| agent.name.as_deref().zip(agent.gossip.as_deref()))
        .collect();
    let mut strangers = Vec::new();
    for (at, (agent, reached)) in agents.iter().zip(&reached).enumerate() {
        if draft.product == Product::Nomad && agent.turn() == Turn::Client {
            let text = format!(
                "the servers in the configuration of {}, a client without gossip",
                agent.title()
            );
            draft.plan.not_checked.push(text);
            continue;
        }
        let knows_none = !agent.facts.gossip.alive.iter().any(|node| !is_own(agent, node));
        if first.is_empty()
            && knows_none
            && agent.config().is_none_or(|config| config.retry_join.is_empty())
        {
            return Err(format!(
                "{} knows no other node; add the directories or facts of the servers",
                agent.title()
            ));
        }
        let mut unknown: Vec<_> =
            first.iter().filter(|other| **other != at && !reached.contains(other)).collect();
        if agent.turn() != Turn::First && unknown.len() < first.len() {
            unknown.clear();
        }
        let unknown: Vec<_> = unknown.into_iter().map(|other| &agents[*other]).collect();
        if edit(draft, at, &unknown, &addresses) {
            strangers.push(agent.title());
        }
        if let Some(other) = unknown.iter().find(|other| node(other).is_none()) {
            join(draft, at, other)?;
            strangers.push(agent.title());
        }
        edit_wan(draft, at);
    }
    strangers.dedup();
    if !strangers.is_empty() {
        let text = format!(
            "{} would contact old addresses or too few servers, so gossip can stay split",
            listed(strangers)
        );
        draft.cause(Kind::Gossip, text);
    }
    Ok(())
}

/// Returns the nodes that an agent would contact as it is. `retry_join` adds the agents at its addresses.
fn contacts<'a>(agents: &[Agent<'_>], agent: &'a Agent<'_>) -> Contacts<'a> {
    let seeds = agent.config().map_or(&[][..], |config| &config.retry_join);
    let seeds = seeds.iter().filter_map(|seed| {
        let other = agents.iter().find(|other| other.gossip.as_ref() == Some(seed))?;
        Some(Node { name: other.title().to_owned(), address: seed.clone() })
    });
    let nodes = agent.facts.gossip.alive.iter().cloned().chain(seeds).collect();
    Contacts { name: agent.title(), address: agent.gossip.as_deref(), nodes }
}

/// Plans the edit of an agent's snapshot, and returns whether one is needed. `addresses` are those of all agents.
fn edit(
    draft: &mut Draft<'_>,
    at: usize,
    unknown: &[&Agent<'_>],
    addresses: &BTreeMap<&str, &str>,
) -> bool {
    let agent = &draft.agents[at];
    let mut set: Vec<_> = unknown.iter().filter_map(|other| node(other)).collect();
    let mut remove = Vec::new();
    for known in agent.facts.gossip.alive.iter().filter(|known| !is_own(agent, known)) {
        let address = addresses.get(known.name.as_str()).map(|address| (*address).to_owned());
        let address = address.unwrap_or_else(|| draft.after_move(&known.address));
        // An agent stops at the first node that answers, even if that is itself under an old name.
        if Some(&address) == agent.gossip.as_ref() {
            remove.push(known.name.clone());
        } else if address != known.address {
            set.push(Node { name: known.name.clone(), address });
        }
    }
    // A single server has no peer that its old names could hide.
    let is_needed =
        !set.is_empty() || !remove.is_empty() && draft.logs().iter().any(|(other, _)| *other != at);
    if is_needed {
        let owner = node(agent);
        step(draft, at, draft.product.snapshot(), owner, set, remove);
    }
    is_needed
}

/// Moves the nodes of Consul's WAN. The servers of one datacenter join it by themselves, so none is added.
fn edit_wan(draft: &mut Draft<'_>, at: usize) {
    let moved = |known: &Node| {
        let short = known.name.rsplit_once('.').map(|(short, _)| short);
        let server =
            draft.agents.iter().position(|agent| short.is_some() && agent.name.as_deref() == short);
        let now = server.and_then(|server| draft.agents[server].gossip.as_deref());
        let old = server.and_then(|server| super::addresses::in_raft(draft, server));
        let is_at = |address: Option<&str>| address.map(host_of) == Some(host_of(&known.address));
        let address = match now {
            Some(now) if is_at(Some(now)) || is_at(old) => at_host_of(&known.address, now),
            _ => draft.after_move(&known.address),
        };
        Node { name: known.name.clone(), address }
    };
    let Gossip { owner, alive, .. } = &draft.agents[at].facts.wan_gossip;
    let others =
        alive.iter().filter(|known| owner.as_ref().is_none_or(|own| own.name != known.name));
    let set: Vec<_> =
        others.filter_map(|known| Some(moved(known)).filter(|new| new != known)).collect();
    if !set.is_empty() {
        let owner = owner.as_ref().map(moved);
        step(draft, at, Product::WAN_SNAPSHOT, owner, set, Vec::new());
        if !draft.plan.causes.iter().any(|cause| cause.kind == Kind::Gossip) {
            draft.cause(Kind::Gossip, "the snapshots of the WAN have old addresses".into());
        }
    }
}

fn step(
    draft: &mut Draft<'_>,
    at: usize,
    file: &str,
    owner: Option<Node>,
    mut set: Vec<Node>,
    remove: Vec<String>,
) {
    set.sort_unstable();
    set.dedup();
    let file = draft.path(at, file);
    let added = listed(set.iter().map(|node| format!("{} at {}", node.name, node.address)));
    let text = match (added.as_str(), listed(&remove).as_str()) {
        (added, "") => format!("Put {added} into {file}"),
        ("", removed) => format!("Remove the old name {removed} from {file}"),
        (added, removed) => format!("Put {added} into {file}, and remove the old name {removed}"),
    };
    draft.step(at, Action::EditSnapshot { file, owner, set, remove }, text);
}

/// Plans a join by hand, because a snapshot cannot hold a server without its name.
fn join(draft: &mut Draft<'_>, at: usize, other: &Agent<'_>) -> Result<(), String> {
    let unknown = || format!("no file shows the gossip address of {}; add --config", other.title());
    let address = other.gossip.clone().ok_or_else(unknown)?;
    draft.step(at, Action::Join { address }, format!("Join it to {}", other.title()));
    Ok(())
}

fn node(agent: &Agent<'_>) -> Option<Node> {
    Some(Node { name: agent.name.clone()?, address: agent.gossip.clone()? })
}

fn is_own(agent: &Agent<'_>, node: &Node) -> bool {
    agent.name.as_ref() == Some(&node.name)
}
