//! The rules that keep clusters apart.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use cluster_guard::raft::{Report, View};
use cluster_guard::rules::{self, Verdict};
use cluster_guard::{Encryption, Member, Members, Pool, Reason, Record, Settings, Status};
use proptest::prelude::*;

use crate::common::product::Scene;
use crate::common::{CONSUL, at, members, own_list, record};

/// Asks whether an agent with this record and this list may join a node that answers with the list `there`.
///
/// The verdict is that of a guard. [`rules::check`] must agree, but may refuse more, because it cannot ask about Raft.
fn verdict(settings: Settings, record: &Record, list: &str, node: &str, there: &str) -> Verdict {
    let (node, list, there) =
        (record.node(node.as_bytes()).unwrap(), own_list(list), members(there));
    let raft = [reports(&list.members, record), reports(&there, record)].concat();
    let alone = rules::check(settings, &list, record, node, &there);
    let Some(verdict) = Scene { settings, record, list: &list, raft: &raft }.verdict(node, &there)
    else {
        // A client that sees a server looks for no other client.
        assert!(alone != Verdict::Join || !node.is_server, "the guard does not ask");
        return alone;
    };
    if list.members.alive().any(|member| member.is_server)
        && alone != Verdict::Join
        && verdict == Verdict::Join
    {
        assert!(
            matches!(&alone, Verdict::Refuse(it) if matches!(it.reason, Reason::Stranger { .. }))
        );
    } else {
        assert_eq!(verdict == Verdict::Join, alone == Verdict::Join, "{verdict:?}, {alone:?}");
    }
    verdict
}

/// Returns the reports of the servers of one side. Beside a new server, they are a Raft group of their own. Otherwise
/// they have all nodes on record as peers, so that Raft hides no mistake of the other rules.
fn reports(side: &Members, record: &Record) -> Vec<Report> {
    let peer = |addr: SocketAddr| format!("{}:8300", addr.ip());
    let servers = || side.alive().filter(|member| member.is_server);
    let is_new = |server: &Member| record.nodes().all(|node| node.addr != server.addr);
    let known = record.nodes().map(|node| node.addr).filter(|_| !servers().any(is_new));
    let peers: BTreeSet<_> = servers().map(|server| server.addr).chain(known).map(peer).collect();
    let view =
        |server: &Member| View { own: peer(server.addr), leader: None, peers: peers.clone() };
    servers().map(|server| Report { server: server.clone(), view: Ok(view(server)) }).collect()
}

/// Checks a node `s3` that was in a cluster with `s1`, `s2` and `c4`. `expect` is a part of the refusal, or empty.
fn check(list: &str, there: &str, expect: &str) {
    check_with(CONSUL, list, there, expect);
}

fn check_with(settings: Settings, list: &str, there: &str, expect: &str) {
    let record = record(settings.pool, &["s1 s2 s3 c4", "s1 s2 c4"]);
    match verdict(settings, &record, list, "s3", there) {
        Verdict::Join => assert_eq!(expect, "", "{list} joins {there}"),
        Verdict::Refuse(refusal) => {
            let text = refusal.to_string();
            assert!(!expect.is_empty() && text.contains(expect), "{list} and {there}: {text}");
        }
    }
}

#[test]
fn islands_of_one_cluster_join() {
    check("s1", "s3", "");
    check("s1 s2 c4", "s3", "");
    check("s1 s2", "s3 c4", "");
    check("s1", "s3 s2 c4", "");
    // What failed or left there says nothing.
    check("s1", "s3 s2:failed s9:failed s8:left", "");
    // New clients come and go.
    check("s1", "s3 c9", "");
}

#[test]
fn each_rule_prevents_a_join() {
    check("s1 s7 s8", "s3", "this agent has moved to another cluster");
    check("s1#9 s2", "s3", "this agent has moved to another cluster");
    check("s1 s2", "s5", "it does not run at this address");
    check("s1 s2", "s3:leaving", "it does not run at this address");
    check("s1 s2", "s3@9", "it does not run at this address");
    check("s1 s2", "s3#9", "the node there has a different id than before");
    check("s1 s2", "s3/dc2", "its cluster has the member s3 of dc2");
    check("s1 s2", "s3 c9/dc2", "its cluster has the member c9 of dc2");
    check("s1 s2", "s3 s9", "its cluster has the member s9, which does not belong to this one");
    check("s1 s2", "s3 s2#9", "its cluster has the member s2, which does not belong to this one");
    check("s1 s2", "s3 s2@9", "another s2, at 10.0.0.9:8301 instead of 10.0.0.2:8301");
    // A copy of the agent itself, under its name or another.
    check("s1 s2", "s3 s1@9", "another s1, at 10.0.0.9:8301 instead of 10.0.0.1:8301");
    check("s1 s2", "s3 s9#1", "another s9, at 10.0.0.9:8301 instead of 10.0.0.1:8301");
    check("s1 s2 s3", "s3", "it is already a member");
}

