//! Outages in which autopilot removes one server after another, so that each has other peers.

use test_support::{Cluster, Product, Release, wait_until};

use super::{FIVE, THREE, guards, hide_http, on_each_nomad, strand};
use crate::common::guard::Guard;

#[test]
fn consul_serves_again_after_removals_by_autopilot() {
    check(Release::Consul, &FIVE);
}

#[test]
fn nomad_serves_again_after_a_removal_by_autopilot() {
    on_each_nomad(|release| check(release, &THREE));
}

fn check(release: Release, names: &[&str]) {
    let Some(mut cluster) = Cluster::of(release, names.len(), 0) else { return };
    hide_http(&mut cluster);
    cluster.form();
    let _guards = guards(&cluster, &[]);
    let (removed, last) = names.split_at(names.len() - 2);
    for (at, name) in removed.iter().enumerate() {
        cluster[name].kill();
        cluster.wait_for_removal(name, &names[at + 1..]);
    }
    wait_until("the last two accept a write", || cluster[last[0]].put("late", "kept"));
    cluster.kill(last);
    cluster.agents.iter().for_each(|agent| strand(agent, &cluster.agents));
    // The servers with the oldest logs start first.
    for name in names {
        cluster[name].start();
    }
    cluster.wait_alive(names);
    cluster.assert_serves(names);
    for name in names {
        assert_eq!(cluster[name].own_copy("late").as_deref(), Some("kept"));
    }
}

/// Raft needs no gossip. So these servers receive their own removal, and are not among their own peers.
#[test]
fn consul_serves_again_after_the_removal_of_running_servers() {
    let Some(mut cluster) = Cluster::running(Product::Consul, FIVE.len(), 0) else { return };
    guards(&cluster, &[]).into_iter().for_each(Guard::stop);
    cluster.kill(&FIVE);
    cluster.agents.iter().for_each(|agent| strand(agent, &cluster.agents));
    cluster.start(&FIVE);
    wait_until("one voter is left", || {
        let Some(leader) = cluster.agents.iter().find(|agent| agent.raft().0 == "Leader") else {
            return false;
        };
        let voters = leader.voters();
        if let Some(other) = voters.iter().find(|voter| **voter != leader.raft_addr().to_string()) {
            leader.ask("DELETE", &format!("/v1/operator/raft/peer?address={other}"));
        }
        voters.len() == 1
    });
    let _guards = guards(&cluster, &[]);
    cluster.assert_serves(&FIVE);
}
