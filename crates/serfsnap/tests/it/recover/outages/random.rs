//! Draws outages with up to three faults, and sometimes a second outage after the recovery.
//!
//! A log or a snapshot always stays intact, because no tool helps otherwise.

use test_support::{Release, Rng};

use super::damage::Harm::{self, Cut, Empty, Flip, Remove, Zero};
use super::damage::Part::{AnyFile, Gossip, Id, KeyFiles, Keyring, Log, Meta, State};
use super::fault::Fault::{
    self, Backup, CloneId, ColdBackup, Crash, Damage, Fork, Interrupt, Leave, LeaveWriting,
    LeftoverPeers, Lose, Move, OldPeers, OtherKey, Recover, Restart, Return, Rotate, Shift, Stale,
    Wipe,
};
use super::outage::{Feature, Hit, Outage, RELEASES, Round, SERVERS, Slip};

/// The faults with their weights. Moves and losses are the most frequent ones in public reports.
///
/// The harm of a damage is drawn afterwards.
#[rustfmt::skip]
const FAULTS: [(Fault, usize); 26] = [
    (Move, 6), (Rotate, 4), (Shift, 3), (Lose, 6), (Wipe, 2), (Backup, 4), (ColdBackup, 2),
    (Stale, 5), (Crash, 2), (Fork, 1), (Leave, 1), (LeaveWriting, 1),
    (Damage(Log, Cut), 6), (Damage(State, Cut), 2), (Damage(Meta, Cut), 1), (Damage(KeyFiles, Cut), 3),
    (Damage(Id, Cut), 2), (Damage(Keyring, Cut), 2), (Damage(Gossip, Cut), 1), (Damage(AnyFile, Cut), 4),
    (CloneId, 1), (OtherKey, 1), (LeftoverPeers, 1), (OldPeers, 1), (Restart, 2), (Interrupt, 2),
];
const HARMS: [Harm; 5] = [Cut, Empty, Zero, Flip, Remove];
const SLIPS: [Slip; 4] = [Slip::Mistyped, Slip::Reversed, Slip::RaftPort, Slip::Omitted];

/// The features, each with the number of outages of which one has it.
const FEATURES: [(Feature, u64); 16] = [
    (Feature::Secured, 4),
    (Feature::Client, 3),
    (Feature::Snapshots, 3),
    (Feature::Compaction, 3),
    (Feature::KeepsDead, 4),
    (Feature::Advertises, 6),
    (Feature::RetryJoin, 4),
    (Feature::Config, 2),
    (Feature::NamesLost, 2),
    (Feature::NoMap, 4),
    (Feature::Facts, 4),
    (Feature::Repeats, 4),
    (Feature::AsksAgain, 4),
    (Feature::KeepsReturned, 2),
    (Feature::Pauses, 2),
    (Feature::StalestFirst, 2),
];

/// Returns the outage of a seed.
pub(super) fn outage(seed: u64) -> Outage {
    let mut rng = Rng::new(seed);
    let release = RELEASES[rng.index(RELEASES.len())];
    let servers = [1, 3, 3, 3, 3, 3, 5][rng.index(7)];
    let mut features = vec![Feature::Load];
    features.extend(FEATURES.iter().filter(|(_, many)| rng.one_in(*many)).map(|pair| pair.0));
    // Only a configuration can show a move to the tool.
    let has_config = features.contains(&Feature::Config);
    features.retain(|feature| match feature {
        Feature::Client => release == Release::Consul,
        Feature::NoMap => has_config,
        _ => true,
    });
    let name = format!("seed-{seed}");
    let mut outage =
        Outage { name, seed, release, servers, faults: Vec::new(), features, expect: None };
    let count = [1, 2, 2, 3][rng.index(4)];
    let first = draw_round(&mut rng, &outage, &SERVERS[..servers], count, |_| true);
    let second = draw_second_round(&mut rng, &outage, Round(&first));
    outage.faults = [first, second].concat();
    let all = Round(&outage.faults);
    if all.has(Fault::moves) && rng.one_in(2) {
        outage.features.push(Feature::Slips(SLIPS[rng.index(SLIPS.len())]));
    } else if all.has(|fault| fault == Lose) && rng.one_in(3) {
        outage.features.push(Feature::Slips(Slip::Omitted));
    }
    if !Round(&outage.faults).has(|fault| fault == Return) {
        outage.features.retain(|feature| *feature != Feature::KeepsReturned);
    }
    outage
}

/// Returns the servers in a random order.
pub(super) fn shuffled<T>(rng: &mut Rng, mut servers: Vec<T>) -> Vec<T> {
    for last in 1..servers.len() {
        servers.swap(last, rng.index(last + 1));
    }
    servers
}

