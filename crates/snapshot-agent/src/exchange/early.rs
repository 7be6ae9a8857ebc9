//! User events that an agent accepts after its start, before it has met its cluster.
//!
//! The agent does not know the clock of the cluster yet, so other agents could take these events for old ones. It
//! delivers them to its own application at once, and sends them with new Lamport times after its first exchange. By then
//! the other agent has decided which times it skips, and its clock is later than those.

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use snapshot_io::{Event as Record, LamportTime};
use tokio::sync::{Notify, watch};
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tracing::warn;

use super::early_file::{EarlyFile, Entry};
use super::window::Event;
use super::{COMPARE, MAX_QUEUED, Refusal, announce};
use crate::events;
use crate::shared::{Agent, wait};

/// Maximum number of early events. They take about 4 MiB, and half of the load that a cluster accepts.
pub(crate) const MAX: usize = 4096;
/// Maximum time that a new event waits for the first exchange. It usually comes sooner, and the event then has the same
/// Lamport time at all agents.
const PATIENCE: Duration = Duration::from_secs(3);

/// The early events of an agent.
#[derive(Debug)]
pub(super) struct Early {
    /// Its lock is held during writes, so it is taken only in `block_in_place`.
    file: Mutex<EarlyFile>,
    /// Whether new events are early ones. It changes only under the lock of `file`.
    is_searching: AtomicBool,
    /// Notified when the clock of the cluster is known.
    has_met: Notify,
    is_sent: watch::Sender<bool>,
    /// The payloads of early events that the engine sends, and will report as new.
    echoes: Mutex<HashSet<Vec<u8>>>,
    started: Instant,
}

impl Early {
    /// Starts with the events of earlier runs. An agent without peers to find begins a cluster, and so adds none.
    pub(super) fn new(file: EarlyFile, has_peers: bool) -> Self {
        Self {
            file: Mutex::new(file),
            is_searching: AtomicBool::new(has_peers),
            has_met: Notify::new(),
            is_sent: watch::Sender::new(!has_peers),
            echoes: Mutex::default(),
            started: Instant::now(),
        }
    }

    /// Reports that this agent has the clock of another one.
    pub(super) fn meet(&self) {
        self.has_met.notify_one();
    }

    /// Gives up the events, so that they do not reach a cluster that the agent joins after a leave.
    pub(super) fn discard(&self) {
        block_in_place(|| lock(&self.file).take());
    }

    /// Returns whether the application has this event already, because it was an early one.
    pub(super) fn is_echo(&self, event: &Event) -> bool {
        lock(&self.echoes).remove(&event.payload)
    }
}

/// Waits for the first exchange if it is likely to come soon.
pub(super) async fn wait_for_cluster(agent: &Agent) {
    let early = &agent.exchange.early;
    let mut is_sent = early.is_sent.subscribe();
    if *is_sent.borrow() {
        return;
    }
    if !agent.has_met_others.load(Ordering::Relaxed) {
        let _ = timeout_at(early.started + PATIENCE, is_sent.wait_for(|is_sent| *is_sent)).await;
    }
    if agent.alive().await > 1 {
        let _ = timeout(PATIENCE, is_sent.wait_for(|is_sent| *is_sent)).await;
    }
}

/// Stores and delivers a new event if the agent has not met its cluster yet. Returns whether it has done so.
pub(super) fn keep(agent: &Agent, name: &str, payload: &[u8]) -> Result<bool, Refusal> {
    let early = &agent.exchange.early;
    if !early.is_searching.load(Ordering::Relaxed) {
        return Ok(false);
    }
    block_in_place(|| {
        let mut file = lock(&early.file);
        if !early.is_searching.load(Ordering::Relaxed) {
            return Ok(false);
        }
        if file.len() >= MAX {
            return Err(Refusal::Alone);
        }
        file.push((name.to_owned(), payload.to_vec())).map_err(Refusal::Disk)?;
        let mut window = agent.exchange.window();
        events::user(agent, window.reserve(1), name, payload);
        Ok(true)
    })
}

/// Waits until the agent has met its cluster, and sends the early events.
pub(crate) async fn send(agent: Arc<Agent>) {
    let early = &agent.exchange.early;
    early.has_met.notified().await;
    if agent.exchange.open_window().is_err() {
        // The events stay in the file for the next start.
        return;
    }
    // The file goes first: an event is never sent twice.
    let events = block_in_place(|| {
        let mut file = lock(&early.file);
        early.is_searching.store(false, Ordering::Relaxed);
        file.take()
    });
    if agent.exchange.needs_engine() {
        send_by_engine(&agent, events).await;
    } else if !events.is_empty() {
        send_by_exchange(&agent, events).await;
    }
    early.is_sent.send_replace(true);
}

async fn send_by_exchange(agent: &Agent, events: Vec<Entry>) {
    let count = events.len() as u64;
    let first = agent.exchange.window().reserve(count);
    // The snapshot gets the new times first. Otherwise a restart would bring the events back as new ones.
    let last = events::record(agent, Record::User(LamportTime(first.saturating_add(count - 1))));
    // A broken disk must not keep the events from the cluster.
    let _ = wait(agent.log.written(last)).await;
    for ((name, payload), offset) in events.into_iter().zip(0..) {
        agent.exchange.window().insert(Event { time: first.saturating_add(offset), name, payload });
    }
    announce(agent).await;
}

async fn send_by_engine(agent: &Agent, events: Vec<Entry>) {
    for (name, payload) in events {
        while agent.engine.stats().await.get_event_queue() >= MAX_QUEUED {
            sleep(COMPARE).await;
        }
        lock(&agent.exchange.early.echoes).insert(payload.clone());
        if let Err(error) = agent.engine.user_event(name, payload, false).await {
            warn!(%error, "could not send an event from before the join");
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