/// Checks whether the client `c7`, which is alone after it knew `before`, joins `s3`.
#[track_caller]
fn check_vouching(before: &str, there: &str, expect: bool) {
    let record = record(Pool::Consul, &[&format!("c7 {before}"), "c7"]);
    let verdict = verdict(CONSUL, &record, "c7", "s3", there);
    assert_eq!(verdict == Verdict::Join, expect, "{before}: {there}: {verdict:?}");
}

#[test]
fn known_servers_vouch_for_new_ones() {
    let check = |before, there| check_vouching(before, there, true);
    check("s1 s2 s3", "s2 s3 s4");
    check("s1 s2 s3", "s1 s2 s3 s4 s5");
    check("s1 s2 s3", "s1#8 s2 s3");
    // Two of three were replaced.
    check("s1 s2 s3", "s3 s4 s5 s2:left");
    check("s1 s2 s3", "s3 s4 s5 s1:failed s2:failed");
    check("s1 s2 s3", "s3 s4 s5 c7:failed");
    // A single server has become three.
    check("s3", "s3 s4 s5 c7:failed");
}

#[test]
fn a_server_that_moved_does_not_vouch_for_its_new_cluster() {
    let check = |before, there| check_vouching(before, there, false);
    check("s1 s2 s3", "s3 s4 s5");
    check("s2 s3", "s3 s4 s5");
    check("s3", "s3 s4 s5");
    check("s1 s2 s3 s4", "s3 s4 s5");
    // It took a client along, or a server that had left.
    check("s1 s2 s3 c8", "s3 s4 s5 c8");
    check("s1 s2 s3 c8 c9 c10", "s3 s4 s5 c8 c9");
    check("s1 s2:left s3", "s2 s3 s4");
    // The other cluster has the same names, and one of our addresses.
    check("s1 s2 s3 c8 c9", "s3 s1#11@11 s2#12@12 c8#18 c9#19 c7#17:failed");
    check("s1 s2 s3", "s3 s1#11 s2#12@12");
    check("s1 s2 s3", "s3 s4 s1#11:left s2#12:left c7#:failed");
    check("s1 s2 s3", "s3 s4 s1#:failed s2#:failed c7#:failed");
    check("s1 s2 s3", "s3 s4 s1#:left s2#:left");
    check("s1 s2 s3", "s3 s4 s1#:left c7#:failed");
    // Other clients, names and addresses prove nothing.
    check("s1 s2 s3 c8 c9", "s3 s4 s5 c8 c9");
    check("s1 s2 s3", "s3 s1#8 s2#9");
    check("s1 s2 s3", "s3 s4 s5 s1#:left s2#:left c7#:failed");
    check("s3", "s3 s4 s5 c7#:failed");
    // Vouching lifts no other rule.
    check("s1 s2 s3", "s2 s3 s4 c7@9");
    check("s1 s2 s3", "s2 s3 s4/dc2");
}

#[test]
fn a_server_that_is_on_record_under_two_names_counts_once() {
    let record = record(Pool::Consul, &["c7 s1 s3", "c7 s1 s9#3@3", "c7 s9#3@3 s3:failed", "c7"]);
    assert_eq!(record.kept().count(), 3);
    assert_ne!(verdict(CONSUL, &record, "c7", "s9", "s9#3@3 s4 s5"), Verdict::Join);
}

#[test]
fn a_server_that_was_given_up_does_not_count_under_its_old_name() {
    let mut record =
        record(Pool::Consul, &["c7 s1 s2 s3", "c7 s1 s2 s3:failed s9#3@3:failed", "c7"]);
    assert_eq!(verdict(CONSUL, &record, "c7", "s2", "s2 s9#3@3 s4"), Verdict::Join);
    record.forget(b"s9");
    assert_ne!(verdict(CONSUL, &record, "c7", "s2", "s2 s9#3@3 s4"), Verdict::Join);
}

#[test]
fn clients_alone_do_not_vouch() {
    let record = record(Pool::Consul, &["c7 s1 s2 s3 c8 c9", "c7"]);
    let there = "c8 c9 s4 s5 s1:left s2:left s3:left c7:failed";
    assert_ne!(verdict(CONSUL, &record, "c7", "c8", there), Verdict::Join);
}

