//! The facts that version 0.2.0 did not gather.

use serde::{Deserialize, Serialize};

use crate::log::{Position, Server, Store};

/// Further facts of an agent. Those that version 0.2.0 has stored have the default value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Details {
    /// Whether these facts were gathered at all.
    pub is_gathered: bool,
    /// What the folder `raft` has beside the summary of its log.
    pub raft: RaftDetails,
    /// What the gossip snapshots have beside their nodes, which the caller fills in.
    pub gossip: GossipDetails,
}

/// Further facts of the folder `raft`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct RaftDetails {
    /// The format of the log, also of a damaged one, if a file shows it.
    pub store: Option<Store>,
    /// The newest snapshot whose checksum is right, also if the log is damaged.
    pub snapshot: Option<Snapshot>,
    /// The damaged snapshots that must move away, such as `raft/snapshots/2-34-1798`. The log is complete without them.
    pub damaged_snapshots: Vec<String>,
    /// The beginnings of the newest terms, oldest first.
    pub term_heads: Vec<TermHead>,
    /// The Unix time, in seconds, at which the leader wrote the last entry, if the log has it.
    pub last_time: Option<u64>,
    /// The index of the last entry that has only a part of a large value of Consul.
    pub last_chunk: Option<u64>,
}

/// Further facts of the gossip snapshots.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct GossipDetails {
    /// The node with which the log ends, if that may be the agent itself under a new name at a new address.
    pub newcomer: Option<crate::Node>,
    /// Whether the snapshot is in UTF-16, which the agent cannot read. The facts have the nodes of the converted text.
    pub is_utf16: bool,
    /// Whether the snapshot of Consul's WAN is in UTF-16.
    pub is_wan_utf16: bool,
}

/// An intact snapshot of Raft.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Snapshot {
    /// Its folder, such as `raft/snapshots/2-34-1798`; see [`Facts::path`](crate::Facts::path).
    pub folder: String,
    /// Its last entry.
    pub at: Position,
    /// The Unix time, in seconds, in the name of its folder. A copy from the leader has the time of its arrival.
    pub time: Option<u64>,
    /// The servers, sorted by id.
    pub servers: Vec<Server>,
    /// The index of the entry that last changed the servers. It is 1 after a bootstrap or a `peers.json`.
    pub servers_index: u64,
}

/// The checksums of the first entries of a term.
///
/// After a `peers.json` or a restored backup, two leaders can have the same term. These sums tell their logs apart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TermHead {
    /// The first stored entry of the term.
    pub first: Position,
    /// The checksum of that entry and of each following one of the term, at most [`Self::MAX_ENTRIES`].
    pub sums: Vec<u32>,
}

impl TermHead {
    /// The maximum number of entries. The first few are the same for every leader; later ones have times and ids.
    pub const MAX_ENTRIES: usize = 32;
    /// The maximum number of terms of a log that get a head, which keeps facts small.
    pub const MAX_TERMS: usize = 8;
}
