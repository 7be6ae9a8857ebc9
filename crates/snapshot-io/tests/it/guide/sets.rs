use std::collections::BTreeMap;
use std::net::SocketAddr;

use snapshot_io::{InvalidMember, Snapshotter};

/// Records a new set of live nodes, each with its incarnation and address. `last` starts empty.
pub fn record_set(
    log: &Snapshotter,
    last: &mut BTreeMap<String, SocketAddr>,
    mut live: Vec<(String, u64, SocketAddr)>,
) -> Vec<InvalidMember> {
    // The highest incarnation of a name comes last, and so its address counts.
    live.sort();
    let mut now = BTreeMap::new();
    now.extend(live.into_iter().map(|(name, _, addr)| (name, addr)));
    let alive = now.iter().map(|(name, addr)| log.record_alive(name, addr));
    let missing = last.keys().filter(|name| !now.contains_key(*name));
    let failed = missing.map(|name| log.record_failed(name));
    let refused = alive.chain(failed).filter_map(Result::err).collect();
    *last = now;
    refused
}
