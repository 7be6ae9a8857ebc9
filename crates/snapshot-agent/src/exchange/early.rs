//! User events that an agent accepts after its start, before it has met its cluster.
//!
//! The agent does not know the clock of the cluster yet, so other agents could take these events for old ones. It
//! stores them, and delivers them to its own application at once. They advance none of its clocks, or it would take the
//! events of the cluster for old ones.
//!
//! After its first exchange, the agent hands them over to a peer, which passes them on like any others:
//!
//! 1. It gives them Lamport times after the peer's clock, and stores these times.
//! 2. It sends the events, and the peer confirms them.
//! 3. It records the times in its snapshot, and removes the events from the file.
//!
//! After a failure or a crash, it repeats these steps with the stored times, so a peer that has an event recognises it.

use std::collections::HashSet;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use tokio::sync::{Notify, watch};
use tokio::task::block_in_place;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tracing::{debug, info, warn};

use super::early_file::{EarlyFile, Entry, Unsent};
use super::window::{Event, Span};
use super::wire::{self, Batch};
use super::{COMPARE, MAX_QUEUED, Refusal, TIMEOUT, greet, limited, peers, take};
use crate::shared::{Agent, wait};
use crate::{clock_announcer, events};

/// Maximum time that a new event waits for the first exchange. It usually comes sooner, and the event then has the same
/// Lamport time at all agents.
const PATIENCE: Duration = Duration::from_secs(3);
/// Maximum number of events that a peer gets at once. They fit into one message, even if each has the maximum length.
const MAX_BATCH: usize = 2048;
/// Time between checks of the engine's queue, which sends no notification.
const QUEUE_INTERVAL: Duration = Duration::from_millis(100);

/// The early events of an agent.
#[derive(Debug)]
pub(super) struct Early {
    /// Its lock is held during writes, so it is taken only in `block_in_place`.
    file: Mutex<EarlyFile>,
    /// Whether new events are early ones. It changes only under the lock of `file`.
    is_searching: AtomicBool,
    /// Number of events that were in the file or were added to it. It keeps their provisional Lamport times apart.
    count: AtomicU64,
    /// Notified when the clock of the cluster is known.
    has_met: Notify,
    is_sent: watch::Sender<bool>,
    /// The payloads of early events that the cluster may have, and would report as new.
    echoes: Mutex<HashSet<Vec<u8>>>,
    started: Instant,
}

impl Early {
    /// Starts with the events of earlier runs. An agent without peers to find begins a cluster, and so adds none.
    pub(super) fn new(file: EarlyFile, has_peers: bool) -> Self {
        Self {
            count: AtomicU64::new(file.unsent().waiting as u64),
            echoes: Mutex::new(file.entries().map(|entry| entry.payload.clone()).collect()),
            file: Mutex::new(file),
            is_searching: AtomicBool::new(has_peers),
            has_met: Notify::new(),
            is_sent: watch::Sender::new(!has_peers),
            started: Instant::now(),
        }
    }

    /// Reports that this agent has the clock of another one.
    pub(super) fn meet(&self) {
        self.has_met.notify_one();
    }

    /// Gives up the events, so that they do not reach a cluster that the agent joins after a leave.
    pub(super) fn discard(&self) {
        self.with_file(|file| {
            self.is_searching.store(false, Ordering::Relaxed);
            file.discard("the agent leaves");
        });
    }

    /// Drops the events that have waited for too long, and stores the others by the present date.
    pub(super) fn expire(&self) {
        self.with_file(EarlyFile::expire);
    }

    /// Returns whether the application has this event already, because it was an early one.
    pub(super) fn is_echo(&self, event: &Event) -> bool {
        lock(&self.echoes).remove(&event.payload)
    }

