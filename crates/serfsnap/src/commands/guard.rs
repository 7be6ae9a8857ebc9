//! `guard`: the flags of the service in serfsnap-guard.

use std::path::PathBuf;

use clap::ArgGroup;
use serfsnap_files::failure::Outcome;
use serfsnap_guard::{Connection, Options, parse_seed};

/// Keep an unmodified agent in its cluster.
///
/// The command runs beside an agent of Consul, Nomad or Serf and needs no change to it.
/// It records the members of the cluster in FILE. If some are missing and have not left, it asks them whom they know, and
/// lets the agent join them once they are back.
/// A join needs evidence that both sides are one cluster now: the ids on record, and the leaders and peers of Raft.
/// Without it, the guard prints what it saw, and the command with which you can join the node yourself.
/// Some cases leave no evidence, such as a machine that was copied with its address. Only different gossip keys keep clusters
/// apart in every case.
///
/// The address of the agent, tokens and certificates come from the options, then from the environment variables of
/// `consul`, `nomad` and `serf`. Without these, the address and the certificates come from the agent's configuration.
/// With ACLs, give a guard of Consul the agent's recovery token: `agent_recovery`, before 1.11 `agent_master`. No other
/// works without a leader. Nomad has no such token; its guard needs one with `node:read` and `agent:write`;
/// before 2.1, `agent:read` is enough.
/// A token goes to another host without TLS only if the address begins with `http://`, and no option names a
/// certificate. Serf's RPC key goes to another host only if the address begins with `tcp://`.
///
/// The guard checks itself at its start, every 30 seconds and at SIGHUP, and prints what keeps it from acting.
/// At SIGHUP, and while it cannot act, it reads the agent's configuration again.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES, args_override_self = true)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct Args {
    #[command(flatten)]
    connection: ConnectionFlags,

    /// Where the members are recorded. This is not the snapshot of the agent
    #[arg(long, value_name = "FILE")]
    state: PathBuf,

    /// Snapshot of the agent, from which FILE begins (default: the one in the data directory that the agent reports)
    #[arg(long, value_name = "SNAPSHOT")]
    seed_from: Option<PathBuf>,

    /// Keyring of an encrypted cluster (default: the one in the data directory that the agent reports)
    #[arg(long, value_name = "KEYRING")]
    keyring: Option<PathBuf>,

    /// The label of the cluster's gossip, if it has one
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    label: String,

    /// Address or DNS name of Consul servers, which the guard of a client tries like those of `retry_join`
    ///
    /// It does so only while the client sees no server, and no server on record is left. The address says where to ask:
    /// new servers there are joined only if they list this client, or most servers on record, by id. It can be given
    /// several times.
    #[arg(long, value_name = "HOST[:PORT]", value_parser = parse_seed, conflicts_with_all = ["nomad", "serf", "wan"])]
    seed: Vec<String>,

    /// Let a Consul client join new servers at the addresses of `retry_join` and --seed, although they list no known id
    ///
    /// If such an address leads to another cluster while the old one still runs, the client merges the two clusters,
    /// and one of them loses its data. That happens when a DNS name is switched from one cluster to the next.
    #[arg(long, conflicts_with_all = ["nomad", "serf", "wan"])]
    trust_seeds: bool,

    /// Join nodes that only their name and address identify, which Serf needs without encryption
    ///
    /// If another cluster has taken over the address of a missing node and uses its name, the two clusters are merged.
    #[arg(long)]
    trust_names: bool,

    /// End when no node is missing, or after each missing node was asked once
    #[arg(long)]
    once: bool,

    /// Print which nodes would be joined, join none, and leave FILE as it is
    #[arg(long)]
    dry_run: bool,

    /// Check whether the guard could act in an outage, print the findings, and end; another guard may be running
    #[arg(long, conflicts_with_all = ["once", "forget"])]
    check: bool,

    /// Write metrics to this file, for the textfile collector of the Prometheus `node_exporter`
    ///
    /// In a directory, the file is serfsnap-guard-POOL.prom, and all series have the label `pool`.
    #[arg(long, value_name = "PROM")]
    metrics: Option<PathBuf>,

    /// Let the guard of FILE forget these nodes, whether it runs or not, and end
    ///
    /// They are neither missing nor joined until the agent lists them as alive again.
    #[arg(long, value_name = "NAME", num_args = 1.., group = "agent", conflicts_with = "dry_run")]
    forget: Vec<String>,
}

