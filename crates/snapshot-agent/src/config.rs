//! The configuration. Flags override environment variables, which override the file.

use std::ffi::OsString;
use std::fmt;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};
use snapshot_io::{Durability, OnForeignCluster};
use tracing_subscriber::filter::{EnvFilter, LevelFilter};

use crate::file;
use crate::system::process::host_name;

/// A gossip agent that rejoins its cluster after a crash and delivers each event once.
#[derive(Debug, Parser)]
#[command(version, max_term_width = 100)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run the agent until it is stopped, or leaves the cluster.
    ///
    /// Events go to stdout as one JSON object per line, logs to stderr. SIGINT, SIGTERM and SIGHUP stop the agent,
    /// and its next start rejoins the cluster; a second signal ends it immediately. Only `POST /v1/leave` makes it leave.
    // Scripts append their own flags to given ones, so the last value counts.
    #[command(args_override_self = true)]
    Run(Box<Config>),
    /// Show how agents recover: kill five agents on this machine in three ways and let them rejoin.
    ///
    /// It takes half a minute and exits with 1 if a check fails.
    Demo,
}

/// The settings of an agent.
#[derive(Args, Clone, Debug)]
pub(crate) struct Config {
    /// Read settings from this TOML file, with the names of the flags: `bind = "0.0.0.0:7946"`.
    #[arg(long = "config", env = "SNAPSHOT_AGENT_CONFIG", value_name = "FILE")]
    file: Option<PathBuf>,
    /// Name of this node, unique in the cluster.
    #[arg(long, env = "SNAPSHOT_AGENT_NAME", default_value_t = host_name())]
    pub(crate) name: String,
    /// Address to listen on, UDP and TCP; port 0 picks a free one.
    #[arg(
        long,
        env = "SNAPSHOT_AGENT_BIND",
        value_name = "IP:PORT",
        default_value = "0.0.0.0:7946"
    )]
    pub(crate) bind: SocketAddr,
    /// Address for other nodes, if different from --bind.
    #[arg(long, env = "SNAPSHOT_AGENT_ADVERTISE", value_name = "IP:PORT")]
    pub(crate) advertise: Option<SocketAddr>,
    /// Node to join through; can be repeated. Each is retried until it answers.
    #[arg(long, env = "SNAPSHOT_AGENT_JOIN", value_name = "HOST:PORT", value_delimiter = ',')]
    pub(crate) join: Vec<String>,
    /// File for the snapshot; a missing directory is created. Without it, the agent knows no nodes after a restart.
    #[arg(long, env = "SNAPSHOT_AGENT_SNAPSHOT", value_name = "PATH")]
    pub(crate) snapshot: Option<PathBuf>,
    /// File with the key that all agents of the cluster share, from `openssl rand -base64 32`.
    ///
    /// All messages between agents are encrypted with it, and agents with another key are ignored.
    #[arg(long, env = "SNAPSHOT_AGENT_KEY_FILE", value_name = "PATH")]
    pub(crate) key_file: Option<PathBuf>,
    /// Allow a start without a key, so that any host can join, and all HTTP requests if no token is set.
    #[arg(long, env = "SNAPSHOT_AGENT_INSECURE", value_name = "BOOL")]
    #[arg(num_args = 0..=1, require_equals = true)]
    #[arg(default_value = "false", default_missing_value = "true")]
    pub(crate) insecure: bool,
    /// Name of the cluster; agents of other clusters are ignored.
    #[arg(long, env = "SNAPSHOT_AGENT_CLUSTER", value_name = "ID")]
    pub(crate) cluster: Option<String>,
    /// What to do with the snapshot of another cluster.
    #[arg(long, env = "SNAPSHOT_AGENT_ON_FOREIGN_CLUSTER", value_name = "WHAT")]
    #[arg(value_enum, default_value_t)]
    pub(crate) on_foreign_cluster: Foreign,
    /// How much data a power failure may lose: nothing, one sync interval, or whatever the system has not written.
    #[arg(long, env = "SNAPSHOT_AGENT_DURABILITY", value_name = "WHEN", value_enum)]
    #[arg(default_value_t)]
    durability: Sync,
    /// Time between syncs with `--durability interval`.
    #[arg(long, env = "SNAPSHOT_AGENT_SYNC_INTERVAL", value_name = "TIME", default_value = "5s")]
    #[arg(value_parser = humantime::parse_duration)]
    sync_interval: Duration,
    /// Rejoin the cluster even after a leave.
    #[arg(long, env = "SNAPSHOT_AGENT_REJOIN_AFTER_LEAVE", value_name = "BOOL")]
    #[arg(num_args = 0..=1, require_equals = true)]
    #[arg(default_value = "false", default_missing_value = "true")]
    pub(crate) rejoin_after_leave: bool,
    /// Type of network: sets how soon silent nodes are considered failed, and the gossip rate.
    #[arg(long, env = "SNAPSHOT_AGENT_PROFILE", value_name = "NETWORK", value_enum)]
    #[arg(default_value_t)]
    pub(crate) profile: Profile,
    /// Address for HTTP requests and metrics, only on loopback; port 0 picks a free one, `off` disables it.
    #[arg(
        long,
        env = "SNAPSHOT_AGENT_HTTP",
        value_name = "IP:PORT",
        default_value = "127.0.0.1:7373"
    )]
    #[arg(value_parser = endpoint)]
    pub(crate) http: Endpoint,
    /// Name for the HTTP endpoint besides `localhost` and IP addresses, for example that of a proxy; can be repeated.
    #[arg(long, env = "SNAPSHOT_AGENT_HTTP_NAME", value_name = "HOST", value_delimiter = ',')]
    pub(crate) http_name: Vec<String>,
    /// File with a token that requests must send as `Authorization: Bearer TOKEN`.
    ///
    /// Only `GET /v1/health` and `GET /metrics` do not need it.
    /// Without a token, all other requests are refused, unless you pass --insecure.
    /// The token can also be in the configuration file as `http-token`, or in the variable `SNAPSHOT_AGENT_HTTP_TOKEN`.
    #[arg(long, env = "SNAPSHOT_AGENT_HTTP_TOKEN_FILE", value_name = "PATH")]
    pub(crate) http_token_file: Option<PathBuf>,
    /// Only for the variable and the configuration file, because other users can read the command line.
    #[arg(
        long,
        env = "SNAPSHOT_AGENT_HTTP_TOKEN",
        hide = true,
        conflicts_with = "http_token_file"
    )]
    pub(crate) http_token: Option<Token>,
    /// What to log: a level, or levels by module such as `info,serf_core=debug`.
    #[arg(long, env = "SNAPSHOT_AGENT_LOG", value_name = "FILTER", default_value = "info")]
    #[arg(value_parser = filter)]
    pub(crate) log: String,
    /// Format of the log.
    #[arg(long, env = "SNAPSHOT_AGENT_LOG_FORMAT", value_name = "FORMAT", value_enum)]
    #[arg(default_value_t)]
    pub(crate) log_format: LogFormat,
    /// Kill the agent when the thread that started it ends, so that tests leave no processes.
    #[arg(long, hide = true, num_args = 0..=1, require_equals = true)]
    #[arg(default_value = "false", default_missing_value = "true")]
    pub(crate) die_with_parent: bool,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
