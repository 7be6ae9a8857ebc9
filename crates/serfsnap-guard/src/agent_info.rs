//! What the guarded agent says about itself, the same for all products.

use std::path::{Path, PathBuf};

use agent_client::http::{Gossip, RaftServer};
use agent_client::members::Member;
use agent_client::{consul, nomad};
use serfsnap_files::failure::Cause;
use serfsnap_files::layout;
use serfsnap_files::system::files::canonicalize;

/// The identity, the files and the settings of the agent. All can change when it restarts.
#[derive(Clone, Debug, Default)]
pub(crate) struct AgentInfo {
    /// Its name in the pool.
    pub(crate) name: Vec<u8>,
    pub(crate) id: Option<String>,
    /// The directory with its node id, its snapshot and its Raft data, if it is known.
    pub(crate) data_dir: Option<PathBuf>,
    /// Its own snapshot, if its data directory is known.
    pub(crate) snapshot: Option<PathBuf>,
    /// The file with its gossip keys, if its data directory is known.
    pub(crate) keyring: Option<PathBuf>,
    /// Whether gossip is encrypted, if the agent says it.
    pub(crate) is_encrypted: Option<bool>,
    pub(crate) gossip: Gossip,
    pub(crate) is_server: bool,
    /// Whether it knows a leader. Only servers say it.
    pub(crate) has_leader: Option<bool>,
    /// The servers in its latest Raft configuration.
    pub(crate) raft_servers: Vec<RaftServer>,
    /// The last entry of Raft that it has applied.
    pub(crate) applied_index: Option<u64>,
    pub(crate) has_acls: bool,
    pub(crate) uses_mesh_gateways: bool,
    /// Its members, if all this comes from its gossip port because its API refuses every token.
    pub(crate) gossiped: Option<Vec<Member>>,
}

impl AgentInfo {
    pub(crate) fn of_consul(agent: consul::Agent, pool: consul::Pool) -> Result<Self, Cause> {
        let (name, [snapshot, keyring], gossip) = match pool {
            consul::Pool::Lan => {
                (agent.name, [layout::LAN_SNAPSHOT, layout::LAN_KEYRING], agent.lan)
            }
            consul::Pool::Wan if !agent.is_server => {
                return Err(format!(
                    "{} is not a server, so it is not in the WAN pool",
                    agent.name
                )
                .into());
            }
            consul::Pool::Wan => (
                format!("{}.{}", agent.name, agent.datacenter),
                [layout::WAN_SNAPSHOT, layout::WAN_KEYRING],
                agent.wan,
            ),
        };
        let file = |name: &str| Some(agent.data_dir.as_ref()?.join(name));
        Ok(Self {
            name: name.into_bytes(),
            id: Some(agent.id),
            snapshot: file(snapshot),
            keyring: file(keyring),
            data_dir: agent.data_dir,
            is_encrypted: agent.is_encrypted,
            gossip,
            is_server: agent.is_server,
            has_leader: agent.raft.has_leader,
            applied_index: agent.raft.applied_index,
            raft_servers: agent.raft.servers,
            has_acls: agent.has_acls,
            uses_mesh_gateways: agent.uses_mesh_gateways && pool == consul::Pool::Wan,
            gossiped: None,
        })
    }

    pub(crate) fn of_nomad(agent: nomad::Agent) -> Result<Self, Cause> {
        let name = agent.name.ok_or("this Nomad agent is not a server, and only servers gossip")?;
        Ok(Self {
            name: name.into_bytes(),
            id: agent.id,
            is_encrypted: agent.is_encrypted,
            gossip: agent.gossip,
            has_leader: agent.raft.has_leader,
            applied_index: agent.raft.applied_index,
            raft_servers: agent.raft.servers,
            has_acls: agent.has_acls,
            ..Self::nomad_server(agent.data_dir.as_deref(), agent.server_data_dir)
        })
    }

    /// Returns a Nomad server with the settings `data_dir` and `server.data_dir`. The latter does not move the keyring.
    pub(crate) fn nomad_server(data_dir: Option<&Path>, of_server: Option<PathBuf>) -> Self {
        let usual = data_dir.map(|directory| directory.join(layout::SERVER));
        let keyring = usual.as_ref().map(|directory| directory.join(layout::NOMAD_KEYRING));
        let data_dir = of_server.or(usual);
        let snapshot = data_dir.as_ref().map(|directory| directory.join(layout::NOMAD_SNAPSHOT));
        Self { data_dir, snapshot, keyring, is_server: true, ..Self::default() }
    }

    /// Returns whether this is a file of the agent itself.
    pub(crate) fn owns(&self, path: &Path) -> bool {
        self.snapshot
            .as_deref()
            .is_some_and(|own| own == path || canonicalize(own).is_ok_and(|own| own == path))
    }
}
