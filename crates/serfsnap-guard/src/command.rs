//! The flags of `guard`, and the start of the service.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{self, Sender};
use std::thread;
use std::time::{Duration, Instant};

use cluster_guard::{Handle, Record, Run, Runner, Settings};
use serfsnap_files::failure::{self, Failure, Outcome};
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::system::signals::{Signals, announce_start};

use crate::agent::Agent;
use crate::agent_info::AgentInfo;
use crate::api::Api;
use crate::check::{Checker, Trusts};
use crate::connection::{Clients, Connection, Source};
use crate::health::Health;
use crate::host::Host;
use crate::journal::Journal;
use crate::keys::Keys;
use crate::metrics::Metrics;
use crate::store::Store;
use crate::{check, first_record, forget, retry_join};

/// Keep an unmodified agent in its cluster.
///
/// The command runs beside an agent of Consul, Nomad or Serf and needs no change to it.
/// It records the members of the cluster in FILE. If some are missing and have not left, it asks them whom they know, and
/// lets the agent join them once they are back.
/// A join needs evidence that both sides are one cluster now: the ids on record, and the leaders and peers of Raft.
/// Without it, the guard prints what it saw, and the command with which you can join the node yourself.
/// Some cases leave no evidence, such as a copied disk whose original is down. Only different gossip keys keep clusters
/// apart in every case.
///
/// The address of the agent, tokens and certificates come from the options, then from the environment variables of
/// `consul`, `nomad` and `serf`. Without these, the address and the certificates come from the agent's configuration.
/// With ACLs, give a guard of Consul the agent's recovery token: `agent_recovery`, before 1.11 `agent_master`. No other
/// works without a leader. Nomad has no such token; its guard needs one with `node:read` and `agent:write`;
/// before 2.1, `agent:read` is enough.
///
/// The guard checks itself at its start, every 30 seconds and at SIGHUP, and prints what keeps it from acting.
/// At SIGHUP, and while it cannot act, it reads the agent's configuration again.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES, args_override_self = true)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct Args {
    #[command(flatten)]
    connection: Connection,

    /// Where the members are recorded. This is not the snapshot of the agent
    #[arg(long, value_name = "FILE")]
    state: PathBuf,

    /// Snapshot of the agent, from which FILE begins (default: the one in the data directory that the agent reports)
    #[arg(long, value_name = "SNAPSHOT")]
    pub(crate) seed_from: Option<PathBuf>,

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
    #[arg(long, value_name = "HOST[:PORT]", value_parser = retry_join::parse, conflicts_with_all = ["nomad", "serf", "wan"])]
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
    pub(crate) dry_run: bool,

    /// Check whether the guard could act in an outage, print the findings, and end; another guard may be running
    #[arg(long, conflicts_with_all = ["once", "forget"])]
    pub(crate) check: bool,

    /// Write metrics to this file, for the textfile collector of the Prometheus `node_exporter`
    ///
    /// In a directory, the file is serfsnap-guard-POOL.prom, and all series have the label `pool`.
    #[arg(long, value_name = "PROM")]
    pub(crate) metrics: Option<PathBuf>,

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
  serfsnap guard --consul --check --state /var/lib/serfsnap/lan.snapshot
      Find out whether the guard could act in an outage.
  serfsnap guard --consul --once --state /var/lib/serfsnap/lan.snapshot
      In a boot script, after the agent was started.
  serfsnap guard --state /var/lib/serfsnap/lan.snapshot --forget web-3
      Stop looking for a node that will not return.

Exit codes: 0 no node is missing, or the command was stopped by a signal; 1 after --once, a node is missing or was \
refused, or a client has no server, and after --check, an item has failed; 2 failed.";

/// With `--once`, how long the agent may take to start.
const PATIENCE: Duration = Duration::from_secs(60);
/// How often an agent that does not answer yet is asked again.
const RETRY: Duration = Duration::from_secs(1);

