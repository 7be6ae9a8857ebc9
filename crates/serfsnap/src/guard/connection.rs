//! The options that say how to reach the agent.

use std::path::PathBuf;
use std::time::Duration;

use agent_client::http::{Options, OptionsError};
use agent_client::{consul, nomad, raft};
use clap::ArgGroup;

use super::api::Api;
use super::pruned::Watch;
use super::serf::Serf;
use crate::failure::Failure;

/// Time limit for a question to another node. An agent that runs answers in milliseconds.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Where `serf` finds its agent.
const SERF_ADDRESS: &str = "SERF_RPC_ADDR";
const SERF_KEY: &str = "SERF_RPC_AUTH";
const SERF_DEFAULT: &str = "127.0.0.1:7373";

/// The agent, and how it is reached.
#[derive(clap::Args)]
#[command(group = ArgGroup::new("agent").args(["consul", "nomad", "serf"]).required(true))]
pub(super) struct Connection {
    /// Guard the Consul agent with this HTTP address (default: `CONSUL_HTTP_ADDR`, or 127.0.0.1:8500)
    #[arg(long, value_name = "ADDR", num_args = 0..=1, default_missing_value = "")]
    consul: Option<String>,

    /// Guard the Nomad server with this HTTP address (default: `NOMAD_ADDR`, or 127.0.0.1:4646)
    #[arg(long, value_name = "ADDR", num_args = 0..=1, default_missing_value = "")]
    nomad: Option<String>,

    /// Guard the Serf agent with this RPC address (default: `SERF_RPC_ADDR`, or 127.0.0.1:7373)
    #[arg(long, value_name = "ADDR", num_args = 0..=1, default_missing_value = "")]
    serf: Option<String>,

    /// Guard Consul's WAN pool, which connects the servers of all datacenters
    #[arg(long, conflicts_with_all = ["nomad", "serf"])]
    wan: bool,

    /// File with the token for the HTTP API; other users can read the command line, but not this file
    #[arg(long, value_name = "TOKEN", conflicts_with = "serf")]
    token_file: Option<PathBuf>,

    /// Certificate authorities of the HTTP API, in a PEM file
    #[arg(long, value_name = "PEM", conflicts_with = "serf")]
    ca_file: Option<PathBuf>,

    /// Certificate authorities of the HTTP API, in a directory of PEM files
    #[arg(long, value_name = "DIR", conflicts_with = "serf")]
    ca_path: Option<PathBuf>,

    /// Client certificate for the HTTP API, in a PEM file
    #[arg(long, value_name = "PEM", requires = "client_key", conflicts_with = "serf")]
    client_cert: Option<PathBuf>,

    /// Key of the client certificate, in a PEM file
    #[arg(long, value_name = "PEM", requires = "client_cert")]
    client_key: Option<PathBuf>,

    /// Name in the certificate of the agent
    #[arg(long, value_name = "NAME", conflicts_with = "serf")]
    tls_server_name: Option<String>,
}

/// The clients of a guard. Serf needs only the first.
pub(super) struct Clients {
    pub(super) api: Api,
    pub(super) watch: Option<Watch>,
    /// Asks other servers, and has no token.
    pub(super) servers: Option<raft::Client>,
}

impl Clients {
    fn with_http(
        options: &Options,
        api: impl Fn(&Options) -> Result<Api, OptionsError>,
    ) -> Result<Self, OptionsError> {
        Ok(Self {
            api: api(options)?,
            watch: Some(Watch::new(api(&options.clone().keep_connection())?)),
            servers: Some(raft::Client::new(&options.clone().timeout(ANSWER_TIMEOUT))),
        })
    }
}

impl Connection {
    /// Prepares the clients. This sends nothing.
    pub(super) fn clients(&self) -> Result<Clients, Failure> {
        let failed = |error: OptionsError| Failure::told(error.to_string());
        if let Some(addr) = &self.consul {
            let options = self.options(addr, consul::options_from_env().map_err(failed)?)?;
            let pool = if self.wan { consul::Pool::Wan } else { consul::Pool::Lan };
            let api = |options: &Options| Ok(Api::Consul(consul::Client::new(options)?, pool));
            return Clients::with_http(&options, api).map_err(failed);
        }
        if let Some(addr) = &self.nomad {
            let options = self.options(addr, nomad::options_from_env().map_err(failed)?)?;
            let api = |options: &Options| nomad::Client::new(options).map(Api::Nomad);
            return Clients::with_http(&options, api).map_err(failed);
        }
        let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
        let addr = self.serf.clone().filter(|addr| !addr.is_empty());
        let addr =
            addr.or_else(|| variable(SERF_ADDRESS)).unwrap_or_else(|| SERF_DEFAULT.to_owned());
        Ok(Clients {
            api: Api::Serf(Serf::new(addr, variable(SERF_KEY))),
            watch: None,
            servers: None,
        })
    }

    /// Changes the options of the environment to those of the command line.
    fn options(&self, addr: &str, mut options: Options) -> Result<Options, Failure> {
        if !addr.is_empty() {
            options = options.addr(addr);
        }
        if let Some(path) = &self.token_file {
            options = options.token_file(path).map_err(|error| Failure::told(error.to_string()))?;
        }
        if let Some(path) = &self.ca_file {
            options = options.ca_file(path);
        }
        if let Some(path) = &self.ca_path {
            options = options.ca_path(path);
        }
        if let (Some(cert), Some(key)) = (&self.client_cert, &self.client_key) {
            options = options.client_cert(cert, key);
        }
        if let Some(name) = &self.tls_server_name {
            options = options.server_name(name);
        }
        Ok(options)
    }
}
