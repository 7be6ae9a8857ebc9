//! Servers that have run, and have no Raft data.

use super::*;

fn new(size: usize) -> Outage {
    cluster(Consul, size).with(ALL, |facts| {
        (facts.raft, facts.details.raft.store) = (Raft::Empty, Some(Store::Bolt));
    })
}

fn expecting(servers: u64) -> impl Fn(&mut Facts) {
    move |facts| config(facts).details.bootstrap_expect = Some(servers)
}

#[track_caller]
fn check(outage: &Outage, causes: &[&str]) {
    outage.check("!restore a backup");
    let found = outage.plan().causes;
    let is_each = found.iter().zip(causes).all(|(cause, part)| cause.text.contains(part));
    assert!(is_each && found.len() == causes.len(), "{found:?}");
}

#[test]
fn the_likely_cause_is_named() {
    check(&new(1), &["may be missing or too high, which --config would show"]);
    check(&new(3).with(ALL, expecting(0)), &["no configuration has bootstrap_expect"]);
    check(&new(2).with(ALL, expecting(3)), &["bootstrap_expect is 3"]);
    let three = new(3).with(ALL, expecting(3));
    check(&three, &["no file shows a cause"]);
    check(&three.clone().with(&[2], expecting(2)), &["the values 2 and 3"]);
    let alone =
        three.clone().with(ALL, |facts| facts.gossip.alive.retain(|known| known.name != "s3"));
    let alone = alone.with(&[3], |facts| facts.gossip.alive.clear());
    check(
        &alone,
        &["s3 may never have met another server; put the other servers into each retry_join"],
    );
    check(&alone.with(&[3], |facts| facts.keyring = keys(&["b"])), &["their gossip keys differ"]);
    check(
        &three.with(&[1, 3], |facts| config(facts).name = Some("vm".into())),
        &["s1 and s3 have the same name"],
    );
}

/// Checks the causes for new servers of one image. Their advice must end with `settings`.
fn check_equal_ids(product: Product, settings: &str) {
    let strangers = cluster(product, 3).with(ALL, expecting(3)).with(ALL, |facts| {
        (facts.raft, facts.details.raft.store) = (Raft::Empty, Some(Store::Bolt));
        facts.gossip.alive.clear();
    });
    let ids = format!(
        "s1 and s3 have the same node id, so they cannot form a cluster; only if no server of the cluster has a log, \
         move node-id and the gossip snapshots away on each{settings}"
    );
    let copied = strangers.clone().with(&[3], |facts| facts.id = Some(id(1)));
    check(&copied, &[&ids]);
    assert_eq!(copied.plan().causes[0].text, ids);
    let named = copied.with(&[1, 2], |facts| config(facts).name = Some("vm".into()));
    check(&named, &[&ids, "s1 and s2 have the same name"]);
    check(&strangers.clone().with(&[3], |facts| config(facts).id = Some(id(1))), &[&ids]);
    check(&strangers.with(ALL, |facts| facts.id = None), &["may never have met"]);
}

#[test]
fn equal_ids_of_consul_are_named_first() {
    check_equal_ids(Consul, ", and remove any setting node_id or disable_host_node_id");
}

#[test]
fn equal_ids_of_nomad_are_named_first() {
    check_equal_ids(Nomad, "");
}

#[test]
fn a_trace_of_a_leader_rules_out_a_new_cluster() {
    let traces: [fn(&mut Facts); 2] = [
        |facts| facts.details.raft.ballot.get_or_insert_default().term = 4,
        |facts| facts.keystore = vec!["key".into()],
    ];
    for trace in traces {
        check(&new(2).with(&[2], trace), &["s1 has no Raft data", "s2 has no Raft data"]);
    }
}

#[test]
fn advice_to_restore_into_a_new_cluster_names_the_keystore_of_nomad() {
    let started_empty = |facts: &mut Facts| {
        (facts.raft, facts.details.raft.store) = (Raft::Empty, Some(Store::Bolt));
        facts.keystore.clear();
    };
    for product in [Consul, Nomad] {
        let plan = |fault: fn(&mut Facts)| cluster(product, 1).with(&[1], fault).plan();
        for (advice, cause) in [
            (plan(damage).why().unwrap(), "no snapshot is intact"),
            (plan(started_empty).why().unwrap(), "never had a leader"),
        ] {
            assert!(advice.contains(cause), "{advice}");
            assert_eq!(advice.contains("server/keystore"), product == Nomad, "{advice}");
            assert_eq!(advice.contains("destroy their allocations"), product == Nomad, "{advice}");
        }
    }
}
