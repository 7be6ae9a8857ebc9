//! Asks Consul agents over their HTTP API, and lets them join others.
//!
//! ```no_run
//! use agent_client::consul::{Client, Pool};
//!
//! let consul = Client::from_env()?;
//! for member in consul.members(Pool::Lan)?.members {
//!     println!("{}: {:?}", member.name.escape_ascii(), member.status);
//! }
//! consul.join("10.0.0.2:8301", Pool::Lan)?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! A server that was restarted without a leader refuses every ordinary token.
//! The agent's recovery token (`agent_recovery`, before Consul 1.11 `agent_master`) always works.

use std::path::PathBuf;

use serde::Deserialize;
use serde_json::Value;
use ureq::http::Method;

use crate::http::{
    self, Cause, Error, Options, OptionsError, Product, RaftServer, Variables, percent_encode,
};
use crate::members::Member;

/// The address that the agent has without configuration.
const DEFAULT_ADDR: &str = "127.0.0.1:8500";
/// An address that Consul rejects after it has checked the token, and before it sends anything.
const NO_ADDRESS: &str = "serfsnap-guard-self-check:none";
const PRODUCT: Product = Product {
    token: "X-Consul-Token",
    raft_right: "operator:read",
    if_forbidden: "; without a leader only the agent's recovery token works",
    if_no_members: ": the token needs `node:read`",
};
/// Says whether the token may not see some members, since Consul 1.11.
const FILTERED: &str = "X-Consul-Results-Filtered-By-ACLs";

/// Sends requests to one agent of Consul.
#[derive(Clone, Debug)]
pub struct Client(http::Client);

/// A gossip pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pool {
    /// All agents of a datacenter.
    Lan,
    /// The servers of all datacenters. Only servers are in it.
    Wan,
}

/// The members of a pool.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Members {
    /// The members that the token may see, which are never none.
    pub members: Vec<Member>,
    /// Whether the agent said that it hides others. Versions before 1.11 do not say it.
    pub is_filtered: bool,
}

/// What an agent says about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Agent {
    /// The name of the node.
    pub name: String,
    /// The id of the node, which stays the same if its name or address changes.
    pub id: String,
    /// Its datacenter.
    pub datacenter: String,
    /// Whether it is a server.
    pub is_server: bool,
    /// Where it keeps its snapshots and keyrings.
    pub data_dir: Option<PathBuf>,
    /// Its network segment, if it has one.
    pub segment: Option<String>,
    /// Its admin partition, if it has one.
    pub partition: Option<String>,
    /// Whether LAN gossip is encrypted, if the agent says it.
    pub is_encrypted: Option<bool>,
    /// Its state and settings in the LAN pool.
    pub lan: http::Gossip,
    /// Its state and settings in the WAN pool.
    pub wan: http::Gossip,
    /// Its Raft group, if it is a server.
    pub raft: http::Raft,
    /// Whether it says that ACLs are enabled.
    pub has_acls: bool,
    /// Whether its WAN gossip goes through mesh gateways.
    pub uses_mesh_gateways: bool,
}

/// A node in the catalog of the servers.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "PascalCase")]
#[non_exhaustive]
pub struct Node {
    /// The id of the node, which is empty if it was registered without an agent.
    #[serde(default, rename = "ID")]
    pub id: String,
    /// Its name.
    #[serde(rename = "Node")]
    pub name: String,
    /// Its address, without a port.
    pub address: String,
    /// Its datacenter.
    #[serde(default)]
    pub datacenter: String,
}

impl Client {
    /// Creates a client. This reads the certificates, and sends nothing.
    ///
    /// # Errors
    ///
    /// [`OptionsError`] says which option cannot be used.
    pub fn new(options: &Options) -> Result<Self, OptionsError> {
        http::Client::new(options, PRODUCT).map(Self)
    }

    /// Creates a client with the [options](options_from_env) of the environment.
    ///
    /// # Errors
    ///
    /// [`OptionsError`] says which variable cannot be used.
    pub fn from_env() -> Result<Self, OptionsError> {
        Self::new(&options_from_env()?)
    }

