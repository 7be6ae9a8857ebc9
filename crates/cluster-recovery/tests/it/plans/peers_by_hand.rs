//! What a wrong `peers.json` of the operator leaves, and the judgement of a plan's result.

use cluster_recovery::Product::{Consul, Nomad};
use cluster_recovery::{Action, Configuration, Facts, Kind, Server, Snapshot};

use super::{ALL, Outage, PEERS_FOR_ALL, at, cluster, config, ending, id, log, node, servers};

/// Returns a change that applies a `peers.json`, in which each server has this mistake.
fn applied(mistake: impl Fn(usize, &mut Server)) -> impl Fn(&mut Facts) {
    move |facts| {
        let mut list = servers(ALL);
        (1..).zip(&mut list).for_each(|(number, server)| mistake(number, server));
        list.sort();
        let (log, mut snapshot) = (log(facts), Snapshot::default());
        (snapshot.at, snapshot.servers, snapshot.servers_index) = (log.last, list.clone(), 1);
        (log.snapshot, log.terms, log.blocks) = (Some(log.last), Vec::new(), Vec::new());
        log.configurations = vec![Configuration { at: log.last, servers: list }];
        facts.details.raft.snapshot = Some(snapshot);
    }
}

fn port(port: u16) -> impl Fn(&mut Facts) {
    applied(move |number, server| server.address = format!("10.0.1.{number}:{port}"))
}

#[track_caller]
fn check_right_peers(outage: &Outage) {
    outage.check_gossip(PEERS_FOR_ALL);
    let plan = outage.plan();
    assert!(
        matches!(&plan.steps[0].action, Action::WritePeers { servers: list, .. } if *list == servers(ALL))
    );
    assert!(
        plan.causes[0].kind == Kind::NoQuorum && plan.causes[0].text.contains("a peers.json"),
        "{plan:?}"
    );
}

#[test]
fn wrong_ids_never_reach_a_node_id() {
    let mistakes: [fn(usize, &mut Server); 3] = [
        |number, server| server.id = format!("s{number}"),
        |_, server| server.id.clone_from(&server.address),
        |number, server| server.id = id(number + 4),
    ];
    for mistake in mistakes {
        check_right_peers(&cluster(Nomad, 3).with(ALL, applied(mistake)));
        check_right_peers(&cluster(Consul, 3).with(&[2], applied(mistake)));
        let behind = cluster(Consul, 3).with(&[1], applied(mistake)).with(&[2, 3], ending(2, 60));
        behind.check("s1 -raft, s1 term=3, s1 -node-id, s1 later");
    }
    let names = cluster(Consul, 3).with(ALL, applied(mistakes[0]));
    names
        .clone()
        .with(&[3], |facts| facts.id = None)
        .check("!no file shows the right node id of s3");
    names.clone().without(&[3]).check("!needs the Raft data of s3");
    names.without(&[3]).lost(&["s3"]).check("s1 peers=12, s2 peers=12");
}

#[test]
fn wrong_ids_are_found_after_a_leader_with_the_right_list() {
    let followed = cluster(Consul, 3)
        .with(&[2], applied(|number, server| server.id = id(number + 4)))
        .with(ALL, ending(2, 60))
        .with(&[2], |facts| log(facts).terms = vec![at(2, 51)]);
    check_right_peers(&followed);
}

#[test]
fn a_wrong_port_needs_only_another_peers_file() {
    let configured = |facts: &mut Facts| {
        let host = facts.gossip.owner.as_ref().unwrap().address.replace(":8301", "");
        (config(facts).rpc_address, config(facts).gossip_address) =
            (Some(format!("{host}:8300")), Some(format!("{host}:8301")));
    };
    for wrong in [8301, 8500] {
        check_right_peers(&cluster(Consul, 3).with(ALL, port(wrong)));
        check_right_peers(&cluster(Consul, 3).with(ALL, port(wrong)).with(ALL, configured));
    }
    let unusual = cluster(Consul, 3).with(ALL, port(8030));
    unusual.check_warning("only a peers.json says that s1 serves Raft at 10.0.1.1:8030");
    check_right_peers(&unusual.with(ALL, configured));
    cluster(Consul, 3).with(&[1], port(8030)).check(PEERS_FOR_ALL);
}

#[test]
fn a_plan_is_refused_if_its_result_needs_further_steps() {
    // Two servers have one name, so the edit for either takes the other out of a snapshot again.
    let twins = cluster(Consul, 3)
        .with(&[3], |facts| facts.gossip.owner.as_mut().unwrap().name = node(1).name);
    twins.check("!leave a cluster that is not ready; after them, s2 would need a further step");
}

#[test]
fn a_mended_node_id_leaves_no_step_for_the_next_run() {
    let behind = cluster(Consul, 3).with(&[2], ending(2, 61)).with(&[3], ending(2, 60));
    let behind = behind.with(&[2, 3], |facts| facts.gossip.alive.retain(|known| *known != node(1)));
    let edits = |outage: &Outage| {
        let steps = outage.plan().steps.into_iter().map(|step| step.action);
        steps.filter(|action| matches!(action, Action::EditSnapshot { .. })).collect::<Vec<_>>()
    };
    assert_eq!(edits(&behind).len(), 2);
    let without_id = behind.clone().with(&[1], |facts| facts.id = None);
    assert_eq!(edits(&without_id), edits(&behind.any_order(true)));
}

#[test]
fn an_exchange_before_a_peers_file_is_not_carried_out_again() {
    let exchanged = |number: usize| [2, 1, 3][number - 1];
    let wrong = applied(|number, server| {
        (server.id, server.address) =
            (format!("s{number}"), format!("10.0.1.{}:8300", exchanged(number)));
    });
    let outage = cluster(Consul, 3).with(ALL, wrong).with(&[1, 2], |facts| {
        let own = facts.gossip.owner.as_mut().unwrap();
        facts.gossip.former.push(own.clone());
        own.address = node(exchanged(facts.host[1..].parse().unwrap())).address;
    });
    assert_eq!(outage.plan().refusal, None);
    outage.clone().map(&[(1, 2), (2, 1)]).check("!and moves that address, too");
    let back = outage.by_node(&[(1, 1), (2, 2)]);
    assert_eq!(back.plan().agents[0].address.as_deref(), Some("10.0.1.1:8300"));
}

#[test]
fn a_server_that_has_left_itself_out_keeps_its_id() {
    let only_s1 = |facts: &mut Facts| {
        ending(2, 60)(facts);
        applied(|_, _| {})(facts);
        log(facts).configurations[0].servers = servers(&[1]);
        facts.details.raft.snapshot.as_mut().unwrap().servers = servers(&[1]);
    };
    let outage = cluster(Nomad, 2).with(&[2], only_s1).any_order(true);
    let plan = outage.plan();
    assert_eq!((plan.refusal, plan.agents[1].id.clone()), (None, Some(id(2))));
}
