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
}
