//! The gossip engine: its configuration, its start, and contacting nodes.

use std::fmt::{self, Display};
use std::net::SocketAddr;
use std::time::Duration;

use memberlist_core::delegate::EventDelegate;
use serf::event::{EventProducer, EventSubscriber};
use serf::net::{NetTransportOptions, TokioNetTransport};
use serf::tokio::TokioSocketAddrResolver;
use serf::types::{MaybeResolvedAddress, SmolStr};
use serf::{DefaultDelegate, MemberlistOptions, Options, Serf};
use snapshot_io::Clocks;
use tokio::sync::mpsc::{Receiver, channel};
use tokio::sync::watch;

use crate::config::{Config, Profile};
use crate::credentials::Credentials;
use crate::exchange::TAG;
use crate::exchange::port::{SharedPort, Stream};
use crate::{engine_clocks, event_id};

pub(crate) type Transport = TokioNetTransport<SmolStr, TokioSocketAddrResolver, SharedPort>;
pub(crate) type Engine = Serf<Transport>;
pub(crate) type Events = EventSubscriber<Transport, DefaultDelegate<Transport>>;
pub(crate) type Event = serf::event::Event<Transport, DefaultDelegate<Transport>>;

/// Maximum length of a user event's name and payload together. With its headers, such an event fits one datagram.
pub(crate) const MAX_EVENT: usize = 1024;
/// Space for the event ID and the engine's own headers.
const FRAME: usize = event_id::LEN + 48;
/// Number of user events that the engine of an agent of an earlier version gets after an absence. The engine never
/// removes an event from this buffer, and confuses the times of events that share a slot, so the buffer must be large.
const EVENT_BUFFER: usize = 16 * 1024;
/// Time after its failure at which a node may return with another address. By default the engine never allows it.
const RECLAIM: Duration = Duration::from_millis(1);
/// Maximum number of exchanges of user events that wait to be answered.
const MAX_EXCHANGES: usize = 16;
/// Maximum number of ports to try: a port that is free for TCP may be in use for UDP.
const PORT_TRIES: usize = 10;

/// A running engine.
pub(crate) struct Started {
    pub(crate) engine: Engine,
    pub(crate) events: Events,
    /// Connections of agents that exchange user events.
    pub(crate) exchanges: Receiver<Stream>,
}

/// Starts the engine with clocks later than these times.
///
/// It does not contact any node on its own.
pub(crate) async fn start(
    config: &Config,
    credentials: &Credentials,
    clocks: Clocks,
) -> Result<Started, String> {
    let mut tries = if config.bind.port() == 0 { PORT_TRIES } else { 1 };
    loop {
        tries -= 1;
        match try_start(config, credentials, clocks).await {
            Err(_) if tries > 0 => {}
            outcome => return outcome,
        }
    }
}

async fn try_start(
    config: &Config,
    credentials: &Credentials,
    clocks: Clocks,
) -> Result<Started, String> {
    let (incoming, exchanges) = channel(MAX_EXCHANGES);
    let (ready, is_ready) = watch::channel(false);
    let port = SharedPort { exchanges: incoming, is_ready };
    let name = SmolStr::new(&config.name);
    let mut transport = NetTransportOptions::with_stream_layer_options(name, port);
    transport.add_bind_address(config.bind);
    let transport = transport.maybe_advertise_address(config.advertise);
    let (gossip, reconnect_interval) = network(config.profile);
    let gossip = gossip.with_dead_node_reclaim_time(RECLAIM);
    let gossip = protect(gossip, credentials);
    let options = Options::new()
        .with_tags([TAG].into_iter())
        .with_memberlist_options(gossip)
        .with_reconnect_interval(reconnect_interval)
        .with_event_buffer_size(EVENT_BUFFER)
        .with_max_user_event_size(MAX_EVENT + FRAME)
        // Otherwise the other nodes would reject a node that returns with another address before they have noticed its
        // failure.
        .with_enable_id_conflict_resolution(false);
    // The receiver never blocks for long. With a bounded channel the engine would drop events.
    let (producer, events) = EventProducer::unbounded();
    let engine = Serf::with_event_producer(transport, options, producer)
        .await
        .map_err(|error| format!("cannot listen on {}: {error}", config.bind))?;
    engine_clocks::restore(&engine, clocks).await;
    add_early_members(&engine).await;
    ready.send_replace(true);
    Ok(Started { engine, events, exchanges })
}

/// Makes the engine drop all messages that lack the label or the key. So clusters stay separate even if an address moves
/// from one to another.
fn protect(gossip: MemberlistOptions, credentials: &Credentials) -> MemberlistOptions {
    let gossip = gossip.with_label(credentials.label.clone());
    let Some((algorithm, key)) = credentials.of_engine() else { return gossip };
    // A key alone has no effect: by default, the engine sends and accepts plain messages.
    gossip
        .with_primary_key(key)
        .with_encryption_algo(algorithm)
        .with_gossip_verify_outgoing(true)
        .with_gossip_verify_incoming(true)
}

