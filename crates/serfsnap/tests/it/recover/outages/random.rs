//! Draws outages with up to three faults, and sometimes a second outage after the recovery.
//!
//! A log or a snapshot always stays intact, because no tool helps otherwise.
//! An outage draws these things:
//!
//! - The servers: one, two, three or five.
//! - One to three faults: new, exchanged, rotated or shifted addresses, at which the agents have often run for ten
//!   seconds; stale, wiped or lost servers; backups, also of exactly one term ago; damage to one file, or to all
//!   logs; a leftover bootstrap mode; a stored term of 300 on a server that is behind.
//! - Among them, the operator's own attempts: agents that run in vain, together or alone; a `peers.json` with wrong
//!   ids, ports, hosts or servers, applied on all servers or on some.
//! - Often new names: for servers that have run at new addresses, with up to three such starts; the hosts, the
//!   configurations or nothing has these names.
//! - For one outage in six, in place of those faults: restored servers that have run while the other logs were
//!   shortened; a clone of a lone server that has taken writes; a flipped bit in the newest header; writes after a
//!   deleted `raft.db`, beside a later old snapshot.
//! - In any order: a `recover` with the facts of an earlier outage, and an undo on only some servers, each with a
//!   boot if that was harmless before; empty machines at the lost addresses. One outage in six has a stale server
//!   for these.
//! - The operator: one who knows the moves and the losses, or one who only pastes the offered commands whose
//!   conditions are true, and fills in addresses if asked.
//! - Mistakes with the tool: a mistyped, reversed or omitted flag before the right one; a repeated `recover`; one
//!   that stops half way, and runs again with old or new facts, or after a start of all agents.
//! - The starts, for an odd seed: within each group of the plan: any order, the stalest log first with pauses for
//!   an election, or all at once.
//! - The starts, for an even seed: `--any-order`, and no groups: the stalest log first, or all at once.
//! - For each with a chance of a half: a boot of all machines after `recover`, the stalest log first; each command
//!   twice in a row; the same `recover` after new writes; the offered undo after new writes, without a consent.
//! - Sometimes a crash: of the leader, while servers catch up on a long log.
//! - Sometimes a second outage: another fault after the recovery, or the return of a lost server.
//!
//! If `doctor` asks whether anything was restored, and nothing was, a start at once ignores the groups, too. If
//! something was, the operator keeps the groups, and no boot happens. The generator leaves out attempts that may
//! overwrite the newest log before the tool is asked, such as a start of all agents after a restore.

use test_support::{Release, Rng};

use super::attempt::Mistake::{
    self, Addresses, GossipPort, Hosts, HttpPort, Ids, Names, Short, Surplus,
};
use super::damage::Harm::{self, Cut, Empty, Flip, Remove, Zero};
use super::damage::Part::{AnyFile, Gossip, Id, KeyFiles, Keyring, Log, Meta, State};
use super::fault::Fault::{
    self, Backup, Bootstrap, CloneId, ColdBackup, Crash, Damage, DeleteLogs, FlipHeader, Fork,
    Interrupt, LeaderAhead, Leave, LeaveWriting, LeftoverPeers, LongLog, Lose, Move, OldPeers,
    OtherKey, Outdate, Quiet, Recover, Redeploy, Rename, Restart, Return, Rotate, RunAlone, Shift,
    Stale, TermBackup, Twin, Wipe, WriteApart, WrongPeers,
};
use super::outage::{Feature, FlagMistake, Hit, Outage, RELEASES, Resume, Round, SERVERS};

/// The faults with their weights. Moves and losses are the most frequent ones in public reports.
///
/// The harm of a damage and the mistake in a `peers.json` are drawn afterwards.
#[rustfmt::skip]
const FAULTS: [(Fault, usize); 31] = [
    (Move, 12), (Rotate, 10), (Shift, 8), (Lose, 6), (Wipe, 2), (Backup, 4), (ColdBackup, 2),
    (Stale, 5), (Crash, 2), (Fork, 1), (Leave, 1), (LeaveWriting, 1),
    (Damage(Log, Cut), 6), (Damage(State, Cut), 2), (Damage(Meta, Cut), 1), (Damage(KeyFiles, Cut), 3),
    (Damage(Id, Cut), 2), (Damage(Keyring, Cut), 2), (Damage(Gossip, Cut), 1), (Damage(AnyFile, Cut), 4),
    (CloneId, 1), (OtherKey, 1), (LeftoverPeers, 1), (OldPeers, 1), (Restart, 4), (Interrupt, 2),
    (TermBackup, 7), (LeaderAhead, 2), (WrongPeers(Names), 14), (RunAlone, 8), (Bootstrap, 7),
];
const HARMS: [Harm; 5] = [Cut, Empty, Zero, Flip, Remove];
const MISTAKES: [Mistake; 8] = [Names, Addresses, Ids, GossipPort, HttpPort, Hosts, Surplus, Short];
const FLAG_MISTAKES: [FlagMistake; 4] =
    [FlagMistake::Mistyped, FlagMistake::Reversed, FlagMistake::RaftPort, FlagMistake::Omitted];

