//! Clusters with servers that the record does not know.

use cluster_guard::{Files, Pool, Run, Settings};
use snapshot_engine::UnixMillis;

use crate::common::{CONSUL, record};
use crate::guard::Bench;

#[test]
fn a_client_joins_the_servers_that_replaced_two_of_three() {
    let mut bench = Bench::complete("c7 s1 s2 s3 c8 c9", "c7");
    (bench.answers, bench.raft) = ([("3", "s3 s4 s5 c7:failed c8 c9")].into(), "s3=? s4=? s5=?");
    bench.joined = Some("c7 s3 s4 s5 c8 c9");
    bench.run(2);
    let notices = bench.notices();
    assert_eq!(notices[1..], ["the cluster has new servers: s4 s5", "joined s3 at 10.0.0.3:8301"]);
    assert!(!bench.calls().contains("set aside"));
}

#[test]
fn a_client_does_not_join_a_vouched_cluster_that_is_split_from_a_known_server() {
    for raft in ["s1=1>1 s2=234>2 s3=234>2 s4=234>2", "s1=? s2=? s3=? s4=?"] {
        let mut bench = Bench::complete("c7 s1 s2 s3", "c7");
        (bench.answers, bench.raft, bench.seeds) =
            ([("1", "s1"), ("3", "s2 s3 s4"), ("4", "s2 s3 s4")].into(), raft, "4");
        bench.run(100);
        assert_eq!(bench.guard.joins(), 0);
    }
}

#[test]
fn a_client_without_a_server_forgets_no_server_that_it_refuses() {
    for there in ["s3 s4", "s3/dc2", "s3 c7@9"] {
        let mut bench = Bench::complete("c7 s1 s2 s3", "c7");
        (bench.answers, bench.raft) = ([("3", there)].into(), "s2=234 s3=234 s4=234");
        bench.run(300);
        assert_eq!((bench.guard.joins(), &*bench.missing()), (0, "s1 s2 s3"));
        let notices = bench.notices();
        let refusals = notices.iter().filter(|notice| notice.contains("not joined"));
        assert_eq!(refusals.count(), 1, "{notices:?}");
        bench.answers = [("3", "s2 s3 s4")].into();
        bench.run(31);
        assert!(bench.guard.joins() > 0, "{there}");
    }
}

#[test]
fn a_server_that_was_seen_in_another_cluster_is_not_joined_when_it_is_alone() {
    let mut bench = Bench::with("c7 s1 s2 s3", "c7");
    for there in ["s3 s8 s9", "s3"] {
        bench.answers = [("3", there)].into();
        bench.run(100);
    }
    assert_eq!(bench.guard.joins(), 0);
}

#[test]
fn a_server_joins_new_servers_only_if_raft_agrees() {
    let joins = |there, raft: &'static str| {
        let mut bench = Bench::complete("s1 s2 s3", "s1");
        (bench.answers, bench.raft) = ([("2", there)].into(), raft);
        bench.guard.handle_files(Files::Kept { since: UnixMillis(0) });
        bench.run(100);
        bench.guard.joins() > 0
    };
    let (there, removed) = ("s2 s3 s4 s1#:left", "s1=123 s2=234>2 s3=234>2 s4=234>2");
    assert!(joins(there, removed));
    assert!(!joins(there, "s1=1>1 s2=234>2 s3=234>2 s4=234>2"));
    assert!(!joins(there, "s1=123 s2=? s3=? s4=?"));
    assert!(!joins(there, ""));
    // The id of s1 itself is no second server.
    assert!(!joins("s2 s4 s1:failed", "s1=123 s2=24>2 s3=24 s4=24>2"));
    // s2 and s3 may have moved to a cluster that never had s1.
    assert!(!joins("s2 s3 s4", removed));
    assert!(joins("s2 s3 s4", "s1=123 s2=1234>2 s3=1234>2 s4=1234>2"));
}

#[test]
fn a_half_that_has_grown_is_not_given_up_and_keeps_its_clients() {
    let mut bench = Bench::complete("s1 s2 c7 c8 c9", "s1");
    (bench.answers, bench.raft) = ([("2", "s2 s4 c7 c8")].into(), "s1=1>1 s2=24>2");
    bench.run(10);
    bench.answers.insert("9", "c9");
    bench.run(100);
    assert_eq!((bench.guard.joins(), &*bench.missing()), (0, "c7 c8 c9 s2"));
}

fn nomad(before: &str, now: &'static str) -> Bench {
    let settings = Settings { pool: Pool::Nomad, ..CONSUL };
    let bench = Bench::new(settings, Run::default(), record(Pool::Nomad, &[before]));
    Bench { list: Some(now), ..bench }
}

#[test]
fn servers_vouch_only_for_their_own_region() {
    let joins = |there| {
        let mut bench = nomad("s1.eu s4.us s5.us s6.us", "s1.eu");
        bench.answers = [("4", there)].into();
        bench.raft = "s1.eu=1>1 s4.us=456 s5.us=456";
        bench.run(10);
        bench.guard.joins() > 0
    };
    assert!(joins("s4.us s5.us s7.us"));
    assert!(!joins("s4.us s7.us s8.us"));
    assert!(!joins("s4.us s5.us s6.us s7.asia"));
}

#[test]
fn a_server_in_another_federation_looks_only_for_its_own_region() {
    let mut bench = nomad("s1.eu s2.eu s3.eu", "s1.eu s7.asia");
    bench.run(1);
    assert_eq!(bench.missing(), "s2.eu s3.eu");
    let mut bench = nomad("s1.eu s2.eu s4.us s5.us", "s1.eu s7.asia");
    bench.answers = [("2", "s2.eu s4.us s5.us"), ("4", "s2.eu s4.us s5.us")].into();
    bench.raft = "s1.eu=12 s2.eu=12 s4.us=45 s5.us=45";
    bench.run(100);
    assert_eq!(bench.guard.joins(), 0);
    assert!(bench.says("different datacenters or regions"));
}

#[test]
fn a_server_that_is_known_only_by_its_id_gets_its_name() {
    let stand_in = || {
        let mut nodes: Vec<_> = record(Pool::Consul, &["s1 s2"]).nodes().cloned().collect();
        nodes[1].name = b"2".to_vec();
        let record = cluster_guard::Record::new(Some(b"s1"), nodes);
        Bench { list: Some("s1"), ..Bench::new(CONSUL, Run::default(), record) }
    };
    for (there, missing, joins) in [("s2", "s2", true), ("s2#9", "2", false)] {
        let mut bench = stand_in();
        bench.answers = [("2", there)].into();
        bench.run(3);
        assert_eq!((&*bench.missing(), bench.guard.joins() > 0), (missing, joins));
    }
    let mut bench = Bench { list: Some("s1 s2:failed"), ..stand_in() };
    bench.run(1);
    assert_eq!(bench.missing(), "s2");
}
