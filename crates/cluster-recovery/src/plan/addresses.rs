//! Finds the name and the addresses with which each agent will start.

use super::draft::Draft;
use super::{Action, Kind};
use crate::facts::{PeersFile, at_host_of, host_of};

/// Takes addresses from the configuration, otherwise from the files, after the moves that the operator has named.
pub(super) fn locate(draft: &mut Draft<'_>) -> Result<(), String> {
    for at in 0..draft.agents.len() {
        let old = in_raft(draft, at);
        let new = old.and_then(draft.circumstances.moved);
        let facts = draft.agents[at].facts;
        // A compacted snapshot does not show its owner, but Raft does.
        let own = facts.gossip.owner.as_ref();
        let own = own.or_else(|| {
            [old, new.as_deref()].into_iter().flatten().find_map(|address| draft.node_at(address))
        });
        let recorded = own.map(|own| match &new {
            // If two servers have exchanged their addresses, a second move would undo the first.
            Some(new) if host_of(new) == host_of(&own.address) => own.address.clone(),
            _ => draft.after_move(&own.address),
        });
        let (rpc, gossip) = configured(draft, at, old, new.as_deref())?;
        let planned = match &facts.peers_file {
            Some(PeersFile::Planned(servers)) => {
                let own = servers.iter().find(|server| draft.agents[at].has_id(&server.id));
                own.map(|own| own.address.clone())
            }
            _ => None,
        };
        let stated = rpc.or(new).or(planned);
        let is_lost = stated.is_none() && own.is_none() && !facts.gossip.alive.is_empty();
        if let Some(old) = old.filter(|_| is_lost && draft.agents[at].log.is_some()) {
            let is_there = |address: &str| host_of(address) == host_of(old);
            if !facts.gossip.alive.iter().any(|node| is_there(&node.address)) {
                return Err(format!(
                    "Raft has {} at {old}, but its snapshot has no node there; if it has moved, add --map or --config",
                    draft.title(at)
                ));
            }
        }
        let inferred = old.map(|old| at_host_of(old, recorded.as_deref().unwrap_or(old)));
        let usual = format!(":{}", draft.product.gossip_port());
        let agent = &mut draft.agents[at];
        agent.is_rpc_inferred = stated.is_none() && inferred.as_deref() != old;
        agent.rpc = stated.or(inferred);
        agent.gossip =
            gossip.or(recorded).or_else(|| Some(at_host_of(&usual, agent.rpc.as_ref()?)));
        agent.name = agent.name.take().or_else(|| own.map(|own| own.name.clone()));
    }
    for (at, agent) in draft.agents.iter().enumerate() {
        let address = agent.rpc.as_ref().filter(|_| agent.log.is_some());
        let mut earlier = draft.agents[..at].iter().filter(|other| other.log.is_some());
        if let Some(address) = address
            && let Some(other) = earlier.find(|other| other.rpc.as_ref() == Some(address))
        {
            return Err(format!(
                "{} and {} would both be at {address}; correct --map, or the addresses that they advertise",
                other.title(),
                agent.title()
            ));
        }
    }
    Ok(())
}

/// Returns the RPC address that the newest log has for an agent.
pub(super) fn in_raft<'a>(draft: &Draft<'a>, at: usize) -> Option<&'a str> {
    let agent = &draft.agents[at];
    // An agent without a log may have copied the id of a server.
    let is_owner = |id: &str| {
        agent.log.is_some()
            || !draft.logs().iter().any(|(other, _)| draft.agents[*other].has_id(id))
    };
    let known = draft.ever_known().into_iter().find(|server| agent.has_id(&server.id));
    known
        .filter(|known| agent.facts.is_server && is_owner(&known.id))
        .map(|known| known.address.as_str())
}

/// Returns the RPC and gossip addresses of the configuration, and asks to change them if they are from before a move.
fn configured(
    draft: &mut Draft<'_>,
    at: usize,
    old: Option<&str>,
    new: Option<&str>,
) -> Result<(Option<String>, Option<String>), String> {
    let Some(config) = draft.agents[at].config() else { return Ok((None, None)) };
    let (rpc, gossip) = (config.rpc_address.clone(), config.gossip_address.clone());
    let (Some(own), Some(new)) = (config.rpc_address.as_deref(), new) else {
        return Ok((rpc, gossip));
    };
    let title = draft.title(at);
    if own == new {
        Ok((rpc, gossip))
    } else if Some(own) == old {
        draft.cause(Kind::Configuration, format!("{title} has moved, but still advertises {own}"));
        let text = format!("Let its configuration bind and advertise {}", host_of(new));
        draft.step(at, Action::Configure, text);
        Ok((Some(new.to_owned()), gossip.map(|gossip| draft.after_move(&gossip))))
    } else {
        Err(format!(
            "{title} is at {own} by its configuration, but at {new} by --map; correct one of them"
        ))
    }
}