/// The features, each with the number of outages of which one has it.
const FEATURES: [(Feature, u64); 17] = [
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
    (Feature::Pastes, 3),
    (Feature::Facts, 4),
    (Feature::Repeats, 4),
    (Feature::AsksAgain, 4),
    (Feature::KeepsReturned, 2),
    (Feature::Pauses, 2),
    (Feature::StalestFirst, 2),
];

/// What happens around the commands of any outage, each with the number of outages of which one has it.
const SLIPS: [(Feature, u64); 4] = [
    (Feature::Boots, 2),
    (Feature::Stutters, 2),
    (Feature::RepeatsLater, 2),
    (Feature::UndoesLater, 2),
];

/// The number of outages of which one has faults that hide writes, in place of those of [`FAULTS`].
const HIDING: u64 = 6;

/// The number of the other outages of which one has a stale server and slips, in place of those faults.
const SLIPPING: u64 = 5;

/// Returns the outage of a seed.
pub(super) fn outage(seed: u64) -> Outage {
    let (outage, rng) = (draw_outage(seed), &mut Rng::new(seed.rotate_left(16)));
    let hides = rng.one_in(HIDING);
    let mut outage = if hides { with_hidden_writes(rng, outage) } else { outage };
    draw_high_term(rng, &mut outage);
    outage.features.extend(SLIPS.iter().filter(|(_, many)| rng.one_in(*many)).map(|pair| pair.0));
    if !hides {
        draw_slips(&mut Rng::new(seed.rotate_left(48)), &mut outage);
    }
    if outage.has(Feature::Boots) && !outage.has(Feature::AtOnce) {
        outage.features.retain(|feature| *feature != Feature::StalestFirst);
        outage.features.push(Feature::StalestFirst);
    }
    outage
}

/// Adds facts of an earlier outage, an undo that stops half way, and rebuilt machines.
///
/// They do harm only beside a stale log, so some outages get one, and more of them.
fn draw_slips(rng: &mut Rng, outage: &mut Outage) {
    use Feature::{Boots, Facts, KeepsDead, NamesLost, Rebuilds};
    let is_stale = rng.one_in(SLIPPING);
    if is_stale {
        replace_with_stale(rng, outage);
    }
    if outage.servers == 1 || outage.rounds().len() > 1 {
        return;
    }
    let mut is_drawn = || if is_stale { !rng.one_in(3) } else { rng.one_in(6) };
    let (has_old_facts, undoes, rebuilds) = (is_drawn(), is_drawn(), is_drawn());
    let slips = [has_old_facts.then_some(Fault::OldFolder), undoes.then_some(Fault::HalfUndo)];
    let slips = rng.shuffled(slips.into_iter().flatten().collect());
    outage.faults.splice(..0, has_old_facts.then_some((Fault::EarlierOutage, Vec::new())));
    outage.faults.extend(slips.into_iter().map(|slip| (slip, Vec::new())));
    let round = Round(&outage.faults);
    // Such machines could begin a cluster of their own, which the manual forbids.
    let may_begin = round.has(|fault| fault == Bootstrap) || outage.has(Feature::ExpectsThree);
    let mut added = Vec::from_iter(is_stale.then_some(KeepsDead));
    added.extend(has_old_facts.then_some(Facts));
    if rebuilds && round.has(|fault| fault == Lose) && !may_begin {
        added.extend([Rebuilds, Boots]);
        added.extend((!outage.has(Feature::Pastes)).then_some(NamesLost));
    }
    added.retain(|feature| !outage.has(*feature));
    outage.features.extend(added);
}