pub fn run(args: &Args) -> Outcome {
    let no_signals = |error: io::Error| Failure::new(error).context("signals");
    if !args.forget.is_empty() {
        return forget::run(&args.state, &args.forget, &Signals::receive().map_err(no_signals)?);
    }
    let clients = args.connection.clients()?;
    let pool = clients.api.pool();
    if args.check {
        let stored = Store::check(&args.state, pool);
        let agent = args.agent(clients, None, stored.as_ref().ok())?;
        return check::run(&agent, stored, args.trusts());
    }
    let (check, requests) = mpsc::channel();
    let at_hangup = check.clone();
    let signals =
        Signals::receive_as_service(move || _ = at_hangup.send(())).map_err(no_signals)?;
    let mut store = Store::open(&args.state, args.dry_run)?;
    let metrics = Metrics::new(args.metrics.as_deref(), pool)?;
    let agent = Arc::new(args.agent(clients, Some(metrics), Some(store.record()))?);
    // A boot must not wait until the agent answers.
    if let Err(error) = announce_start() {
        print_error(&format_args!("cannot report the start to systemd at NOTIFY_SOCKET: {error}"));
    }
    let Some(info) = args.wait_for(&agent, &mut store, &signals) else {
        // The reason has been printed.
        let is_stopped = signals.wait(None, Some(Duration::ZERO)).is_ok_and(|ready| ready.signal);
        return Ok(if is_stopped { 0 } else { failure::CODE });
    };
    store.claim(pool, &info)?;
    if !args.once {
        let agent = Arc::clone(&agent);
        thread::spawn(move || check::repeat(&agent, &requests));
    }
    args.guard(&agent, &info, store, signals, check)
}

impl Args {
    fn agent(
        &self,
        clients: Clients,
        metrics: Option<Metrics>,
        record: Option<&Record>,
    ) -> Result<Agent, Failure> {
        let config = clients.source.as_ref().and_then(Source::settings);
        let keys = Keys::new(self.keyring.clone(), &self.label, config)?;
        let recorded = record.and_then(|record| Some(record.node(record.own()?)?.addr));
        let health = Health::new(metrics);
        check::options::report(&health, self, clients.api.pool(), record);
        Ok(Agent::new(clients, keys, health, self.seed.clone(), self.seed_from.clone(), recorded))
    }

    const fn trusts(&self) -> Trusts {
        Trusts { names: self.trust_names, seeds: self.trust_seeds }
    }

    /// Waits until the agent says who it is. Returns `None` after a signal, and if `--once` has waited long enough.
    fn wait_for(
        &self,
        agent: &Agent,
        store: &mut Store,
        signals: &Signals,
    ) -> Option<Arc<AgentInfo>> {
        let start = Instant::now();
        loop {
            if let Some(info) = agent.info() {
                return Some(info);
            }
            store.forget_requested();
            let has_waited_enough = self.once && start.elapsed() > PATIENCE;
            if has_waited_enough || signals.wait(None, Some(RETRY)).is_ok_and(|ready| ready.signal)
            {
                return None;
            }
        }
    }

    /// Runs the guard of an agent that answers.
    fn guard(
        &self,
        agent: &Arc<Agent>,
        info: &AgentInfo,
        mut store: Store,
        signals: Signals,
        check: Sender<()>,
    ) -> Outcome {
        let given = self.seed_from.as_deref();
        let first = if store.is_new() {
            first_record::read(given, &agent.api, info)?
        } else {
            first_record::complete(store.record(), given, &agent.api, info)
                .map(|record| (record, false))
        };
        if let Some((record, _)) = &first {
            // The guard reports only later changes.
            store.save(record);
        }
        let (record, has_left) = first.unwrap_or_else(|| (store.take_record(), false));
        let settings = Settings {
            pool: agent.api.pool(),
            encryption: agent.keys.encryption(info),
            trust_names: self.trust_names,
        };
        let runner = Runner::new(settings, Run { once: self.once, dry_run: self.dry_run }, record);
        // Serf has no Raft, even if an operator gives its agents the role `consul`.
        let runner = if agent.servers.is_some() { runner.with_raft_rule() } else { runner };
        let runner = if self.trust_seeds { runner.with_trusted_seeds() } else { runner };
        let handle = runner.handle();
        if has_left && !info.gossip.rejoin_after_leave {
            handle.agent_leaves();
        }
        stop_at_signal(signals, handle.clone());
        if let Api::Serf(serf) = &agent.api {
            serf.follow(info.name.clone(), handle.clone());
        }
        let mut journal = Journal::new(store, Arc::clone(agent), self.trusts(), self.once);
        runner.run(Host::new(Arc::clone(agent), handle, check), &mut journal);
        if !self.once {
            return Ok(0);
        }
        Checker::default().check(agent, true);
        Ok(journal.code())
    }
}

fn stop_at_signal(signals: Signals, guard: Handle) {
    thread::spawn(move || {
        // An error ends the guard, too, because it could not be stopped any more.
        if let Err(error) = signals.wait(None, None) {
            print_error(&format_args!("cannot wait for signals, so the guard ends: {error}"));
        }
        guard.stop();
    });
}