pub(crate) enum Foreign {
    /// Keep it under another name and start with an empty one.
    SetAside,
    /// Do not start.
    #[default]
    Refuse,
    /// Use it, because the cluster was renamed.
    Adopt,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
enum Sync {
    Always,
    #[default]
    Interval,
    Os,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
pub(crate) enum Profile {
    #[default]
    Lan,
    Wan,
    /// All nodes on one machine.
    Local,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
pub(crate) enum LogFormat {
    #[default]
    Text,
    Json,
}

/// The address for HTTP requests, or `None` if they are disabled.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Endpoint(pub(crate) Option<SocketAddr>);

/// The secret of clients that may read the members and change something.
#[derive(Clone)]
pub(crate) struct Token(pub(crate) String);

impl From<String> for Token {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl fmt::Debug for Token {
    /// Does not show it, because debug output ends up in logs.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token")
    }
}

impl Config {
    pub(crate) const fn durability(&self) -> Durability {
        match self.durability {
            Sync::Always => Durability::Always,
            Sync::Interval => Durability::Interval(self.sync_interval),
            Sync::Os => Durability::Os,
        }
    }
}

impl From<Foreign> for OnForeignCluster {
    fn from(foreign: Foreign) -> Self {
        match foreign {
            Foreign::SetAside => Self::SetAside,
            Foreign::Refuse => Self::Refuse,
            Foreign::Adopt => Self::Adopt,
        }
    }
}

/// Parses the command line, the environment, and the configuration file that they name.
///
/// Settings of the file become flags, unless a flag or variable sets them already. So each setting is described only
/// once.
pub(crate) fn parse(args: impl Iterator<Item = OsString>) -> Result<Command, clap::Error> {
    let mut args: Vec<OsString> = args.collect();
    let cli = Cli::command();
    let matches = cli.clone().try_get_matches_from(&args)?;
    let run = matches.subcommand_matches("run");
    if run.is_some_and(|run| run.value_source("http_token") == Some(ValueSource::CommandLine)) {
        let message = "other users can read the command line: use --http-token-file, or `http-token` in the file of --config";
        return Err(cli.clone().error(ErrorKind::ArgumentConflict, message));
    }
    let file = run.and_then(|run| run.get_one::<PathBuf>("file"));
    let (Some(run), Some(file)) = (run, file) else {
        return Ok(Cli::from_arg_matches(&matches)?.command);
    };
    let is_set = |id: &str| {
        use ValueSource::{CommandLine, EnvVariable};
        matches!(run.value_source(id), Some(CommandLine | EnvVariable))
    };
    let flags: Vec<&str> = cli
        .find_subcommand("run")
        .into_iter()
        .flat_map(clap::Command::get_arguments)
        .filter_map(clap::Arg::get_long)
        .filter(|&flag| !["config", "help"].contains(&flag))
        .collect();
    let settings = file::read(file, &flags).map_err(|message| wrong(&cli, file, &message))?;
    for (key, value) in settings {
        if !is_set(&key.replace('-', "_")) {
            args.push(format!("--{key}={value}").into());
        }
    }
    // The flags and variables were already accepted, so the error is in the file.
    let matches = cli.clone().try_get_matches_from(&args).map_err(|error| {
        let message = error.to_string();
        let first = message.lines().next().unwrap_or_default();
        wrong(&cli, file, first.trim_start_matches("error: "))
    })?;
    Ok(Cli::from_arg_matches(&matches)?.command)
}

fn wrong(cli: &clap::Command, file: &Path, message: &str) -> clap::Error {
    cli.clone().error(ErrorKind::InvalidValue, format!("{}: {message}", file.display()))
}

fn endpoint(text: &str) -> Result<Endpoint, String> {
    if text == "off" {
        return Ok(Endpoint(None));
    }
    let addr: SocketAddr =
        text.parse().map_err(|error| format!("{error}; use IP:PORT or `off`"))?;
    // Any client of this address can make the agent leave.
    let is_safe = addr.ip().is_loopback();
    is_safe
        .then_some(Endpoint(Some(addr)))
        .ok_or_else(|| "only loopback addresses are allowed".to_owned())
}

/// Checks a log filter, and translates the levels of other programs.
///
/// `EnvFilter` takes any unknown word for a module, and then logs nothing of the others.
fn filter(text: &str) -> Result<String, String> {
    /// The beginnings of the crates that log.
    const MODULES: [&str; 7] =
        ["snapshot", "serf", "memberlist", "agnostic", "axum", "hyper", "tokio"];
    // A later level replaces this one.
    let mut directives = vec!["error".to_owned()];
    for directive in text.split(',').map(str::trim).filter(|directive| !directive.is_empty()) {
        let (module, word) = directive.split_at(directive.rfind('=').map_or(0, |at| at + 1));
        let level = match &*word.to_ascii_lowercase() {
            "warning" => "warn",
            "err" | "fatal" | "critical" => "error",
            _ => word,
        };
        let has_module = directive.contains(['=', '[', ']'])
            || MODULES.iter().any(|start| word.starts_with(start));
        if !has_module && level.parse::<LevelFilter>().is_err() {
            return Err(format!(
                "`{word}` is not a level; use off, error, warn, info, debug, trace, or MODULE=LEVEL"
            ));
        }
        directives.push(format!("{module}{level}"));
    }
    let filter = directives.join(",");
    EnvFilter::try_new(&filter).map_err(|error| error.to_string())?;
    Ok(filter)
}
