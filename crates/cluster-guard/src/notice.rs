//! What the guard reports to the operator.

use alloc::vec::Vec;
use core::fmt;
use core::net::SocketAddr;

use crate::Refusal;
use crate::refusal::Shown;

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
}

impl fmt::Display for Notice {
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
                "the agent does not list itself; its token may lack the right `node:read`, so nothing is joined",
            ),
            Self::AgentSilent => f.write_str("the agent does not answer; will ask again"),
            Self::AgentLeft => f.write_str(
                "the agent left on purpose; after a restart, join it by hand if it should return",
            ),
            Self::Moved => f.write_str(
                "the agent is in another cluster than before; the record of the old one is set aside",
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
