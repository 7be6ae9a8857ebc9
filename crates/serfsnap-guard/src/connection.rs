//! The options that say how to reach the agent.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use agent_client::http::{Options, OptionsError};
use agent_client::{consul, nomad, raft};
use cluster_recovery::Product;
use cluster_recovery::read::Settings;
use serfsnap_files::failure::Failure;
use serfsnap_files::layout::SERF_RPC_ADDRESS;
use serfsnap_files::output::stdio::print_error;

use super::api::Api;
use super::config::Config;
use super::pruned::Watch;
use super::serf::Serf;
use super::sync::Replaceable;

/// Time limit for a question to another node. An agent that runs answers in milliseconds.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Names a token file that may be missing, so that one service fits hosts with and without ACLs.
const TOKEN_FILE: &str = "SERFSNAP_TOKEN_FILE";

/// Where `serf` finds its agent.
const SERF_ADDRESS: &str = "SERF_RPC_ADDR";
const SERF_KEY: &str = "SERF_RPC_AUTH";

/// The agent, and how it is reached. One of the three addresses is set; an empty one means the default.
pub struct Connection {
    pub consul: Option<String>,
    pub nomad: Option<String>,
    pub serf: Option<String>,
    pub wan: bool,
    pub config: Vec<PathBuf>,
    pub token_file: Option<PathBuf>,
    pub ca_file: Option<PathBuf>,
    pub ca_path: Option<PathBuf>,
    pub client_cert: Option<PathBuf>,
    pub client_key: Option<PathBuf>,
    pub tls_server_name: Option<String>,
}

/// The clients of a guard. Serf needs only the first.
pub(crate) struct Clients {
    pub(crate) api: Api,
    pub(crate) watch: Option<Watch>,
    /// Asks other servers, and has no token.
    pub(crate) servers: Option<Replaceable<raft::Client>>,
    pub(crate) source: Option<Source>,
}

/// The settings of the clients of Consul or Nomad.
///
/// Each comes from the command line, or else from the environment, or else from the configuration of the agent.
#[derive(Clone)]
pub(crate) struct Source {
    product: Product,
    pool: consul::Pool,
    /// The options of the command line and the environment.
    own: Options,
    has_address: bool,
    /// The arguments of `--config`.
    paths: Vec<PathBuf>,
    /// The configuration files of the agent, if they were found.
    config: Option<Arc<Config>>,
}

impl Connection {
    /// Prepares the clients. This sends nothing.
    pub(crate) fn clients(&self) -> Result<Clients, Failure> {
        if let Some(addr) = &self.consul {
            return self.with_http(Product::Consul, addr);
        }
        if let Some(addr) = &self.nomad {
            return self.with_http(Product::Nomad, addr);
        }
        let addr = self.serf.clone().filter(|addr| !addr.is_empty());
        let addr =
            addr.or_else(|| variable(SERF_ADDRESS)).unwrap_or_else(|| SERF_RPC_ADDRESS.to_owned());
        Ok(Clients {
            api: Api::Serf(Serf::new(addr, variable(SERF_KEY))),
            watch: None,
            servers: None,
            source: None,
        })
    }

    fn with_http(&self, product: Product, addr: &str) -> Result<Clients, Failure> {
        let (environment, name) = match product {
            Product::Consul => (consul::options_from_env(), "CONSUL_HTTP_ADDR"),
            _ => (nomad::options_from_env(), "NOMAD_ADDR"),
        };
        let mut own =
            self.options(addr).map_err(Failure::new)?.or(environment.map_err(Failure::new)?);
        if let Some(path) = optional_token_file() {
            own = own.or_token_file(path);
        }
        let mut source = Source {
            product,
            pool: if self.wan { consul::Pool::Wan } else { consul::Pool::Lan },
            own,
            has_address: !addr.is_empty() || variable(name).is_some(),
            paths: self.config.clone(),
            config: None,
        };
        match source.read() {
            Err(why) if self.config.is_empty() => print_error(&format_args!(
                "{why}; the configuration is not used, so the address and the certificates of the agent must be in \
                 options or variables"
            )),
            config => source.config = config?.map(Arc::new),
        }
        source.clients(|why| {
            print_error(&format_args!("{why}; until then, the default address is used"));
        })
    }

    /// Returns the options of the command line.
    fn options(&self, addr: &str) -> Result<Options, OptionsError> {
        let mut options = Options::new(addr);
        if let Some(path) = &self.token_file {
            options = options.token_file(path)?;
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

impl Source {
    pub(crate) fn settings(&self) -> Option<&Settings> {
        self.config.as_deref().map(Config::settings)
    }

    pub(crate) fn is_https(&self) -> bool {
        self.addressed().map_or_else(|_| self.own.is_https(), |own| own.is_https())
    }

    /// Reads the configuration again, and returns new clients if it has changed.
    pub(crate) fn renewed(&self) -> Result<Option<Clients>, Failure> {
        // A pipe can be read only once.
        if self.paths.iter().any(|path| path.exists() && !path.is_file() && !path.is_dir()) {
            return Ok(None);
        }
        let config = self.read()?.filter(|config| Some(config.settings()) != self.settings());
        // A failed request names the address, if it is the default one.
        let clients =
            |config| Self { config: Some(Arc::new(config)), ..self.clone() }.clients(drop);
        config.map(clients).transpose()
    }

    fn read(&self) -> Result<Option<Config>, Failure> {
        match &self.paths[..] {
            // The address may be that of another agent than the one of this host's configuration.
            [] if self.has_address => Ok(None),
            [] => Config::find(self.product),
            paths => Config::read(self.product, paths).map(Some),
        }
    }

    /// Creates the clients. If they have the default address because the usual places have none, `warn` gets the reason.
    fn clients(self, warn: impl FnOnce(Failure)) -> Result<Clients, Failure> {
        let own = match self.addressed() {
            Err(why) if self.paths.is_empty() => {
                warn(why);
                self.own.clone()
            }
            own => own?,
        };
        let (own, others) = match &self.config {
            Some(config) => (own.clone().or(config.for_api()), own.or(config.for_servers())),
            None => (own.clone(), own),
        };
        let api = |options: &Options| match self.product {
            Product::Consul => consul::Client::new(options)
                .map(|client| Api::Consul(Replaceable::new(client), self.pool)),
            _ => nomad::Client::new(options).map(|client| Api::Nomad(Replaceable::new(client))),
        };
        Ok(Clients {
            api: api(&own).map_err(Failure::new)?,
            watch: Some(Watch::new(api(&own.keep_connection()).map_err(Failure::new)?)),
            servers: Some(Replaceable::new(raft::Client::new(&others.timeout(ANSWER_TIMEOUT)))),
            source: Some(self),
        })
    }

    /// Returns the own options, with the address of the configuration if they have none.
    fn addressed(&self) -> Result<Options, Failure> {
        let own = self.own.clone();
        match self.config.as_ref().filter(|_| !self.has_address) {
            Some(config) => {
                config.address(own.is_https()).map(|addr| own.addr(addr)).map_err(Failure::new)
            }
            None => Ok(own),
        }
    }
}

/// Returns the file in which the service expects a token, if it does not exist.
pub(crate) fn missing_token_file() -> Option<PathBuf> {
    optional_token_file().filter(|path| matches!(path.try_exists(), Ok(false)))
}

fn optional_token_file() -> Option<PathBuf> {
    std::env::var_os(TOKEN_FILE).filter(|path| !path.is_empty()).map(PathBuf::from)
}

/// Returns an environment variable. An empty one counts as missing, as in the agents' tools.
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}
