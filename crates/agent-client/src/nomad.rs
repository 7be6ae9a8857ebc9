//! Asks Nomad servers over their HTTP API, and lets them join others.
//!
//! ```no_run
//! let nomad = agent_client::nomad::Client::from_env()?;
//! println!("{} servers", nomad.members()?.len());
//! nomad.join("10.0.0.2:4648")?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Only servers gossip, so other agents answer [`members`](Client::members) and [`join`](Client::join) with an error.

use std::net::SocketAddr;
use std::path::PathBuf;

use serde::Deserialize;
use serde_json::Value;
use ureq::http::Method;

use crate::http::{
    self, Cause, Error, Options, OptionsError, Product, RaftServer, Variables, percent_encode,
};
use crate::members::{Member, Tags};

/// The address that the agent has without configuration.
const DEFAULT_ADDR: &str = "http://127.0.0.1:4646";
/// An address that a server rejects after it has checked the token, and before it sends anything.
const NO_ADDRESS: &str = "check-of-the-right-to-join:none";
const PRODUCT: Product = Product {
    token: "X-Nomad-Token",
    raft_right: "a management token",
    if_forbidden: "; a server that was restarted refuses every token until it has a leader",
    // Nomad refuses the request instead of hiding members.
    if_no_members: ": check that this is the HTTP port of a Nomad server",
};

/// Sends requests to one agent of Nomad.
#[derive(Clone, Debug)]
pub struct Client(http::Client);

/// What an agent says about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Agent {
    /// Its name in the gossip pool, such as `server-1.global`. Only servers have one.
    pub name: Option<String>,
    /// The id of the server, which stays the same if its name or address changes.
    pub id: Option<String>,
    /// Its region.
    pub region: String,
    /// Its datacenter.
    pub datacenter: String,
    /// Its data directory, if it has one. The keyring is always in its folder `server`.
    pub data_dir: Option<PathBuf>,
    /// Whether gossip is encrypted, if the agent says it.
    pub is_encrypted: Option<bool>,
    /// Its setting `server.data_dir`, which has its snapshot and its Raft data instead of the folder `server`.
    pub server_data_dir: Option<PathBuf>,
    /// Its state and settings in the gossip pool.
    pub gossip: http::Gossip,
    /// Its Raft group.
    pub raft: http::Raft,
    /// Whether it says that ACLs are enabled.
    pub has_acls: bool,
}

/// Why a server accepts a request to join.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum JoinRight {
    /// It accepts one without a token, too, and has no objection to this token.
    Anyone,
    /// It warns that later versions will refuse this token, as 2.0.4 does without `agent:write`.
    Deprecated,
    /// The token has the right, and the server refuses a request without one.
    Token,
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

    /// Returns the servers of all regions that the server knows. The token needs `node:read`.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no list.
    pub fn members(&self) -> Result<Vec<Member>, Error> {
        self.0.members("/v1/agent/members").map(|(members, _)| members)
    }

    /// Returns what the agent says about itself. The token needs `agent:read`.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no answer.
    pub fn agent(&self) -> Result<Agent, Error> {
        self.0.get::<AgentBody>("/v1/agent/self", "agent:read").map(Agent::from)
    }

    /// Returns the Lamport clock that joins and leaves advance, if the server says it. The token needs `agent:read`.
    ///
    /// # Errors
    ///
    /// [`Error::cause`] says why there is no answer.
    pub fn member_time(&self) -> Result<Option<u64>, Error> {
        Ok(self.agent()?.gossip.counts.member_time)
    }

    /// Lets the server join the pool of the server at this gossip address.
    ///
    /// Nomad 2.1, whose source we have only read, requires `agent:write`. Earlier versions need no token.
    ///
    /// # Errors
    ///
    /// [`Cause::NotJoined`] has the reason of the agent.
    pub fn join(&self, addr: &str) -> Result<(), Error> {
        let (path, joined) = request_join(&self.0, addr)?;
        // The status is 200 even if the server has joined no other.
        if joined.num_joined > 0 {
            return Ok(());
        }
        let why = crate::text::excerpt(joined.error.as_bytes());
        Err(self.0.error(&Method::PUT, &path, Cause::NotJoined(why)))
    }

    /// Returns why the server would accept a [`join`](Self::join). It is asked to join an invalid address, with the token
    /// and without, so it joins nothing.
    ///
    /// # Errors
    ///
    /// [`Cause::Forbidden`] if it would refuse the token, and other causes if there is no answer.
    pub fn join_right(&self) -> Result<JoinRight, Error> {
        if !request_join(&self.0, NO_ADDRESS)?.1.warning.is_empty() {
            return Ok(JoinRight::Deprecated);
        }
        match request_join(&self.0.anonymous(), NO_ADDRESS) {
            Ok(_) => Ok(JoinRight::Anyone),
            Err(Error { cause: Cause::Forbidden { .. }, .. }) => Ok(JoinRight::Token),
            Err(error) => Err(error),
        }
    }

    /// Returns the servers of the Raft group, also while there is no leader. This needs a management token.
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

