//! Why a node is not joined, in words for an operator.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::net::SocketAddr;

use crate::Pool;

/// Where an operator learns which logs are of one history. A guard cannot know that.
const DOCTOR: &str = "stop the servers and run `serfsnap doctor`";

/// Why a node is not joined. Displays a sentence with the reason, and the command that joins the node nevertheless.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Refusal {
    /// The name of the node.
    pub name: Vec<u8>,
    /// Its address.
    pub addr: SocketAddr,
    /// The rule that it breaks.
    pub reason: Reason,
    /// The command with which an operator can join the node, if that can make sense.
    pub command: Option<String>,
    /// The pool, which decides whether the advice has a condition.
    pool: Pool,
}

/// A rule that prevents a join, in the order in which they are checked.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reason {
    /// The list of the agent does not contain the agent itself.
    ListIsCut,
    /// The agent is in a cluster that the record does not know.
    Moved,
    /// Gossip is encrypted, and the key cannot be read.
    KeyMissing,
    /// Only names and addresses identify the node, and the operator did not allow that.
    NamesOnly,
    /// The node left on purpose, or was found in another cluster.
    NotMissing,
    /// The id of the node was never recorded.
    IdUnknown,
    /// Another node answers at its address, or it is about to leave.
    NotThere,
    /// A node with its name and another id answers.
    OtherId,
    /// A member there belongs to another datacenter, segment or partition.
    OtherArea {
        /// The name of the member.
        member: Vec<u8>,
        /// Where it belongs.
        area: String,
    },
    /// A server there, or any member in Serf, was never a member here, and its cluster seems to be another one.
    Stranger {
        /// The name of the server.
        member: Vec<u8>,
    },
    /// A member is alive here and there, with different ids or addresses. It may be the agent itself.
    Conflict {
        /// Its name there.
        member: Vec<u8>,
        /// Its address there.
        there: SocketAddr,
        /// Its address here.
        here: SocketAddr,
    },
    /// The agent already lists the node as alive.
    AlreadyMember,
    /// Two servers of one datacenter or region follow different leaders.
    TwoLeaders {
        /// The names of the servers.
        servers: [Vec<u8>; 2],
        /// The Raft address of the leader of each.
        leaders: [String; 2],
    },
    /// Two servers of one datacenter or region could each elect a leader.
    TwoQuorums {
        /// The names of the servers.
        servers: [Vec<u8>; 2],
        /// The Raft addresses of the peers of each.
        peers: [Vec<String>; 2],
    },
    /// The leader and the peers of a server cannot be read, so a split cannot be excluded.
    RaftUnknown {
        /// The name of the server.
        server: Vec<u8>,
        /// What went wrong.
        why: String,
    },
    /// The node has a configured address, but a known server runs in another cluster than the node.
    KnownServerElsewhere {
        /// The name of the known server.
        server: Vec<u8>,
    },
    /// The join would bring back a server that is no longer a Raft peer, and this guard has no evidence about it.
    NoPeer {
        /// The name of the server.
        server: Vec<u8>,
    },
    /// The agent is no longer a Raft peer, and its record, its log or its snapshot is not that of its last membership.
    CannotReturn,
    /// One side has no servers, and may have gone with a server that is no longer a Raft peer.
    MayHaveGone {
        /// The name of that server.
        server: Vec<u8>,
    },
    /// The agent has another address than when it last saw this node, so its disk may be a copy.
    NewAddress,
    /// The agent has new files, and nothing there confirms that it is still a member.
    NewFiles,
    /// A server there is new, and the answer does not show whether its cluster is ours.
    Unproven {
        /// The name of the server.
        member: Vec<u8>,
    },
    /// The agent is no longer a Raft peer, and may have applied entries beyond the log of the other servers, now or
    /// earlier. A host that knows only the end of the agent's log also counts entries that were never confirmed.
    Ahead,
    /// The agent is no longer a Raft peer, and its log could not be compared with the others, now or earlier.
    IndexUnknown,
    /// The agent is no longer a Raft peer, and the asked server does not list it as failed or left, as after a recovery
    /// without it. The agent may then have writes that the cluster has given up.
    LeftOut,
    /// The agent may no longer be a Raft peer, and the node is no server of its datacenter or region. Only such a server
    /// can show that the agent was not [left out](Self::LeftOut).
    NoWitness,
    /// The node is a client that sees no server and has no clock in its snapshot, so it may have been moved.
    Blank,
    /// The node is a client that sees no server, and the guard or its agent, a client, was stopped when it went missing.
    Unwatched,
    /// The agent is a client without a server. The servers there have no leader, and the others have run on without them.
    Outlived {
        /// The name of a server there.
        server: Vec<u8>,
    },
}