    fn with_file<T>(&self, work: impl FnOnce(&mut EarlyFile) -> T) -> T {
        block_in_place(|| {
            let mut file = lock(&self.file);
            file.follow_date(SystemTime::now());
            work(&mut file)
        })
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

/// Stores and delivers a new event if the agent has not met its cluster yet. Returns `None` if it has.
pub(super) fn keep(agent: &Agent, name: &str, payload: &[u8]) -> Result<Option<Unsent>, Refusal> {
    let early = &agent.exchange.early;
    if !early.is_searching.load(Ordering::Relaxed) {
        return Ok(None);
    }
    early.with_file(|file| {
        if !early.is_searching.load(Ordering::Relaxed) {
            return Ok(None);
        }
        // The announcer repeats its event as long as that is needed.
        if name != clock_announcer::NAME {
            file.push(name, payload).map_err(Refusal::Disk)?;
            let ahead = early.count.fetch_add(1, Ordering::Relaxed);
            let time = agent.exchange.window().span().clock.saturating_add(ahead);
            events::deliver(agent, time, name, payload, None);
        }
        Ok(Some(file.unsent()))
    })
}

/// Waits until the agent has met its cluster, and sends the early events until none is left.
pub(crate) async fn send(agent: Arc<Agent>) {
    let early = &agent.exchange.early;
    // The date may be corrected meanwhile, and the agent may be killed at any time.
    while timeout(COMPARE, early.has_met.notified()).await.is_err() {
        early.expire();
    }
    // If the agent ends, the events stay in the file for the next start.
    while agent.exchange.open_window().is_ok() {
        let (unsent, has_untimed) = early.with_file(|file| {
            file.expire();
            // An event with a time may wait long for a peer that can take it, so it does not delay new events.
            let has_untimed = file.entries().any(|entry| entry.ltime.is_none());
            if !has_untimed {
                early.is_searching.store(false, Ordering::Relaxed);
                early.is_sent.send_replace(true);
            }
            (file.unsent(), has_untimed)
        });
        if unsent.waiting == 0 {
            return;
        }
        let sent = if has_untimed && agent.exchange.needs_engine() {
            send_by_engine(&agent).await
        } else if let Some(&peer) = peers(&agent, 1).await.first() {
            limited(hand_over(&agent, peer)).await.unwrap_or_else(|error| {
                debug!(%peer, %error, "could not hand over the events that wait for the cluster");
                Vec::new()
            })
        } else {
            Vec::new()
        };
        if sent.is_empty() {
            sleep(COMPARE).await;
        } else {
            finish(&agent, &sent).await;
        }
    }
}

/// Sends some early events to a peer, and returns the payloads of those that it has confirmed.
async fn hand_over(agent: &Agent, addr: SocketAddr) -> io::Result<Vec<Vec<u8>>> {
    let (early, cipher) = (&agent.exchange.early, &agent.exchange.cipher);
    let (mut peer, own, theirs) = greet(agent, addr).await?;
    let wanted = Span { clock: own.clock.max(theirs.span.clock), ..theirs.span };
    let events: Vec<Event> = early.with_file(|file| {
        file.set_times(wanted.clock, MAX_BATCH);
        // The peer cannot tell whether it has had an event with an older time, and a new time could repeat the event.
        let event = |entry: &Entry| {
            let time = entry.ltime.filter(|time| !wanted.is_old(*time))?;
            Some(Event { time, name: entry.name.clone(), payload: entry.payload.clone() })
        };
        file.entries().filter_map(event).take(MAX_BATCH).collect()
    });
    lock(&early.echoes).extend(events.iter().map(|event| event.payload.clone()));
    wire::send::<Batch>(&mut peer, cipher, Batch::encode(&[], &events)).await?;
    wire::receive::<Batch>(&mut peer, cipher).await?;
    take(agent, &events).await?;
    Ok(events.into_iter().map(|event| event.payload).collect())
}

/// Lets the engine send some early events, and returns their payloads. Its gossip is never confirmed, so this only
/// waits until its queue is empty.
async fn send_by_engine(agent: &Agent) -> Vec<Vec<u8>> {
    let early = &agent.exchange.early;
    let queued = async || agent.engine.stats().await.get_event_queue();
    let room = MAX_QUEUED.saturating_sub(queued().await);
    let entries: Vec<Entry> = early.with_file(|file| {
        file.entries().filter(|entry| entry.ltime.is_none()).take(room).cloned().collect()
    });
    let mut sent = Vec::new();
    for Entry { name, payload, .. } in entries {
        lock(&early.echoes).insert(payload.clone());
        if let Err(error) = agent.engine.user_event(name, payload.clone(), false).await {
            warn!(%error, "an event that waited for the cluster is never sent");
        }
        sent.push(payload);
    }
    // The events of other members may keep the queue from becoming empty.
    let end = Instant::now() + TIMEOUT;
    while queued().await > 0 && Instant::now() < end {
        sleep(QUEUE_INTERVAL).await;
    }
    sent
}

/// Removes the events with these payloads from the file.
async fn finish(agent: &Agent, sent: &[Vec<u8>]) {
    // The snapshot gets their times first. Otherwise a restart would bring the events back as new ones. The delivery
    // reports a broken disk.
    let _ = wait(agent.log.sync()).await;
    let unsent = agent.exchange.early.with_file(|file| {
        file.remove_sent(&sent.iter().map(Vec::as_slice).collect());
        file.unsent()
    });
    let Unsent { waiting, dropped } = unsent;
    info!(sent = sent.len(), waiting, dropped, "sent events that waited for the cluster");
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
