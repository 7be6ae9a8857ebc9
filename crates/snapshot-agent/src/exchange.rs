//! Exchanges user events with other agents.
//!
//! The engine can send user events, too, but it drops them under load and never forgets one: after a while it confuses
//! old events with new ones, and its memory and messages grow with each event. So agents keep the latest events in a
//! [`Window`] and compare it with those of others, soon after each event and from time to time. The engine sends
//! events only while a member of the cluster takes no part in this, such as an agent of an earlier version.

mod cipher;
pub(crate) mod early;
pub(crate) mod early_file;
mod load;
pub(crate) mod port;
pub(crate) mod window;
mod wire;

use std::collections::{BTreeSet, HashSet};
use std::io;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use memberlist_core::transport::Connection;
use rand::seq::IteratorRandom;
use serf::types::{Member, MemberStatus, SmolStr};
use snapshot_io::{Event as Record, LamportTime};
use tokio::sync::mpsc::Receiver;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{interval, sleep, timeout};
use tracing::{debug, info};

use self::cipher::Cipher;
use self::early::Early;
use self::early_file::{EarlyFile, Unsent};
use self::load::Load;
use self::port::{MARK, Stream};
use self::window::{Event, Offer, Span, Window};
use self::wire::{Batch, Hello, receive, send};
use crate::clock_announcer::Announcements;
use crate::credentials::Credentials;
use crate::shared::Agent;
use crate::{engine_clocks, events};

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
/// Maximum time to pass on the last events before the agent ends.
const FAREWELL: Duration = Duration::from_secs(2);

/// The events of an agent and the state of their exchange.
#[derive(Debug)]
pub(crate) struct Exchange {
    window: Mutex<Window>,
    load: Mutex<Load>,
    /// Notified when other agents may lack something.
    changed: Notify,
    /// The Lamport time up to which events are older than the membership of this agent, once that is known. The agent passes
    /// them on, but its application does not get them.
    joined_after: watch::Sender<Option<u64>>,
    has_seeds: bool,
    early: Early,
    pub(crate) announcements: Announcements,
    /// The alive members that take no part, so that the engine must send events.
    outsiders: Mutex<HashSet<SmolStr>>,
    /// Whether the agent is ending. It changes only under the lock of the window.
    is_closed: AtomicBool,
    /// The name of the cluster.
    label: Vec<u8>,
    cipher: Cipher,
}

/// Why an event was not sent.
#[derive(Debug)]
pub(crate) enum Refusal {
    /// Other agents could miss events if there were more of them.
    Busy,
    /// The event cannot be stored until the agent finds its cluster.
    Disk(io::Error),
    /// The agent is ending, and could not store the event or pass it on.
    Ending,
    Engine(String),
}

impl Exchange {
    /// Creates an empty window for events after the Lamport time `seen`. An agent that has met others before gets the
    /// events of its absence.
    pub(crate) fn new(
        seen: u64,
        has_met_others: bool,
        has_seeds: bool,
        unsent: EarlyFile,
        credentials: &Credentials,
    ) -> Self {
        Self {
            window: Mutex::new(Window::new(seen)),
            load: Mutex::default(),
            changed: Notify::new(),
            joined_after: watch::Sender::new(has_met_others.then_some(0)),
            has_seeds,
            early: Early::new(unsent, has_met_others || has_seeds),
            announcements: Announcements::new(),
            outsiders: Mutex::default(),
            is_closed: AtomicBool::new(false),
            label: credentials.label.as_bytes().to_vec(),
            cipher: Cipher::new(credentials.key.as_ref()),
        }
    }

    /// Waits until it is known which events are from before the agent's join, but only briefly.
    pub(crate) async fn wait_for_join(&self) {
        let mut joined_after = self.joined_after.subscribe();
        if joined_after.borrow().is_none() {
            self.changed.notify_one();
            let _ = timeout(JOIN, joined_after.wait_for(Option::is_some)).await;
        }
    }

    /// Notes whether a member takes part, and compares events soon. Called when a member changes.
    pub(crate) fn member(&self, member: &Member<SmolStr, SocketAddr>, is_alive: bool) {
        let mut outsiders = self.outsiders.lock().unwrap_or_else(PoisonError::into_inner);
        if is_alive && member.tags().get(TAG.0).is_none() {
            outsiders.insert(member.node().id().clone());
        } else {
            outsiders.remove(member.node().id());
        }
        self.changed.notify_one();
    }

