//! Exchanges user events with other agents.
//!
//! The engine can send user events, too, but it drops them under load and never forgets one: after a while it confuses
//! old events with new ones, and its memory and messages grow with each event. So agents keep the latest events in a
//! [`Window`] and compare it with those of others, soon after each event and from time to time. The engine sends
//! events only while a member of the cluster takes no part in this, such as an agent of an earlier version.

mod engine_clock;
mod load;
pub(crate) mod port;
pub(crate) mod window;
mod wire;

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use memberlist_core::transport::Connection;
use rand::seq::IteratorRandom;
use serf::net::stream_layer::StreamLayer;
use serf::tokio::TokioTcp;
use serf::types::MemberStatus;
use tokio::sync::mpsc::Receiver;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{Instant, interval, sleep, timeout, timeout_at};
use tracing::debug;

use self::load::Load;
use self::port::{MARK, Stream};
use self::window::{Event, Offer, Window};
use self::wire::{Batch, Hello, receive, send};
use crate::events;
use crate::shared::Agent;

/// The tag of agents that exchange events.
pub(crate) const TAG: (&str, &str) = ("events", "1");
/// Number of agents that are asked after a new event. With three, most agents have it after a few rounds.
const FAN_OUT: usize = 3;
/// Time between comparisons with one other agent, which find what was missed.
const COMPARE: Duration = Duration::from_secs(1);
/// Maximum time for an exchange.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of exchanges that an agent has started, and of those that it answers, so that agents without an answer
/// do not add up.
const MAX_RUNNING: usize = 16;
/// Maximum number of events that the engine has not sent yet. It drops events from a queue of some thousands.
const MAX_QUEUED: usize = 256;
/// Maximum time that an exchange waits until this agent has joined its cluster.
const JOIN: Duration = Duration::from_secs(1);
/// Time after the start in which new events wait for the first join. Later, an agent without peers is its own cluster.
const FIRST_JOIN: Duration = Duration::from_secs(3);
/// Maximum time to pass on the last events before a leave.
const FAREWELL: Duration = Duration::from_secs(2);

/// The events of an agent and the state of their exchange.
#[derive(Debug)]
pub(crate) struct Exchange {
    window: Mutex<Window>,
    load: Mutex<Load>,
    /// Notified when other agents may lack something.
    changed: Notify,
    /// Whether it is known which events are older than the membership of this agent.
    has_joined: watch::Sender<bool>,
    /// Whether a member takes no part, so that the engine must send events.
    needs_engine: AtomicBool,
    /// The name of the cluster.
    label: Vec<u8>,
    started: Instant,
}

/// Why an event was not sent.
#[derive(Debug)]
pub(crate) enum Refusal {
    /// Other agents could miss events if there were more of them.
    Busy,
    Engine(String),
}

impl Exchange {
    /// Creates an empty window for events after the Lamport time `seen`. An agent that has joined its cluster before
    /// gets the events of its absence.
    pub(crate) fn new(seen: u64, has_joined: bool, label: &str) -> Self {
        Self {
            window: Mutex::new(Window::new(seen)),
            load: Mutex::default(),
            changed: Notify::new(),
            has_joined: watch::Sender::new(has_joined),
            needs_engine: AtomicBool::new(false),
            label: label.as_bytes().to_vec(),
            started: Instant::now(),
        }
    }

    /// Reports the first contact with the cluster. Events before the Lamport time `skip` are not for this agent.
    pub(crate) fn join(&self, skip: Option<u64>) {
        self.has_joined.send_if_modified(|has_joined| {
            if let Some(skip) = skip.filter(|_| !*has_joined) {
                self.window().skip(skip.saturating_sub(1));
            }
            !std::mem::replace(has_joined, true)
        });
    }

    /// Waits for the first contact with the cluster, unless its nodes do not answer.
    async fn joined(&self) {
        let mut has_joined = self.has_joined.subscribe();
        if timeout(JOIN, has_joined.wait_for(|has_joined| *has_joined)).await.is_err() {
            self.join(None);
        }
    }

