//! The servers of a Raft group, which Consul and Nomad return in the same form.

use std::net::IpAddr;

use serde::Deserialize;

use super::{Client, Error};
use crate::raft::Status;

/// A server of the Raft group that elects the leader.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase")]
#[non_exhaustive]
pub struct RaftServer {
    /// The id of the node.
    #[serde(rename = "ID")]
    pub id: String,
    /// `host:port` for Raft, which has another port than gossip.
    pub address: String,
}

impl RaftServer {
    /// Returns the IP address, or `None` if the address has a host name.
    #[must_use]
    pub fn ip(&self) -> Option<IpAddr> {
        self.address.parse().ok().map(|addr: std::net::SocketAddr| addr.ip())
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Configuration {
    servers: Vec<RaftServer>,
}

impl Client {
    /// Requests what this server itself knows. Without `stale`, Nomad would ask its leader.
    pub(crate) fn raft_status(&self) -> Result<Status, Error> {
        let leader = self.get("/v1/status/leader?stale", "no right")?;
        Ok(Status::new(leader, self.get("/v1/status/peers?stale", "no right")?))
    }

    /// Requests the servers, also while there is no leader.
    pub(crate) fn raft_servers(&self) -> Result<Vec<RaftServer>, Error> {
        let configuration: Configuration =
            self.get("/v1/operator/raft/configuration?stale", self.product().raft_right)?;
        Ok(configuration.servers)
    }
}
