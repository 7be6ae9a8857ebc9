//! The API of the guarded agent, the same for all products.

use std::error::Error;
use std::fmt;
use std::io::ErrorKind;
use std::net::SocketAddr;

use agent_client::http::{self, Cause};
use agent_client::members::{Member, Status, Tags};
use agent_client::{consul, gossip, nomad, raft};
use cluster_guard::{Pool, State};
use serfsnap_files::failure;

use super::agent_info::AgentInfo;
use super::serf::Serf;
use super::sync::Replaceable;

/// Requests to the guarded agent.
pub(crate) enum Api {
    Consul(Replaceable<consul::Client>, consul::Pool),
    Nomad(Replaceable<nomad::Client>),
    Serf(Serf),
}

/// Why the agent gave no answer.
#[derive(Debug)]
pub(crate) enum Fault {
    /// A request to Consul or Nomad has failed.
    Http(http::Error),
    /// Nomad has no leader and refuses every token. The cause says why its gossip port was no help.
    Leaderless(failure::Cause),
    /// A request to Serf has failed, or the agent is not in the pool of the guard.
    Other(failure::Cause),
}

impl Api {
    pub(crate) const fn pool(&self) -> Pool {
        match self {
            Self::Consul(_, consul::Pool::Lan) => Pool::Consul,
            Self::Consul(_, consul::Pool::Wan) => Pool::ConsulWan,
            Self::Nomad(_) => Pool::Nomad,
            Self::Serf(_) => Pool::Serf,
        }
    }

    /// Asks the agent about itself.
    pub(crate) fn info(&self) -> Result<AgentInfo, Fault> {
        Ok(match self {
            Self::Consul(client, pool) => AgentInfo::of_consul(client.current().agent()?, *pool)?,
            Self::Nomad(client) => AgentInfo::of_nomad(client.current().agent()?)?,
            Self::Serf(agent) => agent.info()?,
        })
    }

    /// Returns the members that the agent lists, and whether it says that ACLs hide others.
    pub(crate) fn list(&self) -> Result<(Vec<Member>, bool), Fault> {
        Ok(match self {
            Self::Consul(client, pool) => {
                let list = client.current().members(*pool)?;
                (list.members, list.is_filtered)
            }
            Self::Nomad(client) => (client.current().members()?, false),
            Self::Serf(agent) => (agent.members()?, false),
        })
    }

    /// Returns the members of the agent that has just said this about itself.
    pub(crate) fn members_of(&self, info: &AgentInfo) -> Result<Vec<Member>, Fault> {
        match &info.gossiped {
            Some(members) => Ok(members.clone()),
            None => self.list().map(|(members, _)| members),
        }
    }

    /// Returns how many HTTP connections were opened.
    pub(crate) fn connections(&self) -> u64 {
        match self {
            Self::Consul(client, _) => client.current().connections(),
            Self::Nomad(client) => client.current().connections(),
            Self::Serf(_) => 0,
        }
    }

    /// Returns the leader and the peers of the agent, which must be a server.
    pub(crate) fn raft_status(&self) -> Result<raft::Status, Fault> {
        match self {
            Self::Consul(client, _) => Ok(client.current().raft_status()?),
            Self::Nomad(client) => Ok(client.current().raft_status()?),
            Self::Serf(_) => Err(Fault::Other("Serf has no Raft".into())),
        }
    }

    /// Lets the agent join the pool of the agent at this gossip address.
    pub(crate) fn join(&self, addr: SocketAddr) -> Result<(), Fault> {
        let addr = addr.to_string();
        match self {
            Self::Consul(client, pool) => Ok(client.current().join(&addr, *pool)?),
            Self::Nomad(client) => Ok(client.current().join(&addr)?),
            Self::Serf(agent) => Ok(agent.join(&addr)?),
        }
    }

    /// Checks that the agent answers on a new connection, if only with a refusal.
    pub(crate) fn connect(&self) -> Result<(), Fault> {
        match self.info() {
            Err(fault) if !fault.is_refusal() => Err(fault),
            _ => Ok(()),
        }
    }

