//! What the gossip snapshots show beside their nodes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// Further facts of the gossip snapshots.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct GossipDetails {
    /// The node with which the log ends, if that may be the agent itself under a new name at a new address.
    pub newcomer: Option<crate::Node>,
    /// The name of the newcomer, if the facts of all agents leave open whether it is the agent. It is not stored.
    #[serde(skip)]
    pub doubtful_name: Option<String>,
    /// Whether the snapshot is in UTF-16, which the agent cannot read. The facts have the nodes of the converted text.
    pub is_utf16: bool,
    /// Whether the snapshot of Consul's WAN is in UTF-16.
    pub is_wan_utf16: bool,
    /// The node at the host that Raft has for this server, if the log begins with another one, which may be a peer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner_by_raft: Option<crate::Node>,
    /// The node names that servers had in the snapshot before a recovery edited it, by node id.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub server_names: BTreeMap<String, String>,
    /// The servers whose names have first appeared since the last start that the log clearly shows, in that order.
    ///
    /// Each is a peer, or the agent itself under a new name. This is `None` if the log shows no such start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub arrivals: Option<Vec<crate::Node>>,
    /// The names of the servers that were recorded last at an address which another node had before.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub successors: Vec<String>,
    /// Whether the facts of all agents leave open where this server last ran. It is not stored.
    ///
    /// A plan then needs a move from the server's address in Raft, and reads all moves of servers in that way.
    #[serde(skip)]
    pub is_owner_doubtful: bool,
    /// What a recovery has made of the servers, if this agent has not run since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied_map: Option<AppliedMap>,
}

/// What a recovery has made of the servers with its map, which may be empty.
///
/// The edited files may give the entries another meaning, and no longer show which node each server is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct AppliedMap {
    /// What the map makes of each address and node id of the servers, and of the addresses of nodes that it could move twice.
    ///
    /// Maps that agree in this are the same.
    pub entries: BTreeMap<String, Option<String>>,
    /// The RPC address that each server has got, by node id.
    pub addresses: BTreeMap<String, String>,
    /// The node name that the plan has had for each server, by node id.
    pub names: BTreeMap<String, String>,
}
