//! Reads the leader, the peers and the index of a server, for the rule against joining two Raft groups.

use std::net::SocketAddr;

use agent_client::members::Tags;
use agent_client::raft::{Client, Group, Status};
use cluster_guard::raft::{Report, View};
use cluster_guard::{Member, Pool};
use serfsnap_files::failure::Failure;

use super::agent_info::AgentInfo;
use super::files;

const NO_INDEX: &str = "cannot read Raft's index, so a removed server is not brought back";

/// A server, with the tags that say where its RPC port is.
#[derive(Clone)]
pub(crate) struct Server {
    pub(crate) member: Member,
    pub(crate) tags: Tags,
}

impl Server {
    /// Asks this server on its RPC port, and otherwise on its HTTP port. `own` is the gossip address of our agent.
    pub(crate) fn ask(&self, client: &Client, own: SocketAddr) -> Result<Status, String> {
        let tag = |name| self.tags.get(name).unwrap_or_default();
        let group = if tag("role") == "nomad" {
            Group::Nomad(tag("region"))
        } else {
            Group::Consul(tag("dc"))
        };
        client.ask_rpc(self.rpc_addr()?, group).or_else(|of_rpc| {
            // No tag has the HTTP port. If a server has other ports than our agent, ours may be that of a neighbour.
            if self.member.addr.port() != own.port() {
                return Err(of_rpc.to_string());
            }
            client
                .ask_http(self.member.addr.ip(), group)
                .map_err(|of_http| format!("{of_rpc}; {of_http}"))
        })
    }

    pub(crate) fn report(&self, status: Result<Status, String>) -> Report {
        let view = status.and_then(|status| {
            let own = self.rpc_addr()?.to_string();
            Ok(View { own, leader: status.leader, peers: status.peers.into_iter().collect() })
        });
        Report { server: self.member.clone(), view }
    }

    /// Returns the address at which Raft reaches the server. Nomad's tag `rpc_addr` is only for its clients.
    fn rpc_addr(&self) -> Result<SocketAddr, String> {
        let port = self.tags.get("port").and_then(|port| port.parse().ok());
        Ok(SocketAddr::new(self.member.addr.ip(), port.ok_or("it advertises no RPC port")?))
    }
}

/// Asks a server for the last entry of its log. Only its RPC port tells that without a token.
pub(crate) fn last_index(client: &Client, pool: Pool, report: &Report) -> Result<u64, Failure> {
    let name = report.server.area.split('/').next().unwrap_or_default();
    let group = if pool == Pool::Nomad { Group::Nomad(name) } else { Group::Consul(name) };
    let view = report.view.as_ref().map_err(|why| Failure::new(why.clone()))?;
    let addr = view.own.parse().map_err(Failure::new)?;
    client.ask_last_index(addr, group).map_err(|error| {
        Failure::new(error).context(NO_INDEX).advice(
            "the guard must reach the RPC ports; with TLS, give it the server's own certificate as --client-cert and \
             --client-key",
        )
    })
}

/// Returns the last entry that the agent can have applied, for the case that its API does not tell it.
///
/// Without a leader, Nomad may refuse every token.
pub(crate) fn stored_index(
    client: &Client,
    pool: Pool,
    own: &Report,
    info: &AgentInfo,
) -> Result<u64, Failure> {
    let in_log = last_index(client, pool, own)?;
    Ok(in_log.max(files::raft_snapshot_index(info).map_err(|failure| failure.context(NO_INDEX))?))
}