#[test]
fn a_server_that_sees_only_another_region_has_not_moved() {
    for pool in [Pool::Nomad, Pool::ConsulWan] {
        let record = record(pool, &["s1.eu s2.eu s3.eu"]);
        let has_moved = |list| rules::has_moved(pool, &own_list(list), &record);
        assert!(!has_moved("s1.eu s4.us s5.us"));
        assert!(has_moved("s1.eu s4.us s6.eu"));
        assert!(has_moved("s1.eu#9 s4.us"));
    }
}

#[test]
fn nodes_without_an_id_do_not_block_those_with_one() {
    let record = record(Pool::Consul, &["s1 s2# s3 c4#"]);
    let joins = |list, there| verdict(CONSUL, &record, list, "s3", there) == Verdict::Join;
    assert!(joins("s1", "s3 s2 c4 c9"));
    assert!(joins("s1 s2", "s3"));
    // Only the name is the same.
    assert!(!joins("s1", "s3 s2@9"));
}

#[test]
fn a_list_without_the_agent_prevents_a_join() {
    let record = record(Pool::Consul, &["s1 s2", "s1"]);
    for cut in ["", "s2:failed"] {
        let mut list = own_list(cut);
        list.name = b"s1".to_vec();
        let node = record.node(b"s2").unwrap();
        let Verdict::Refuse(refusal) = rules::check(CONSUL, &list, &record, node, &members("s2"))
        else {
            panic!("joined");
        };
        assert!(refusal.to_string().contains("`node:read`"), "{refusal}");
        assert_eq!(refusal.command, None);
    }
}

#[test]
fn a_refusal_gives_the_command_for_the_operator() {
    let record = record(Pool::Consul, &["s1 s2 s3", "s1 s2"]);
    let Verdict::Refuse(refusal) = verdict(CONSUL, &record, "s1 s2", "s3", "s3 s9") else {
        panic!("joined");
    };
    assert_eq!(
        refusal.to_string(),
        "s3 at 10.0.0.3:8301 is not joined: its cluster has the member s9, which does not belong \
         to this one; if it belongs to this cluster and no server was recovered with peers.json, \
         run `consul join 10.0.0.3:8301`; connecting servers of one datacenter can lose data, so first check \
         them: if they are stopped, ask `serfsnap doctor`; if they run, compare `consul operator raft list-peers` on \
         each side, and stop them for `doctor` if the leaders differ, if no side has one, or if a server was restored \
         or recovered"
    );
}

#[test]
fn plain_serf_needs_a_key_or_trust() {
    let serf = |encryption, trust_names| Settings { pool: Pool::Serf, encryption, trust_names };
    check_with(serf(Encryption::Off, false), "s1 s2 c4", "s3", "another node with its name");
    check_with(serf(Encryption::Off, true), "s1 s2 c4", "s3", "");
    check_with(serf(Encryption::On, false), "s1 s2 c4", "s3", "");
    check_with(serf(Encryption::KeyMissing, true), "s1 s2 c4", "s3", "the key cannot be read");
    // Names and addresses decide, and every member counts.
    check_with(serf(Encryption::On, false), "s1 s2 c4", "s3#9", "");
    check_with(serf(Encryption::On, false), "s1 s2 c4", "s3 c9", "c9, which does not belong");
    check_with(serf(Encryption::On, false), "s1 s2 c4", "s3 s2@9", "s2, which does not belong");
}

#[test]
fn a_wan_pool_has_many_datacenters() {
    let lists = ["s1 s2/dc2 s3/dc3", "s1"];
    for pool in [Pool::ConsulWan, Pool::Nomad] {
        let (settings, record) = (Settings { pool, ..CONSUL }, record(pool, &lists));
        let check = |there| verdict(settings, &record, "s1", "s3", there);
        assert_eq!(check("s3/dc3 s2/dc2"), Verdict::Join);
        assert!(matches!(check("s3/dc3 s4/dc4"), Verdict::Refuse(_)));
    }
}

/// Checks whether an agent that was in a cluster with these servers has moved.
fn check_moved(before: &str, now: &str, expect: bool) {
    let record = record(Pool::Consul, &[before]);
    assert_eq!(rules::has_moved(Pool::Consul, &own_list(now), &record), expect, "{before}: {now}");
}

#[test]
fn an_agent_has_moved_if_it_sees_new_servers_and_few_that_it_knew() {
    check_moved("s1 s2 s3", "s1", false);
    check_moved("s1 s2 s3", "s1 s3", false);
    check_moved("s1 s2 s3", "s1 s3 s4 s5 s6", false);
    check_moved("s1 s2 s3", "s1 c9", false);
    check_moved("s1", "s1 s2 s3", false);
    check_moved("s1 s2 s3", "s1 s4", true);
    check_moved("s1 s2 s3 s4", "s1 s2 s5", true);
    check_moved("c1 s2 s3", "c1 s5", true);
    check_moved("c1 s2 s3", "c1 s5 s2 s3", false);
    // Another server had moved there before.
    check_moved("s1 s2 s3 s4 s5", "s1 s2 s7 s8", true);
    // The record was copied with a disk, or the agent was renamed.
    check_moved("s1 s2 s3", "s1#9 s2 s3", true);
    check_moved("s1 s2 s3", "s9#1 s2 s3", false);
}

