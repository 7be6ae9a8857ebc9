//! A snapshot for an engine that publishes sets of live nodes. Only [`run`] concerns the snapshot.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Result;
use chitchat::transport::Transport;
use chitchat::{
    ChitchatConfig, ChitchatHandle, ChitchatId, FailureDetectorConfig, ProtocolVersion,
};
use snapshot_io::{Identity, Options};
use tokio::net::lookup_host;
use tokio::time::timeout;

/// The settings of an agent.
pub struct Config {
    /// It is in each greeting, and chitchat refuses other names. That is no encryption and no authentication.
    pub cluster: String,
    pub name: String,
    pub addr: SocketAddr,
    pub snapshot: PathBuf,
    pub seeds: Vec<String>,
    /// For how long chitchat itself remembers a dead node.
    pub grace: Duration,
}

/// How an agent ends.
#[derive(PartialEq, Eq)]
pub enum End {
    Stop,
    Leave,
}

/// Runs an agent until `end`. `start` starts chitchat with a generation.
pub async fn run(
    config: &Config,
    start: impl AsyncFnOnce(u64) -> Result<ChitchatHandle>,
    end: impl Future<Output = End>,
) -> Result<()> {
    let identity = Identity::of_node(&config.name)?.in_cluster(&config.cluster)?;
    let (log, _) = Options::new().identity(identity).open(&config.snapshot)?;
    // If the disk is full or hangs, the Unix time takes the place of a stored number.
    let generation = match timeout(Duration::from_secs(5), log.next_incarnation()).await {
        Ok(Ok(stored)) => stored,
        _ => UNIX_EPOCH.elapsed()?.as_secs(),
    };
    let chat = start(generation).await?;
    let rejoiner = log.rejoin().with_seeds(&config.seeds);
    let mut live = chat.chitchat().lock().await.live_nodes_watcher();
    let record = async {
        while live.changed().await.is_ok() {
            // The set is sorted, so the newest generation of a name is last.
            _ = log.record_members(live.borrow().keys().map(name_and_addr));
        }
    };
    tokio::select! {
        () = record => {}
        () = rejoiner.run_async(|_name, addr| greet(&chat, addr), tokio::time::sleep) => {}
        end = end => if end == End::Leave { log.leave().await? },
    }
    Ok(log.close().await?)
}

fn name_and_addr(id: &ChitchatId) -> (&str, SocketAddr) {
    (&id.node_id, id.gossip_advertise_addr)
}

/// Sends a greeting. It returns `false`, because only the next set shows whether a node has answered.
async fn greet(chat: &ChitchatHandle, addr: String) -> bool {
    for addr in lookup_host(addr).await.into_iter().flatten() {
        _ = chat.gossip(addr);
    }
    false
}

/// Starts chitchat without seeds, which the rejoiner has instead. The agent publishes its process id.
pub async fn start(
    config: &Config,
    generation: u64,
    transport: &dyn Transport,
) -> Result<ChitchatHandle> {
    let settings = ChitchatConfig {
        chitchat_id: ChitchatId::new(config.name.as_str(), generation, config.addr),
        cluster_id: config.cluster.clone(),
        listen_addr: config.addr,
        seed_nodes: Vec::new(),
        gossip_interval: Duration::from_millis(250),
        failure_detector_config: FailureDetectorConfig {
            initial_interval: Duration::from_millis(500),
            dead_node_grace_period: config.grace,
            ..FailureDetectorConfig::default()
        },
        marked_for_deletion_grace_period: Duration::from_secs(3600),
        protocol_version: ProtocolVersion::V0,
        catchup_callback: None,
        extra_liveness_predicate: None,
    };
    let values = vec![("process".to_owned(), std::process::id().to_string())];
    chitchat::spawn_chitchat(settings, values, transport).await
}
