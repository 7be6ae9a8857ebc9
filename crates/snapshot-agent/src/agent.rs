//! Runs an agent: it opens its snapshot, rejoins the cluster, and stops at a signal or leaves on request.

use std::net::SocketAddr;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use snapshot_io::{Identity, KeptFor, Member, Recovery};
use tokio::net::TcpListener;
use tokio::sync::{Notify, OnceCell};
use tokio::task::JoinHandle;
use tracing::{error, info, warn};

use crate::config::Config;
use crate::credentials::Credentials;
use crate::delivery::Delivery;
use crate::engine::{self, Started};
use crate::events::{self, Line};
use crate::exchange::early_file::EarlyFile;
use crate::exchange::{self, Exchange};
use crate::metrics::Timer;
use crate::search::{self, Search};
use crate::shared::{Agent, wait};
use crate::system::process::{self, Signals};
use crate::{clock_announcer, http, log, snapshot};

/// Maximum time to announce the leave to the cluster.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(15);
/// Maximum time to stop the engine and record its last events. A service manager may wait only ten seconds in all.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

type Outcome<T = ()> = Result<T, String>;

/// Runs an agent until it is stopped or has left. The exit code reports whether everything succeeded.
pub(crate) fn run(config: Config) -> ExitCode {
    if config.die_with_parent {
        process::die_with_parent();
    }
    log::start(&config);
    let runtime = tokio::runtime::Runtime::new().map_err(|error| error.to_string());
    let outcome = runtime.and_then(|runtime| {
        let outcome = runtime.block_on(live(config));
        // Does not wait for threads that are blocked by a broken disk or a full pipe.
        runtime.shutdown_timeout(Duration::from_secs(1));
        outcome
    });
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            error!(target: log::FATAL, "{message}");
            ExitCode::FAILURE
        }
    }
}

async fn live(config: Config) -> Outcome {
    let signals = Signals::new().map_err(|error| format!("cannot wait for signals: {error}"))?;
    let identity = identity(&config)?;
    let seeds = seeds(&config)?;
    let credentials = Credentials::new(&config)?;
    let access = http::Access::new(&config)?;
    let listener = listen(config.http.0).await?;
    let http = listener.as_ref().and_then(|http| http.local_addr().ok());

    let (log, recovery) = {
        let (config, identity) = (config.clone(), identity.clone());
        // This reads the file and waits for the disk.
        tokio::task::spawn_blocking(move || snapshot::open(&config, &identity))
            .await
            .map_err(|error| error.to_string())??
    };
    let unsent = unsent_events(&config, &recovery)?;
    let search = Search::new(log.rejoin().with_seeds(&config.join));
    let Started { engine, events, exchanges } =
        engine::start(&config, &credentials, recovery.clocks).await?;
    let pause = engine::gossip_interval(&config);

    let delivery = Delivery::start(log.clone(), config.durability(), tokio::io::stdout());
    let addr = engine.advertise_node().address().to_string();
    info!(name = config.name, addr, http = ?http, "ready");
    let has_seeds = seeds.iter().any(|seed| *seed != addr);
    let http = http.map(|http| http.to_string());
    delivery.send(&Line::Ready { name: &config.name, addr, http }, None);
    let seen = recovery.clocks.event_clock;
    let has_met_others = search.rejoiner.wanted() > 0;
    let exchange = Exchange::new(seen.0, has_met_others, has_seeds, unsent, &credentials);
    let agent = Arc::new(Agent {
        name: config.name,
        engine,
        log,
        has_snapshot: config.snapshot.is_some(),
        delivery,
        search,
        exchange,
        has_met_others: AtomicBool::new(has_met_others),
        posted: Mutex::default(),
        recording: Timer::default(),
        repeated: AtomicU64::new(0),
        is_leaving: AtomicBool::new(false),
        left: OnceCell::new(),
        leaving: Notify::new(),
    });
    let follower =
        tokio::spawn(events::follow(Arc::clone(&agent), events, recovery.clocks.query_clock));
    tokio::spawn(exchange::early::send(Arc::clone(&agent)));
    tokio::spawn(exchange::serve(Arc::clone(&agent), exchanges));
    tokio::spawn(exchange::run(Arc::clone(&agent), pause));
    tokio::spawn(read_clock(Arc::clone(&agent)));
    tokio::spawn(clock_announcer::run(Arc::clone(&agent), seen));
    tokio::spawn(search::run(Arc::clone(&agent)));
    if let Some(listener) = listener {
        tokio::spawn(http::serve(listener, http::routes(Arc::clone(&agent), access)));
    }
    let ended = wait_for_end(signals, &agent).await;
    exchange::close(&agent).await;
    let outcome =
        if agent.is_leaving() { leave(&agent).await } else { stop(&agent, follower).await };
    // Delivers the last events, too.
    agent.delivery.drain().await;
    ended.and(outcome)
}

