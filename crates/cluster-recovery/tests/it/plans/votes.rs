//! Stored votes, and the question whether a server was restored.

use cluster_recovery::Product::Consul;
use cluster_recovery::{Facts, Restored, Verdict};

use super::{ALL, Outage, at, cluster, damage, ending, log, with_term};
use crate::asked::Asked;

/// s1 and s2 are restored to term 2. s3 has the entries of term 3, in which it has voted for this server.
fn restored_before_vote(candidate: usize) -> Outage {
    cluster(Consul, 3).with(&[3], with_term(at(3, 51), vec![0, 1])).with(&[3], |facts| {
        let ballot = facts.details.raft.ballot.as_mut().unwrap();
        (ballot.term, ballot.vote_term, ballot.vote) =
            (3, 3, Some(format!("10.0.1.{candidate}:8300")));
    })
}

#[test]
fn a_server_never_starts_with_the_one_that_has_its_stored_vote() {
    // A large value rules out the plan for any order.
    let ordered = |candidate| {
        restored_before_vote(candidate).with(&[3], |it| it.details.raft.last_chunk = Some(51))
    };
    ordered(1).check("s1 configure, s1 later");
    ordered(2).check("s2 configure, s2 later");
    restored_before_vote(1).without(&[2]).lost(&["s2"]).check("!would repeat its last vote");
    // It has passed that term.
    restored_before_vote(1).with(&[1], |facts| log(facts).current_term = 3).check("s2 later");
}

#[test]
fn a_vote_that_cannot_be_read_may_be_any() {
    let forget = |facts: &mut Facts| facts.details.raft.ballot = None;
    let unread = restored_before_vote(3).with(ALL, forget);
    unread.check("!a stored vote cannot be read");
    unread.any_order(true).check("s1 -raft, s1 term=4, s2 -raft, s2 term=4, s3 peers=3");
    cluster(Consul, 3).with(&[3], ending(2, 52)).with(ALL, forget).check("s2 later");
}

#[test]
fn the_operator_is_asked_only_what_the_files_do_not_show() {
    let check = |outage: &Outage, expect| assert_eq!(outage.plan().restored, expect);
    let (whole, ahead) = (cluster(Consul, 3), cluster(Consul, 3).with(&[3], ending(2, 52)));
    check(&whole, None);
    check(&whole.clone().with(&[2, 3], ending(2, 52)), None);
    check(&ahead, Some(Restored::Ask));
    // The restored servers have run, and so have heard of later terms.
    check(
        &restored_before_vote(1).with(&[1, 2], |facts| log(facts).current_term = 5),
        Some(Restored::Ask),
    );
    check(&restored_before_vote(1), Some(Restored::Shown));
    check(
        &restored_before_vote(1).with(&[2], |facts| log(facts).current_term = 5),
        Some(Restored::Shown),
    );
    check(&ahead.clone().with(&[1], damage), Some(Restored::Shown));
    check(&ahead.without(&[1]).lost(&["s1"]), Some(Restored::Shown));
    let unseen = whole.without(&[3]);
    check(&unseen, Some(Restored::Ask));
    unseen.check_warning("s3 at 10.0.1.3:8300 may have newer writes");
    assert_eq!((unseen.plan().verdict(), unseen.plan().losses()), (Verdict::Serves, Vec::new()));
}

#[test]
fn after_the_answer_no_gossip_allows_any_order() {
    let ahead = cluster(Consul, 3).with(&[3], ending(2, 52));
    ahead
        .with(&[1], |facts| facts.gossip.alive.retain(|node| node.name != "s2"))
        .check_gossip("s1 +s2, s2 later");
}
