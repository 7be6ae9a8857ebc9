//! What a guard must know of its cluster.

use alloc::format;
use alloc::string::String;
use core::net::SocketAddr;
use core::time::Duration;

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

/// The configuration of the guarded agent, which may change while the guard runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AgentConfig {
    /// Whether the gossip is encrypted. It replaces [`Settings::encryption`].
    pub encryption: Encryption,
    /// Whether an agent that left on purpose and runs again is joined as after a crash.
    pub rejoin_after_leave: bool,
    /// How long the agent keeps a failed member.
    ///
    /// The guard keeps a missing node for 72 hours, or for this time if it is longer. A shorter time applies only to the
    /// clients of Consul, and only after the agent has seen a server for that long. Servers that may still be needed
    /// are kept [without a limit of time](crate::Record).
    pub reconnect_timeout: Option<Duration>,
}

impl AgentConfig {
    /// Creates the configuration of an agent that has the defaults otherwise.
    #[must_use]
    pub const fn new(encryption: Encryption) -> Self {
        Self { encryption, rejoin_after_leave: false, reconnect_timeout: None }
    }
}

/// A gossip pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "the host must be able to talk to the agent")]
pub enum Pool {
    /// The agents of a Consul datacenter.
    Consul,
    /// The Consul servers of all datacenters.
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

macro_rules! join_condition {
    ($group:literal, $program:literal) => {
        concat!(
            "connecting servers of one ",
            $group,
            " can lose data, so first check them: if they are stopped, ask `serfsnap doctor`; if they run, compare `",
            $program,
            " operator raft list-peers` on each side, and stop them for `doctor` if the leaders differ, if no side has \
             one, or if a server was restored or recovered"
        )
    };
}

impl Pool {
    /// Returns what must stand beside all advice that may bring servers into contact. Serf needs nothing.
    ///
    /// A leader adds each server that gossip shows, and makes its log equal to its own. So a join, a restored address
    /// or a `retry_join` erases the data of one side if the sides are different groups of Raft.
    #[must_use]
    pub const fn join_condition(self) -> Option<&'static str> {
        match self {
            Self::Consul | Self::ConsulWan => Some(join_condition!("datacenter", "consul")),
            Self::Nomad => Some(join_condition!("region", "nomad")),
            Self::Serf => None,
        }
    }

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