/// Returns nothing, or [`Recover`] and the faults after it.
fn draw_second_round(rng: &mut Rng, outage: &Outage, first: Round<'_>) -> Vec<Hit> {
    let lost = first.hit(|fault| fault == Lose);
    // After a move, a server that returns would need the flags of both outages.
    let faults = if !lost.is_empty() && !first.has(Fault::moves) && rng.one_in(2) {
        vec![(Return, some(rng, &lost, 1, lost.len()).unwrap())]
    } else if rng.one_in(6) {
        let mut servers = SERVERS[..outage.servers].to_vec();
        servers.retain(|name| !lost.contains(name));
        // These wait for a quorum, which lost voters may deny them.
        draw_round(rng, outage, &servers, 1, |fault| !matches!(fault, Fork | ColdBackup))
    } else {
        return Vec::new();
    };
    [vec![(Recover, Vec::new())], faults].concat()
}

fn draw_round(
    rng: &mut Rng,
    outage: &Outage,
    servers: &[&'static str],
    count: usize,
    is_allowed: fn(Fault) -> bool,
) -> Vec<Hit> {
    let mut hits = Vec::new();
    while hits.len() < count {
        let Some(hit) = draw(rng, outage, servers, Round(&hits)) else { continue };
        let fault = hit.0;
        hits.push(hit);
        if !is_allowed(fault) || !can_be_recovered(outage, servers, Round(&hits)) {
            hits.pop();
        }
    }
    hits.sort();
    hits
}

/// Draws another fault, or returns `None` if the one drawn is impossible in this outage.
fn draw(rng: &mut Rng, outage: &Outage, servers: &[&'static str], round: Round<'_>) -> Option<Hit> {
    let faults: Vec<_> = FAULTS.iter().flat_map(|&(fault, weight)| vec![fault; weight]).collect();
    let fault = match faults[rng.index(faults.len())] {
        Damage(part, _) => Damage(part, HARMS[rng.index(HARMS.len())]),
        fault => fault,
    };
    if round.has(|other| other == fault || other.moves() && fault.moves()) {
        return None;
    }
    let all = servers.len();
    let (least, most) = match fault {
        Fork => return (all > 1).then_some((fault, Vec::new())),
        Restart | Interrupt => return (!round.0.is_empty()).then_some((fault, Vec::new())),
        Damage(KeyFiles, _) if outage.release != Release::Nomad => return None,
        Damage(State | Meta, _) if !outage.has_snapshots() => return None,
        Damage(Log, _) if rng.one_in(2) => (all, all),
        Damage(AnyFile, _) => (1, 1),
        Rotate | Shift => (2, all),
        Crash | Lose | Wipe => (1, all - 1),
        Stale => (1, (all - 1) / 2),
        CloneId | OtherKey | LeftoverPeers => (1, all / 2),
        _ => (1, all),
    };
    Some((fault, some(rng, servers, least, most)?))
}

/// Returns whether the faults certainly leave the data, and the keys with which Nomad has encrypted it.
fn can_be_recovered(outage: &Outage, servers: &[&str], round: Round<'_>) -> bool {
    let spares_one = |counts: &dyn Fn(Fault) -> bool| round.hit(counts).len() < servers.len();
    let takes_keys = |fault: Fault| {
        let has_key_files = outage.release == Release::Nomad;
        fault.removes_directory() || has_key_files && matches!(fault, Damage(KeyFiles | AnyFile, _))
    };
    // Each server has two snapshots, so one damage leaves one of them.
    let damages =
        round.0.iter().filter(|(fault, _)| matches!(fault, Damage(State | Meta | AnyFile, _)));
    let has_snapshot = outage.has_snapshots() && damages.count() < 2;
    // Agents that start with a forgotten log or at the address of another voter lose data before the tool is asked.
    let misleads = |fault: Fault| {
        let is_silent = matches!(fault, Damage(Log | AnyFile, Empty | Remove | Flip));
        is_silent || fault.restores_backup() || fault.exchanges_addresses()
    };
    spares_one(&takes_keys)
        && (has_snapshot || spares_one(&Fault::may_destroy_log))
        && !(round.has(|fault| fault == Restart) && round.has(misleads))
}

/// Returns between `least` and `most` of the servers, or `None` if there is no such number.
fn some(
    rng: &mut Rng,
    servers: &[&'static str],
    least: usize,
    most: usize,
) -> Option<Vec<&'static str>> {
    let count = least + rng.index(most.checked_sub(least)? + 1);
    Some(shuffled(rng, servers.to_vec())[..count].to_vec())
}