    /// Returns the members that the agent knows. The token needs `node:read`.
    ///
    /// # Errors
    ///
    /// [`Cause::NoMembers`] if the token may not see any, and other causes if there is no answer.
    pub fn members(&self, pool: Pool) -> Result<Members, Error> {
        let path = format!("/v1/agent/members{}", pool.query());
        let (members, answer) = self.0.members(&path)?;
        let is_filtered =
            answer.response.headers().get(FILTERED).is_some_and(|value| value == "true");
        Ok(Members { members, is_filtered })
    }

    /// Returns what the agent says about itself. The token needs `agent:read`.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no answer.
    pub fn agent(&self) -> Result<Agent, Error> {
        self.0.get::<AgentBody>("/v1/agent/self", "agent:read").map(Agent::from)
    }

    /// Returns the Lamport clock that joins and leaves advance, if the agent says it. The token needs `agent:read`.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no answer.
    pub fn member_time(&self, pool: Pool) -> Result<Option<u64>, Error> {
        let agent = self.agent()?;
        Ok(match pool {
            Pool::Lan => agent.lan.counts.member_time,
            Pool::Wan => agent.wan.counts.member_time,
        })
    }

    /// Lets the agent join the pool of the agent at this gossip address. The token needs `agent:write`.
    ///
    /// # Errors
    ///
    /// [`Cause::NotJoined`] has the reason of the agent, such as `part of wrong datacenter`.
    pub fn join(&self, addr: &str, pool: Pool) -> Result<(), Error> {
        let path = format!("/v1/agent/join/{}{}", percent_encode(addr), pool.query());
        let joined = self.0.send(&Method::PUT, &path, "agent:write");
        joined.map(|_| ()).map_err(Error::of_join)
    }

    /// Checks that the agent would accept a [`join`](Self::join). It is asked to join an invalid address, so it joins
    /// nothing.
    ///
    /// # Errors
    ///
    /// [`Cause::Forbidden`] if it would refuse the token, and other causes if it did not get as far as the address.
    pub fn check_join_right(&self, pool: Pool) -> Result<(), Error> {
        match self.join(NO_ADDRESS, pool) {
            // Consul has one status for all errors of a join, and no code. Only the answer to an accepted request
            // repeats the address, whatever words a version puts around it.
            Err(Error { cause: Cause::NotJoined(answer), .. }) if answer.contains(NO_ADDRESS) => {
                Ok(())
            }
            other => other,
        }
    }

    /// Returns the nodes in the catalog, also while there is no leader. The token needs `node:read`.
    ///
    /// Then the answer can be old.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no answer.
    pub fn nodes(&self) -> Result<Vec<Node>, Error> {
        self.0.get("/v1/catalog/nodes?stale", "node:read")
    }

    /// Returns the servers of the Raft group, also while there is no leader. The token needs `operator:read`.
    ///
    /// A server remains in it when it fails, until the others or an operator remove it.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no answer.
    pub fn raft_servers(&self) -> Result<Vec<RaftServer>, Error> {
        self.0.raft_servers()
    }

    /// Returns the leader and the peers of this server, also while there is no leader. This needs no token.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no answer.
    pub fn raft_status(&self) -> Result<crate::raft::Status, Error> {
        self.0.raft_status()
    }

    /// Returns whether the servers have a leader. A client asks one of them. This needs no token.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no answer, for example because a client knows no server.
    pub fn has_leader(&self) -> Result<bool, Error> {
        self.0.get("/v1/status/leader", "no right").map(|leader: String| !leader.is_empty())
    }

