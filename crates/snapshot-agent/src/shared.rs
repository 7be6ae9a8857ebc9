//! The state that the tasks of an agent share.

use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use snapshot_io::{Durable, NotDurable, Snapshotter};
use tokio::sync::{Notify, OnceCell, oneshot};
use tracing::{error, info};

use crate::delivery::Delivery;
use crate::engine::Engine;
use crate::exchange::Exchange;
use crate::metrics::Timer;
use crate::search::Search;

/// Maximum time that a leave or a sync waits for the disk: far more than it needs, but less than a service manager
/// waits.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

/// A running agent.
pub(crate) struct Agent {
    pub(crate) name: String,
    pub(crate) engine: Engine,
    pub(crate) log: Snapshotter,
    /// Whether a snapshot is configured. If not, its absence is not a problem.
    pub(crate) has_snapshot: bool,
    pub(crate) delivery: Delivery,
    /// The latest user events.
    pub(crate) exchange: Exchange,
    /// The search for the nodes of the snapshot and of the configuration.
    pub(crate) search: Search,
    /// Whether this node was in a cluster with others and has not left it.
    pub(crate) has_met_others: AtomicBool,
    /// Requests that wait for the Lamport time of their event, by its ID.
    pub(crate) posted: Mutex<HashMap<u64, oneshot::Sender<u64>>>,
    /// The time for recording events.
    pub(crate) recording: Timer,
    /// Number of old events that the engine did not drop.
    pub(crate) repeated: AtomicU64,
    /// Whether the leave has begun.
    pub(crate) is_leaving: AtomicBool,
    /// The result of recording the leave.
    pub(crate) left: OnceCell<Result<(), NotDurable>>,
    /// Notified when a leave is requested.
    pub(crate) leaving: Notify,
}

impl Agent {
    /// Sets the member clock of the snapshot to that of the engine, which cannot share it.
    pub(crate) async fn read_clock(&self) {
        let time = self.engine.stats().await.get_member_time();
        self.log.member_clock().witness(time.saturating_sub(1).into());
    }

    /// Records in the snapshot that this node leaves on purpose, and waits until that is durable. Later calls return
    /// the same result.
    pub(crate) async fn note_leave(&self) -> Result<(), NotDurable> {
        let note = async {
            self.is_leaving.store(true, Ordering::Relaxed);
            self.search.rejoiner.cancel();
            info!("leaving the cluster");
            self.read_clock().await;
            let left = wait(self.log.leave()).await;
            if let Err(error) = &left {
                error!(%error, "the leave is missing from the snapshot");
            }
            left
        };
        self.left.get_or_init(|| note).await.clone()
    }

    /// Returns the number of alive members, including this node.
    pub(crate) async fn alive(&self) -> usize {
        let stats = self.engine.stats().await;
        stats.get_members() - stats.get_failed() - stats.get_left()
    }

    pub(crate) fn is_leaving(&self) -> bool {
        self.is_leaving.load(Ordering::Relaxed)
    }

    /// Returns the request that has sent the event with this ID, if it still waits.
    pub(crate) fn take_request(&self, id: u64) -> Option<oneshot::Sender<u64>> {
        self.posted.lock().unwrap_or_else(PoisonError::into_inner).remove(&id)
    }
}

/// Waits for the disk, at most for [`TIMEOUT`].
pub(crate) async fn wait(durable: Durable) -> Result<(), NotDurable> {
    let late = || NotDurable { source: Arc::new(io::ErrorKind::TimedOut.into()) };
    tokio::time::timeout(TIMEOUT, durable).await.unwrap_or_else(|_| Err(late()))
}
