//! Dials what the rejoiner gives it as long as the agent runs, and counts these contacts.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use snapshot_io::Rejoiner;
use tracing::info;

use crate::engine::{self, ContactError};
use crate::events::Line;
use crate::exchange;
use crate::shared::Agent;

/// The rejoiner, and what the agent reports about it.
#[derive(Debug)]
pub(crate) struct Search {
    pub(crate) rejoiner: Rejoiner,
    /// Number of contacts with nodes of the snapshot that have ended, and of those that have succeeded.
    pub(crate) tried: AtomicU64,
    pub(crate) reached: AtomicU64,
    /// Whether there were nodes to find at the start, and the application has not yet learnt of the rejoin.
    is_unreported: AtomicBool,
}

impl Search {
    pub(crate) fn new(rejoiner: Rejoiner) -> Self {
        let is_unreported = AtomicBool::new(rejoiner.wanted() > 0);
        Self { rejoiner, tried: AtomicU64::new(0), reached: AtomicU64::new(0), is_unreported }
    }
}

pub(crate) async fn run(agent: Arc<Agent>) {
    let contact = |name, addr| contact(&agent, name, addr);
    agent.search.rejoiner.run_async(contact, tokio::time::sleep).await;
}

/// Reports the rejoin once: after the first successful contact, or when all nodes have contacted this agent first.
pub(crate) async fn report(agent: &Agent) {
    let Search { rejoiner, tried, reached, is_unreported } = &agent.search;
    let is_back = || reached.load(Ordering::Relaxed) > 0 || rejoiner.wanted() == 0;
    // Each member event comes here, and `wanted` takes the lock of the rejoiner.
    let is_due = is_unreported.load(Ordering::Relaxed) && is_back();
    if is_due && is_unreported.swap(false, Ordering::Relaxed) {
        let (tried, members) = (tried.load(Ordering::Relaxed), agent.alive().await);
        info!(tried, members, "rejoined the cluster");
        agent.delivery.send(&Line::Rejoined { tried, members }, None);
    }
}

/// Contacts a node of the snapshot, or a seed, which has no name. Returns whether it has answered.
async fn contact(agent: &Agent, name: Vec<u8>, addr: String) -> bool {
    // An agent that was never in the cluster, or has left it, does not get earlier events.
    let forget = !agent.has_met_others.load(Ordering::Relaxed);
    let outcome = match tokio::net::lookup_host(&addr).await {
        Ok(addrs) => {
            engine::contact(&agent.engine, addrs, forget, || exchange::answered(agent)).await
        }
        Err(error) => Err(ContactError::Failed(error.to_string())),
    };
    let (list, name) = match (name.is_empty(), &outcome) {
        // Agents often share one list of seeds.
        (true, Err(ContactError::Own)) => return true,
        (true, _) => ("Configuration", addr.clone()),
        (false, _) => {
            agent.search.tried.fetch_add(1, Ordering::Relaxed);
            agent.search.reached.fetch_add(outcome.is_ok().into(), Ordering::Relaxed);
            ("Snapshot", String::from_utf8_lossy(&name).into_owned())
        }
    };
    match &outcome {
        Ok(()) => info!(%list, ?name, addr, "contacted a node"),
        Err(error) => info!(%list, ?name, addr, %error, "could not contact a node"),
    }
    report(agent).await;
    outcome.is_ok()
}
