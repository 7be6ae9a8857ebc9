//! Draws outages with one or two faults. At least one server keeps its Raft data, because no tool helps otherwise.

use test_support::Product;

use super::fault::Fault::{
    self, CloneId, Crash, CutId, CutKeyring, CutLog, EmptyId, EmptyKeyring, Fork, Interrupt, Leave,
    LeaveWriting, LeftoverPeers, Lose, Move, OldPeers, OtherKey, RemoveId, Restart, Wipe, ZeroLog,
};
use super::outage::{Feature, Outage, SERVERS};
use crate::common::workload::Rng;

/// The faults with their weights. Moves and losses are the most frequent ones in public reports.
#[rustfmt::skip]
const FAULTS: [(Fault, usize); 20] = [
    (Move, 6), (Lose, 5), (Crash, 3), (Wipe, 2), (Fork, 1), (Leave, 1), (LeaveWriting, 1), (CutLog, 1), (ZeroLog, 1),
    (CloneId, 1), (EmptyId, 1), (CutId, 1), (RemoveId, 1), (OtherKey, 1), (EmptyKeyring, 1), (CutKeyring, 1),
    (LeftoverPeers, 1), (OldPeers, 1), (Restart, 2), (Interrupt, 1),
];

/// The features, each with the number of outages of which one has it.
const FEATURES: [(Feature, u64); 7] = [
    (Feature::Secured, 4),
    (Feature::Client, 3),
    (Feature::Compaction, 3),
    (Feature::RetryJoin, 4),
    (Feature::Config, 2),
    (Feature::NamesLost, 2),
    (Feature::Facts, 4),
];

/// Returns the outage of a seed.
pub(super) fn outage(seed: u64) -> Outage {
    let mut rng = Rng::new(seed);
    let product = [Product::Consul, Product::Nomad][rng.index(2)];
    let servers = [1, 3, 3, 3, 5, 5][rng.index(6)];
    let mut features = vec![Feature::Load];
    features.extend(FEATURES.iter().filter(|(_, many)| rng.one_in(*many)).map(|pair| pair.0));
    features.retain(|feature| *feature != Feature::Client || product == Product::Consul);
    let name = format!("seed-{seed}");
    let mut outage =
        Outage { name, seed, product, servers, faults: Vec::new(), features, expect: None };
    let count = if rng.one_in(3) { 1 } else { 2 };
    while outage.faults.len() < count {
        let Some(fault) = draw(&mut rng, &outage) else { continue };
        outage.faults.push(fault);
        if outage.hit(Fault::destroys_log).len() == servers {
            outage.faults.pop();
        }
    }
    outage.faults.sort();
    outage
}

/// Returns the servers in a random order.
pub(super) fn shuffled<T>(rng: &mut Rng, mut servers: Vec<T>) -> Vec<T> {
    for last in 1..servers.len() {
        servers.swap(last, rng.index(last + 1));
    }
    servers
}

/// Draws another fault, or returns `None` if the one drawn is impossible in this outage.
fn draw(rng: &mut Rng, outage: &Outage) -> Option<(Fault, Vec<&'static str>)> {
    let faults: Vec<_> = FAULTS.iter().flat_map(|&(fault, weight)| vec![fault; weight]).collect();
    let fault = faults[rng.index(faults.len())];
    if outage.faults.iter().any(|(other, _)| *other == fault) {
        return None;
    }
    let most = match fault {
        Fork => return (outage.servers > 1).then_some((fault, Vec::new())),
        Restart | Interrupt => return (!outage.faults.is_empty()).then_some((fault, Vec::new())),
        Crash | Lose | Wipe | CutLog | ZeroLog => outage.servers - 1,
        CloneId | OtherKey | LeftoverPeers => outage.servers / 2,
        _ => outage.servers,
    };
    let mut names = shuffled(rng, SERVERS[..outage.servers].to_vec());
    names.truncate(1 + (most > 0).then(|| rng.index(most))?);
    Some((fault, names))
}