    fn needs_engine(&self) -> bool {
        !self.outsiders.lock().unwrap_or_else(PoisonError::into_inner).is_empty()
    }

    /// Returns the window for new events, unless the agent is ending.
    fn open_window(&self) -> Result<MutexGuard<'_, Window>, Refusal> {
        let window = self.window();
        if self.is_closed.load(Ordering::Relaxed) { Err(Refusal::Ending) } else { Ok(window) }
    }

    fn window(&self) -> MutexGuard<'_, Window> {
        self.window.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn load(&self) -> MutexGuard<'_, Load> {
        self.load.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Handles that a node has answered a contact, and so has given its clock to the engine.
pub(crate) async fn answered(agent: &Agent) {
    // The agent may have reached itself under another address.
    if agent.alive().await > 1 {
        join(agent, agent.engine.stats().await.get_event_time()).await;
    }
}

/// Handles the clock of a peer that has found this agent, or that has answered before the contact has ended.
async fn meet(agent: &Agent, clock: u64) {
    // A contact has the clock of the moment of the join, and later events are for this agent.
    if agent.exchange.has_seeds {
        agent.exchange.wait_for_join().await;
    }
    join(agent, clock).await;
}

/// Takes the first clock of the cluster that a new agent learns. The snapshot stores it, so that the earlier events are old
/// after a restart, too.
async fn join(agent: &Agent, clock: u64) {
    {
        // Under this lock, each event of the agent itself is either delivered already or gets a later time.
        let (mut window, last) = (agent.exchange.window(), clock.saturating_sub(1));
        if agent.exchange.joined_after.borrow().is_some() {
            return;
        }
        window.witness(clock);
        if last > 0 {
            events::record(agent, Record::User(LamportTime(last)));
        }
        agent.exchange.joined_after.send_replace(Some(last));
    }
    announce(agent).await;
}

/// Sends a new event to the cluster. If the event must wait for the cluster, returns the numbers of unsent events.
pub(crate) async fn post(
    agent: &Agent,
    name: String,
    payload: Vec<u8>,
    coalesce: bool,
) -> Result<Option<Unsent>, Refusal> {
    early::wait_for_cluster(agent).await;
    let stats = agent.engine.stats().await;
    agent.exchange.open_window()?.witness(stats.get_event_time());
    if let Some(unsent) = early::keep(agent, &name, &payload)? {
        return Ok(Some(unsent));
    }
    if agent.exchange.load().is_full() {
        return Err(Refusal::Busy);
    }
    if agent.exchange.needs_engine() {
        if stats.get_event_queue() >= MAX_QUEUED {
            return Err(Refusal::Busy);
        }
        let sent = agent.engine.user_event(name, payload, coalesce).await;
        return sent.map(|()| None).map_err(|error| Refusal::Engine(error.to_string()));
    }
    {
        let mut window = agent.exchange.open_window()?;
        let time = window.span().clock;
        offer(agent, &mut window, &Event { time, name, payload });
    }
    announce(agent).await;
    Ok(None)
}

/// Takes events from other agents. Those that are new are recorded and delivered. Fails if the agent is ending.
pub(crate) async fn take(agent: &Agent, events: &[Event]) -> io::Result<()> {
    let has_news = agent.exchange.open_window().map(|mut window| {
        events.iter().filter(|event| offer(agent, &mut window, event)).count() > 0
    });
    if has_news.map_err(|_| io::Error::other("the agent is ending"))? {
        announce(agent).await;
    }
    Ok(())
}

