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
use ureq::http::Method;

use crate::http::{
    self, Error, Options, OptionsError, Product, RaftServer, Variables, percent_encode,
};
use crate::members::Member;

/// The address that the agent has without configuration.
const DEFAULT_ADDR: &str = "127.0.0.1:8500";
const PRODUCT: Product = Product { token: "X-Consul-Token" };
/// Says whether the token may not see some members, since Consul 1.11.
const FILTERED: &str = "X-Consul-Results-Filtered-By-ACLs";

/// Sends requests to one agent of Consul.
#[derive(Clone, Debug)]
pub struct Client(http::Client);

/// A gossip pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pool {
    /// All agents of a datacentre.
    Lan,
    /// The servers of all datacentres. Only servers are in it.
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
    /// Its datacentre.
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
    /// Its datacentre.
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
    /// [`Cause::NoMembers`](http::Cause::NoMembers) if the token may not see any, and other causes if there is no answer.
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
        let stats = self.0.get::<AgentBody>("/v1/agent/self", "agent:read")?.stats;
        Ok(match pool {
            Pool::Lan => stats.serf_lan.member_time(),
            Pool::Wan => stats.serf_wan.member_time(),
        })
    }

    /// Lets the agent join the pool of the agent at this gossip address. The token needs `agent:write`.
    ///
    /// # Errors
    ///
    /// [`Cause::NotJoined`](http::Cause::NotJoined) has the reason of the agent, such as `part of wrong datacenter`.
    pub fn join(&self, addr: &str, pool: Pool) -> Result<(), Error> {
        let path = format!("/v1/agent/join/{}{}", percent_encode(addr), pool.query());
        let joined = self.0.send(&Method::PUT, &path, "agent:write");
        joined.map(|_| ()).map_err(Error::of_join)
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

    /// Returns how many connections this client and its clones have opened, see [`Options::keep_connection`].
    #[must_use]
    pub fn connections(&self) -> u64 {
        self.0.connections()
    }
}

/// Returns the options that Consul's own tool would use.
///
/// These are the variables `CONSUL_HTTP_ADDR`, `CONSUL_HTTP_TOKEN`, `CONSUL_HTTP_TOKEN_FILE`, `CONSUL_HTTP_SSL`,
/// `CONSUL_HTTP_SSL_VERIFY`, `CONSUL_CACERT`, `CONSUL_CAPATH`, `CONSUL_CLIENT_CERT`, `CONSUL_CLIENT_KEY` and
/// `CONSUL_TLS_SERVER_NAME`. The token in the file has priority.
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
    debug_config: DebugBody,
    #[serde(default)]
    stats: StatsBody,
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

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DebugBody {
    #[serde(default)]
    data_dir: Option<PathBuf>,
    #[serde(default)]
    segment_name: Option<String>,
}

#[derive(Default, Deserialize)]
struct StatsBody {
    #[serde(default)]
    serf_lan: http::SerfStats,
    #[serde(default)]
    serf_wan: http::SerfStats,
}

impl From<AgentBody> for Agent {
    fn from(body: AgentBody) -> Self {
        let given = |text: Option<String>| text.filter(|text| !text.is_empty());
        Self {
            name: body.config.node_name,
            id: body.config.node_id,
            datacenter: body.config.datacenter,
            is_server: body.config.server,
            data_dir: body.debug_config.data_dir.filter(|path| !path.as_os_str().is_empty()),
            segment: given(body.debug_config.segment_name),
            partition: given(body.config.partition),
            is_encrypted: body.stats.serf_lan.is_encrypted(),
        }
    }
}

#[cfg(test)]
mod tests;