    /// Takes the address and the certificates of another API of the same agent.
    pub(crate) fn replace(&self, other: &Self) {
        match (self, other) {
            (Self::Consul(client, _), Self::Consul(other, _)) => client.replace(other),
            (Self::Nomad(client), Self::Nomad(other)) => client.replace(other),
            _ => {}
        }
    }
}

impl Fault {
    /// Returns whether the agent runs, and refuses the token.
    pub(crate) const fn is_refusal(&self) -> bool {
        match self {
            Self::Http(error) => matches!(error.cause, Cause::Forbidden { .. } | Cause::NoMembers),
            Self::Leaderless(_) => true,
            Self::Other(_) => false,
        }
    }

    /// Returns whether no connection to Consul or Nomad could be made. An agent that is only slow accepts one.
    pub(crate) fn is_unreachable(&self) -> bool {
        let Self::Http(error) = self else { return false };
        match &error.cause {
            Cause::Io(error) => error.kind() == ErrorKind::NetworkUnreachable,
            cause => matches!(cause, Cause::Refused),
        }
    }

    /// Describes what went wrong, without the request that happened to meet it.
    pub(crate) fn cause(&self) -> String {
        match self {
            Self::Http(error) => error.cause.to_string(),
            Self::Leaderless(_) | Self::Other(_) => self.to_string(),
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Http(error) => error.fmt(f),
            Self::Leaderless(why) => {
                write!(f, "Nomad has no leader, so it refuses every token; {why}")
            }
            Self::Other(cause) => cause.fmt(f),
        }
    }
}

impl Error for Fault {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            // The message of the error is already that of the fault.
            Self::Http(error) => error.source(),
            Self::Leaderless(cause) | Self::Other(cause) => cause.source(),
        }
    }
}

impl From<http::Error> for Fault {
    fn from(error: http::Error) -> Self {
        Self::Http(error)
    }
}

impl From<failure::Cause> for Fault {
    fn from(cause: failure::Cause) -> Self {
        Self::Other(cause)
    }
}

/// Converts a member of the agent's list. One without an address was never reachable.
pub(crate) fn listed(member: Member) -> Option<cluster_guard::Member> {
    let addr = member.socket_addr()?;
    let state = match member.status {
        Status::Alive => State::Alive,
        Status::Leaving => State::Leaving,
        Status::Left => State::Left,
        Status::Failed | Status::Other(_) => State::Failed,
    };
    Some(convert(member.name, addr, state, &member.tags))
}

/// Returns the tags of a member of the answer of a gossip port.
pub(crate) fn tags(member: &gossip::Member) -> Tags {
    let mut tags = Tags::default();
    for (name, value) in member.tags() {
        if let (Ok(name), Ok(value)) = (str::from_utf8(name), str::from_utf8(value)) {
            tags.add(name, value);
        }
    }
    tags
}

/// Converts a member of the answer of a gossip port.
pub(crate) fn answered(member: &gossip::Member) -> cluster_guard::Member {
    let state = match member.state {
        gossip::State::Alive | gossip::State::Suspect => State::Alive,
        // Removed by force after a failure.
        gossip::State::Left if !member.was_removed => State::Left,
        _ => State::Failed,
    };
    let addr = SocketAddr::from((member.addr, member.port));
    convert(member.name.clone(), addr, state, &tags(member))
}

/// Returns a node of which an answer has only the name.
pub(crate) fn former(name: Vec<u8>, state: State) -> cluster_guard::Member {
    convert(name, SocketAddr::from(([0; 4], 0)), state, &Tags::default())
}

fn convert(name: Vec<u8>, addr: SocketAddr, state: State, tags: &Tags) -> cluster_guard::Member {
    // The servers of all datacenters of a Nomad region elect one leader.
    let area: &[_] =
        if tags.get("role") == Some("nomad") { &["region"] } else { &["dc", "segment", "ap"] };
    let area = area.iter().filter_map(|tag| tags.get(tag));
    cluster_guard::Member {
        name,
        addr,
        id: tags.get("id").map(str::to_owned),
        is_server: matches!(tags.get("role"), Some("consul" | "nomad")),
        area: area.collect::<Vec<_>>().join("/"),
        state,
    }
}