/// Returns whether the event is new.
fn offer(agent: &Agent, window: &mut Window, event: &Event) -> bool {
    let is_before_join = Some(event.time) <= *agent.exchange.joined_after.borrow();
    match window.insert(event.clone()) {
        Offer::New if agent.exchange.announcements.take(event) => true,
        Offer::New if is_before_join || agent.exchange.early.is_echo(event) => {
            events::record(agent, Record::User(LamportTime(event.time)));
            true
        }
        Offer::New => {
            agent.exchange.load().add();
            let after = events::record(agent, Record::User(LamportTime(event.time)));
            events::deliver(agent, event.time, &event.name, &event.payload, Some(after));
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
    engine_clocks::advance_events(&agent.engine, clock).await;
}

/// Takes the clock of another agent.
async fn witness(agent: &Agent, clock: u64) {
    let is_later = agent.exchange.window().witness(clock);
    agent.exchange.early.meet();
    if is_later {
        announce(agent).await;
    }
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
        if agent.exchange.needs_engine() {
            // The cluster may have no agent for an exchange, so the clock comes from the engine.
            meet(&agent, 0).await;
            witness(&agent, agent.engine.stats().await.get_event_time()).await;
        }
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

/// Takes no more events, because the snapshot is about to close, and passes on the last ones.
pub(crate) async fn close(agent: &Agent) {
    if let Ok(_window) = agent.exchange.open_window() {
        agent.exchange.is_closed.store(true, Ordering::Relaxed);
    }
    info!("taking no more events");
    let exchanges = async {
        early::wait_for_cluster(agent).await;
        for peer in peers(agent, FAN_OUT).await {
            if let Err(error) = ask(agent, peer).await {
                debug!(%peer, %error, "could not pass on the last user events");
            }
        }
    };
    let _ = timeout(FAREWELL, exchanges).await;
    if agent.is_leaving() {
        agent.exchange.early.discard();
    } else {
        agent.exchange.early.expire();
    }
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

async fn limited<T>(exchange: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(TIMEOUT, exchange).await?
}

/// Begins an exchange. Returns the connection, the span that this agent has sent, and the answer.
async fn greet(agent: &Agent, addr: SocketAddr) -> io::Result<(Stream, Span, Hello)> {
    let (exchange, cipher) = (&agent.exchange, &agent.exchange.cipher);
    let mut peer = Stream::connect(addr).await?;
    let own = exchange.window().span();
    peer.write_all(&[MARK]).await?;
    let hello = Hello { span: own, label: exchange.label.clone(), digest: Vec::new() };
    send::<Hello>(&mut peer, cipher, hello.encode()).await?;
    let theirs: Hello = receive(&mut peer, cipher).await?;
    meet(agent, theirs.span.clock).await;
    Ok((peer, own, theirs))
}

/// Compares the events of this agent with those of another one, and sends and receives what is missing.
async fn ask(agent: &Agent, addr: SocketAddr) -> io::Result<()> {
    let (exchange, cipher) = (&agent.exchange, &agent.exchange.cipher);
    let (mut peer, own, theirs) = greet(agent, addr).await?;
    let span = own.common(theirs.span);
    let (batch, is_equal) = {
        let window = exchange.window();
        let digest = window.digest(span);
        let events = window.differing(span, &digest, &theirs.digest);
        (Batch::encode(&digest, events), digest == theirs.digest)
    };
    send::<Batch>(&mut peer, cipher, batch).await?;
    witness(agent, theirs.span.clock).await;
    if !is_equal {
        take(agent, &receive::<Batch>(&mut peer, cipher).await?.events).await?;
    }
    Ok(())
}

/// Does the part of the other agent in [`ask`], or confirms [early events](early).
async fn answer(agent: &Agent, mut peer: Stream) -> io::Result<()> {
    let (exchange, cipher) = (&agent.exchange, &agent.exchange.cipher);
    peer.read_exact(&mut [0]).await?;
    let theirs: Hello = receive(&mut peer, cipher).await?;
    if theirs.label != exchange.label {
        return Err(io::Error::other("the agent is in another cluster"));
    }
    let (own, digest) = {
        let window = exchange.window();
        (window.span(), window.digest(window.span().common(theirs.span)))
    };
    let hello = Hello { span: own, label: theirs.label, digest: digest.clone() };
    send::<Hello>(&mut peer, cipher, hello.encode()).await?;
    let batch: Batch = receive(&mut peer, cipher).await?;
    // Early events are new to the whole cluster, and their sender does not know its clock.
    if !batch.digest.is_empty() {
        meet(agent, theirs.span.clock).await;
    }
    witness(agent, theirs.span.clock).await;
    if batch.digest.is_empty() {
        // The sender deletes its early events after this answer, so they are taken first.
        take(agent, &batch.events).await?;
        send::<Batch>(&mut peer, cipher, Batch::encode(&[], [])).await?;
    } else if batch.digest != digest {
        let missing = {
            let known: BTreeSet<&Event> = batch.events.iter().collect();
            let window = exchange.window();
            let events = window.differing(own.common(theirs.span), &digest, &batch.digest);
            Batch::encode(&[], events.into_iter().filter(|event| !known.contains(event)))
        };
        send::<Batch>(&mut peer, cipher, missing).await?;
        take(agent, &batch.events).await?;
    }
    Ok(())
}
