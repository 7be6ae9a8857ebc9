//! Clusters that an operator has split with `peers.json`, while the guards keep their records.

use std::fs;

use test_support::{Agent, Cluster, Pool, Product, Release, wait_until};

use super::{FIVE, THREE, api, assert_refuses, guards, hide_http, on_each_nomad, run, strand};
use crate::common::assert_code;
use crate::common::guard::Guard;

#[test]
fn the_halves_of_a_split_consul_cluster_stay_apart() {
    check(Release::Consul, &THREE, 1, true);
}

#[test]
fn the_halves_of_a_split_nomad_cluster_stay_apart() {
    on_each_nomad(|release| check(release, &THREE, 1, true));
}

#[test]
fn five_consul_servers_stay_split_in_two_and_three() {
    check(Release::Consul, &FIVE, 2, true);
}

/// The lost servers still have the survivor as a peer, so it needs a new address to be safe from their leader.
#[test]
fn lost_nomad_servers_are_not_joined_to_a_recovered_one() {
    on_each_nomad(|release| check(release, &THREE, 1, false));
}

/// Makes the servers before `cut` a group of their own. The others get a `peers.json`, too, if `both` is true.
fn check(release: Release, names: &[&str], cut: usize, both: bool) {
    let Some(mut cluster) = Cluster::of(release, names.len(), 0) else { return };
    hide_http(&mut cluster);
    cluster.form();
    let mut guards = guards(&cluster, &[]);
    let (first, second) = names.split_at(cut);
    cluster.kill(names);
    cluster.agents.iter().for_each(Agent::remove_snapshots);
    if both {
        cluster.write_peers(second);
    } else {
        cluster["s1"].addr = test_support::unused_host().to_string();
        guards.remove(0).stop();
        guards.insert(0, Guard::start(&cluster["s1"].dir, &[&api(&cluster["s1"])], &[]));
    }
    cluster.write_peers(first);

    // The second half cannot have a leader yet.
    cluster.start(&names[..=cut]);
    guards[0].wait_for("could each elect a leader");
    cluster.start(&names[cut + 1..]);
    for half in [first, second] {
        cluster.wait_alive(half);
        cluster.assert_serves(half);
        wait_until("the half accepts a write", || cluster[half[0]].put("half", half[0]));
    }
    guards.remove(0).stop();
    assert_refuses(&cluster["s1"], &[], "split: ");
    for half in [first, second] {
        for name in half {
            cluster[name].wait_alive(Pool::Lan, half);
            wait_until("it has the key of its half", || {
                cluster[name].own_copy("half").as_deref() == Some(half[0])
            });
        }
    }

    // The way out, if the data of the second half counts.
    cluster.kill(first);
    for name in first {
        fs::rename(cluster[name].raft_dir(), cluster[name].dir.join("raft.old")).unwrap();
    }
    cluster.start(first);
    // Without its log, a server looks like one that was reused.
    assert_refuses(&cluster["s1"], &[], "is not joined: ");
    for name in first {
        cluster[name].wait_join(&cluster[second[0]]);
    }
    cluster.assert_serves(names);
    assert_eq!(cluster["s1"].own_copy("half").as_deref(), Some(second[0]));
}

#[test]
fn neither_clients_nor_the_wan_pool_connect_two_halves() {
    let Some(mut cluster) = Cluster::running(Product::Consul, 2, 2) else { return };
    let names = ["s1", "s2", "c1", "c2"];
    let mut guards = guards(&cluster, &[]);
    cluster["s1"].wait_alive(Pool::Wan, &["s1.dc1", "s2.dc1"]);
    let wan = Guard::start(cluster.root(), &[&api(&cluster["s1"])], &["--wan"]);
    wan.wait_for("no node is missing");
    guards.drain(2..).for_each(Guard::stop);
    cluster.kill(&names);
    let (servers, clients) = cluster.agents.split_at(2);
    servers.iter().for_each(Agent::remove_snapshots);
    for client in clients {
        strand(client, &cluster.agents);
    }
    cluster.write_peers(&["s1"]);
    cluster.write_peers(&["s2"]);
    // c2 may belong to s2, which would dial it later.
    cluster.start(&["s1", "c2"]);
    assert_refuses(&cluster["c2"], &[], "the Raft peers of s2 are unknown: it is down");
    cluster.start(&["s2", "c1"]);
    cluster.assert_serves(&["s1"]);
    cluster.assert_serves(&["s2"]);
    assert!(cluster["c1"].join(&cluster["s1"]));
    // c1 is in one half, and c2 in none.
    for client in ["c1", "c2"] {
        assert_refuses(&cluster[client], &[], "the cluster is split: ");
    }
    wan.wait_for("split: ");
    assert_eq!(cluster["s1"].alive(Pool::Wan), ["s1.dc1"]);
    assert_eq!(cluster["c2"].alive(Pool::Lan), ["c2"]);

    assert_code(&run(&cluster["c2"], &["--forget", "s1", "--forget", "c1"]), 0);
    let _guard = Guard::start(&cluster["c2"].dir, &[&api(&cluster["c2"])], &[]);
    cluster["s2"].wait_alive(Pool::Lan, &["c2", "s2"]);
    cluster["s1"].wait_alive(Pool::Lan, &["c1", "s1"]);
    wait_until("a write through c2 works", || cluster["c2"].put("client", "c2"));
    assert_eq!(["s1", "s2"].map(|name| cluster[name].own_copy("client").is_some()), [false, true]);
}
