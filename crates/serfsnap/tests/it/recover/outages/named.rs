//! The outages that operators report, and those that a release has got wrong, each on all agents that can have it.

use test_support::Release;

use super::attempt::Mistake::{self, Addresses, GossipPort, Hosts, HttpPort, Ids, Short, Surplus};
use super::damage::Harm::{Cut, Empty, Flip, Remove, Zero};
use super::damage::Part::{Id, KeyFiles, Keyring, Log, States};
use super::fault::Fault::{
    self, Abandon, Backup, BigValue, Bootstrap, ClientReturns, CloneId, ColdBackup, Crash, Damage,
    DeleteLogs, EarlierOutage, FlipHeader, Fork, HalfUndo, HighTerm, Interrupt, LeaderAhead, Leave,
    LeaveWriting, LeftoverPeers, LongLog, Lose, Move, OldFolder, OldPeers, OtherKey, Outdate,
    Promote, Quiet, Recover, Redeploy, Rename, Restart, Return, Rotate, RunAlone, Shift, Stale,
    TermBackup, Twin, Wipe, WriteApart, WrongPeers,
};
use super::outage::Expect::{self, Any, Healthy, Names, Peers, Salvage, Sides, Steps};
use super::outage::Feature::{
    self, Advertises, AnyOrder, AtOnce, Boots, Client, Compaction, Config, ExpectsThree, Facts,
    HostNames, IgnoresOrder, KeepsDead, KeepsReturned, LeaderCrashes, NamesLost, NoMap, Overlooks,
    Pastes, Rebuilds, Repeats, RepeatsLater, RetryJoin, Secured, Snapshots, StaleAsksFirst,
    StalestFirst, StopsHalfWay, Stutters, UndoesLater, WrongFlags,
};
use super::outage::FlagMistake::{Mistyped, RaftPort, Reversed};
use super::outage::Resume::{AfterStart, NewFacts, OldFacts};
use super::outage::{Outage, RELEASES, Round};

const ALL: &str = "s1 s2 s3";

