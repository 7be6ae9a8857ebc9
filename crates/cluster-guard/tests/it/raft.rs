//! Which servers belong to one Raft group.

use cluster_guard::rules::Verdict;
use cluster_guard::{Pool, Reason, Record, Settings, raft};

use crate::common::product::Scene;
use crate::common::{CONSUL, at, members, own_list, record, reports};

/// Returns the record of a guard here that knew both sides and all servers with a report.
fn known(here: &str, there: &str, raft: &str) -> Record {
    let [here, there] = [here, there].map(|side| {
        side.split(' ').filter(|member| !member.contains(':')).collect::<Vec<_>>().join(" ")
    });
    let servers: Vec<_> = raft.split(' ').filter_map(|report| report.split('=').next()).collect();
    record(Pool::Consul, &[&format!("{here} {} {there} {here}", servers.join(" "))])
}

/// Returns the verdict of a guard here, and checks that the rule alone gives the same.
fn verdict(here: &str, there: &str, raft: &str) -> &'static str {
    let (record, mut reports) = (known(here, there, raft), reports(raft));
    let (list, there) = (own_list(here), members(there));
    let pool = if raft.contains('/') { Pool::ConsulWan } else { Pool::Consul };
    let scene = Scene {
        settings: Settings { pool, ..CONSUL },
        record: &record,
        list: &list,
        raft: &reports,
    };
    let missing = there.alive().filter(|member| list.members.named(&member.name).is_none());
    let node = missing.max_by_key(|member| member.is_server);
    let of_guard = node.map(|node| match scene.verdict(record.node(&node.name).unwrap(), &there) {
        Some(Verdict::Join) => None,
        Some(Verdict::Refuse(refusal)) => Some(refusal.reason),
        None => panic!("the guard of {here} does not ask"),
    });
    let asked = raft::servers_to_ask(&record, &list.members, &there);
    reports.retain(|report| asked.contains(&report.server.addr));
    let alone = raft::check(pool, &record, &list.members, &there, &reports);
    // A guard that misses no node there has no verdict.
    let of_guard = of_guard.unwrap_or_else(|| alone.clone());
    // Only a guard knows that its server still has its files.
    if alone != Some(Reason::CannotReturn) {
        assert_eq!(of_guard, alone, "{here} | {raft}");
    }
    match of_guard {
        None => "join",
        Some(Reason::TwoLeaders { .. }) => "leaders",
        Some(Reason::TwoQuorums { .. }) => "quorums",
        Some(Reason::RaftUnknown { .. }) => "unknown",
        Some(Reason::NoPeer { .. }) => "no peer",
        Some(Reason::CannotReturn) => "needs its log",
        Some(Reason::LeftOut) => "left out",
        Some(Reason::NoWitness) => "no witness",
        Some(Reason::MayHaveGone { .. }) => "gone",
        Some(other) => panic!("{other}"),
    }
}

/// Checks the verdicts of the guards on both sides.
#[track_caller]
fn check(here: &str, there: &str, raft: &str, expect: &str) {
    let verdicts = [verdict(here, there, raft), verdict(there, here, raft)];
    assert_eq!(verdicts, [expect; 2], "{here} | {there} | {raft}");
}

/// Checks that the guard of the first server in `removed` brings that side back only if the others list it, and that
/// their guards then leave it to this one.
#[track_caller]
fn check_return(removed: &str, others: &str, raft: &str) {
    let listing = format!("{others} {}#:left", removed.split(' ').next().unwrap());
    let verdicts = [
        verdict(removed, &listing, raft),
        verdict(removed, others, raft),
        verdict(&listing, removed, raft),
    ];
    assert_eq!(verdicts, ["join", "left out", "no peer"], "{removed} | {others} | {raft}");
}