    fn window(&self) -> MutexGuard<'_, Window> {
        self.window.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn load(&self) -> MutexGuard<'_, Load> {
        self.load.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Sends a new event to the cluster.
pub(crate) async fn post(
    agent: &Agent,
    name: String,
    payload: Vec<u8>,
    coalesce: bool,
) -> Result<(), Refusal> {
    wait_for_first_join(agent).await;
    let stats = agent.engine.stats().await;
    if agent.exchange.load().is_full() {
        return Err(Refusal::Busy);
    }
    if agent.exchange.needs_engine.load(Ordering::Relaxed) {
        if stats.get_event_queue() >= MAX_QUEUED {
            return Err(Refusal::Busy);
        }
        let sent = agent.engine.user_event(name, payload, coalesce).await;
        return sent.map_err(|error| Refusal::Engine(error.to_string()));
    }
    {
        let mut window = agent.exchange.window();
        window.witness(stats.get_event_time());
        let time = window.span().clock;
        offer(agent, &mut window, &Event { time, name, payload });
    }
    announce(agent).await;
    Ok(())
}

/// Waits until a new agent has the clock of its cluster. The join discards all events with an earlier time.
async fn wait_for_first_join(agent: &Agent) {
    let mut has_joined = agent.exchange.has_joined.subscribe();
    let deadline = agent.exchange.started + FIRST_JOIN;
    let is_late =
        timeout_at(deadline, has_joined.wait_for(|has_joined| *has_joined)).await.is_err();
    if is_late && agent.alive().await > 1 {
        agent.exchange.joined().await;
    }
}

/// Takes events from other agents. Those that are new are recorded and delivered.
pub(crate) async fn take(agent: &Agent, events: &[Event]) {
    let has_news = {
        let mut window = agent.exchange.window();
        events.iter().filter(|event| offer(agent, &mut window, event)).count() > 0
    };
    if has_news {
        announce(agent).await;
    }
}

/// Returns whether the event is new.
fn offer(agent: &Agent, window: &mut Window, event: &Event) -> bool {
    match window.insert(event.clone()) {
        Offer::New => {
            agent.exchange.load().add();
            events::user(agent, event.time, &event.name, &event.payload);
            true
        }
        Offer::Old => {
            agent.repeated.fetch_add(1, Ordering::Relaxed);
            false
        }
        Offer::Known => false,
    }
}

/// Lets the other agents know of new events or a later clock.
async fn announce(agent: &Agent) {
    agent.exchange.changed.notify_one();
    let clock = agent.exchange.window().span().clock;
    engine_clock::advance(&agent.engine, clock).await;
}

async fn witness(agent: &Agent, clock: u64) {
    let is_later = agent.exchange.window().witness(clock);
    if is_later {
        announce(agent).await;
    }
}

/// Finds out whether all members exchange events, and compares events with them soon. Called when members change.
pub(crate) async fn check_members(agent: &Agent) {
    let members = agent.engine.members().await;
    let needs_engine = members.iter().any(|member| {
        *member.status() == MemberStatus::Alive && member.tags().get(TAG.0).is_none()
    });
    agent.exchange.needs_engine.store(needs_engine, Ordering::Relaxed);
    agent.exchange.changed.notify_one();
}

/// Compares events with other agents as long as this one runs. `pause` is the time between two rounds.
pub(crate) async fn run(agent: Arc<Agent>, pause: Duration) {
    let mut ticks = interval(COMPARE);
    let slots = Arc::new(Semaphore::new(MAX_RUNNING));
    loop {
        let count = tokio::select! {
            () = agent.exchange.changed.notified() => FAN_OUT,
            _ = ticks.tick() => 1,
        };
        for peer in peers(&agent, count).await {
            let Ok(slot) = Arc::clone(&slots).try_acquire_owned() else {
                agent.exchange.changed.notify_one();
                break;
            };
            let agent = Arc::clone(&agent);
            tokio::spawn(async move {
                if let Err(error) = limited(ask(&agent, peer)).await {
                    debug!(%peer, %error, "could not compare user events");
                }
                drop(slot);
            });
        }
        sleep(pause).await;
    }
}

/// Answers other agents as long as this one runs.
pub(crate) async fn serve(agent: Arc<Agent>, mut incoming: Receiver<Stream>) {
    let slots = Arc::new(Semaphore::new(MAX_RUNNING));
    while let Some(peer) = incoming.recv().await
        && let Ok(slot) = Arc::clone(&slots).acquire_owned().await
    {
        let agent = Arc::clone(&agent);
        tokio::spawn(async move {
            if let Err(error) = limited(answer(&agent, peer)).await {
                debug!(%error, "could not answer a comparison of user events");
            }
            drop(slot);
        });
    }
}

/// Passes on the last events before this agent leaves.
pub(crate) async fn say_farewell(agent: &Agent) {
    let exchanges = async {
        for peer in peers(agent, FAN_OUT).await {
            if let Err(error) = ask(agent, peer).await {
                debug!(%peer, %error, "could not pass on the last user events");
            }
        }
    };
    let _ = timeout(FAREWELL, exchanges).await;
}

/// Returns random other agents that exchange events.
async fn peers(agent: &Agent, count: usize) -> Vec<SocketAddr> {
    let members = agent.engine.members().await;
    let others = members.iter().filter(|member| {
        *member.status() == MemberStatus::Alive
            && **member.node().id() != *agent.name
            && member.tags().get(TAG.0).is_some()
    });
    others.map(|member| *member.node().address()).sample(&mut rand::rng(), count)
}

async fn limited(exchange: impl Future<Output = io::Result<()>>) -> io::Result<()> {
    timeout(TIMEOUT, exchange).await?
}

/// Compares the events of this agent with those of another one, and sends and receives what is missing.
async fn ask(agent: &Agent, addr: SocketAddr) -> io::Result<()> {
    let exchange = &agent.exchange;
    exchange.joined().await;
    let mut peer = TokioTcp::new().connect(addr).await?;
    let own = exchange.window().span();
    peer.write_all(&[MARK]).await?;
    let hello = Hello { span: own, label: exchange.label.clone(), digest: Vec::new() };
    send(&mut peer, &hello.encode()).await?;
    let theirs = receive(&mut peer, Hello::decode).await?;
    let span = own.common(theirs.span);
    let (batch, is_equal) = {
        let window = exchange.window();
        let digest = window.digest(span);
        let events = window.differing(span, &digest, &theirs.digest);
        (Batch::encode(&digest, events), digest == theirs.digest)
    };
    send(&mut peer, &batch).await?;
    witness(agent, theirs.span.clock).await;
    if !is_equal {
        take(agent, &receive(&mut peer, Batch::decode).await?.events).await;
    }
    Ok(())
}

/// Does the part of the other agent in [`ask`].
async fn answer(agent: &Agent, mut peer: Stream) -> io::Result<()> {
    let exchange = &agent.exchange;
    peer.read_exact(&mut [0]).await?;
    let theirs = receive(&mut peer, Hello::decode).await?;
    if theirs.label != exchange.label {
        return Err(io::Error::other("the agent is in another cluster"));
    }
    exchange.joined().await;
    let (own, digest) = {
        let window = exchange.window();
        (window.span(), window.digest(window.span().common(theirs.span)))
    };
    let hello = Hello { span: own, label: theirs.label, digest: digest.clone() };
    send(&mut peer, &hello.encode()).await?;
    let batch = receive(&mut peer, Batch::decode).await?;
    witness(agent, theirs.span.clock).await;
    if batch.digest != digest {
        let missing = {
            let known: BTreeSet<&Event> = batch.events.iter().collect();
            let window = exchange.window();
            let events = window.differing(own.common(theirs.span), &digest, &batch.digest);
            Batch::encode(&[], events.into_iter().filter(|event| !known.contains(event)))
        };
        send(&mut peer, &missing).await?;
        take(agent, &batch.events).await;
    }
    Ok(())
}
