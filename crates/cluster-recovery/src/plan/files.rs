//! Plans `peers.json`, and removes files that keep an agent from starting.

use super::draft::{Draft, listed};
use super::{Action, Kind};
use crate::facts::{Facts, Metadata, PeersFile, Raft};
use crate::log::Server;

/// Consul's default of `server_rejoin_age_max`: a week.
const MAX_AGE_SECONDS: u64 = 7 * 24 * 3600;

/// Moves `server_metadata.json` away if Consul would refuse to start with it. The agent writes a new one.
pub(super) fn metadata(draft: &mut Draft<'_>) {
    for at in 0..draft.agents.len() {
        let agent = &draft.agents[at];
        let max_age = agent.config().and_then(|config| config.max_age_seconds);
        let age = |seen: u64| draft.circumstances.now.saturating_sub(seen);
        let fault = match agent.facts.metadata {
            Some(Metadata::Broken) => "an empty or damaged server_metadata.json",
            Some(Metadata::LastSeen(seen)) if age(seen) > max_age.unwrap_or(MAX_AGE_SECONDS) => {
                "been down for longer than server_rejoin_age_max"
            }
            _ => continue,
        };
        draft.cause(Kind::Metadata, format!("{} has {fault}, and would exit", draft.title(at)));
        draft.move_away(at, "server_metadata.json");
    }
}

/// Gives the same `peers.json` to every server that starts first if one is needed, and moves any other away.
pub(super) fn peers(draft: &mut Draft<'_>, peers: Option<&[Server]>) {
    for at in 0..draft.agents.len() {
        let (facts, has_log) = (draft.agents[at].facts, draft.agents[at].log.is_some());
        let peers = peers.filter(|_| has_log && !draft.agents[at].waits);
        let is_moved_with_log = !has_log && facts.raft != Raft::Empty;
        if is_moved_with_log || peers.is_some_and(|peers| has_peers(facts, peers)) {
            continue;
        }
        let fault = match &facts.peers_file {
            None => None,
            Some(_) if !facts.has_peers_info => {
                Some("without peers.info, and would delete it unread")
            }
            Some(PeersFile::OldFormat) => Some("in the format of Raft protocol 2, and would exit"),
            Some(PeersFile::Broken) => Some("that is not a list of servers, and would exit"),
            Some(_) if !has_log => Some("but no Raft data, and would exit"),
            Some(_) if peers.is_some() => Some("with the wrong servers"),
            Some(_) => Some("that would replace its voters at the next start"),
        };
        if let Some(fault) = fault {
            draft.cause(Kind::PeersFile, format!("{} has a peers.json {fault}", draft.title(at)));
        }
        match peers {
            Some(peers) => write(draft, at, peers),
            None if fault.is_some() => draft.move_away(at, "raft/peers.json"),
            None => {}
        }
    }
}

/// Returns whether the agent would apply exactly these servers at its next start.
pub(super) fn has_peers(facts: &Facts, peers: &[Server]) -> bool {
    let is_equal = matches!(
        &facts.peers_file,
        Some(PeersFile::Servers(found) | PeersFile::Planned(found)) if found == peers
    );
    is_equal && facts.has_peers_info
}

fn write(draft: &mut Draft<'_>, at: usize, peers: &[Server]) {
    if !draft.agents[at].facts.has_peers_info {
        let file = draft.path(at, "raft/peers.info");
        let text = format!("Create {file}, without which the agent deletes peers.json unread");
        draft.step(at, Action::Create { file }, text);
    }
    let file = draft.path(at, "raft/peers.json");
    let mut addresses: Vec<_> = peers.iter().map(|peer| &peer.address).collect();
    addresses.sort_unstable();
    let text = format!("Write {file} with {}", listed(addresses));
    draft.step(at, Action::WritePeers { file, servers: peers.to_vec() }, text);
}