/// Returns the options that Nomad's own tool would use.
///
/// These are the variables `NOMAD_ADDR`, `NOMAD_TOKEN`, `NOMAD_HTTP_AUTH`, `NOMAD_CACERT`, `NOMAD_CAPATH`,
/// `NOMAD_CLIENT_CERT`, `NOMAD_CLIENT_KEY`, `NOMAD_TLS_SERVER_NAME` and `NOMAD_SKIP_VERIFY`.
///
/// # Errors
///
/// [`OptionsError`] says which variable cannot be used.
pub fn options_from_env() -> Result<Options, OptionsError> {
    options(&|name| std::env::var_os(name))
}

fn options(value: &dyn Fn(&str) -> Option<std::ffi::OsString>) -> Result<Options, OptionsError> {
    let variables = Variables { prefix: "NOMAD", value };
    let addr = variables.text("ADDR")?;
    let mut options = variables.options(addr.as_deref().unwrap_or(DEFAULT_ADDR))?;
    variables.token("TOKEN", &mut options)?;
    let skip = variables.boolean("SKIP_VERIFY")?;
    Ok(options.skip_verify(skip == Some(true)))
}

/// Returns the path of the request, and the answer.
fn request_join(client: &http::Client, addr: &str) -> Result<(String, JoinBody), Error> {
    let path = format!("/v1/agent/join?address={}", percent_encode(addr));
    let answer = client.send(&Method::PUT, &path, "agent:write").map_err(Error::of_join)?;
    client.parse(&Method::PUT, &path, &answer.body).map(|joined| (path, joined))
}

#[derive(Deserialize)]
struct JoinBody {
    num_joined: u64,
    #[serde(default)]
    error: String,
    #[serde(default)]
    warning: String,
}

/// The used part of the answer to `self`.
#[derive(Deserialize)]
struct AgentBody {
    config: ConfigBody,
    #[serde(default)]
    member: MemberBody,
    #[serde(default)]
    stats: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ConfigBody {
    region: String,
    datacenter: String,
    #[serde(flatten)]
    rest: Value,
}

/// The entry of the server in its own list. Its fields are empty or null if the agent is not a server.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct MemberBody {
    #[serde(default)]
    name: Option<String>,
    #[serde(default)]
    tags: Option<Tags>,
}

impl From<AgentBody> for Agent {
    fn from(body: AgentBody) -> Self {
        let (config, server) = (&body.config.rest, &body.config.rest["Server"]);
        let path = |path: &Value| path.as_str().filter(|path| !path.is_empty()).map(PathBuf::from);
        let bound = || {
            let port = config["Ports"]["Serf"].as_u64()?.try_into().ok()?;
            Some(SocketAddr::new(config["Addresses"]["Serf"].as_str()?.parse().ok()?, port))
        };
        let lists = [&server["ServerJoin"]["RetryJoin"], &server["RetryJoin"]];
        Self {
            name: body.member.name.filter(|name| !name.is_empty()),
            id: body.member.tags.and_then(|tags| tags.get("id").map(str::to_owned)),
            data_dir: path(&config["DataDir"]),
            server_data_dir: path(&server["DataDir"]),
            is_encrypted: http::is_encrypted(&body.stats["serf"]),
            gossip: http::Gossip {
                counts: http::Counts::of(&body.stats, "serf"),
                local_addr: bound().map(http::reachable),
                retry_join: lists.into_iter().flat_map(http::texts).collect(),
                rejoin_after_leave: server["RejoinAfterLeave"] == true,
                leave_on_terminate: config["LeaveOnTerm"] == true,
                ..http::Gossip::default()
            },
            raft: http::Raft::of(&body.stats, "nomad"),
            has_acls: config["ACL"]["Enabled"] == true,
            region: body.config.region,
            datacenter: body.config.datacenter,
        }
    }
}

#[cfg(test)]
mod tests;
