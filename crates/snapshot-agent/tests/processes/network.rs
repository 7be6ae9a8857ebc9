//! Tests partitioned agents, and one that changes its address.

use std::rc::Rc;
use std::time::{Duration, Instant};

use test_support::Halves;

use crate::cluster::Cluster;
use crate::fixture::{Fixture, skip};

#[test]
fn an_agent_with_a_new_address_rejoins() {
    let mut fixture = Fixture::new("moved", 3);
    fixture.found();
    let before = fixture.cluster.nodes[1].bind;
    fixture.cluster.kill(1).unwrap();
    fixture.wait_whole();
    fixture.cluster.nodes[1].bind.set_port(0);
    fixture.start_all(&[1], &[]);
    let after = fixture.cluster.nodes[1].bind;
    assert_ne!(before, after);
    let all_know =
        |cluster: &Cluster| cluster.nodes.iter().all(|node| node.knows.get("n1") == Some(&after));
    fixture.cluster.wait("all know the new address", all_know).unwrap();
    // The files have the new address, too.
    fixture.cluster.wait_for_silence(Duration::from_secs(1)).unwrap();
    fixture.cluster.kill_all().unwrap();
    fixture.start_all(&[0, 1, 2], &[]);
    fixture.close("");
}

#[test]
fn a_partitioned_cluster_rejoins() {
    const CASE: &str = "partition";
    let halves = match Halves::new() {
        Ok(halves) => halves,
        Err(why) => return skip(CASE, &why),
    };
    let mut fixture = Fixture::new(CASE, 5);
    let (left, right) = ([0, 1, 2], [3, 4]);
    for (node, host) in (1..=5).enumerate() {
        let side = usize::from(right.contains(&node));
        fixture.cluster.nodes[node].bind.set_ip(Halves::addr(side, host).into());
        fixture.cluster.nodes[node].prefix = halves.networks[side].prefix();
        fixture.networks.insert(node, Rc::clone(&halves.networks[side]));
    }
    fixture.found();
    fixture.send_from_all();
    halves.cut().unwrap();
    let is_cut = |cluster: &Cluster| {
        let knows = |node: usize| cluster.nodes[node].knows.len();
        left.iter().all(|&node| knows(node) == 3) && right.iter().all(|&node| knows(node) == 2)
    };
    fixture.cluster.wait("each half has lost the other", is_cut).unwrap();
    for half in [&left[..], &right] {
        let events: Vec<String> = half.iter().map(|&node| fixture.send(node)).collect();
        fixture.wait_delivered(&events, half);
    }
    halves.heal().unwrap();
    let healed = Instant::now();
    fixture.wait_whole();
    let healed = healed.elapsed().as_millis();
    fixture.close(&format!(" healed_ms={healed}"));
}