/// Replaces the faults by a server that has missed writes, and often the loss of another log that has them.
fn replace_with_stale(rng: &mut Rng, outage: &mut Outage) {
    use Feature::{
        AtOnce, ExpectsThree, KeepsReturned, LeaderCrashes, Pauses, StaleAsksFirst, StalestFirst,
    };
    outage.servers = [3, 3, 3, 5][rng.index(4)];
    let servers = rng.shuffled(SERVERS[..outage.servers].to_vec());
    let (stale, gone) = (servers[..1].to_vec(), servers[1..=outage.servers / 2].to_vec());
    outage.faults = vec![(Stale, stale)];
    outage
        .faults
        .extend([None, Some(Lose), Some(Damage(Log, Zero))][rng.index(3)].map(|it| (it, gone)));
    outage.features.retain(|it| {
        !matches!(
            it,
            AtOnce
                | Pauses
                | StaleAsksFirst
                | StalestFirst
                | LeaderCrashes
                | KeepsReturned
                | ExpectsThree
        ) && !matches!(it, Feature::StopsHalfWay(_) | Feature::WrongFlags(_) | Feature::HostNames)
    });
    outage.features.push(StalestFirst);
}

/// Often lets a server that has missed writes, or whose log is damaged, have lost many elections before.
///
/// Nomad 1.11 asks for a pre-vote, so the term of a server that is cut off does not rise.
fn draw_high_term(rng: &mut Rng, outage: &mut Outage) {
    let first = outage.rounds()[0];
    let behind =
        first.hit(|it| matches!(it, Stale | Crash | Damage(Log, _)) || it.restores_backup());
    // Agents that run would pass the term on.
    let is_possible = outage.release != Release::CurrentNomad
        && outage.servers > 2
        && !first.has(|fault| fault.runs_agents() || fault == FlipHeader);
    let count = first.0.len();
    if let Some(name) = behind.first().filter(|_| is_possible && !rng.one_in(4)) {
        outage.faults.insert(count, (Fault::HighTerm, vec![name]));
        outage.faults[..=count].sort();
    }
}

/// Replaces the faults by a history after which a careless recovery loses confirmed writes without a sign.
fn with_hidden_writes(rng: &mut Rng, mut outage: Outage) -> Outage {
    use Feature::{Compaction, KeepsDead, KeepsReturned, LeaderCrashes, Snapshots};
    let kind = rng.index(4);
    let sizes: &[usize] = [&[3, 3, 5][..], &[2], &[1, 1, 3], &[3]][kind];
    outage.servers = sizes[rng.index(sizes.len())];
    let servers = rng.shuffled(SERVERS[..outage.servers].to_vec());
    let (one, others) = (servers[..1].to_vec(), servers[1..].to_vec());
    outage.faults = match kind {
        0 => {
            let restored = servers[..=outage.servers / 2].to_vec();
            vec![(Outdate, restored.clone()), (WriteApart, restored)]
        }
        1 => {
            let clone = [Leave, Twin, WriteApart].map(|fault| (fault, one.clone()));
            [clone.into(), vec![(WriteApart, others); rng.index(3)]].concat()
        }
        2 => match rng.index(3) {
            0 if !others.is_empty() => vec![(Quiet, Vec::new()), (Lose, others), (FlipHeader, one)],
            1 => vec![(Quiet, Vec::new()), (FlipHeader, one)],
            _ => vec![(Quiet, Vec::new()), (FlipHeader, servers)],
        },
        _ => vec![(DeleteLogs, one)],
    };
    // These histories decide when snapshots are made, and the rest belongs to the faults that were replaced.
    outage.features.retain(|feature| match feature {
        Snapshots | Compaction => kind == 1 || kind == 2,
        Feature::StopsHalfWay(resume) => *resume != Resume::AfterStart && outage.servers > 1,
        Feature::ExpectsThree => outage.servers == 5,
        KeepsDead | KeepsReturned | LeaderCrashes | Feature::WrongFlags(_) => false,
        _ => true,
    });
    // A side that removes the other one leaves a plain trace of the fork.
    outage.features.push(KeepsDead);
    outage.features.extend((kind < 2 && rng.one_in(2)).then_some(KeepsReturned));
    outage
}