impl Reason {
    /// Returns whether the reason is the same for other nodes, because it is about their cluster or the agent.
    pub(crate) const fn is_shared(&self) -> bool {
        !matches!(
            self,
            Self::NotMissing
                | Self::IdUnknown
                | Self::NotThere
                | Self::OtherId
                | Self::AlreadyMember
                | Self::Blank
                | Self::Unwatched
        )
    }
}

impl Refusal {
    pub(crate) fn new(pool: Pool, name: &[u8], addr: SocketAddr, reason: Reason) -> Self {
        let can_help = !matches!(
            reason,
            Reason::ListIsCut
                | Reason::NotThere
                | Reason::OtherArea { .. }
                | Reason::AlreadyMember
                | Reason::TwoLeaders { .. }
                | Reason::Ahead
                | Reason::LeftOut
                | Reason::NoWitness
        );
        let command = can_help.then(|| pool.join_command(addr));
        Self { name: name.to_vec(), addr, reason, command, pool }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {} is not joined: {}", Shown(&self.name), self.addr, self.reason)?;
        let condition_of_reset = match self.reason {
            // Without a restore or a `peers.json`, the leader has every confirmed write.
            Reason::Ahead => Some("none was"),
            Reason::LeftOut => {
                Some("no other guard joins it within a minute, it belongs to that cluster,")
            }
            _ => None,
        };
        if let Some(condition) = condition_of_reset {
            return write!(
                f,
                "; if {condition} and the others serve, leave them running: stop only this agent, move its raft and \
                 node-id away, start it without bootstrap or bootstrap_expect = 1, and run `{}`",
                self.pool.join_command(self.addr)
            );
        }
        let Some(command) = &self.command else { return Ok(()) };
        match self.pool.join_condition() {
            // The reason is only the first rule that failed, so a `peers.json` is possible with each.
            Some(condition) => write!(
                f,
                "; if it belongs to this cluster and no server was recovered with peers.json, run `{command}`; \
                 {condition}"
            ),
            None => write!(f, "; if it belongs to this cluster, run `{command}`"),
        }
    }
}

