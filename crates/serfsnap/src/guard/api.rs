//! The API of the guarded agent, the same for all products.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use agent_client::members::{Member, Status, Tags};
use agent_client::{consul, gossip, nomad, raft};
use cluster_guard::{Pool, State};

use super::serf::Serf;
use crate::system::files::canonicalize;

/// Requests to the guarded agent.
pub(super) enum Api {
    Consul(consul::Client, consul::Pool),
    Nomad(nomad::Client),
    Serf(Serf),
}

/// What the agent says about itself.
#[derive(Debug)]
pub(super) struct Itself {
    /// Its name in the pool.
    pub(super) name: Vec<u8>,
    /// Its own snapshot, if its data directory is known.
    pub(super) snapshot: Option<PathBuf>,
    /// The file with its gossip keys, if its data directory is known.
    pub(super) keyring: Option<PathBuf>,
    /// Whether gossip is encrypted, if the agent says it.
    pub(super) is_encrypted: Option<bool>,
}

impl Api {
    pub(super) const fn pool(&self) -> Pool {
        match self {
            Self::Consul(_, consul::Pool::Lan) => Pool::Consul,
            Self::Consul(_, consul::Pool::Wan) => Pool::ConsulWan,
            Self::Nomad(_) => Pool::Nomad,
            Self::Serf(_) => Pool::Serf,
        }
    }

    /// Asks the agent about itself.
    pub(super) fn itself(&self) -> Result<Itself, String> {
        match self {
            Self::Consul(client, pool) => {
                let agent = client.agent().map_err(|error| error.to_string())?;
                let (name, file) = match pool {
                    consul::Pool::Lan => (agent.name, "local"),
                    consul::Pool::Wan if !agent.is_server => {
                        return Err(format!(
                            "{} is no server, so it is not in the WAN pool",
                            agent.name
                        ));
                    }
                    consul::Pool::Wan => (format!("{}.{}", agent.name, agent.datacenter), "remote"),
                };
                let directory = agent.data_dir.map(|directory| directory.join("serf"));
                let file = |end| Some(directory.as_ref()?.join(format!("{file}.{end}")));
                Ok(Itself {
                    name: name.into_bytes(),
                    snapshot: file("snapshot"),
                    keyring: file("keyring"),
                    is_encrypted: agent.is_encrypted,
                })
            }
            Self::Nomad(client) => {
                let agent = client.agent().map_err(|error| error.to_string())?;
                let name =
                    agent.name.ok_or("this Nomad agent is no server, and only servers gossip")?;
                let directory = agent.data_dir.map(|directory| directory.join("server"));
                let file = |name: &str| directory.as_ref().map(|directory| directory.join(name));
                Ok(Itself {
                    name: name.into_bytes(),
                    snapshot: file("serf/snapshot"),
                    keyring: file("serf.keyring"),
                    is_encrypted: agent.is_encrypted,
                })
            }
            Self::Serf(agent) => agent.itself(),
        }
    }

    /// Returns the members that the agent lists.
    pub(super) fn members(&self) -> Result<Vec<Member>, String> {
        match self {
            Self::Consul(client, pool) => client.members(*pool).map(|list| list.members),
            Self::Nomad(client) => client.members(),
            Self::Serf(agent) => return agent.members(),
        }
        .map_err(|error| error.to_string())
    }

    /// Returns the Lamport clock of joins and leaves of Consul or Nomad.
    pub(super) fn member_time(&self) -> Result<Option<u64>, String> {
        match self {
            Self::Consul(client, pool) => client.member_time(*pool),
            Self::Nomad(client) => client.member_time(),
            Self::Serf(_) => Ok(None),
        }
        .map_err(|error| error.to_string())
    }

    /// Returns how many HTTP connections were opened.
    pub(super) fn connections(&self) -> u64 {
        match self {
            Self::Consul(client, _) => client.connections(),
            Self::Nomad(client) => client.connections(),
            Self::Serf(_) => 0,
        }
    }

    /// Returns the leader and the peers of the agent, which must be a server.
    pub(super) fn raft_status(&self) -> Result<raft::Status, String> {
        match self {
            Self::Consul(client, _) => client.raft_status(),
            Self::Nomad(client) => client.raft_status(),
            Self::Serf(_) => return Err("Serf has no Raft".to_owned()),
        }
        .map_err(|error| error.to_string())
    }

    /// Lets the agent join the pool of the agent at this gossip address.
    pub(super) fn join(&self, addr: SocketAddr) -> Result<(), String> {
        let addr = addr.to_string();
        match self {
            Self::Consul(client, pool) => client.join(&addr, *pool),
            Self::Nomad(client) => client.join(&addr),
            Self::Serf(agent) => return agent.join(&addr),
        }
        .map_err(|error| error.to_string())
    }
}

impl Itself {
    /// Returns whether this is a file of the agent itself.
    pub(super) fn owns(&self, path: &Path) -> bool {
        self.snapshot
            .as_deref()
            .is_some_and(|own| own == path || canonicalize(own).is_ok_and(|own| own == path))
    }
}

/// Converts a member of the agent's list. One without an address was never reachable.
pub(super) fn listed(member: Member) -> Option<cluster_guard::Member> {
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
pub(super) fn tags(member: &gossip::Member) -> Tags {
    let mut tags = Tags::default();
    for (name, value) in member.tags() {
        if let (Ok(name), Ok(value)) = (str::from_utf8(name), str::from_utf8(value)) {
            tags.add(name, value);
        }
    }
    tags
}

/// Converts a member of the answer of a gossip port.
pub(super) fn answered(member: &gossip::Member) -> cluster_guard::Member {
    let state = match member.state {
        gossip::State::Alive | gossip::State::Suspect => State::Alive,
        // Removed by force after a failure.
        gossip::State::Left if !member.was_removed => State::Left,
        _ => State::Failed,
    };
    let addr = SocketAddr::from((member.addr, member.port));
    convert(member.name.clone(), addr, state, &tags(member))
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