fn draw_outage(seed: u64) -> Outage {
    let mut rng = Rng::new(seed);
    let release = RELEASES[rng.index(RELEASES.len())];
    let servers = [1, 1, 2, 2, 3, 3, 3, 3, 3, 5][rng.index(10)];
    let mut features = vec![Feature::Load];
    features.extend(FEATURES.iter().filter(|(_, many)| rng.one_in(*many)).map(|pair| pair.0));
    // Only a configuration can show a move to the tool.
    let has_config = features.contains(&Feature::Config);
    let pastes = features.contains(&Feature::Pastes);
    features.retain(|feature| match feature {
        Feature::NamesLost => !pastes,
        Feature::Client => release == Release::Consul,
        Feature::NoMap => has_config,
        _ => true,
    });
    draw_habits(&mut rng, seed.is_multiple_of(2), servers, &mut features);
    let name = format!("seed-{seed}");
    let mut outage =
        Outage { name, seed, release, servers, faults: Vec::new(), features, expect: None };
    let count = [1, 2, 2, 3][rng.index(4)];
    let mut first = draw_round(&mut rng, &outage, &SERVERS[..servers], count, |_| true);
    if outage.has(Feature::LeaderCrashes) {
        first.push((LongLog, Vec::new()));
        first.sort();
    }
    // A stored vote counts only if it is asked for before its server stands itself.
    if Round(&first).has(|fault| fault == TermBackup) && !outage.has(Feature::AnyOrder) {
        start_at_once(&mut outage.features, true);
    }
    let second = draw_second_round(&mut rng, &outage, Round(&first));
    draw_new_names(&mut Rng::new(seed.rotate_left(32)), &mut first, &mut outage.features);
    outage.faults = [first, second].concat();
    let all = Round(&outage.faults);
    // A start would have been harmless before the recovery, so it must be harmless half way through it.
    let is_risky = |fault: Fault| {
        fault.tampers()
            || fault.exchanges_addresses()
            || matches!(fault, Fork | LeftoverPeers | WrongPeers(_))
    };
    if outage.resume().is_some() && !all.has(is_risky) {
        outage.features.retain(|feature| !matches!(feature, Feature::StopsHalfWay(_)));
        outage.features.push(Feature::StopsHalfWay(Resume::AfterStart));
    }
    if pastes {
        let needs_config = outage.rounds().into_iter().any(hides_move) && !has_config;
        outage.features.extend(needs_config.then_some(Feature::Config));
    } else if all.has(Fault::moves) && rng.one_in(2) {
        outage.features.push(Feature::WrongFlags(FLAG_MISTAKES[rng.index(FLAG_MISTAKES.len())]));
    } else if all.has(|fault| fault == Lose) && rng.one_in(3) {
        outage.features.push(Feature::WrongFlags(FlagMistake::Omitted));
    }
    if !Round(&outage.faults).has(|fault| fault == Return) {
        outage.features.retain(|feature| *feature != Feature::KeepsReturned);
    }
    outage
}

/// Lets most servers that have run at new addresses do so under new names, as containers do, and up to three times.
fn draw_new_names(rng: &mut Rng, round: &mut Vec<Hit>, features: &mut Vec<Feature>) {
    let moved = Round(round).hit(Fault::moves);
    if moved.is_empty() || !Round(round).has(|fault| fault == Restart) || rng.one_in(5) {
        return;
    }
    round.push((Rename, moved.clone()));
    for _ in 0..rng.index(3) {
        round.push(if rng.one_in(3) { (Redeploy, moved.clone()) } else { (Restart, Vec::new()) });
    }
    round.sort();
    // Without `retry_join`, servers at new addresses never meet, and each log has only one new name.
    let seeds = (!rng.one_in(4)).then_some(Feature::RetryJoin);
    let hosts = rng.one_in(2).then_some([Feature::Facts, Feature::HostNames]);
    for feature in seeds.into_iter().chain(hosts.into_iter().flatten()) {
        if !features.contains(&feature) {
            features.push(feature);
        }
    }
}

/// Returns whether a server may have moved without running there, so that only its configuration shows the move.
fn hides_move(round: Round<'_>) -> bool {
    let may_keep_down = |fault: Fault| {
        !fault.needs_running_agents()
            && !fault.moves()
            && !matches!(fault, Rename | Restart | Redeploy)
    };
    round.has(Fault::moves) && (!round.has(|fault| fault == Restart) || round.has(may_keep_down))
}

/// Adds the ways in which the operator runs `recover` and starts the servers.
fn draw_habits(rng: &mut Rng, any_order: bool, servers: usize, features: &mut Vec<Feature>) {
    let add = |features: &mut Vec<Feature>, new: &[Feature]| {
        features.retain(|feature| !new.contains(feature));
        features.extend(new);
    };
    if any_order {
        add(features, &[Feature::AnyOrder, Feature::IgnoresOrder, Feature::StalestFirst]);
    }
    if servers == 1 {
        return;
    }
    if rng.one_in(5) {
        let resume = [Resume::OldFacts, Resume::NewFacts][rng.index(2)];
        add(features, &[Feature::Facts, Feature::StopsHalfWay(resume)]);
    }
    if rng.one_in(6) {
        // Snapshots would keep the log short.
        features.retain(|feature| !matches!(feature, Feature::Snapshots | Feature::Compaction));
        features.push(Feature::LeaderCrashes);
        start_at_once(features, false);
    } else if rng.one_in(3) {
        start_at_once(features, rng.one_in(2));
    }
    if servers == 5 && rng.one_in(2) {
        features.push(Feature::ExpectsThree);
    }
}

