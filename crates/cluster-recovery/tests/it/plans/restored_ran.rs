//! Restored servers that have run, while the other log has dropped the entries to compare.

use cluster_recovery::Product::{Consul, Nomad};
use cluster_recovery::{Configuration, Emptied, Facts, Snapshot, TermHead};

use super::{ALL, Outage, at, cluster, log, servers, with_term};

const LATER: &str = "!but was written later";
const NO_TIMES: &str = "!keep s3, unless the restored servers have run";

/// Returns a change that leaves entries 190 to 215 of term 5, and a snapshot that was made at this time.
pub(super) fn shortened(snapshot_time: u64) -> impl Fn(&mut Facts) {
    move |facts| {
        let mut snapshot = Snapshot::default();
        (snapshot.at, snapshot.time) = (at(5, 200), Some(snapshot_time));
        (snapshot.servers, snapshot.servers_index) = (log(facts).servers().into(), 1);
        let log = log(facts);
        (log.last, log.current_term, log.snapshot) = (at(5, 215), 5, Some(snapshot.at));
        (log.terms, log.blocks) = (vec![at(5, 190)], Vec::new());
        log.configurations =
            vec![Configuration { at: snapshot.at, servers: snapshot.servers.clone() }];
        facts.details.raft.snapshot = Some(snapshot);
    }
}

pub(super) fn written(time: u64) -> impl Fn(&mut Facts) {
    move |facts| facts.details.raft.last_time = Some(time)
}

/// s1 and s2 end at entry 53 of term 3. The last entry of s3 is from the time 1000.
fn restored(time: u64, snapshot_time: u64) -> Outage {
    let old = cluster(Nomad, 3).with(&[1, 2], with_term(at(3, 51), vec![0, 0, 1]));
    old.with(&[1, 2], written(time)).with(&[3], shortened(snapshot_time)).with(&[3], written(1000))
}

#[test]
fn an_older_log_that_was_written_later_is_a_side() {
    // A backup can make the snapshot after the restored servers have run.
    for snapshot_time in [990, 3000] {
        let ran = restored(2000, snapshot_time);
        ran.check(LATER);
        ran.clone().any_order(true).check(LATER);
        ran.clone().without(&[2]).lost(&["s2"]).check(LATER);
        assert_eq!(ran.sides(), ["s1,s2", "s3"]);
        ran.clone().lost(&["s1"]).check(LATER);
        ran.lost(&["s3"]).check("s3 -raft, s3 term=6, s3 -node-id, s3 later");
        restored(500, snapshot_time).check("s1 -raft, s1 term=6, s2 -raft, s2 term=6, s3 peers=3");
    }
}

#[test]
fn the_first_entry_that_is_left_counts_if_the_newer_log_has_gone_on() {
    let beginning = |time| {
        let mut head = TermHead::default();
        (head.first, head.time) = (at(5, 190), Some(time));
        let outage = restored(500, 990);
        outage.with(&[3], |facts| facts.details.raft.term_heads = vec![head.clone()])
    };
    beginning(400).check(LATER);
    beginning(500).check("s1 -raft, s1 term=6, s2 -raft, s2 term=6, s3 peers=3");
}

#[test]
fn a_snapshot_without_entries_can_only_show_a_fork() {
    let sent = |time| restored(time, 990).with(&[3], |facts| facts.details.raft.last_time = None);
    sent(2000).check(LATER);
    sent(500).check(NO_TIMES);
}

#[test]
fn equal_checksums_count_more_than_a_clock() {
    let lagging = cluster(Nomad, 3)
        .with(ALL, with_term(at(3, 51), vec![0, 0, 1]))
        .with(&[1], written(2000))
        .with(&[2, 3], with_term(at(4, 54), vec![0, 0]))
        .with(&[2, 3], written(1000));
    lagging.check("");
}

#[test]
fn without_times_only_a_majority_behind_the_snapshot_is_a_side() {
    let behind = cluster(Consul, 3).with(&[3], shortened(990));
    behind.check(NO_TIMES);
    behind.clone().with(&[2], shortened(990)).check("");
    assert_eq!(behind.sides(), ["s1,s2", "s3"]);
    // No write of s2 is given up with the name of s1.
    behind.clone().lost(&["s1"]).check(NO_TIMES);
    let chosen = behind.lost(&["s1", "s2"]);
    chosen.check("s1 -raft, s2 -raft, s1 term=6, s2 term=6, s3 peers=3, s1 later, s2 later");
    // The same flags finish a recovery that has stopped after s1.
    let half = chosen.with(&[1], |facts| {
        let mut emptied = Emptied::default();
        (emptied.kept, emptied.newest) = (Some(at(2, 50)), at(5, 215));
        emptied.address = Some(servers(&[1]).remove(0).address);
        (facts.raft, facts.details.raft.emptied) = (cluster_recovery::Raft::Empty, Some(emptied));
    });
    assert_eq!(half.plan().refusal, None);
}
