//! Lost servers leave the gossip snapshots, and the plan names what the agents can still dial.

use cluster_recovery::Product::{Consul, Nomad};
use cluster_recovery::{Configuration, Facts, Node};

use super::{ALL, Outage, at, cluster, config, damage, id, log, node, servers};

fn survivor() -> Outage {
    cluster(Consul, 3).without(&[2, 3]).lost(&["s2", "s3"])
}

/// Gives a server a WAN with its own datacenter, and with another one that also has an s2.
fn federated(facts: &mut Facts) {
    let in_wan = |node: &Node| Node {
        name: format!("{}.dc1", node.name),
        address: node.address.replace("8301", "8302"),
    };
    facts.wan_gossip.owner = facts.gossip.owner.as_ref().map(in_wan);
    facts.wan_gossip.alive = facts.gossip.alive.iter().map(in_wan).collect();
    facts.wan_gossip.alive.push(Node { name: "s2.dc2".into(), address: "10.0.9.2:8302".into() });
}

#[track_caller]
fn check_outside(outage: &Outage, expect: &[&str]) {
    let plan = outage.plan();
    assert_eq!(plan.refusal, None);
    let found = plan.outside.iter().map(|it| format!("{:?} {}", it.source, it.address));
    assert_eq!(found.collect::<Vec<_>>(), expect);
}

#[test]
fn lost_servers_leave_the_snapshots_of_both_pools_and_of_clients() {
    let both = "s1 -s2-s3, s1 -s2.dc1-s3.dc1, s1 peers=1";
    survivor().with(&[1], federated).check_gossip(both);
    survivor().with(&[1], federated).moved(ALL).check_gossip(both);
    survivor().client(&[2]).check_gossip("s1 -s2-s3, s9 +s1-s2, s1 peers=1");
    // Only the WAN has their names.
    let nameless = survivor().with(&[1], federated).with(&[1], |facts| facts.gossip.alive.clear());
    nameless.lost(&[&id(2), &id(3)]).check_gossip("s1 -s2.dc1-s3.dc1, s1 peers=1");
    // A compacted snapshot shows no owner, and so no datacenter.
    let compacted = survivor().with(&[1], federated).with(&[1], |it| it.wan_gossip.owner = None);
    compacted.check_gossip(both);
}

#[test]
fn servers_stay_that_are_given_or_not_named() {
    let damaged = cluster(Consul, 3).with(&[2], damage).without(&[3]).lost(&["s2", "s3"]);
    damaged.check_gossip("s2 -raft, s2 term=3, s1 -s3, s2 -s3, s1 peers=1, s2 later");
    let repaired = cluster(Consul, 3).without(&[3]).with(&[1], |facts| facts.id = None);
    repaired.check_gossip("s1 id=1");
    let replaced = repaired.with(ALL, |facts| {
        let mut old = servers(ALL);
        old[2].id = id(7);
        log(facts).configurations[0].at = at(2, 9);
        log(facts).configurations.push(Configuration { at: at(1, 1), servers: old });
    });
    replaced.lost(&[&id(7)]).check_gossip("s1 id=1");
}

#[test]
fn a_majority_that_needs_no_change_is_only_told_of_the_lost_server() {
    let majority = cluster(Consul, 3).without(&[3]).lost(&["s3"]);
    majority.check_gossip("");
    check_outside(&majority, &["Gossip 10.0.1.3:8301", "Raft 10.0.1.3:8300"]);
}

#[test]
fn every_way_back_to_the_original_is_listed() {
    let copy = || survivor().moved(&[1]);
    check_outside(&copy(), &[]);
    check_outside(&copy().with(&[1], federated), &["Wan 10.0.9.2:8302"]);
    let with_client = copy().with(&[1], |facts| facts.gossip.alive.push(node(9)));
    check_outside(&with_client, &["Gossip 10.0.1.9:8301"]);
    check_outside(&with_client.clone().moved(&[1, 9]), &["Gossip 10.0.2.9:8301"]);
    check_outside(&with_client.client(&[1]), &[]);
    let with_seeds = copy().with(&[1], |facts| {
        config(facts).retry_join = vec![node(1).address, "10.0.2.1:8301".into()];
        config(facts).details.other_seeds = vec!["consul.example".into()];
    });
    check_outside(&with_seeds, &["Configuration 10.0.1.1:8301", "Configuration consul.example"]);
    // Nomad gets a `peers.json`, but Consul keeps its list.
    check_outside(&cluster(Nomad, 3).moved(ALL), &[]);
    check_outside(
        &cluster(Consul, 3).with(ALL, federated).moved(ALL),
        &["Wan 10.0.9.2:8302", "Raft 10.0.1.1:8300", "Raft 10.0.1.2:8300", "Raft 10.0.1.3:8300"],
    );
}