    /// Returns whether the servers know the token. They do not know the recovery token of an agent.
    ///
    /// The agent logs an error if they do not.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no answer, for example because there is no leader.
    pub fn servers_know_token(&self) -> Result<bool, Error> {
        match self.0.send(&Method::GET, "/v1/acl/token/self", "no right") {
            Ok(_) => Ok(true),
            Err(Error { cause: Cause::Forbidden { .. }, .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Returns how many connections this client and its clones have opened, see [`Options::keep_connection`].
    #[must_use]
    pub fn connections(&self) -> u64 {
        self.0.connections()
    }
}

/// Returns the options that Consul's own tool would use.
///
/// These are the variables `CONSUL_HTTP_ADDR`, `CONSUL_HTTP_TOKEN`, `CONSUL_HTTP_TOKEN_FILE`, `CONSUL_HTTP_AUTH`,
/// `CONSUL_HTTP_SSL`, `CONSUL_HTTP_SSL_VERIFY`, `CONSUL_CACERT`, `CONSUL_CAPATH`, `CONSUL_CLIENT_CERT`, `CONSUL_CLIENT_KEY`
/// and `CONSUL_TLS_SERVER_NAME`. The token in the file has priority.
///
/// # Errors
///
/// [`OptionsError`] says which variable cannot be used.
pub fn options_from_env() -> Result<Options, OptionsError> {
    options(&|name| std::env::var_os(name))
}

fn options(value: &dyn Fn(&str) -> Option<std::ffi::OsString>) -> Result<Options, OptionsError> {
    let variables = Variables { prefix: "CONSUL", value };
    let addr = variables.text("HTTP_ADDR")?;
    let mut options = variables.options(addr.as_deref().unwrap_or(DEFAULT_ADDR))?;
    variables.token("HTTP_TOKEN", &mut options)?;
    variables.token_file("HTTP_TOKEN_FILE", &mut options)?;
    variables.use_tls("HTTP_SSL", &mut options)?;
    let verify = variables.boolean("HTTP_SSL_VERIFY")?;
    Ok(options.skip_verify(verify == Some(false)))
}

impl Pool {
    const fn query(self) -> &'static str {
        match self {
            Self::Lan => "",
            Self::Wan => "?wan=1",
        }
    }
}

/// The used part of the answer to `self`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct AgentBody {
    config: ConfigBody,
    #[serde(default)]
    debug_config: Value,
    #[serde(default)]
    stats: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ConfigBody {
    datacenter: String,
    node_name: String,
    #[serde(rename = "NodeID")]
    node_id: String,
    #[serde(default)]
    server: bool,
    #[serde(default)]
    partition: Option<String>,
}

impl AgentBody {
    /// Returns a setting. Later versions have moved some into a section.
    fn setting(&self, name: &str) -> &Value {
        self.debug_config.get(name).unwrap_or(&self.debug_config["StaticRuntimeConfig"][name])
    }

    /// `pool` is `LAN` or `WAN`.
    fn gossip(&self, pool: &str) -> http::Gossip {
        let of_pool = |name: &str| self.setting(&format!("{name}{pool}"));
        let bound = of_pool("SerfBindAddr").as_str().map(|addr| addr.trim_start_matches("tcp://"));
        let timeout = of_pool("ReconnectTimeout").as_str().map(humantime::parse_duration);
        http::Gossip {
            counts: http::Counts::of(&self.stats, &format!("serf_{}", pool.to_lowercase())),
            local_addr: bound.and_then(|addr| addr.parse().ok()).map(http::reachable),
            retry_join: http::texts(of_pool("RetryJoin")).collect(),
            reconnect_timeout: timeout.and_then(Result::ok).filter(|time| !time.is_zero()),
            rejoin_after_leave: self.setting("RejoinAfterLeave") == true,
            leave_on_terminate: self.setting("LeaveOnTerm") == true,
            sends_unencrypted: self.setting("EncryptVerifyOutgoing") == false,
            accepts_unencrypted: self.setting("EncryptVerifyIncoming") == false,
        }
    }
}

impl From<AgentBody> for Agent {
    fn from(body: AgentBody) -> Self {
        let given = |name| body.setting(name).as_str().filter(|text| !text.is_empty());
        Self {
            data_dir: given("DataDir").map(PathBuf::from),
            segment: given("SegmentName").map(str::to_owned),
            is_encrypted: http::is_encrypted(&body.stats["serf_lan"]),
            lan: body.gossip("LAN"),
            wan: body.gossip("WAN"),
            raft: http::Raft::of(&body.stats, "consul"),
            has_acls: body.setting("ACLsEnabled") == true,
            uses_mesh_gateways: body.setting("ConnectMeshGatewayWANFederationEnabled") == true,
            name: body.config.node_name,
            id: body.config.node_id,
            datacenter: body.config.datacenter,
            is_server: body.config.server,
            partition: body.config.partition.filter(|name| !name.is_empty()),
        }
    }
}

#[cfg(test)]
mod tests;
