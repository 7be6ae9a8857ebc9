//! Outages in which autopilot removes one server after another, so that each has other peers.

use test_support::{Cluster, Pool, Product, Release, TIMEOUT, holds_within, wait_until};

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
        let others = &names[at + 1..];
        let is_removed = || {
            others.iter().all(|other| {
                // If the leader fails before it has spread the news, the next one counts too many failures to remove any.
                cluster[other].members(Pool::Lan).contains(&((*name).to_owned(), "left"))
                    && cluster[other].voters().len() == others.len()
            })
        };
        // Nomad needs 40 seconds on an idle machine.
        assert!(holds_within(3 * TIMEOUT, is_removed), "autopilot removes {name}");
    }
    wait_until("the last two accept a write", || cluster[last[0]].put("late", "kept"));
    cluster.kill(last);
    cluster.agents.iter().for_each(|agent| strand(agent, &cluster.agents));
    // The servers with the oldest logs start first.
    for name in names {
        cluster[name].start();
    }
    for name in names {
        cluster[name].wait_alive(Pool::Lan, names);
    }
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
