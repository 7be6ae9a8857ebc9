//! Servers with one node id, and servers whose id no file shows.

use cluster_recovery::Facts;
use cluster_recovery::Product::Consul;

use super::restored_ran::{shortened, written};
use super::{Outage, at, cluster, config, ending, id, node, with_term};
use crate::asked::Asked;

const FORKED: &str = "!each may have writes that no other log has";

/// The lone server s1, and its clone s2, which has not run.
fn cloned() -> Outage {
    let mut outage = cluster(Consul, 1);
    outage.agents.push(("s2".into(), outage.agents[0].1.clone()));
    outage.with(&[2], |facts| {
        facts.host = "h2".into();
        let config = config(facts);
        (config.name, config.gossip_address) = (Some("s2".into()), Some(node(2).address));
        config.rpc_address = Some("10.0.1.2:8300".into());
    })
}

fn as_clone(facts: &mut Facts) {
    facts.gossip.owner = Some(node(2));
    facts.gossip.alive.push(node(2));
}

/// Returns the agents whose `raft` moves away.
#[track_caller]
fn emptied(outage: &Outage) -> Vec<usize> {
    let plan = outage.plan();
    assert_eq!(plan.refusal, None);
    let steps = plan.steps.iter().filter(|step| step.action.file() == Some("raft"));
    steps.map(|step| step.agent + 1).collect()
}

#[test]
fn the_operator_chooses_between_twins_that_have_both_led() {
    let ran = cloned().with(&[2], as_clone).with(&[2], with_term(at(3, 51), vec![0, 0, 1]));
    let same_term = ran.clone().with(&[1], with_term(at(3, 51), vec![0, 0, 2, 3]));
    let higher_term = ran.clone().with(&[1], with_term(at(4, 51), vec![0, 0, 2, 3]));
    // Each twin is a majority, so the order of their times rules nothing out.
    let later = ran.with(&[2], written(500)).with(&[1], shortened(990)).with(&[1], written(1000));
    for outage in [same_term, higher_term, later] {
        outage.check(FORKED);
        assert_eq!(outage.sides(), ["s2", "s1"]);
        assert_eq!(emptied(&outage.clone().lost(&["s2"])), [2]);
        assert_eq!(emptied(&outage.clone().lost(&["s1"])), [1]);
        outage.lost(&[&id(1)]).check(FORKED);
    }
}

#[test]
fn a_clone_with_the_newest_log_is_never_left_out() {
    let outage = cloned().with(&[2], as_clone).with(&[2], with_term(at(3, 51), vec![0, 0, 1]));
    outage.check("!only the log of s2 has all their writes");
    assert!(!outage.plan().why().unwrap().contains("leave"));
    assert_eq!(emptied(&outage.lost(&["s1"])), [1]);
}

#[test]
fn a_twin_without_a_write_of_its_own_needs_no_question() {
    assert_eq!(emptied(&cloned()), [2]);
    assert_eq!(emptied(&cloned().with(&[1], shortened(990)).with(&[1, 2], written(1000))), [2]);
    assert_eq!(emptied(&cloned().with(&[1], shortened(990))), [2]);
    assert_eq!(emptied(&cloned().with(&[2], as_clone).with(&[1], ending(2, 60))), [2]);
}

#[test]
fn twins_of_one_name_are_chosen_by_their_place() {
    let copied = cloned().with(&[2], |facts| facts.config = None).with(&[1, 2], |facts| {
        facts.directory = "/data".into();
    });
    copied.check("!they have the same writes");
    assert_eq!(copied.sides(), ["h2:/data", "h1:/data"]);
    copied.check("!first give --config");
    let chosen = copied.clone().lost(&["h2:/data"]);
    chosen.check("s2 -raft, s2 -node-id, s2 configure, s2 term=3, s2 later");
    copied.with(&[2], ending(2, 60)).check("!or else leave out the copy s1");
}

#[test]
fn a_twin_whose_files_do_not_show_its_name_needs_its_configuration_first() {
    let forked = cloned()
        .with(&[1], with_term(at(4, 51), vec![0, 0, 2, 3]))
        .with(&[2], with_term(at(3, 51), vec![0, 0, 1]))
        .with(&[2], as_clone)
        .with(&[2], |facts| facts.config = None);
    assert!(!forked.plan().why().unwrap().contains("--config"));
    forked.with(&[2], |facts| facts.gossip.owner = None).check("!first give --config");
}

#[test]
fn a_twin_in_the_place_of_a_missing_voter_may_be_that_voter() {
    cluster(Consul, 3)
        .with(&[3], |facts| (facts.id, facts.gossip.owner) = (Some(id(1)), Some(node(8))))
        .with(&[3], ending(2, 70))
        .check("!is another server of Raft, give its address with --config");
}

#[test]
fn a_log_without_an_id_is_set_aside_unasked_only_if_another_has_its_writes() {
    let nameless = cluster(Consul, 5)
        .with(&[4, 5], |facts| (facts.id, facts.gossip.owner) = (None, None))
        .with(&[1, 2, 3], with_term(at(3, 51), vec![0, 0]));
    assert_eq!(emptied(&nameless), [4, 5]);
    let ahead = nameless.with(&[4], ending(2, 70));
    ahead.check("!--lost, which loses the writes that only it has");
    assert_eq!(ahead.sides(), ["h4:"]);
    assert_eq!(emptied(&ahead.lost(&["h4:"])), [4, 5]);
}

#[test]
fn only_one_twin_stays_in_bootstrap_mode() {
    let both = cloned().with(&[1, 2], |facts| config(facts).bootstraps_alone = true);
    both.check("s2 -raft, s2 -node-id, s2 term=3, s2 configure, s2 later");
}
