//! Finds the name and the addresses with which each agent will start.
//!
//! Only two sources count: what the agent recorded in its last run, and the operator's `--map`. A configuration can be
//! overridden by flags, so it only confirms one of them, or places an agent that has never run. For example, a healthy
//! server with `bind_addr = "10.0.0.9"` may always have run with `-bind 10.0.0.1`. Taking the file for a move would
//! send all others to an address at which nothing listens.
//!
//! In both products, the address in Raft is the host of the gossip address with the RPC port.

mod moves;
mod questions;
mod traces;

use self::moves::Moves;
pub(super) use self::questions::{require_confirmed, warn_of_return};
use self::traces::{Place, Traces, planned};
use super::draft::{Agent, Draft};
use super::{Action, Kind, Refusal};
use crate::facts::{at_host_of, host_of};

/// Gives each agent its name and its addresses.
pub(super) fn locate(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    let Err(refusal) = place_all(draft) else { return Ok(()) };
    // This refusal has no question, because a map would move both servers.
    Err(shared_owner(draft).map_or(refusal, Refusal::new))
}

fn place_all(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    let all = (0..draft.agents.len()).map(|at| Traces::of(draft, at));
    let all = all.collect::<Result<Vec<_>, _>>()?;
    let (moves, mut contradicted) = (Moves::new(draft, &all), Vec::new());
    let is_open = |at: &usize| {
        draft.agents[*at].facts.details.gossip.is_owner_doubtful
            && all[*at].listed.is_some()
            && planned(draft, *at).is_none()
            && !moves.names(draft, *at)
    };
    let open: Vec<_> = (0..all.len()).filter(is_open).map(|at| draft.title(at)).collect();
    if !open.is_empty() {
        return Err(questions::about_owners(draft, &open));
    }
    for (at, traces) in all.iter().enumerate() {
        let Traces { listed, recorded, configured } = traces;
        let mapped = moves.place(draft, at)?;
        if let Some(mapped) = &mapped {
            compare_with_map(draft, at, configured, recorded, mapped)?;
            draft.plan.warnings.extend(moves.doubt(draft, at));
            draft.agents[at].is_mapped = true;
        } else if configured.differences(recorded).next().is_some() {
            contradicted.push(at);
        } else if planned(draft, at).is_none() && configured.rpc.is_none() {
            require_trace(draft, at, listed.as_deref(), recorded)?;
            draft.agents[at].is_rpc_inferred = recorded.rpc != *listed;
        }
        let (place, configured) = (mapped.unwrap_or_else(|| recorded.clone()), configured.clone());
        let usual = format!(":{}", draft.product.gossip_port());
        let agent = &mut draft.agents[at];
        // If Raft does not know the agent, only its configuration has the RPC port.
        let at_new_host = |rpc: String| at_host_of(&rpc, place.gossip.as_ref().unwrap_or(&rpc));
        agent.rpc = place.rpc.or_else(|| configured.rpc.map(at_new_host));
        agent.gossip = (place.gossip.or(configured.gossip))
            .or_else(|| Some(at_host_of(&usual, agent.rpc.as_ref()?)));
    }
    if !contradicted.is_empty() {
        return Err(questions::about_configurations(draft, &all, &contradicted, moves.is_tangled));
    }
    require_distinct(draft)
}

/// Asks to change a configuration that is from before a move, and refuses one that has a third address.
fn compare_with_map(
    draft: &mut Draft<'_>,
    at: usize,
    configured: &Place,
    recorded: &Place,
    mapped: &Place,
) -> Result<(), Refusal> {
    let Some((own, new)) = configured.differences(mapped).next() else { return Ok(()) };
    let title = draft.title(at);
    let old_hosts = [recorded.host(), draft.in_raft(at).map(host_of)];
    if draft.in_raft(at).is_none_or(|old| Some(old) == mapped.rpc.as_deref()) && mapped == recorded
    {
        let text = format!(
            "{title} stays at {new} by --map, so a flag must override the {own} of its configuration"
        );
        draft.plan.warnings.push(text);
    } else if old_hosts.contains(&Some(host_of(own))) {
        draft.cause(Kind::Configuration, format!("{title} has moved, but still advertises {own}"));
        let text = format!("Let its configuration bind and advertise {}", host_of(new));
        draft.step(at, Action::Configure, text);
    } else {
        return Err(Refusal::new(format!(
            "{title} is at {own} by its configuration, but at {new} by --map; correct one of them"
        )));
    }
    Ok(())
}

