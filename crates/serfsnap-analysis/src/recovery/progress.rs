//! The parts of a server's facts that show whether it has run.

use cluster_recovery::{Ballot, Facts, Position};
use serde::{Deserialize, Serialize};

use super::gather::NamedAgent;

/// How far a server has come in Raft.
#[derive(Clone, Serialize, Deserialize)]
pub struct Progress {
    /// The current term and the last entry, if the log can be read.
    pub(super) log: Option<(u64, Position)>,
    /// The term and the vote, which also an empty or damaged log can have.
    pub(super) ballot: Option<Ballot>,
}

impl Progress {
    pub fn of(facts: &Facts) -> Self {
        Self {
            log: facts.log().map(|log| (log.current_term, log.last)),
            ballot: facts.details.raft.ballot.clone(),
        }
    }
}

/// Returns the checksum of each given server.
pub fn of_servers(given: &[NamedAgent]) -> Vec<u32> {
    let servers = given.iter().map(|given| &given.facts).filter(|facts| facts.is_server);
    servers.map(checksum).collect()
}

/// Returns a checksum of the files that a run or a recovery changes on a server.
pub(super) fn checksum(facts: &Facts) -> u32 {
    let raft = &facts.details.raft;
    let state = serde_json::json!([
        facts.raft,
        raft.ballot,
        raft.snapshot,
        raft.restart,
        raft.wal,
        facts.peers_file.is_some(),
        facts.id,
        [&facts.gossip, &facts.wan_gossip],
        [&facts.keyring, &facts.wan_keyring],
        facts.metadata
    ]);
    crc32c::crc32c(state.to_string().as_bytes())
}