impl fmt::Display for Reason {
    #[expect(clippy::too_many_lines, reason = "a table with one sentence for each variant")]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ListIsCut => f.write_str(
                "the agent does not list itself as a member; its token may lack the right `node:read`",
            ),
            Self::Moved => f.write_str("this agent has moved to another cluster"),
            Self::KeyMissing => f.write_str("gossip is encrypted, and the key cannot be read"),
            Self::NamesOnly => f.write_str(
                "without node ids and encryption, another node with its name cannot be ruled out",
            ),
            Self::NotMissing => f.write_str("it left on purpose, or is in another cluster"),
            Self::IdUnknown => f.write_str("its node id was never recorded"),
            Self::NotThere => f.write_str("it does not run at this address"),
            Self::OtherId => f.write_str("the node there has a different id than before"),
            Self::OtherArea { member, area } => {
                write!(f, "its cluster has the member {} of {}", Shown(member), Shown(area.as_bytes()))
            }
            Self::Stranger { member } => write!(
                f,
                "its cluster has the member {}, which does not belong to this one",
                Shown(member)
            ),
            Self::Conflict { member, there, here } => write!(
                f,
                "its cluster has another {}, at {there} instead of {here}",
                Shown(member)
            ),
            Self::AlreadyMember => f.write_str("it is already a member"),
            Self::TwoLeaders { servers: [one, other], leaders } => {
                let [first, second] = leaders.each_ref().map(|leader| leader.escape_debug());
                let (one, other) = (Shown(one), Shown(other));
                write!(f, "the cluster is split: {one} follows the leader {first}, and {other} follows {second}; a join would corrupt their data, so let the guard forget the other half, or {DOCTOR}")
            }
            Self::TwoQuorums { servers: [one, other], peers } => {
                let peers = peers.each_ref().map(|peers| peers.join(", "));
                let [first, second] = peers.each_ref().map(|peers| peers.escape_debug());
                let (one, other) = (Shown(one), Shown(other));
                write!(f, "the cluster may be split: {one} (peers {first}) and {other} (peers {second}) could each elect a leader")
            }
            Self::KnownServerElsewhere { server } => {
                write!(f, "the configuration names it, but the known server {} runs in another cluster", Shown(server))
            }
            Self::NoPeer { server } => write!(
                f,
                "{} is no longer a Raft peer, so it may have been reused or have other data; only its own guard brings it back, and if a recovery has left it out, first move its raft and node-id away",
                Shown(server)
            ),
            Self::CannotReturn => f.write_str("this server is no longer a Raft peer, and since it was one, it may have lost its log, its snapshot or the record of its guard, or applied a peers.json"),
            Self::MayHaveGone { server } => write!(
                f,
                "{} is no longer a Raft peer, and may have become a cluster of its own with the nodes that see no server; if it is gone for good, let the guard forget it",
                Shown(server)
            ),
            Self::Unproven { member } => write!(
                f,
                "its cluster has the new server {}, and lists too few known ids to prove that it is this one",
                Shown(member)
            ),
            Self::Ahead => write!(f, "this server is no longer a Raft peer, and may be ahead of the others: its last entries are either unconfirmed, or writes that the others lack; if a server was restored or recovered with peers.json, {DOCTOR}"),
            Self::IndexUnknown => f.write_str("this server is no longer a Raft peer, and may be ahead of the leader: Raft's index could not be read when they met"),
            Self::LeftOut => f.write_str("this server is no longer a Raft peer, and that server does not list it as failed or left, so a recovery may have left it out; with its old log, it could miss new writes"),
            Self::NoWitness => f.write_str("this server has no leader and may no longer be a Raft peer, so it returns only through a server of its own datacenter or region"),
            Self::NewAddress => f.write_str("this agent had another address when it last saw the node, so its disk may be a copy"),
            Self::NewFiles => f.write_str(
                "the files of this agent are new or unreadable, and no server confirms that it is still a member, so it may have been moved",
            ),
            Self::Outlived { server } => write!(
                f,
                "{} has no leader, and may have been removed, because the other servers have run on without it; the guard waits for one of them",
                Shown(server)
            ),
            Self::Blank => f.write_str("it is a client without a server, and was killed before its snapshot had a clock, or seems to have lost its snapshot, so it may have been moved"),
            Self::Unwatched => f.write_str("it is a client without a server, and went missing while this guard or its agent was stopped, so it may have been moved"),
            Self::RaftUnknown { server, why } => {
                write!(f, "a split cannot be ruled out, because the Raft peers of {} are unknown: {why}", Shown(server))
            }
        }
    }
}

/// Shows a name that may not be UTF-8, without characters that control a terminal.
pub(crate) struct Shown<'a>(pub(crate) &'a [u8]);

impl fmt::Display for Shown<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", String::from_utf8_lossy(self.0).escape_debug())
    }
}