#[test]
fn nodes_without_an_id_are_not_joined_and_prove_no_move() {
    let mut nodes: Vec<_> = record(Pool::Consul, &["s1 s2 s3"]).nodes().cloned().collect();
    for node in &mut nodes {
        node.id = None;
    }
    let mut record = Record::new(Some(b"s1"), nodes);
    assert!(!rules::has_moved(Pool::Consul, &own_list("s1 s2"), &record));
    let Verdict::Refuse(refusal) = verdict(CONSUL, &record, "s1", "s3", "s3") else {
        panic!("joined");
    };
    assert!(refusal.to_string().contains("its node id was never recorded"), "{refusal}");
    // The agent may know it.
    record.update(at(1), &own_list("s1 s3:failed"));
    assert_eq!(verdict(CONSUL, &record, "s1", "s3", "s3"), Verdict::Join);
}

/// A cluster of servers and clients, of which a part is down, and the agents are in two groups.
#[derive(Clone, Debug)]
struct Islands {
    here: Vec<String>,
    there: Vec<String>,
}

fn islands() -> impl Strategy<Value = Islands> {
    (1_usize..7, 0_usize..7, prop::collection::vec(0_u8..5, 14)).prop_map(
        |(servers, clients, places)| {
            let node = |index| format!("{}{}", if index < servers { "s" } else { "c" }, index + 1);
            let in_place = |wanted: [u8; 2]| -> Vec<_> {
                let all = (0..servers + clients).filter(|index| wanted.contains(&places[*index]));
                all.map(node).collect()
            };
            Islands { here: in_place([0, 1]), there: in_place([2, 3]) }
        },
    )
}

impl Islands {
    /// Asks for each agent here whether it may join each node there, which answers with the list `answer`.
    fn verdicts(&self, answer: &str) -> Vec<Verdict> {
        let all = [&self.here[..], &self.there[..]].concat();
        let mut verdicts = Vec::new();
        for own in &self.here {
            // The agent comes first in its list.
            let own_first = |names: &[String]| {
                let others = names.iter().filter(|name| *name != own).cloned();
                std::iter::once(own.clone()).chain(others).collect::<Vec<_>>().join(" ")
            };
            let (before, now) = (own_first(&all), own_first(&self.here));
            let record = record(Pool::Consul, &[&before, &now]);
            for node in &self.there {
                assert_eq!(record.node(node.as_bytes()).unwrap().status, Status::Failed);
                verdicts.push(verdict(CONSUL, &record, &now, node, answer));
            }
        }
        verdicts
    }
}

/// Adds nodes that were never members.
fn with_strangers(names: &[String], kind: char, count: usize) -> String {
    let strangers = (50..50 + count).map(|number| format!("{kind}{number}"));
    names.iter().cloned().chain(strangers).collect::<Vec<_>>().join(" ")
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn islands_without_new_servers_always_join(islands in islands(), new_clients in 0_usize..3) {
        let has_servers = islands.there.iter().any(|name| name.starts_with('s'));
        let new_clients = if has_servers { new_clients } else { 0 };
        let answer = with_strangers(&islands.there, 'c', new_clients);
        prop_assert!(islands.verdicts(&answer).iter().all(|verdict| *verdict == Verdict::Join));
    }

    /// The other cluster has the same names and addresses.
    #[test]
    fn clusters_with_disjoint_ids_never_join(islands in islands()) {
        let other = |name: &String| format!("{name}#{}", 100 + name[1..].parse::<u8>().unwrap());
        let answer = islands.there.iter().map(other).collect::<Vec<_>>().join(" ");
        prop_assert!(!islands.verdicts(&answer).contains(&Verdict::Join));
    }

    /// Some nodes have moved to the other cluster with their ids, and at least one server there is its own. A client
    /// without a server follows only most of the servers.
    #[test]
    fn nodes_that_moved_to_another_cluster_are_not_joined(islands in islands(), servers in 1_usize..4) {
        let answer = with_strangers(&islands.there, 's', servers);
        let count = |names: &[String], kind| names.iter().filter(|name| name.starts_with(kind)).count();
        let follows = count(&islands.here, 's') == 0 && count(&islands.there, 's') > 1;
        prop_assert!(islands.verdicts(&answer).iter().all(|verdict| (*verdict == Verdict::Join) == follows));
    }
}
