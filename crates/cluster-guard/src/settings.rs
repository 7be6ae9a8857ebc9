//! What a guard must know of its cluster.

use alloc::format;
use alloc::string::String;
use core::net::SocketAddr;

/// The kind of cluster, and what the operator allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "each is a decision that the host must take")]
pub struct Settings {
    /// The gossip pool that is guarded.
    pub pool: Pool,
    /// Whether the gossip is encrypted.
    pub encryption: Encryption,
    /// Whether nodes without an id may be joined in a cluster without encryption. Names and addresses then decide, so a
    /// node that another cluster has taken over connects the two.
    pub trust_names: bool,
}

/// A gossip pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "the host must be able to talk to the agent")]
pub enum Pool {
    /// The agents of a Consul datacentre.
    Consul,
    /// The Consul servers of all datacentres.
    ConsulWan,
    /// The Nomad servers of all regions.
    Nomad,
    /// Agents of plain Serf, which have no ids and no servers.
    Serf,
}

/// Whether gossip is encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "there is no other case")]
pub enum Encryption {
    /// Gossip is not encrypted.
    Off,
    /// Questions are encrypted with the key of the agent, so only nodes with this key answer.
    On,
    /// Gossip is encrypted, and the host cannot read the key. Nodes are recorded, but never joined.
    KeyMissing,
}

impl Pool {
    /// Returns the command that joins the agent at this address by hand.
    #[must_use]
    pub fn join_command(self, addr: SocketAddr) -> String {
        let program = match self {
            Self::Consul => "consul join",
            Self::ConsulWan => "consul join -wan",
            Self::Nomad => "nomad server join",
            Self::Serf => "serf join",
        };
        // A shell takes the brackets of an IPv6 address for a pattern. All shells, `cmd` too, know double quotes.
        if addr.is_ipv6() { format!("{program} \"{addr}\"") } else { format!("{program} {addr}") }
    }
}
