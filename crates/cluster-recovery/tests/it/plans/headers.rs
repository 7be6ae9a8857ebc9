//! Logs whose newest header is damaged.

use cluster_recovery::Product::{Consul, Nomad};
use cluster_recovery::{Facts, LostHeader, Restored, Store};

use super::{ALL, at, cluster, ending};
use crate::asked::Asked;

const ASKS: &str = "!to lose all writes after entry 50, use --back-to 50";

/// Returns a change that damages the header with which the log has ended at this entry, if that is known.
fn hiding(index: Option<u64>) -> impl Fn(&mut Facts) {
    move |facts| {
        let mut header = LostHeader::default();
        header.last = index.map(|index| at(2, index));
        facts.details.raft.lost_header = Some(header);
    }
}

#[test]
fn a_write_that_only_a_damaged_header_has_is_given_up_only_with_consent() {
    for hidden in [Some(51), None] {
        let lone = cluster(Nomad, 1).with(&[1], hiding(hidden));
        let survivor = cluster(Consul, 3).with(&[1], hiding(hidden)).without(&[2, 3]);
        let all = cluster(Consul, 3).with(ALL, hiding(hidden));
        for (outage, steps) in [(lone, ""), (survivor.lost(&["s2", "s3"]), "s1 peers=1"), (all, "")]
        {
            outage.check(ASKS);
            outage.clone().any_order(true).check(ASKS);
            assert_eq!(outage.plan().fallback().unwrap().at, at(2, 50));
            let agreed = outage.back_to(50);
            agreed.check(steps);
            agreed.check_warning("all writes after entry 50 are lost");
        }
    }
}

#[test]
fn no_consent_is_needed_if_another_log_has_the_write() {
    for hidden in [Some(51), None] {
        let hit = |size| cluster(Consul, size).with(&[1], hiding(hidden));
        hit(3).with(&[2, 3], ending(2, 51)).check("");
        hit(2).with(&[2], ending(2, 51)).check("");
        // s1 has forgotten the write, so it could elect s3.
        let one_copy = hit(3).with(&[2], ending(2, 51));
        assert_eq!(one_copy.plan().restored, Some(Restored::Shown));
    }
    // The last transaction has only stored a vote.
    cluster(Consul, 1).with(&[1], hiding(Some(50))).check("");
}

#[test]
fn a_longer_log_may_have_only_a_part_of_the_write() {
    let pair = |hidden| {
        cluster(Consul, 3).without(&[3]).with(&[1], hiding(hidden)).with(&[2], ending(2, 51))
    };
    // s3 may lack that write, too, and would then elect s1.
    assert_eq!(pair(Some(51)).plan().losses(), ["s3"]);
    pair(Some(51)).lost(&["s3"]).check("s1 -raft, s1 term=3, s2 peers=2");
    pair(Some(53)).check("!use --back-to 51");
    pair(None).check("!use --back-to 51");
    // The others are a majority, but may have been restored.
    cluster(Consul, 3).with(&[1], hiding(None)).with(&[2, 3], ending(2, 40)).check(ASKS);
}

#[test]
fn a_damaged_list_of_segments_comes_before_the_steps_for_its_sealed_tail() {
    let outage = cluster(Nomad, 1).with(&[1], hiding(None)).with(&[1], |facts| {
        facts.details.raft.store = Some(Store::Wal);
        facts.details.raft.wal.is_tail_sealed = true;
    });
    outage.check(ASKS);
    assert_eq!(outage.plan().fallback().unwrap().folder, "raft/wal/wal-meta.db");
    outage.back_to(50).check("!needs a new log");
}