#[test]
fn two_raft_groups_are_never_joined() {
    check("s1", "s2 s3", "s1=1>1 s2=23>3 s3=23>3", "leaders");
    // Before the elections, and before the second half is complete.
    check("s1", "s2 s3", "s1=1 s2=23 s3=23", "quorums");
    check("s1", "s2", "s1=1>1 s2=23", "quorums");
    // One survivor was recovered, and the lost servers return with their data.
    check("s1", "s2 s3", "s1=1>1 s2=123 s3=123", "quorums");
    check("s1", "s2", "s1=1 s2=123", "quorums");
    check("s1", "s2 s3", "s1=1>1 s2=123 s3=", "quorums");
    // Both files name s3.
    check("s1 s2", "s4 s5", "s1=123 s2=123 s4=345 s5=345", "quorums");
    // s2 cannot be elected any more, but has the log of the other half.
    check("s1 s3", "s2", "s1=1>1 s2=23 s3=1>1", "quorums");
    // One side has not noticed the restart of the other.
    check("s1", "s2 s3 s1", "s1=1>1 s2=23>3 s3=23>3", "leaders");
}

#[test]
fn no_node_becomes_a_bridge_between_two_groups() {
    let split = "s1=1>1 s2=23>3 s3=23>3";
    check("c7 s1", "c8 s2 s3", split, "leaders");
    check("c7", "s1", split, "leaders");
    check("c7", "s2 s3", split, "leaders");
    check("s4", "s1", &format!("{split} s4="), "leaders");
    check("s4/dc2 s1", "s2 s3", &format!("{split} s4/dc2=4>4"), "leaders");
    check("s4/dc2", "s2 s3", &format!("{split} s4/dc2=4>4"), "leaders");
    // Each half still heals.
    check("s2", "s3", split, "join");
}

#[test]
fn one_raft_group_is_joined() {
    check("s1", "s2", "s1=123 s2=123", "join");
    check("s1", "s2 s3", "s1=123>2 s2=123>2 s3=123>2", "join");
    // s1 has lost its log, and is still a peer.
    check("s1", "s2 s3", "s1= s2=123>2 s3=123>2", "join");
    check("s1", "s4/dc2", "s1=1>1 s4/dc2=4>4", "join");
}

#[test]
fn only_its_own_guard_brings_a_removed_server_back() {
    check_return("s1", "s3", "s1=123 s3=23");
    assert_eq!(verdict("s1", "s2 s3", "s1= s2=23>2 s3=23>2"), "needs its log");
    assert_eq!(verdict("s2 s3", "s1", "s1= s2=23>2 s3=23>2"), "no peer");
    // It has received its own removal, or the cluster has grown since.
    check_return("s1", "s2 s3", "s1=23 s2=23>2 s3=23>2");
    check_return("s1", "s2 s3 s4", "s1=123 s2=23456>4 s3=23456>4 s4=23456>4");
    // Neither a client, nor a peer, nor another region takes it along.
    let removed = "s1=1234 s2=234>2 s3=234>2 s4=234>2";
    check_return("s1 c7", "s2 s3 s4", removed);
    check("c7 s1", "c8 s2 s3 s4", removed, "no peer");
    assert_eq!(verdict("s4 s1", "s2 s3", removed), "no peer");
    assert_eq!(verdict("s2 s3 s1:left", "s4 s1", removed), "no peer");
    assert_eq!(verdict("c7", "s1", removed), "no peer");
    assert_eq!(verdict("s5/dc2", "s1", &format!("{removed} s5/dc2=5>5")), "no peer");
    // Two removed servers are still each other's peers.
    check("s1", "s2", "s1=12345 s2=12345 s3=345>3 s4=345>3 s5=345>3", "no peer");
}

#[test]
fn only_a_server_of_its_datacenter_shows_that_a_removed_server_was_not_left_out() {
    // Clients and other datacenters keep running during a recovery. The servers may be in an election.
    for raft in ["s1=123 s2=23>2 s3=23>2", "s1=123 s2=23 s3=23"] {
        assert_eq!(verdict("s1", "c7 s1:failed", raft), "no witness");
        let raft = format!("{raft} s5/dc2=5>5");
        assert_eq!(verdict("s1", "s5/dc2 s1:failed", &raft), "no witness");
    }
    let raft = "s1=12345 s2=12345 s3=345>3 s4=345>3 s5=345>3";
    assert_eq!(verdict("s1 s2", "s3 s4 s5 s1:failed s2#:left", raft), "join");
    assert_eq!(verdict("s1 s2", "s3 s4 s5 s1:failed", raft), "no peer");
    assert_eq!(verdict("s1", "s3 s4 s5 s1#9:failed", raft), "left out");
}