/// Returns the user events that earlier runs could not send, unless they were meant for another cluster.
fn unsent_events(config: &Config, recovery: &Recovery) -> Outcome<EarlyFile> {
    let date = SystemTime::now();
    let Some(given) = &config.snapshot else { return Ok(EarlyFile::in_memory(date)) };
    let mut file = EarlyFile::open(given, &recovery.path, date)?;
    if recovery.kept_for == Some(KeptFor::ForeignCluster) {
        file.discard("the snapshot belonged to another cluster");
    }
    Ok(file)
}

/// Opens the port for HTTP, if there is one.
async fn listen(addr: Option<SocketAddr>) -> Outcome<Option<TcpListener>> {
    let Some(addr) = addr else { return Ok(None) };
    let bound = TcpListener::bind(addr).await;
    bound.map(Some).map_err(|error| format!("cannot listen on {addr}, see --http: {error}"))
}

/// Follows the engine's member clock, which also advances without an event.
async fn read_clock(agent: Arc<Agent>) {
    let mut ticks = tokio::time::interval(Duration::from_millis(250));
    loop {
        ticks.tick().await;
        agent.read_clock().await;
    }
}

/// Stores the last events without a leave. The cluster takes this node for failed, and its next start rejoins.
async fn stop(agent: &Agent, follower: JoinHandle<()>) -> Outcome {
    agent.search.rejoiner.cancel();
    let last_events = async { agent.engine.shutdown().await.is_ok() && follower.await.is_ok() };
    if tokio::time::timeout(STOP_TIMEOUT, last_events).await != Ok(true) {
        warn!("the gossip engine has not stopped in time");
    }
    close(agent).await?;
    info!("stopped; the next start rejoins the cluster");
    Ok(())
}

/// Records the leave before announcing it: once other nodes know of it, this one must not rejoin by accident.
async fn leave(agent: &Agent) -> Outcome {
    let kept = agent.note_leave().await;
    let farewell = async {
        let left = agent.engine.leave().await;
        left.and(agent.engine.shutdown().await)
    };
    match tokio::time::timeout(LEAVE_TIMEOUT, farewell).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => warn!(%error, "the leave was not announced to the cluster"),
        Err(_) => warn!("the leave was not announced to the cluster in time"),
    }
    kept.map_err(|error| {
        format!(
            "the leave is missing from the snapshot: {error}; remove the file before the next start"
        )
    })?;
    close(agent).await?;
    info!("left the cluster");
    Ok(())
}

async fn close(agent: &Agent) -> Outcome {
    agent.read_clock().await;
    let closed = wait(agent.log.clone().close()).await;
    closed.map_err(|error| format!("the latest events may be missing from the snapshot: {error}"))
}

fn identity(config: &Config) -> Outcome<Identity> {
    // A name that cannot be recorded would make a member that is lost after a restart.
    Member::new(config.name.as_bytes(), b"127.0.0.1:1")
        .map_err(|error| format!("--name {:?}: {error}", config.name))?;
    let cluster = config.cluster.as_deref().map(str::as_bytes);
    Identity::new(cluster, Some(config.name.as_bytes()))
        .map_err(|error| format!("--cluster {:?}: {error}", config.cluster))
}

/// Returns the seeds as the rejoiner reads them: without the white space around them, and without empty ones.
fn seeds(config: &Config) -> Outcome<Vec<String>> {
    let seeds = config.join.iter().map(|seed| seed.trim_ascii()).filter(|seed| !seed.is_empty());
    let checked = |seed: &str| match Member::of(seed, seed) {
        Ok(_) => Ok(seed.to_owned()),
        Err(error) => Err(format!("--join {seed:?}: {error}")),
    };
    seeds.map(checked).collect()
}

/// Waits for a signal or a request to leave. A further signal ends the process immediately.
async fn wait_for_end(mut signals: Signals, agent: &Agent) -> Outcome {
    let engine_ended = agent.engine.shutdown_rx();
    tokio::select! {
        () = signals.next() => {}
        () = agent.leaving.notified() => {}
        _ = engine_ended.recv() => return Err("the gossip engine has stopped unexpectedly".to_owned()),
    }
    tokio::spawn(async move {
        signals.next().await;
        warn!("ended by a second signal: the snapshot and the cluster may lack the latest events");
        std::process::exit(1);
    });
    Ok(())
}