/// The agent, and how it is reached.
#[derive(clap::Args)]
#[command(group = ArgGroup::new("agent").args(["consul", "nomad", "serf"]).required(true))]
struct ConnectionFlags {
    /// Guard the Consul agent with this HTTP address (default: `CONSUL_HTTP_ADDR`, its configuration, or 127.0.0.1:8500)
    #[arg(long, value_name = "ADDR", num_args = 0..=1, default_missing_value = "")]
    consul: Option<String>,

    /// Guard the Nomad server with this HTTP address (default: `NOMAD_ADDR`, its configuration, or 127.0.0.1:4646)
    #[arg(long, value_name = "ADDR", num_args = 0..=1, default_missing_value = "")]
    nomad: Option<String>,

    /// Guard the Serf agent with this RPC address (default: `SERF_RPC_ADDR`, or 127.0.0.1:7373)
    #[arg(long, value_name = "ADDR", num_args = 0..=1, default_missing_value = "")]
    serf: Option<String>,

    /// Guard Consul's WAN pool, which connects the servers of all datacenters
    #[arg(long, conflicts_with_all = ["nomad", "serf"])]
    wan: bool,

    /// Configuration of the agent, a file or a folder; can be repeated (default: the usual places, unless ADDR is given)
    ///
    /// The address and the certificates are taken from it if no option or variable names them. Tokens never are.
    /// The usual places, such as /etc/consul.d and /etc/nomad.d, are not read if a variable has the address, either.
    #[arg(long, value_name = "PATH", conflicts_with = "serf")]
    config: Vec<PathBuf>,

    /// File with the token for the HTTP API; other users can read the command line, but not this file
    ///
    /// If neither this option nor a variable of the agent has a token, the file in `SERFSNAP_TOKEN_FILE` is used while it
    /// exists. The files with tokens, certificates and keys may be replaced while the guard runs.
    #[arg(long, value_name = "TOKEN", conflicts_with = "serf")]
    token_file: Option<PathBuf>,

    /// Certificate authorities of the HTTP API, in a PEM file
    #[arg(long, value_name = "PEM", conflicts_with = "serf")]
    ca_file: Option<PathBuf>,

    /// Certificate authorities of the HTTP API, in the PEM files in and below a directory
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

const EXAMPLES: &str = "\
Examples:
  serfsnap guard --consul --state /var/lib/serfsnap/lan.snapshot
      Guard the Consul agent of this host.
  serfsnap guard --consul --wan --state /var/lib/serfsnap/wan.snapshot
      Keep a Consul server connected to the other datacenters.
  serfsnap guard --nomad http://127.0.0.1:4646 --state /var/lib/serfsnap/nomad.snapshot
  serfsnap guard --serf 127.0.0.1:7373 --trust-names --state /var/lib/serfsnap/serf.snapshot
  serfsnap guard --consul --check --state /var/lib/serfsnap/lan.snapshot
      Find out whether the guard could act in an outage.
  serfsnap guard --consul --once --state /var/lib/serfsnap/lan.snapshot
      In a boot script, after the agent was started.
  serfsnap guard --state /var/lib/serfsnap/lan.snapshot --forget web-3
      Stop looking for a node that will not return.

Exit codes: 0 no node is missing, or the command was stopped by a signal; 1 after --once, a node is missing or was \
refused, or a client has no server, and after --check, an item has failed; 2 failed.";

pub(crate) fn run(args: &Args) -> Outcome {
    serfsnap_guard::run(&Options {
        connection: args.connection.connection(),
        state: args.state.clone(),
        seed_from: args.seed_from.clone(),
        keyring: args.keyring.clone(),
        label: args.label.clone(),
        seed: args.seed.clone(),
        trust_seeds: args.trust_seeds,
        trust_names: args.trust_names,
        once: args.once,
        dry_run: args.dry_run,
        check: args.check,
        metrics: args.metrics.clone(),
        forget: args.forget.clone(),
    })
}

impl ConnectionFlags {
    fn connection(&self) -> Connection {
        Connection {
            consul: self.consul.clone(),
            nomad: self.nomad.clone(),
            serf: self.serf.clone(),
            wan: self.wan,
            config: self.config.clone(),
            token_file: self.token_file.clone(),
            ca_file: self.ca_file.clone(),
            ca_path: self.ca_path.clone(),
            client_cert: self.client_cert.clone(),
            client_key: self.client_key.clone(),
            tls_server_name: self.tls_server_name.clone(),
        }
    }
}