#[test]
fn a_left_out_server_that_has_won_an_election_is_not_joined() {
    let raft = "s1=12 s2=12 s3=123>3";
    assert_eq!(
        [verdict("s1 s2", "s3", raft), verdict("s3", "s1 s2", raft)],
        ["no peer", "left out"]
    );
}

#[test]
fn servers_that_are_not_each_others_peers_stay_apart() {
    check("s1", "s2", "s1= s2=", "no peer");
    check("s1", "s2", "s1=789 s2=789", "no peer");
}

#[test]
fn missing_evidence_is_a_refusal_if_a_split_is_possible() {
    check("s1", "s2", "s1=123 s2=?", "unknown");
    check("s1", "s2", "s1=123", "unknown");
    check("s1", "s2", "s1=123 s2#9=123", "unknown");
    check("c7", "s1", "s1=? s2=?", "unknown");
    check("c7", "s1 s2", "s1=? s2=?", "join");
    check("s1", "s2", "s1= s2=?", "unknown");
    check("s1", "s2 s1", "s1=? s2=?", "unknown");
    check("s1", "s2", "s1=123 s2=123 s3=?", "unknown");
    // Only s2 or s3 can show that autopilot removed s1, and not `peers.json`.
    check("s1", "s4 s5", "s1=12345 s4=45>4 s5=45>4", "quorums");
    check_return("s1", "s4 s5", "s1=12345 s2=2345 s4=45>4 s5=45>4");
}

#[test]
fn a_lone_client_waits_for_a_silent_server_that_may_be_the_other_half() {
    let joins = |lists: &[&str], there: &str, raft: &str| {
        let record = record(Pool::Consul, lists);
        raft::check(Pool::Consul, &record, &members("s1"), &members(there), &reports(raft))
            .is_none()
    };
    let lost = ["s1 s2 s3 c7", "s1"];
    assert!(!joins(&lost, "c7", "s1=1>1"));
    assert!(!joins(&lost, "c7", "s1=?"));
    assert!(joins(&lost, "c7", "s1=123>2") && joins(&lost, "c7", "s1=123 s2=123>3"));
    // A recovery may have left s1 out.
    assert!(!joins(&lost, "c7", "s1=123") && !joins(&lost, "c7", "s1=123 s2=123"));
    assert!(joins(&lost, "s2", "s1=12 s2=12"));
    assert!(!joins(&lost, "c7", "s1="));
}

/// Returns why the agent of the first list does not join `there`. Each list comes at its second.
fn after(lists: &[(u64, &str)], there: &str, raft: &str) -> Option<Reason> {
    let mut record = Record::default();
    for (second, list) in lists {
        record.update(at(*second), &own_list(list));
    }
    let here = members(lists.last().unwrap().1);
    raft::check(Pool::Consul, &record, &here, &members(there), &reports(raft))
}

#[test]
fn a_client_that_may_have_gone_with_a_removed_server_stays_out() {
    let (raft, gone) = ("s1=12>1 s2=12>1", Some(Reason::MayHaveGone { server: b"s3".to_vec() }));
    let of_server = |client_seen, raft| {
        let all = (0, "s1 s2 s3 c7");
        let removal = [all, (9, "s1 s2 s3:failed c7"), (client_seen, "s1 s2 s3:left c7")];
        after(&[&removal[..], &[(999, "s1 s2")]].concat(), "c7", raft)
    };
    assert_eq!(of_server(20, raft), gone);
    assert_eq!(of_server(20, "s1=12>1 s2=12>1 s3="), gone);
    assert_eq!(of_server(200, raft), None);
    let of_client = |list, seen, raft| {
        after(&[(0, "c7 s1 s2 s3"), (seen, list), (999, "c7")], "s1 s2 s3#:left c7#:left", raft)
    };
    assert_eq!(of_client("c7 s3", 200, raft), gone);
    assert_eq!(of_client("c7 s3", 9, "s1=12>1 s2=12>1 s3="), gone);
    assert_eq!(of_client("c7 s3", 200, "s1=123>1 s2=123>1"), None);
    assert_eq!(of_client("c7 s1 s3", 200, raft), None);
    // It was cut off, and has noticed the failures in any order.
    for last in ["c7 s1", "c7 s2", "c7 s3"] {
        assert_eq!(of_client(last, 90, raft), None);
    }
}