/// Returns the time between two rounds of gossip.
pub(crate) fn gossip_interval(config: &Config) -> Duration {
    network(config.profile).0.gossip_interval()
}

/// Returns the gossip settings for a network, and how often failed nodes are contacted again in case they were
/// partitioned.
fn network(profile: Profile) -> (MemberlistOptions, Duration) {
    let interval = Duration::from_secs(30);
    match profile {
        Profile::Lan => (MemberlistOptions::lan(), interval),
        Profile::Wan => (MemberlistOptions::wan(), interval),
        // With the engine's own settings for one machine, a killed node is noticed after five seconds; with these,
        // after one. They send each user event to only two nodes, and the others get it with the next full exchange.
        Profile::Local => {
            let gossip = MemberlistOptions::local()
                .with_probe_interval(Duration::from_millis(200))
                .with_probe_timeout(Duration::from_millis(100))
                .with_suspicion_max_timeout_mult(2)
                .with_gossip_interval(Duration::from_millis(50))
                .with_retransmit_mult(4)
                .with_push_pull_interval(Duration::from_secs(5));
            (gossip, Duration::from_secs(1))
        }
    }
}

/// Adds members that contacted the engine before it was ready.
///
/// The engine listens before it can handle joins. A node whose packet arrives in between takes part in gossip but would
/// never become a member.
async fn add_early_members(engine: &Engine) {
    let members = engine.members().await;
    let gossip = engine.memberlist();
    for node in gossip.online_members().await {
        let is_member = members.iter().any(|member| member.node().id() == node.id());
        if let Some(delegate) = gossip.delegate().filter(|_| !is_member) {
            delegate.notify_join(node).await;
        }
    }
}

/// Why a node was not contacted.
#[derive(Debug)]
pub(crate) enum ContactError {
    /// The address is this node's own, because it is a seed, or because the node that had it before has moved.
    Own,
    Failed(String),
}

impl Display for ContactError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Own => f.write_str("the address is this node's own"),
            Self::Failed(error) => f.write_str(error),
        }
    }
}

/// Contacts the nodes at these addresses of one name, apart from this node. Both sides then exchange the members that they
/// know. Calls `answered` after each success, and succeeds if one node has answered.
///
/// Several contacts can run at the same time. The engine's own `join` waits for one after another, so that an
/// unreachable host delays all others.
///
/// If `forget` is set, old user events are skipped: for a node that was never in the cluster.
pub(crate) async fn contact<Answered: Future>(
    engine: &Engine,
    addrs: impl IntoIterator<Item = SocketAddr>,
    forget: bool,
    answered: impl Fn() -> Answered,
) -> Result<(), ContactError> {
    let own = *engine.advertise_node().address();
    let mut outcome = Err(ContactError::Own);
    for addr in addrs.into_iter().filter(|addr| *addr != own) {
        let addr = MaybeResolvedAddress::resolved(addr);
        let joined = if forget {
            engine.join(addr, true).await.map_err(|error| error.to_string())
        } else {
            engine.memberlist().join(addr).await.map_err(|error| error.to_string())
        };
        if joined.is_ok() {
            answered().await;
        }
        outcome = outcome.or(joined.map(drop).map_err(ContactError::Failed));
    }
    outcome
}

#[cfg(test)]
pub(crate) mod tests {
    use clap::{Args, FromArgMatches};

    use super::*;
    use crate::credentials::Key;

    /// Returns the credentials of an agent of this cluster.
    pub(crate) fn credentials(cluster: &str) -> Credentials {
        Credentials { label: cluster.try_into().unwrap(), key: Some(Key([1; 32])) }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_name_with_several_addresses_leads_to_all_other_nodes() {
        let mut engines = Vec::new();
        for name in ["own", "b", "c"] {
            engines.push(start(name, "127.0.0.1:0", "").await);
        }
        let [own, b, c] = [0, 1, 2].map(|it| *engines[it].0.advertise_node().address());
        let (engine, closed) = (&engines[0].0, test_support::closed_port());
        assert!(matches!(contact(engine, [own], true, || async {}).await, Err(ContactError::Own)));
        contact(engine, [own, b, closed, c, closed], true, || async {}).await.unwrap();
        assert_eq!(engine.members().await.len(), 3);
    }

    /// Starts an engine with the settings of an agent.
    pub(crate) async fn start(name: &str, bind: &str, cluster: &str) -> (Engine, Events) {
        let args = ["run", "--profile", "local", "--name", name, "--bind", bind];
        // The user's variables may have the settings of a real agent.
        let flags = Config::augment_args(clap::Command::new("run")).mut_args(|flag| flag.env(None));
        let config = Config::from_arg_matches(&flags.try_get_matches_from(args).unwrap()).unwrap();
        let started =
            super::start(&config, &credentials(cluster), Clocks::default()).await.unwrap();
        (started.engine, started.events)
    }
}
