//! Announces the clock of user events to other agents.
//!
//! An agent ignores events that are not later than those of its last run. After an outage its clock may be ahead, and
//! other agents would send such events, because the engine rarely compares the clocks of two nodes. So an agent whose
//! clock is later than all events of this run sends an event that no application sees.
//!
//! The agent does not store the time of that event. If it were killed before the others had heard of the time, they
//! would give the same time to their next event, and the agent would ignore that event after its restart.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use snapshot_io::LamportTime;
use tracing::debug;

use crate::event_id;
use crate::exchange::{self, window::Event};
use crate::shared::Agent;

/// The name of these events. No other event has an empty name.
pub(crate) const NAME: &str = "";

/// Time between checks of the clock.
const INTERVAL: Duration = Duration::from_millis(100);

/// The announcements that this agent has made in this run.
#[derive(Debug)]
pub(crate) struct Announcements {
    /// All of them have this payload, which no other event has.
    payload: Vec<u8>,
    /// The Lamport time of the last one.
    last: AtomicU64,
}

impl Announcements {
    pub(crate) fn new() -> Self {
        Self { payload: event_id::append(b"", rand::random()), last: AtomicU64::new(0) }
    }

    /// Returns whether the event is one of them, and if so notes its time.
    pub(crate) fn take(&self, event: &Event) -> bool {
        let is_own = event.name == NAME && event.payload == self.payload;
        if is_own {
            self.last.fetch_max(event.time, Ordering::Relaxed);
        }
        is_own
    }
}

/// Runs as long as the agent; `seen` is the time of the last event of the previous run.
pub(crate) async fn run(agent: Arc<Agent>, seen: LamportTime) {
    let mut ticks = tokio::time::interval(INTERVAL);
    let (mut before, own) = (seen, &agent.exchange.announcements);
    loop {
        ticks.tick().await;
        let last = agent.log.clocks().event_clock;
        let last = last.max(LamportTime(own.last.load(Ordering::Relaxed)));
        let heard = if last > seen { last.0 } else { 0 };
        // The clock is normally one after the last event, unless the snapshot or another node has set it.
        let is_ahead = agent.engine.stats().await.get_event_time() > heard + 1;
        // Recent events may not be recorded yet.
        let is_quiet = last == std::mem::replace(&mut before, last);
        if is_ahead && is_quiet && agent.alive().await > 1 {
            let payload = own.payload.clone();
            if let Err(error) = exchange::post(&agent, NAME.to_owned(), payload, false).await {
                debug!(?error, "could not announce the clock of user events");
            }
        }
    }
}
