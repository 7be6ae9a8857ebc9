//! The nodes about which an operator must decide.

use std::time::Duration;

use crate::guard::Bench;

#[test]
fn a_split_counts_until_an_operator_ends_it() {
    let ends: [fn(&mut Bench); 4] = [
        |bench| bench.raft = "s1=123>1 s2=123>1 s3=123>1",
        |bench| bench.answers.clear(),
        |bench| bench.guard.handle_removal(b"s3"),
        |bench| bench.list = Some("s1 s2 s3"),
    ];
    for end in ends {
        let mut bench = Bench::complete("s1 s2 s3", "s1 s2");
        (bench.answers, bench.raft) = ([("3", "s3")].into(), "s1=12>1 s2=12>1 s3=3>3");
        bench.guard.handle_leader(true);
        for _ in 0..30 {
            bench.run(60);
            assert_eq!(bench.guard.counts().blocked, 1);
            bench.now += Duration::from_secs(24 * 3600);
        }
        end(&mut bench);
        bench.run(31);
        assert_eq!(bench.guard.counts().blocked, 0);
    }
}

#[test]
fn a_node_that_is_not_there_needs_no_operator() {
    for (list, there) in [("s1 s2 s4@3", "s1 s2 s4@3"), ("s1 s2", "s4@3")] {
        let mut bench = Bench::complete("s1 s2 s3", list);
        bench.answers = [("3", there)].into();
        bench.run(600);
        assert_eq!((&*bench.missing(), bench.guard.counts().blocked), ("s3", 0));
        // A successor in the same cluster is not even asked.
        assert_eq!([bench.calls().is_empty(), !bench.says("not joined")], [list == there; 2]);
    }
}

#[test]
fn a_client_that_sees_a_server_leaves_the_alert_to_it() {
    for (list, expect) in [("c7 s1", 0), ("c7", 1)] {
        let mut bench = Bench::complete("c7 s1 s3", list);
        (bench.answers, bench.raft) = ([("3", "s3")].into(), "s1=1>1 s3=3>3");
        bench.run(60);
        assert_eq!((bench.guard.joins(), bench.guard.counts().blocked), (0, expect));
    }
}

#[test]
fn every_guard_gives_the_same_advice_on_a_doubt_about_raft() {
    // Autopilot has removed s3, and then s4 has replaced s2.
    let raft = "s1=14>1 s3=123 s4=14>1";
    for (before, list, asked, there) in [
        ("s1 s2 s3 s4", "s1 s4", "3", "s3"),
        ("s3 s1 s2 s4", "s3", "1", "s1 s4"),
        ("s1 s3 s4", "s1 s4", "3", "s3"),
        // The guard of s3 has never seen s4.
        ("s3 s1 s2", "s3", "1", "s1 s4"),
    ] {
        let mut bench = Bench { raft, ..Bench::complete(before, list) };
        bench.answers = [(asked, there)].into();
        bench.run(60);
        assert!(bench.says(&format!(
            "; if it belongs to this cluster and no server was recovered with peers.json, run `consul join \
             10.0.0.{asked}:8301`; {}",
cluster_guard::Pool::Consul.join_condition().unwrap()
        )));
    }
}

#[test]
fn a_shared_reason_is_given_again_when_the_node_that_it_named_is_gone() {
    let mut bench = Bench::complete("c7 s1 s2 s3", "c7");
    let there = "s1 s2 s3 c7@8";
    (bench.answers, bench.raft) =
        ([("1", there), ("2", there)].into(), "s1=123>1 s2=123>1 s3=123>1");
    bench.run(40);
    let refused = |bench: &mut Bench| {
        let notices =
            bench.notices().into_iter().filter(|notice| notice.contains("has another c7"));
        notices.map(|notice| notice[1..2].to_owned()).collect::<Vec<_>>()
    };
    let first = refused(&mut bench);
    assert_eq!(first.len(), 1);
    bench.answers.remove(first[0].as_str());
    bench.run(70);
    assert_eq!(refused(&mut bench), bench.answers.keys().copied().collect::<Vec<_>>());
}

#[test]
fn an_error_does_not_erase_a_split() {
    let mut bench = Bench::complete("c7 s1 s2", "c7");
    bench.answers = [("1", "s1 s2:failed")].into();
    for raft in ["s1=1>1 s2=2>2", "s1=1>1 s2=?", "s1=1>1"] {
        bench.raft = raft;
        bench.run(60);
        assert_eq!(bench.guard.joins(), 0, "{raft}");
    }
}

#[test]
fn the_agent_is_asked_until_it_says_why_a_server_left() {
    let mut bench = Bench::complete("s1 s2 s3", "s1 s2 s3:left");
    bench.run(10);
    bench.answers = [("1", "s1 s2 s3:failed")].into();
    bench.run(10);
    assert!(bench.guard.missing().eq([b"s3"]));
}
