//! The options of a guard, and the start of the service.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{self, Sender};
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
use crate::sync::start_thread;
use crate::{check, first_record, forget};

/// What a guard is told to do. `serfsnap help guard` describes the flag of each field.
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct Options {
    pub connection: Connection,
    pub state: PathBuf,
    pub seed_from: Option<PathBuf>,
    pub keyring: Option<PathBuf>,
    pub label: String,
    pub seed: Vec<String>,
    pub trust_seeds: bool,
    pub trust_names: bool,
    pub once: bool,
    pub dry_run: bool,
    pub check: bool,
    pub metrics: Option<PathBuf>,
    pub forget: Vec<String>,
}

/// With `--once`, how long the agent may take to start.
const PATIENCE: Duration = Duration::from_secs(60);
/// How often an agent that does not answer yet is asked again.
const RETRY: Duration = Duration::from_secs(1);

pub fn run(options: &Options) -> Outcome {
    let no_signals = |error: io::Error| Failure::new(error).context("signals");
    if !options.forget.is_empty() {
        return forget::run(
            &options.state,
            &options.forget,
            &Signals::receive().map_err(no_signals)?,
        );
    }
    let clients = options.connection.clients()?;
    let pool = clients.api.pool();
    if options.check {
        let stored = Store::check(&options.state, pool);
        let agent = options.agent(clients, None, stored.as_ref().ok())?;
        return check::run(&agent, stored, options.trusts());
    }
    let (check, requests) = mpsc::channel();
    let at_hangup = check.clone();
    let signals =
        Signals::receive_as_service(move || _ = at_hangup.send(())).map_err(no_signals)?;
    let mut store = Store::open(&options.state, options.dry_run)?;
    let metrics = Metrics::new(options.metrics.as_deref(), pool)?;
    let agent = Arc::new(options.agent(clients, Some(metrics), Some(store.record()))?);
    // A boot must not wait until the agent answers.
    if let Err(error) = announce_start() {
        print_error(&format_args!("cannot report the start to systemd at NOTIFY_SOCKET: {error}"));
    }
    let Some(info) = options.wait_for(&agent, &mut store, &signals)? else {
        // The reason has been printed.
        let is_stopped = signals.wait(None, Some(Duration::ZERO)).is_ok_and(|ready| ready.signal);
        return Ok(if is_stopped { 0 } else { failure::CODE });
    };
    store.claim(pool, &info)?;
    if !options.once {
        let agent = Arc::clone(&agent);
        start_thread(move || check::repeat(&agent, &requests))?;
    }
    options.guard(&agent, &info, store, signals, check)
}

impl Options {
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
    ) -> Result<Option<Arc<AgentInfo>>, Failure> {
        let start = Instant::now();
        loop {
            if let Some(info) = agent.info() {
                return Ok(Some(info));
            }
            agent.network.require_shared()?;
            store.forget_requested();
            let has_waited_enough = self.once && start.elapsed() > PATIENCE;
            if has_waited_enough || signals.wait(None, Some(RETRY)).is_ok_and(|ready| ready.signal)
            {
                return Ok(None);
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
        let runner = if self.trust_seeds { runner.with_trusted_seeds() } else { runner };
        let handle = runner.handle();
        if has_left && !info.gossip.rejoin_after_leave {
            handle.agent_leaves();
        }
        stop_at_signal(signals, handle.clone())?;
        if let Api::Serf(serf) = &agent.api {
            serf.follow(info.name.clone(), handle.clone())?;
        }
        let mut journal = Journal::new(store, Arc::clone(agent), self.trusts(), self.once);
        runner.run(Host::new(Arc::clone(agent), handle, check), &mut journal);
        agent.network.require_shared()?;
        if !self.once {
            return Ok(0);
        }
        Checker::default().check(agent, true);
        Ok(journal.code())
    }
}

fn stop_at_signal(signals: Signals, guard: Handle) -> Result<(), Failure> {
    start_thread(move || {
        // An error ends the guard, too, because it could not be stopped any more.
        if let Err(error) = signals.wait(None, None) {
            print_error(&format_args!("cannot wait for signals, so the guard ends: {error}"));
        }
        guard.stop();
    })
}