/// Replaces the way in which the servers start.
fn start_at_once(features: &mut Vec<Feature>, stale_asks_first: bool) {
    use Feature::{AtOnce, Pauses, StaleAsksFirst, StalestFirst};
    features.retain(|feature| !matches!(feature, AtOnce | Pauses | StaleAsksFirst | StalestFirst));
    features.push(AtOnce);
    features.extend(stale_asks_first.then_some(StaleAsksFirst));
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
        let needs_quorum = |fault| matches!(fault, Fork | ColdBackup | TermBackup);
        // Of two servers in bootstrap mode, a leader adds neither.
        draw_round(rng, outage, &servers, 1, |fault| !needs_quorum(fault) && fault != Bootstrap)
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
    is_allowed: impl Fn(Fault) -> bool,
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
    // Containers and hosts with DHCP start at their new addresses before anyone notices the move.
    if Round(&hits).has(Fault::moves) && !Round(&hits).has(|it| it == Restart) && !rng.one_in(3) {
        hits.push((Restart, Vec::new()));
        if !can_be_recovered(outage, servers, Round(&hits)) {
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
        WrongPeers(_) if round.has(|other| matches!(other, WrongPeers(_))) => return None,
        WrongPeers(_) => WrongPeers(MISTAKES[rng.index(MISTAKES.len())]),
        fault => fault,
    };
    if round.has(|other| other == fault || other.moves() && fault.moves()) {
        return None;
    }
    let all = servers.len();
    let (least, most) = match fault {
        Fork => return (all > 2).then_some((fault, Vec::new())),
        LeaderAhead => return (all > 1).then_some((fault, Vec::new())),
        Restart | Interrupt => return (!round.0.is_empty()).then_some((fault, Vec::new())),
        RunAlone | Bootstrap if round.0.is_empty() || all == 1 => return None,
        // The mode matters on a server that has lost its log, or from which the tool may take it.
        Bootstrap => {
            let hit = round.hit(|it| it != Lose && (it.may_destroy_log() || it.restores_backup()));
            return Some((fault, some(rng, if hit.is_empty() { servers } else { &hit }, 1, 1)?));
        }
        RunAlone => (1, 2),
        TermBackup => (all / 2 + 1, all - 1),
        WrongPeers(Short) if all == 1 => return None,
        Damage(KeyFiles, _) if outage.release != Release::Nomad => return None,
        Damage(State | Meta, _) if !outage.has_snapshots() => return None,
        Damage(Log, _) | WrongPeers(_) if rng.one_in(2) => (all, all),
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
    spares_one(&takes_keys)
        && (has_snapshot || spares_one(&Fault::may_destroy_log))
        && !may_lose_data_by_hand(servers, round)
}

/// Returns whether agents that the operator starts before asking the tool may overwrite the newest log.
fn may_lose_data_by_hand(servers: &[&str], round: Round<'_>) -> bool {
    // Such agents have forgotten a part of their log.
    let misleads = |fault: Fault| {
        let is_silent = matches!(fault, Damage(Log | AnyFile, Empty | Remove | Flip));
        is_silent || fault.restores_backup()
    };
    let has_peers = round.has(|fault| matches!(fault, WrongPeers(_)));
    let without_ids = round.hit(|fault| matches!(fault, WrongPeers(it) if it.is_in_ids()));
    let peers_may_elect = has_peers && without_ids.len() < servers.len();
    let restarts = round.has(|fault| fault == Restart);
    let lacks_logs = round.has(Fault::may_destroy_log);
    let begins_anew = lacks_logs && round.has(|fault| fault == Bootstrap);
    // A shorter list of voters may give the stale ones a majority.
    let has_stale = round.has(|fault| matches!(fault, Fork | Stale | Crash | Leave | LeaveWriting));
    let is_shorter = lacks_logs || round.has(|fault| fault == WrongPeers(Short));
    // A server at the address of another voter can elect itself, which does harm if its log is stale or empty.
    let votes_twice = round.has(Fault::exchanges_addresses);
    (restarts || peers_may_elect) && round.has(misleads)
        || votes_twice && (peers_may_elect || restarts && (has_stale || lacks_logs))
        || (restarts || has_peers) && begins_anew
        || peers_may_elect && has_stale && is_shorter
}

/// Returns between `least` and `most` of the servers, or `None` if there is no such number.
fn some(
    rng: &mut Rng,
    servers: &[&'static str],
    least: usize,
    most: usize,
) -> Option<Vec<&'static str>> {
    let count = least + rng.index(most.checked_sub(least)? + 1);
    Some(rng.shuffled(servers.to_vec())[..count].to_vec())
}