/// Refuses a server whose snapshot shows neither its owner nor any node at the address that Raft has.
fn require_trace(
    draft: &Draft<'_>,
    at: usize,
    old: Option<&str>,
    recorded: &Place,
) -> Result<(), Refusal> {
    let agent = &draft.agents[at];
    let nodes = &agent.facts.gossip.alive;
    // The edit of a recovery has no line for a server without a name.
    let old = old.filter(|_| agent.facts.details.gossip.applied_map.is_none());
    match old.filter(|_| agent.log.is_some() && recorded.gossip.is_none() && !nodes.is_empty()) {
        Some(old) if nodes.iter().all(|node| host_of(&node.address) != host_of(old)) => {
            let text = format!(
                "Raft has {} at {old}, but its snapshot has no node there; if it has moved, add --map",
                draft.title(at)
            );
            Err(questions::for_whole_map(draft, text))
        }
        _ => Ok(()),
    }
}

/// Describes a server whose gossip snapshot seems to be that of another one.
///
/// A peer that reaches an agent in the moment of its start is recorded first, in the place of the owner. A copied
/// file or a wrongly mounted disk looks the same, so the operator decides.
fn shared_owner(draft: &Draft<'_>) -> Option<String> {
    draft.logs().into_iter().find_map(|(at, _)| {
        let agent = &draft.agents[at];
        let owner = agent.facts.gossip.owner.as_ref()?;
        let listed = draft.in_raft(at).filter(|listed| host_of(listed) != host_of(&owner.address))?;
        let mut others = draft.agents.iter().filter(|other| other.number != agent.number);
        let other = others.find(|other| other.facts.gossip.owner.as_ref() == Some(owner))?;
        let file = agent.facts.path(draft.product, draft.product.snapshot());
        Some(format!(
            "the gossip snapshots of {} and {label} both seem to be written by {} at {}, but Raft has {label} at \
             {listed}; if Raft is right, move {file} of {label} away and ask again, and `recover` will write a new one",
            other.label,
            owner.name,
            owner.address,
            label = agent.label
        ))
    })
}

fn require_distinct(draft: &Draft<'_>) -> Result<(), Refusal> {
    let is_configured =
        |agent: &Agent<'_>| agent.config().is_some_and(|it| it.rpc_address == agent.rpc);
    let is_recorded = |agent: &Agent<'_>| {
        agent
            .facts
            .gossip
            .owner
            .as_ref()
            .is_some_and(|own| Some(&own.address) == agent.gossip.as_ref())
    };
    // An agent without a log may be a copy, whose files have the address of its original.
    let has_place = |agent: &&Agent<'_>| {
        let owner = agent.facts.gossip.owner.as_ref().map(|own| &own.name);
        let mut others = draft.agents.iter().filter(|other| other.number != agent.number);
        let is_copy = owner.is_none() || others.any(|other| other.name.as_ref() == owner);
        agent.log.is_some() || (agent.is_discarded && !is_copy)
    };
    let servers: Vec<_> = draft.agents.iter().filter(has_place).collect();
    for (count, agent) in servers.iter().enumerate() {
        let Some(address) = &agent.rpc else { continue };
        if agent.rpc == agent.gossip {
            return Err(Refusal::new(format!(
                "{} would serve both Raft and gossip at {address}; correct --map; a wrong port in Raft needs no \
                 --map",
                agent.title()
            )));
        }
        let Some(other) = servers[..count].iter().find(|other| other.is_at(address)) else {
            continue;
        };
        let is_listed_here = |it: &&Agent<'_>| {
            let at = draft.agents.iter().position(|found| found.number == it.number);
            at.and_then(|at| draft.in_raft(at)) == Some(address.as_str())
        };
        let is_reused =
            agent.facts.id != other.facts.id && [agent, other].into_iter().all(is_listed_here);
        let has_moved = [agent, other].iter().all(|it| is_recorded(it) || is_configured(it));
        let advice = if is_reused {
            "Raft has given the address of a removed server to another one: give each its own address with --map, or \
             leave out the removed server, name its id with --lost, and add it later as a returning machine"
        } else if has_moved {
            "one of them has moved, so name its move with --map OLD=NEW, where OLD is its address in Raft"
        } else {
            "correct --map, or the addresses that they advertise; if the servers have already run at their new \
             addresses, leave out --map"
        };
        let text = format!(
            "{} and {} would both be at {address}; {advice}{}",
            other.title(),
            agent.title(),
            questions::addresses_in_raft(draft)
        );
        let is_open = is_reused || has_moved;
        return Err(if is_open {
            questions::for_whole_map(draft, text)
        } else {
            Refusal::new(text)
        });
    }
    Ok(())
}
