//! `guard`: keeps an unmodified agent in its cluster.

mod api;
mod config;
mod connection;
mod forget;
mod host;
mod journal;
mod keys;
mod metrics;
mod pruned;
mod raft;
mod seed;
mod serf;
mod store;

use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use cluster_guard::{Handle, Run, Runner, Settings};

use self::api::{Api, Itself};
use self::connection::Connection;
use self::host::Host;
use self::journal::Journal;
use self::keys::Keys;
use self::store::Store;
use crate::failure::{self, Failure, Outcome};
use crate::output::stdio::complain;
use crate::system::signals::Signals;

/// Keep an unmodified agent in its cluster.
///
/// The command runs beside an agent of Consul, Nomad or Serf and needs no change to it.
/// It records the members of the cluster in FILE. If some are missing and have not left, it asks them whom they know, and
/// lets the agent join them once they are back.
/// It never joins a node that may belong to another cluster; then it prints what it saw, and the command with which you
/// can join the node yourself.
/// It never joins servers that follow different leaders or could each elect one.
/// The address of the agent, tokens and certificates are taken from the environment variables of `consul`, `nomad` and
/// `serf`, unless there are options for them.
/// A server that was restarted without a leader refuses ordinary tokens. Use the agent's recovery token, which is
/// `agent_recovery` in Consul's configuration, and `agent_master` before 1.11.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    #[command(flatten)]
    connection: Connection,

    /// Where the members are recorded. This is not the snapshot of the agent
    #[arg(long, value_name = "FILE")]
    state: PathBuf,

    /// Snapshot of the agent, from which FILE begins (default: the one in the data directory that the agent reports)
    #[arg(long, value_name = "SNAPSHOT")]
    seed_from: Option<PathBuf>,

    /// Keyring of an encrypted cluster (default: the one in the data directory that the agent reports)
    #[arg(long, value_name = "KEYRING")]
    keyring: Option<PathBuf>,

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

    /// Write metrics to this file, for the textfile collector of the Prometheus `node_exporter`
    #[arg(long, value_name = "PROM")]
    metrics: Option<PathBuf>,

    /// Let the guard of FILE forget these nodes, whether it runs or not, and end
    ///
    /// They are neither missing nor joined until the agent lists them as alive again.
    #[arg(long, value_name = "NAME", num_args = 1.., group = "agent", conflicts_with = "dry_run")]
    forget: Vec<String>,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap guard --consul --state /var/lib/serfsnap/lan.snapshot
      Guard the Consul agent of this host.
  serfsnap guard --consul --wan --state /var/lib/serfsnap/wan.snapshot
      Keep a Consul server connected to the other datacenters.
  serfsnap guard --nomad http://127.0.0.1:4646 --state /var/lib/serfsnap/nomad.snapshot
  serfsnap guard --serf 127.0.0.1:7373 --trust-names --state /var/lib/serfsnap/serf.snapshot
  serfsnap guard --consul --once --state /var/lib/serfsnap/lan.snapshot
      In a boot script, after the agent was started.
  serfsnap guard --state /var/lib/serfsnap/lan.snapshot --forget web-3
      Stop looking for a node that will not return.

Exit codes: 0 no node is missing, or the command was stopped by a signal; 1 nodes are missing after --once; 2 failed.";

/// With `--once`, how long the agent may take to start.
const PATIENCE: Duration = Duration::from_secs(60);
/// How often an agent that does not answer yet is asked again.
const RETRY: Duration = Duration::from_secs(1);

pub(crate) fn run(args: &Args) -> Outcome {
    let signals = Signals::receive();
    let signals = signals.map_err(|error| Failure::told(format!("signals: {error}")))?;
    if !args.forget.is_empty() {
        return forget::run(&args.state, &args.forget, &signals);
    }
    let clients = args.connection.clients()?;
    let mut store = Store::open(&args.state, args.dry_run)?;
    let Some(itself) = args.wait_for(&clients.api, &mut store, &signals)? else { return Ok(0) };
    store.claim(clients.api.pool(), &itself)?;
    let keys = Keys::new(args.keyring.clone(), &itself)?;
    let seeded = if store.is_new() {
        seed::read(args.seed_from.as_deref(), &clients.api, &itself)?
    } else {
        None
    };
    if let Some((record, _)) = &seeded {
        // The guard reports only later changes.
        store.save(record);
    }
    let (record, has_left) = seeded.unwrap_or_else(|| (store.take_record(), false));
    let settings = Settings {
        pool: clients.api.pool(),
        encryption: keys.encryption(),
        trust_names: args.trust_names,
    };
    let runner = Runner::new(settings, Run { once: args.once, dry_run: args.dry_run }, record);
    // Serf has no Raft, even if an operator gives its agents the role `consul`.
    let runner = if clients.servers.is_some() { runner.with_raft_rule() } else { runner };
    let handle = runner.handle();
    if has_left {
        handle.agent_leaves();
    }
    stop_at_signal(signals, handle.clone());
    let host = Host::new(clients, keys, itself, handle);
    let mut journal = Journal::new(store, args.metrics.as_deref(), host.last_answer())?;
    runner.run(host, &mut journal);
    match journal.missing() {
        _ if !args.once => Ok(0),
        // The message has been printed.
        None => Ok(failure::CODE),
        Some(missing) => Ok(u8::from(missing > 0)),
    }
}

impl Args {
    /// Waits until the agent answers, and returns what it says about itself. Returns `None` after a signal.
    fn wait_for(
        &self,
        api: &Api,
        store: &mut Store,
        signals: &Signals,
    ) -> Result<Option<Itself>, Failure> {
        let start = Instant::now();
        let mut last = String::new();
        loop {
            let why = match api.itself() {
                Ok(itself) => return Ok(Some(itself)),
                Err(why) => why,
            };
            store.forget_requested();
            if self.once && start.elapsed() > PATIENCE {
                return Err(Failure::told(why));
            }
            if why != last {
                complain(&format_args!("{why}; will ask again"));
                last = why;
            }
            if signals.wait(None, Some(RETRY)).is_ok_and(|ready| ready.signal) {
                return Ok(None);
            }
        }
    }
}

fn stop_at_signal(signals: Signals, guard: Handle) {
    thread::spawn(move || {
        // An error would end the guard, too, because it could not be stopped any more.
        let _ = signals.wait(None, None);
        guard.stop();
    });
}
