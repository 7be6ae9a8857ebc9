//! Recognises the directory of a server that is a copy of another one, and has never run.

use super::draft::{Agent, Draft};

/// Returns whether a server is configured for another address than the server whose files it has, and has never run.
///
/// If it still has a log, it must also have that server's id.
pub(super) fn is_unused(draft: &Draft<'_>, at: usize) -> bool {
    let agent = &draft.agents[at];
    let Some(owner) = &agent.facts.gossip.owner else { return false };
    let is_elsewhere = |agent: &Agent<'_>| {
        let configured = agent.config().and_then(|config| config.gossip_address.as_ref());
        configured.is_some_and(|address| *address != owner.address)
    };
    let is_original = |other: &Agent<'_>| {
        other.log.is_some()
            && other.facts.gossip.owner.as_ref() == Some(owner)
            && !is_elsewhere(other)
            && (agent.log.is_none() || other.id == agent.id)
    };
    agent.facts.is_server && is_elsewhere(agent) && draft.agents.iter().any(is_original)
}