/// The name, the number of servers, the faults, the features, and the plans for Consul and for Nomad.
type Row = (&'static str, usize, &'static [(Fault, &'static str)], &'static [Feature], [Expect; 2]);

#[rustfmt::skip]
const TABLE: &[Row] = &[
    ("healthy",           3, &[],                                           &[],          [Healthy, Healthy]),
    ("all_moved",         3, &[(Move, ALL)],                                &[],          [Steps, Peers]),
    ("all_moved_config",  3, &[(Move, ALL)],                                &[Config, Secured], [Steps, Peers]),
    ("all_moved_facts",   3, &[(Move, ALL)],                                &[Facts],     [Steps, Peers]),
    ("two_moved",         3, &[(Move, "s2 s3")],                            &[Config],    [Steps, Peers]),
    ("one_moved",         3, &[(Move, "s3")],                               &[],          [Steps, Steps]),
    ("solo_moved",        1, &[(Move, "s1")],                               &[Config],    [Peers, Peers]),
    ("forked_moved",      3, &[(Fork, ""), (Move, ALL)],                    &[],          [Sides, Sides]),
    ("stranded_client",   3, &[(Move, ALL)],                                &[Client],    [Steps, Peers]),
    ("two_lost",          3, &[(Crash, "s2 s3"), (Lose, "s2 s3")],          &[],          [Peers, Peers]),
    ("all_left",          3, &[(Leave, ALL)],                               &[],          [Steps, Any]),
    ("left_writing",      3, &[(LeaveWriting, ALL)],                        &[Config],    [Steps, Any]),
    ("last_leaver_lost",  3, &[(Leave, ALL), (Lose, "s3")],                 &[NamesLost], [Peers, Peers]),
    ("last_voter_moved",  3, &[(Leave, "s3 s2"), (Move, ALL)],              &[],          [Steps, Peers]),
    ("wiped",             3, &[(Wipe, "s3")],                               &[Config],    [Steps, Steps]),
    ("cut_log",           3, &[(Damage(Log, Cut), "s3")],                   &[],          [Steps, Steps]),
    ("zeroed_logs",       3, &[(Damage(Log, Zero), "s2 s3")],               &[],          [Peers, Peers]),
    ("cloned_id",         3, &[(CloneId, "s3")],                            &[],          [Steps, Steps]),
    ("cloned_id_ran",     3, &[(CloneId, "s3"), (Restart, "")],             &[Config],    [Steps, Steps]),
    ("empty_id",          3, &[(Damage(Id, Empty), "s3")],                  &[],          [Steps, Steps]),
    ("cut_ids",           3, &[(Damage(Id, Cut), ALL)],                     &[],          [Steps, Steps]),
    ("removed_ids",       3, &[(Damage(Id, Remove), ALL)],                  &[Config],    [Steps, Steps]),
    ("other_key",         3, &[(OtherKey, "s3")],                           &[],          [Steps, Steps]),
    ("cut_keys",          3, &[(Damage(Keyring, Empty), "s2"), (Damage(Keyring, Cut), "s3")], &[], [Steps, Steps]),
    ("ids_and_keyrings",  3, &[(OtherKey, "s3"), (Damage(Id, Cut), "s1 s2")], &[Facts],   [Steps, Steps]),
    ("leftover_peers",    3, &[(LeftoverPeers, "s3")],                      &[],          [Steps, Steps]),
    ("old_peers",         3, &[(OldPeers, ALL)],                            &[],          [Steps, Steps]),
    ("half_applied",      3, &[(Move, ALL), (Interrupt, "")],               &[],          [Any, Any]),
    ("half_applied_lost", 5, &[(Lose, "s3 s4 s5"), (Interrupt, "")],        &[NamesLost], [Any, Any]),

    ("healthy_advertise", 3, &[],                                           &[Advertises, Config], [Healthy, Healthy]),
    ("renamed",           3, &[(Move, ALL), (Rename, ALL), (Restart, "")],  &[NoMap],     [Any, Peers]),
    ("remap",             3, &[(Move, ALL)],                                &[WrongFlags(Mistyped)], [Any, Any]),
    ("remap_reversed",    3, &[(Move, ALL)],                                &[WrongFlags(Reversed)], [Any, Any]),
    ("remap_port",        3, &[(Move, ALL)],                                &[WrongFlags(RaftPort)], [Any, Any]),
    ("swap_repeated",     3, &[(Rotate, "s1 s2")],                          &[Repeats],   [Peers, Peers]),
    ("swapstale",         3, &[(Stale, "s1"), (Rotate, "s1 s2")],           STALE,        [Peers, Peers]),
    ("swapstale_rotated", 3, &[(Stale, "s1"), (Rotate, ALL)],               STALE,        [Peers, Peers]),
    ("swapstale_shifted", 3, &[(Stale, "s1"), (Move, "s3"), (Shift, "s1 s2")], STALE,     [Peers, Peers]),
    ("backups",           3, &[(ColdBackup, "s1 s2")],                      &[Boots, StalestFirst], [Peers, Peers]),
    ("backups_compact",   3, &[(ColdBackup, "s1 s2")],                      &[Compaction, StalestFirst], [Any, Peers]),
    ("backups_uneven",    3, &[(Backup, "s1 s2")],                          &[StalestFirst], [Any, Any]),
    ("forked_keep_new",   3, FORKED,                                        &[],          [Sides, Sides]),
    ("forked_keep_old",   3, FORKED,                                        &[KeepsReturned], [Sides, Sides]),
    ("nonvoter",          3, &[(Promote, "s3 s2"), (Lose, "s1")],           &[NamesLost], [Any, Peers]),
    ("chunked",           3, &[(BigValue, ""), (Lose, "s2 s3")],            &[NamesLost], [Names("large value"), Any]),
    ("keystore",          3, &[(Damage(KeyFiles, Cut), "s1")],              &[],          [Any, Steps]),
    ("keystore_cut",      3, &[(Damage(KeyFiles, Cut), ALL)],               &[],          [Any, Names("key")]),
    ("keystore_gone",     3, &[(Damage(KeyFiles, Remove), ALL)],            &[],          [Any, Names("key")]),
    ("salvage_solo",      1, &[(Damage(Log, Zero), "s1")],                  &[Compaction], [Salvage, Salvage]),
    ("salvage",           3, &[(Damage(Log, Cut), ALL)],                    &[Compaction], [Salvage, Salvage]),
    ("ages",              3, &[(Backup, "s1 s2"), (Damage(Log, Zero), ALL)], &[Compaction, StalestFirst], [Salvage, Salvage]),
    ("onelog",            3, &[(Stale, "s3"), (Damage(Log, Zero), "s1")],   STALE_SNAPSHOTS, [Steps, Steps]),
    ("flipsnap",          3, &[(Stale, "s3"), (Damage(States, Flip), "s1"), (Lose, "s2")], STALE_SNAPSHOTS, [Steps, Steps]),

    ("revote",            3, &[(TermBackup, "s1 s2")],                      &[AtOnce, StaleAsksFirst], [Peers, Peers]),
    ("tried",             3, &[RESTORED, (RunAlone, "s3 s1")],              &[StalestFirst], [Any, Any]),
    ("bootstrap",         3, &[(Bootstrap, "s1"), (Damage(Log, Zero), "s1")], &[IgnoresOrder, StalestFirst], [Steps, Steps]),
    ("peers_names",       3, &[(WrongPeers(Mistake::Names), ALL)],          &[],          [Peers, Peers]),
    ("peers_names_one",   3, &[(WrongPeers(Mistake::Names), "s1")],         &[],          [Any, Any]),
    ("peers_addresses",   3, &[(WrongPeers(Addresses), ALL)],               &[],          [Peers, Peers]),
    ("peers_ids",         3, &[(WrongPeers(Ids), ALL)],                     &[],          [Peers, Peers]),
    ("peers_port",        3, &[(WrongPeers(GossipPort), ALL)],              &[],          [Any, Peers]),
    ("peers_port_config", 3, &[(WrongPeers(GossipPort), ALL)],              &[Config],    [Any, Peers]),
    ("peers_http",        3, &[(WrongPeers(HttpPort), ALL)],                &[],          [Any, Peers]),
    ("peers_hosts",       3, &[(WrongPeers(Hosts), ALL)],                   &[],          [Any, Peers]),
    ("peers_surplus",     3, &[(WrongPeers(Surplus), ALL)],                 &[],          [Peers, Peers]),
    ("peers_short",       3, &[(WrongPeers(Short), "s1 s2")],               &[],          [Any, Any]),

    ("anyorder",          3, &[RESTORED],                                   REBOOT,       [Peers, Peers]),
    ("anyorder_one",      3, &[(ColdBackup, "s1")],                         NO_ORDER,     [Steps, Steps]),
    ("noorder",           3, &[RESTORED, (Recover, "")],                    NO_ORDER,     [Any, Any]),
    ("noorder_five",      5, &[(ColdBackup, "s1 s2 s3")],                   REBOOT,       [Peers, Peers]),
    ("noorder_boot",      3, &[RESTORED, (Bootstrap, "s1")],                NO_ORDER,     [Peers, Peers]),
    ("noorder_moved",     3, &[RESTORED, (Move, ALL)],                      NO_ORDER,     [Peers, Peers]),
    ("five",              5, &[(ColdBackup, "s1 s2 s3")],                   &[AnyOrder, IgnoresOrder, StalestFirst, ExpectsThree], [Peers, Peers]),
    ("catchup",           3, &[(LongLog, ""), (LeaderAhead, "")],           &[AnyOrder, IgnoresOrder, AtOnce, LeaderCrashes], [Peers, Peers]),
    ("onelog_unseen",     3, &[(Stale, "s3"), (Damage(Log, Zero), "s1")],   &[AnyOrder, IgnoresOrder, StalestFirst, KeepsDead, Overlooks], [Peers, Peers]),
    ("halfway",           3, &[(Backup, "s1 s2")],                          &[AnyOrder, IgnoresOrder, StalestFirst, Facts, StopsHalfWay(OldFacts)], [Peers, Peers]),
    ("halfway_new_facts", 3, &[(Backup, "s1 s2")],                          &[AnyOrder, IgnoresOrder, StalestFirst, Facts, StopsHalfWay(NewFacts)], [Peers, Peers]),
    ("halfway_started",   3, &[(Stale, "s1"), (LeaderAhead, "")],           &[AnyOrder, IgnoresOrder, StalestFirst, KeepsDead, Facts, StopsHalfWay(AfterStart)], [Peers, Peers]),
    ("newest_lost",       3, &[RESTORED, (Abandon, ""), (Lose, "s3")],      NO_ORDER,     [Any, Any]),
    ("newest_lost_ran",   3, &[RESTORED, (Abandon, ""), (Lose, "s3"), (Restart, "")], &[AnyOrder, IgnoresOrder, AtOnce, Facts, NamesLost], [Any, Any]),
    ("peers_after_move",  3, &[(Shift, ALL), (WrongPeers(Ids), ALL)],       &[],          [Peers, Peers]),
    ("left_and_shifted",  5, &[(Leave, "s3 s5"), (Shift, "s5 s3 s4 s1")],   &[Compaction, Config, AnyOrder], [Any, Any]),
    ("wiped_moved",       3, &[(Wipe, "s2"), (Move, ALL)],                  &[Config, AnyOrder], [Peers, Peers]),

    ("solo_moved_ran",    1, &[(Move, "s1"), (Restart, "")],                &[Pastes],    [Peers, Peers]),
    ("peers_after_swap",  2, &[(Rotate, "s1 s2"), (WrongPeers(Ids), "s1 s2")], &[],       [Peers, Peers]),
    ("pair_moved",        2, &[(Move, "s1 s2")],                            &[],          [Peers, Peers]),
    ("rotated_ran",       3, &[(Rotate, ALL), (Restart, "")],               &[Pastes, AnyOrder], [Any, Any]),
    ("rotated_ran_map",   3, &[(Rotate, ALL), (Restart, "")],               &[],          [Any, Any]),
    ("shifted_ran",       3, &[(Shift, ALL), (Restart, "")],                &[Pastes, Facts], [Any, Any]),

    ("redeployed",        3, &[(Move, ALL), RENAMED, RAN],                  HOSTS,        [Any, Peers]),
    ("redeployed_twice",  3, &[(Move, ALL), RENAMED, RAN, RAN],             HOSTS,        [Any, Peers]),
    ("redeployed_copied", 3, &[(Move, ALL), RENAMED, RAN],                  NO_HOSTS,     [Any, Peers]),
    ("redeployed_misread", 3, &[(Move, ALL), RENAMED, RAN, RAN],            NO_HOSTS,     [Any, Peers]),
    ("redeployed_rotated", 3, &[(Rotate, ALL), RENAMED, RAN, (Redeploy, ALL)], NO_HOSTS,  [Any, Any]),
    ("redeployed_solo",   1, &[(Move, "s1"), (Rename, "s1"), RAN, (Redeploy, "s1")], HOSTS, [Peers, Peers]),
    ("redeployed_lost",   3, &[(Move, ALL), RENAMED, RAN, (Recover, ""), (Lose, "s1 s3")], HOSTS, [Peers, Peers]),

    ("client_returns",    3, &[RETURNED, (Lose, "c1")],                     WITH_CLIENT,  [Healthy, Any]),
    ("client_returns_lost", 3, &[RETURNED, (Lose, "s2 s3 c1")],             WITH_CLIENT,  [Peers, Any]),
    ("client_returns_solo", 1, &[RETURNED, (Lose, "c1")],                   WITH_CLIENT,  [Healthy, Any]),

    ("log_deleted_ran",   1, &[(Move, "s1"), (Damage(Log, Remove), "s1"), RAN], &[Compaction], [Any, Any]),
    ("logs_deleted",      3, &[(DeleteLogs, "s3")],                         &[Pastes, KeepsDead], [Any, Any]),

    ("restored_ran",      3, RESTORED_RAN,                                  &[Pastes, KeepsDead, KeepsReturned], [Sides, Sides]),
    ("restored_ran_lost", 3, RESTORED_RAN,                                  &[Pastes, KeepsDead], [Sides, Sides]),
    ("twins",             2, TWINS,                                         &[Pastes, KeepsReturned], [Sides, Sides]),
    ("twins_original",    2, TWINS,                                         &[Pastes, Facts], [Sides, Sides]),
    ("header",            1, &[(Quiet, ""), (FlipHeader, "s1")],            &[Pastes],    [Any, Any]),
    ("header_of_one",     3, &[(Quiet, ""), (FlipHeader, "s1")],            &[Pastes],    [Any, Any]),

    ("boot",              3, &[(Backup, "s1 s2"), (Wipe, "s2")],            &[Boots, StalestFirst, Config], [Peers, Peers]),
    ("high_term",         3, &[(Stale, "s3"), (HighTerm, "s3")],            NO_ORDER,     [Steps, Steps]),
    ("undo_later",        3, &[(Lose, "s2 s3")],                            &[NamesLost, Stutters, UndoesLater], [Peers, Peers]),
    ("swap_later",        3, &[(Rotate, "s1 s2")],                          &[Compaction, Stutters, RepeatsLater], [Peers, Peers]),

    ("rebuilt",           3, &[(Stale, "s2"), (Lose, "s1")],                &[KeepsDead, NamesLost, Boots, StalestFirst, Rebuilds], [Peers, Peers]),
    ("old_folder",        3, &[(EarlierOutage, ""), (Stale, "s1"), (OldFolder, "")], SLIP, [Any, Any]),
    ("half_undo",         3, &[(Stale, "s2"), (Damage(Log, Zero), "s1"), (HalfUndo, "")], SLIP, [Any, Any]),
];

const SLIP: &[Feature] = &[KeepsDead, StalestFirst, Facts];

const RESTORED_RAN: &[(Fault, &str)] = &[(Outdate, "s1 s2"), (WriteApart, "s1 s2")];
const TWINS: &[(Fault, &str)] =
    &[(Leave, "s2"), (Twin, "s2"), (WriteApart, "s2"), (WriteApart, "s1"), (WriteApart, "s1")];

const RENAMED: (Fault, &str) = (Rename, ALL);
const RAN: (Fault, &str) = (Restart, "");
/// Renamed servers find each other, and the operator only pastes. The facts have the hosts' names, or lack them.
const HOSTS: &[Feature] = &[RetryJoin, Pastes, Facts, HostNames];
const NO_HOSTS: &[Feature] = &[RetryJoin, Pastes];

const RETURNED: (Fault, &str) = (ClientReturns, "s1");
const WITH_CLIENT: &[Feature] = &[Client, Pastes, Facts, HostNames];

const RESTORED: (Fault, &str) = (ColdBackup, "s1 s2");
/// The two worst ways to start after `--any-order`.
const REBOOT: &[Feature] = &[AnyOrder, IgnoresOrder, AtOnce, StaleAsksFirst];
const NO_ORDER: &[Feature] = &[AnyOrder, IgnoresOrder, StalestFirst];

/// The stale server is still a voter, and starts first.
const STALE: &[Feature] = &[KeepsDead, StalestFirst, Config];
const STALE_SNAPSHOTS: &[Feature] = &[KeepsDead, StalestFirst, Snapshots];
/// A stale server is recovered alone and takes writes, and then one with the writes that it had missed returns.
const FORKED: &[(Fault, &str)] = &[(Stale, "s1"), (Lose, "s2 s3"), (Recover, ""), (Return, "s2")];

pub(super) fn outages() -> Vec<Outage> {
    let mut outages = Vec::new();
    for (seed, &(name, servers, faults, features, [consul, nomad])) in (1..).zip(TABLE) {
        let split =
            |&(fault, names): &(Fault, &'static str)| (fault, names.split_whitespace().collect());
        outages.extend(RELEASES.map(|release| Outage {
            name: format!("{}-{name}", release.word()),
            seed,
            release,
            servers,
            faults: faults.iter().map(split).collect(),
            features: features.to_vec(),
            expect: Some(release.product().choose(consul, nomad)),
        }));
    }
    outages.retain(is_possible);
    outages
}

/// Returns whether the agent has what the outage needs.
fn is_possible(outage: &Outage) -> bool {
    let faults = Round(&outage.faults);
    if outage.has(Client) || faults.has(|fault| fault == BigValue) {
        return outage.release == Release::Consul;
    }
    outage.release == Release::Nomad || !faults.has(|fault| matches!(fault, Damage(KeyFiles, _)))
}
