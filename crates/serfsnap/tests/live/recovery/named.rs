//! The outages that operators report, each on both products.

use test_support::Product;

use super::fault::Fault::{
    self, CloneId, Crash, CutId, CutKeyring, CutLog, EmptyId, EmptyKeyring, Fork, Interrupt, Leave,
    LeaveWriting, LeftoverPeers, Lose, Move, OldPeers, OtherKey, RemoveId, Restart, Wipe, ZeroLog,
};
use super::outage::Expect::{self, Any, Peers, Serves, Steps};
use super::outage::Feature::{self, Client, Config, Facts, NamesLost, Secured};
use super::outage::Outage;

const ALL: &str = "s1 s2 s3";

/// The name, the number of servers, the faults, the features, and the plans for Consul and for Nomad.
type Row = (&'static str, usize, &'static [(Fault, &'static str)], &'static [Feature], [Expect; 2]);

#[rustfmt::skip]
const TABLE: &[Row] = &[
    ("healthy",           3, &[],                                           &[],          [Serves, Serves]),
    ("all_moved",         3, &[(Move, ALL)],                                &[],          [Steps, Peers]),
    ("all_moved_config",  3, &[(Move, ALL)],                                &[Config, Secured], [Steps, Peers]),
    ("all_moved_facts",   3, &[(Move, ALL)],                                &[Facts],     [Steps, Peers]),
    ("two_moved",         3, &[(Move, "s2 s3")],                            &[Config],    [Steps, Peers]),
    ("one_moved",         3, &[(Move, "s3")],                               &[],          [Steps, Steps]),
    ("solo_moved",        1, &[(Move, "s1")],                               &[Config],    [Any, Any]),
    ("forked_moved",      3, &[(Fork, ""), (Move, ALL)],                    &[],          [Steps, Peers]),
    ("stranded_client",   3, &[(Move, ALL)],                                &[Client],    [Steps, Peers]),
    ("two_lost",          3, &[(Crash, "s2 s3"), (Lose, "s2 s3")],          &[],          [Peers, Peers]),
    ("all_left",          3, &[(Leave, ALL)],                               &[],          [Steps, Any]),
    ("left_writing",      3, &[(LeaveWriting, ALL)],                        &[Config],    [Steps, Any]),
    ("last_leaver_lost",  3, &[(Leave, ALL), (Lose, "s3")],                 &[NamesLost], [Peers, Peers]),
    ("last_voter_moved",  3, &[(Leave, "s3 s2"), (Move, ALL)],              &[],          [Steps, Peers]),
    ("wiped",             3, &[(Wipe, "s3")],                               &[Config],    [Steps, Steps]),
    ("cut_log",           3, &[(CutLog, "s3")],                             &[],          [Steps, Steps]),
    ("zeroed_logs",       3, &[(ZeroLog, "s2 s3")],                         &[],          [Peers, Peers]),
    ("cloned_id",         3, &[(CloneId, "s3")],                            &[],          [Steps, Steps]),
    ("cloned_id_ran",     3, &[(CloneId, "s3"), (Restart, "")],             &[Config],    [Steps, Steps]),
    ("empty_id",          3, &[(EmptyId, "s3")],                            &[],          [Steps, Steps]),
    ("cut_ids",           3, &[(CutId, ALL)],                               &[],          [Steps, Steps]),
    ("removed_ids",       3, &[(RemoveId, ALL)],                            &[Config],    [Steps, Steps]),
    ("other_key",         3, &[(OtherKey, "s3")],                           &[],          [Steps, Steps]),
    ("cut_keys",          3, &[(EmptyKeyring, "s2"), (CutKeyring, "s3")],   &[],          [Steps, Steps]),
    ("ids_and_keyrings",  3, &[(CutId, "s1 s2"), (OtherKey, "s3")],         &[Facts],     [Steps, Steps]),
    ("leftover_peers",    3, &[(LeftoverPeers, "s3")],                      &[],          [Steps, Steps]),
    ("old_peers",         3, &[(OldPeers, ALL)],                            &[],          [Steps, Steps]),
    ("half_applied",      3, &[(Move, ALL), (Interrupt, "")],               &[],          [Any, Any]),
    ("half_applied_lost", 5, &[(Lose, "s3 s4 s5"), (Interrupt, "")],        &[NamesLost], [Any, Any]),
];

pub(super) fn outages() -> Vec<Outage> {
    let mut outages = Vec::new();
    for (seed, &(name, servers, faults, features, plans)) in (1..).zip(TABLE) {
        for (product, expect) in [Product::Consul, Product::Nomad].into_iter().zip(plans) {
            if product == Product::Nomad && features.contains(&Client) {
                continue;
            }
            let split = |&(fault, names): &(Fault, &'static str)| {
                (fault, names.split_whitespace().collect())
            };
            outages.push(Outage {
                name: format!("{}-{name}", product.program()),
                seed,
                product,
                servers,
                faults: faults.iter().map(split).collect(),
                features: features.to_vec(),
                expect: Some(expect),
            });
        }
    }
    outages
}
