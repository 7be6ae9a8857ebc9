//! What Consul and Nomad say about their gossip and their Raft group in `/v1/agent/self`.
//!
//! The statistics have the same names in both. The rest is their internal configuration, which changes with versions,
//! so a value that is missing or has another type is unknown and no error.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use serde_json::Value;

use super::RaftServer;

/// The state and the settings of an agent in one gossip pool.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "each is a setting of the agent")]
pub struct Gossip {
    /// The numbers of its member list.
    pub counts: Counts,
    /// Where programs on its host reach its gossip port.
    pub local_addr: Option<SocketAddr>,
    /// The entries of `retry_join`, as they are written.
    pub retry_join: Vec<String>,
    /// How long it keeps a failed member, if that is configured.
    pub reconnect_timeout: Option<Duration>,
    /// Whether it returns to its cluster after a leave.
    pub rejoin_after_leave: bool,
    /// Whether it leaves its cluster at SIGTERM.
    pub leave_on_terminate: bool,
    /// Whether it sends without encryption although it has a key: `encrypt_verify_outgoing = false`.
    pub sends_unencrypted: bool,
    /// Whether it accepts messages without encryption although it has a key: `encrypt_verify_incoming = false`.
    pub accepts_unencrypted: bool,
}

/// Numbers that change with nearly every change of a member list, and cost far less than the list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Counts {
    /// The members in any state, including those that a token may not see.
    pub members: Option<u64>,
    /// The members that have failed.
    pub failed: Option<u64>,
    /// The members that have left.
    pub left: Option<u64>,
    /// The servers that a client of Consul knows as alive.
    pub servers: Option<u64>,
    /// The Lamport clock that joins and leaves advance.
    pub member_time: Option<u64>,
}

/// The Raft group as a server knows it, also without a leader. Reading it needs no right but `agent:read`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Raft {
    /// Whether the server knows a leader. Clients do not say it.
    pub has_leader: Option<bool>,
    /// The servers in its latest configuration.
    pub servers: Vec<RaftServer>,
    /// The index of the last entry that it has applied to its data.
    pub applied_index: Option<u64>,
}

impl Counts {
    /// Reads the statistics of an agent. `pool` is the name of the section of its gossip pool.
    pub(crate) fn of(stats: &Value, pool: &str) -> Self {
        let number = |name: &str| stats[pool][name].as_str()?.parse().ok();
        Self {
            members: number("members"),
            failed: number("failed"),
            left: number("left"),
            servers: stats["consul"]["known_servers"].as_str().and_then(|text| text.parse().ok()),
            member_time: number("member_time"),
        }
    }
}

impl Raft {
    /// Reads the statistics of an agent. `product` is the name of its own section.
    pub(crate) fn of(stats: &Value, product: &str) -> Self {
        // Go prints the list as `[{Suffrage:Voter ID:… Address:10.0.0.1:8300} …]`.
        let list = stats["raft"]["latest_configuration"].as_str().unwrap_or_default();
        let servers = list.split('}').filter_map(|server| {
            let field = |name| server.split(' ').find_map(|field| field.strip_prefix(name));
            Some(RaftServer {
                id: field("ID:")?.to_owned(),
                address: field("Address:")?.to_owned(),
            })
        });
        Self {
            has_leader: stats[product]["leader_addr"].as_str().map(|addr| !addr.is_empty()),
            servers: servers.collect(),
            applied_index: stats["raft"]["applied_index"].as_str().and_then(|it| it.parse().ok()),
        }
    }
}

/// Returns whether gossip is encrypted, or `None` if the agent does not say it.
pub(crate) fn is_encrypted(serf: &Value) -> Option<bool> {
    serf["encrypted"].as_str()?.parse().ok()
}

/// Returns the texts in a list.
pub(crate) fn texts(list: &Value) -> impl Iterator<Item = String> {
    list.as_array().into_iter().flatten().filter_map(|text| Some(text.as_str()?.to_owned()))
}

/// Returns an address at which a socket that is bound to this one can be reached.
pub(crate) fn reachable(bound: SocketAddr) -> SocketAddr {
    let ip = match bound.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, bound.port())
}
