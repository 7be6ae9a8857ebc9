//! What the guard reports to the operator.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::net::SocketAddr;

use crate::Refusal;
use crate::refusal::Shown;

/// Where the address of a seed comes from.
const SEED: &str = "the configuration names this address";

/// A change that an operator should know of. It is reported once, and displays as a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Notice {
    /// No node is missing.
    Whole,
    /// Nodes are missing, and the guard looks for them.
    Missing {
        /// Their number.
        count: usize,
    },
    /// A missing node is not joined.
    Refused(Refusal),
    /// The agent would have joined this node, but only a dry run was asked for.
    WouldJoin {
        /// The name of the node.
        name: Vec<u8>,
        /// Its address.
        addr: SocketAddr,
    },
    /// The agent joined this node.
    Joined {
        /// The name of the node.
        name: Vec<u8>,
        /// Its address.
        addr: SocketAddr,
    },
    /// The agent could not join this node. It is tried again.
    JoinFailed {
        /// The name of the node.
        name: Vec<u8>,
        /// Its address.
        addr: SocketAddr,
    },
    /// A node that was joined does not list this agent. It is joined again until it does.
    OneSided {
        /// The name of the node.
        name: Vec<u8>,
    },
    /// A node lists this agent, but the list of the agent lacks the node.
    ListIsCut {
        /// The name of the node.
        name: Vec<u8>,
    },
    /// The list of the agent does not contain the agent itself. Nothing is recorded or joined.
    AgentNotListed,
    /// The agent does not answer. Nothing is forgotten, and the guard asks again.
    AgentSilent,
    /// The agent left on purpose. It is not joined to other nodes until one of them joins it.
    AgentLeft,
    /// The agent is in a cluster that the record does not know. The record is set aside.
    Moved,
    /// A node has another id than before: it has a new disk, or two clusters merge without the guard.
    NewId {
        /// The name of the node.
        name: Vec<u8>,
    },
    /// An operator has removed a node. It is not looked for until it is a member again.
    Forgotten {
        /// The name of the node.
        name: Vec<u8>,
    },
    /// The agent has joined a cluster with new servers, whose answer had enough of our ids.
    Vouched {
        /// The names of the new servers.
        servers: Vec<Vec<u8>>,
    },
    /// The agent is a client that sees no server, and can join none that it knows.
    NoServer {
        /// The number of configured addresses, which are asked instead.
        seeds: usize,
    },
    /// The agent would have joined this configured address, but only a dry run was asked for.
    WouldJoinSeed {
        /// The address.
        addr: SocketAddr,
    },
    /// The agent joined this address, which its configuration names.
    JoinedSeed {
        /// The name of the node there.
        name: Vec<u8>,
        /// The address.
        addr: SocketAddr,
    },
    /// The agent left on purpose, and has `rejoin_after_leave`. It is joined again after its restart.
    AgentLeftUntilRestart,
    /// The agent sees new datacenters or regions instead of those that it knew, which are no longer looked for.
    OtherFederation {
        /// The number of their servers.
        count: usize,
    },
    /// The agent left on purpose, and its snapshot was deleted. The record is set aside.
    NewLife,
    /// No server of another datacenter or region is a member. The guard looks for them until they are forgotten.
    AreaMissing {
        /// The name of the datacenter or region.
        area: Vec<u8>,
        /// The names of its failed servers.
        servers: Vec<Vec<u8>>,
    },
    /// A member runs, but the agent keeps listing it as leaving, because it has heard of an earlier leave or removal.
    StaleLeave {
        /// The name of the member.
        name: Vec<u8>,
        /// The command that ends this. It must run on the machine of the member.
        command: String,
    },
}

impl fmt::Display for Notice {
    #[expect(clippy::too_many_lines, reason = "a table with one sentence for each variant")]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Whole => f.write_str("no node is missing"),
            Self::Missing { count: 1 } => f.write_str("1 node is missing"),
            Self::Missing { count } => write!(f, "{count} nodes are missing"),
            Self::Refused(refusal) => write!(f, "{refusal}"),
            Self::WouldJoin { name, addr } => write!(f, "would join {} at {addr}", Shown(name)),
            Self::Joined { name, addr } => write!(f, "joined {} at {addr}", Shown(name)),
            Self::JoinFailed { name, addr } => {
                write!(f, "the agent could not join {} at {addr}; will try again", Shown(name))
            }
            Self::OneSided { name } => {
                write!(
                    f,
                    "{} does not list this agent after the join; will join again until it does",
                    Shown(name)
                )
            }
            Self::ListIsCut { name } => write!(
                f,
                "{} lists this agent, but the agent does not list it; its token may lack the right `node:read`",
                Shown(name)
            ),
            Self::AgentNotListed => f.write_str(
                "the agent does not list itself or hides members; its token may lack the right `node:read`, so nothing is joined",
            ),
            Self::AgentSilent => f.write_str("the agent does not answer; will ask again"),
            Self::AgentLeft => f.write_str(
                "the agent left on purpose; after a restart, it returns only through `retry_join` or a join by hand",
            ),
            Self::Moved => f.write_str(
                "the agent is now in a different cluster, or most of its servers were replaced; the old record is set aside",
            ),
            Self::NewLife => f.write_str(
                "the agent left on purpose, and its snapshot was deleted; the old record is set aside",
            ),
            Self::AreaMissing { area, servers } => {
                write!(f, "no server of {} is a member; if it is gone for good, let the guard forget", Shown(area))?;
                servers.iter().try_for_each(|name| write!(f, " {}", Shown(name)))
            }
            Self::StaleLeave { name, command } => write!(
                f,
                "{0} runs, but the agent keeps listing it as leaving, and a leader admits no such member; run `{command}` on {0}",
                Shown(name)
            ),
            Self::Vouched { servers } => {
                f.write_str("the cluster has new servers:")?;
                servers.iter().try_for_each(|name| write!(f, " {}", Shown(name)))
            }
            Self::NoServer { seeds } => {
                let next = if *seeds == 0 {
                    "no configured address is known or resolves, so add one to `retry_join` if the servers have new addresses"
                } else {
                    "asks the configured addresses"
                };
                write!(f, "the agent sees no server, and no known one can be joined; {next}")
            }
            Self::WouldJoinSeed { addr } => write!(f, "would join {addr}; {SEED}"),
            Self::JoinedSeed { name, addr } => write!(f, "joined {} at {addr}; {SEED}", Shown(name)),
            Self::AgentLeftUntilRestart => f.write_str(
                "the agent left on purpose; it has `rejoin_after_leave`, so it is joined after its restart",
            ),
            Self::OtherFederation { count } => write!(
                f,
                "the agent now sees different datacenters or regions; the servers of the old ones ({count}) are no longer looked for"
            ),
            Self::Forgotten { name } => {
                write!(f, "{} was removed by an operator; it is no longer looked for", Shown(name))
            }
            Self::NewId { name } => write!(
                f,
                "{} has a new node id; unless its disk is new, two clusters may be merging",
                Shown(name)
            ),
        }
    }
}