#[test]
fn a_lone_client_does_not_join_a_server_that_it_saw_removed() {
    let lists = [(0, "c7 s1 s2"), (1, "c7 s1 s2:failed"), (2, "c7 s1:left s2:left"), (3, "c7")];
    let no_peer = Some(Reason::NoPeer { server: b"s2".to_vec() });
    assert_eq!(after(&lists, "s2", "s2=12"), no_peer);
    assert_eq!(after(&lists, "s2", "s2=2>2"), no_peer);
    assert_eq!(after(&lists, "s1 s2", ""), None);
}

#[test]
fn a_lone_client_does_not_wait_for_a_server_that_the_others_list_as_dead() {
    let record = record(Pool::Consul, &["c7 s1 s2 s3", "c7"]);
    let joins = |there| {
        let reports = reports("s2=? s3=?");
        raft::check(Pool::Consul, &record, &members("c7"), &members(there), &reports).is_none()
    };
    assert!(joins("s2 s3 s1:failed") && joins("s2 s3 s1#:left"));
    assert!(!joins("s2 s3") && !joins("s2 s3 s1#9:left"));
}

#[test]
fn a_missing_client_causes_no_question_about_raft() {
    for (here, there) in [("s1 s2", "c7"), ("c7", "s1 s2"), ("c7", "c8"), ("s1 s2", "c7 s1 s2")] {
        let record = known(here, there, "s1= s2=");
        assert_eq!(raft::servers_to_ask(&record, &members(here), &members(there)), []);
    }
}

/// Tries up to seven servers, each cut between them, and each pair as lone islands.
#[test]
fn every_series_of_removals_heals_and_no_split_does() {
    let range =
        |from: u8, to: u8| (from..=to).map(|number| char::from(b'0' + number)).collect::<String>();
    for size in 2..=7 {
        let raft = |peers: &dyn Fn(u8) -> String| {
            (1..=size).map(|own| format!("s{own}={}", peers(own))).collect::<Vec<_>>().join(" ")
        };
        for cut in 2..=size {
            let removed = raft(&|own| range(own.min(cut), size));
            let split = raft(&|own| if own < cut { range(1, cut - 1) } else { range(cut, size) });
            for (one, other) in (1..=size).flat_map(|other| (1..other).map(move |one| (one, other)))
            {
                let (here, there) = (format!("s{one}"), format!("s{other}"));
                if one < cut {
                    check_return(&here, &there, &removed);
                } else {
                    check(&here, &there, &removed, "join");
                }
                check(
                    &here,
                    &there,
                    &split,
                    if (one < cut) == (other < cut) { "join" } else { "quorums" },
                );
            }
        }
    }
}

/// The leader s5 has removed all others in turn. Each may still receive its own removal.
#[test]
fn removed_servers_return_in_any_order() {
    let chosen = |bits: u32| (1..=5_u32).filter(move |server| (bits | 16) >> (server - 1) & 1 == 1);
    for (returned, informed) in
        (0..16).flat_map(|returned| (0..16).map(move |informed| (returned, informed)))
    {
        let is_back = |own| chosen(returned).any(|server| server == own);
        let report = |own: u32| {
            let first = own + u32::from(chosen(informed).any(|server| server == own));
            let peers =
                (1..=5).filter(|peer| if is_back(own) { is_back(*peer) } else { *peer >= first });
            let leader = if is_back(own) { ">5" } else { "" };
            format!("s{own}={}{leader}", peers.map(|peer| peer.to_string()).collect::<String>())
        };
        let raft = [1, 2, 3, 4, 5].map(report).join(" ");
        let here: Vec<_> = chosen(returned).map(|server| format!("s{server}")).collect();
        for away in (1..5).filter(|server| !is_back(*server)) {
            check_return(&format!("s{away}"), &here.join(" "), &raft);
        }
    }
}
