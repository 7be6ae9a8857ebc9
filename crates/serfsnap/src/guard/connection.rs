//! The options that say how to reach the agent.

use std::path::PathBuf;

use agent_client::http::{Options, OptionsError};
use agent_client::{consul, nomad};
use clap::ArgGroup;

use super::api::Api;
use super::serf::Serf;
use crate::failure::Failure;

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

impl Connection {
    /// Prepares the client. This sends nothing.
    pub(super) fn api(&self) -> Result<Api, Failure> {
        let failed = |error: OptionsError| Failure::told(error.to_string());
        if let Some(addr) = &self.consul {
            let options = self.options(addr, consul::options_from_env().map_err(failed)?)?;
            let pool = if self.wan { consul::Pool::Wan } else { consul::Pool::Lan };
            return Ok(Api::Consul(consul::Client::new(&options).map_err(failed)?, pool));
        }
        if let Some(addr) = &self.nomad {
            let options = self.options(addr, nomad::options_from_env().map_err(failed)?)?;
            return Ok(Api::Nomad(nomad::Client::new(&options).map_err(failed)?));
        }
        let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
        let addr = self.serf.clone().filter(|addr| !addr.is_empty());
        let addr =
            addr.or_else(|| variable(SERF_ADDRESS)).unwrap_or_else(|| SERF_DEFAULT.to_owned());
        Ok(Api::Serf(Serf::new(addr, variable(SERF_KEY))))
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
