//! Finds the servers that the operator has named as lost.

use std::collections::BTreeSet;

use super::Missing;
use super::draft::{Agent, Draft};
use super::ids::MIN_PREFIX;
use crate::facts::host_of;
use crate::log::Server;

/// Servers whose Raft data the operator has given up.
#[derive(Default)]
pub(super) struct Lost {
    /// Their ids in Raft.
    pub(super) ids: BTreeSet<String>,
    /// Those among the agents.
    pub(super) agents: BTreeSet<usize>,
}

/// Resolves each word. One that names no server gives up nothing, so a misspelt name still leaves its voter unnamed.
pub(super) fn resolve(draft: &mut Draft<'_>) -> Result<Lost, String> {
    let (mut lost, mut unknown) = (Lost::default(), Vec::new());
    for word in draft.circumstances.lost {
        let given = draft.agents.iter().enumerate();
        let given: Vec<_> = given.filter(|(_, agent)| is_agent(word, agent)).collect();
        let is_meant = |server: &&Server| {
            let is_present = |agent: &Agent<'_>| agent.log.is_some() && agent.has_id(&server.id);
            given.iter().any(|(_, agent)| is_same(draft, agent, server))
                || !draft.agents.iter().any(is_present) && is_server(draft, word, server)
        };
        let ids: Vec<_> = draft.ever_known().into_iter().filter(is_meant).collect();
        if given.is_empty() && ids.is_empty() {
            if draft.ever_known().iter().any(|server| is_server(draft, word, server)) {
                return Err(format!(
                    "--lost {word} names a server whose log is intact; leave it out"
                ));
            }
            unknown
                .push(format!("--lost {word} names no server that Raft knows, and has no effect"));
        }
        lost.ids.extend(ids.iter().map(|server| server.id.clone()));
        lost.agents.extend(given.iter().map(|(at, _)| at));
    }
    draft.plan.warnings.extend(unknown);
    Ok(lost)
}

/// Returns the word for a missing voter: its name, unless that also means another server.
pub(super) fn word(draft: &Draft<'_>, voter: &Missing) -> String {
    let is_clear = |name: &&String| {
        let is_other = |server: &&Server| server.id != voter.id && is_server(draft, name, server);
        !draft.agents.iter().any(|agent| agent.log.is_some() && is_agent(name, agent))
            && !draft.ever_known().iter().any(is_other)
    };
    voter.name.as_ref().filter(is_clear).unwrap_or(&voter.id).clone()
}

/// Returns the node name of a server that only Raft and the snapshots of others know.
pub(super) fn name_of<'a>(draft: &Draft<'a>, server: &Server) -> Option<&'a str> {
    let node = draft.node_at(&server.address);
    node.or_else(|| draft.node_at(&draft.after_move(&server.address)))
        .map(|node| node.name.as_str())
}

fn is_agent(word: &str, agent: &Agent<'_>) -> bool {
    let is_label = agent.label.trim_end_matches(['/', '\\']) == word.trim_end_matches(['/', '\\']);
    let is_named = agent.name.as_deref().is_some_and(|name| is_name(word, name));
    agent.facts.is_server && (is_label || is_named || agent.log.is_some() && agent.has_id(word))
}

fn is_server(draft: &Draft<'_>, word: &str, server: &Server) -> bool {
    let is_address = |address: &str| {
        address == word
            || host_of(address).trim_matches(['[', ']']) == word.trim_matches(['[', ']'])
    };
    word.len() >= MIN_PREFIX && server.id.starts_with(&word.to_ascii_lowercase())
        || is_address(&server.address)
        || is_address(&draft.after_move(&server.address))
        || name_of(draft, server).is_some_and(|name| is_name(word, name))
}

/// Returns whether a directory belongs to a server of Raft. A wiped one has at most its name to show that.
fn is_same(draft: &Draft<'_>, agent: &Agent<'_>, server: &Server) -> bool {
    let folder = agent.facts.directory.rsplit(['/', '\\']).next();
    let name = agent.name.as_deref().or(folder).unwrap_or_default();
    agent.has_id(&server.id)
        || agent.log.is_none()
            && (agent.rpc == Some(draft.after_move(&server.address))
                || name_of(draft, server).is_some_and(|known| is_name(name, known)))
}

/// Compares a word with a node name, to which Nomad adds the region.
fn is_name(word: &str, name: &str) -> bool {
    let short = name.rsplit_once('.').map_or(name, |(short, _)| short);
    word.eq_ignore_ascii_case(name) || word.eq_ignore_ascii_case(short)
}
