//! What operators try by themselves before they come to the tool.

use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};
use test_support::{pause, unused_host};

use super::site::Site;

/// The time after which an operator stops agents that were started without a fix.
const RESTART: Duration = Duration::from_secs(10);
/// The time for which a server runs alone. It stands for election at least once.
const ALONE: Duration = Duration::from_secs(6);

/// What is wrong in a `peers.json` that was written by hand.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mistake {
    /// It has node names in place of IDs.
    Names,
    /// It has addresses in place of IDs, as in Raft protocol 2.
    Addresses,
    /// It has IDs that belong to no server.
    Ids,
    GossipPort,
    HttpPort,
    /// It has addresses that belong to no machine.
    Hosts,
    /// It also lists as many servers that do not exist.
    Surplus,
    /// It leaves out the last server.
    Short,
}

impl Mistake {
    /// Returns whether no server finds itself in the list, so that none stands for election.
    pub(super) fn is_in_ids(self) -> bool {
        self <= Self::Ids
    }

    fn peers(self, site: &mut Site<'_>) -> Value {
        let mut peers = Vec::new();
        for name in site.servers() {
            let (id, agent) = (site.ids[name].clone(), site.cluster[name].remote());
            let address = agent.raft_addr();
            let nowhere = || SocketAddr::from((unused_host(), address.port()));
            peers.push(match self {
                Self::Names => (agent.node_name.clone(), address),
                Self::Addresses => (address.to_string(), address),
                Self::Ids => (new_id(site), address),
                Self::GossipPort => (id, agent.gossip_addr()),
                Self::HttpPort => (id, agent.http_addr()),
                Self::Hosts => (id, nowhere()),
                Self::Surplus | Self::Short => (id, address),
            });
            if self == Self::Surplus {
                let id = new_id(site);
                site.void_ids.insert(id.clone());
                peers.push((id, nowhere()));
            }
        }
        if self == Self::Short {
            peers.pop();
        }
        peers.iter().map(|(id, address)| json!({ "id": id, "address": address })).collect()
    }
}

/// Gives these servers a wrong `peers.json`, and lets them apply it. The other agents may run, too.
pub(super) fn apply_peers(site: &mut Site<'_>, mistake: Mistake, names: &[&'static str]) {
    let peers = mistake.peers(site).to_string();
    site.note(&format!("peers.json on {names:?}: {peers}"));
    let file = |site: &Site<'_>, name: &str| site.cluster[name].raft_dir().join("peers.json");
    let names = site.existing(names);
    for name in &names {
        fs::create_dir_all(site.cluster[name].raft_dir()).unwrap();
        fs::write(file(site, name), &peers).unwrap();
    }
    if site.outage.is_named() || site.rng.one_in(2) {
        restart(site);
    } else {
        run(site, &names, RESTART);
    }
    let is_applied = names.iter().all(|name| !file(site, name).exists());
    assert!(is_applied || !site.outage.is_named(), "a server has not applied its peers.json");
}

/// Starts all agents as they are, and stops them again.
pub(super) fn restart(site: &mut Site<'_>) {
    site.start_all(false);
    pause(RESTART);
    site.stop_all();
}

/// Starts all agents with the pauses of the operator, and stops them once they confirm a write or seem unable to.
///
/// `examine` gets the agents while they still run.
pub(super) fn start_too_early(site: &mut Site<'_>, examine: impl FnOnce(&mut Site<'_>)) {
    site.start_all(true);
    let has_written = site.confirms_write_within(RESTART);
    site.note(&format!("started too early, a write is confirmed: {has_written}"));
    examine(site);
    site.stop_all();
}

/// Runs each of these servers while all others are stopped, which raises its term.
pub(super) fn run_alone(site: &mut Site<'_>, names: &[&'static str]) {
    for name in site.existing(names) {
        run(site, &[name], ALONE);
    }
}

fn run(site: &mut Site<'_>, names: &[&'static str], time: Duration) {
    for name in names {
        site.start(name);
    }
    pause(time);
    site.stop_all();
}

fn new_id(site: &mut Site<'_>) -> String {
    format!("{:08x}-0000-4000-8000-{:012x}", site.rng.below(1 << 32), site.rng.below(1 << 48))
}
