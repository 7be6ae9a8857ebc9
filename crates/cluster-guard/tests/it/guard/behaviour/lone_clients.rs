//! Clients that see no server, and may have been moved or copied.

use cluster_guard::Files;

use super::life::KEPT;
use crate::guard::Bench;

/// A step before the client `c7` answers.
#[derive(Clone, Copy)]
enum Step {
    List(&'static str),
    AgentDown,
    GuardRestart,
}

/// Returns whether the guard of the first node joins `c7`, and checks that it prints the command if not.
#[track_caller]
fn fetches(steps: &[Step], there: &'static str, clock: Option<u64>) -> bool {
    let Step::List(first) = steps[0] else { panic!("the cluster must be known") };
    let mut bench = Bench { clock, ..Bench::complete(first, first) };
    for step in steps {
        match step {
            Step::List(list) => bench.list = Some(list),
            Step::AgentDown => bench.list = None,
            Step::GuardRestart => {
                bench.restart();
                continue;
            }
        }
        bench.guard.handle_files(KEPT);
        bench.run(10);
    }
    bench.answers = [("7", there)].into();
    bench.run(60);
    let has_joined = bench.guard.joins() > 0;
    let is_advice = |notice: &String| {
        notice.contains("so it may have been moved")
            && notice.contains("`consul join 10.0.0.7:8301`")
    };
    assert_eq!(bench.notices().iter().any(is_advice), !has_joined, "{:?}", bench.notices());
    has_joined
}

#[test]
fn a_server_fetches_an_intact_client_after_an_outage_in_any_order_of_boots() {
    use Step::{AgentDown, GuardRestart, List};
    for gap in [GuardRestart, AgentDown] {
        for steps in [
            &[List("s1 s2 c7"), gap, List("s1"), List("s1 s2")][..],
            &[List("s1 s2 c7"), gap, List("s1 s2")],
            &[List("s1 s2 c7"), List("s1 s2 c7:failed"), gap, List("s1 s2")],
            &[List("s1 c7"), gap, List("s1")],
        ] {
            assert!(fetches(steps, "c7", Some(9)));
            assert!(!fetches(steps, "c7", Some(1)));
        }
    }
}

#[test]
fn a_client_does_not_fetch_a_lone_client_that_went_missing_unseen() {
    use Step::{AgentDown, GuardRestart, List};
    let (whole, failed, without) = (List("c6 s2 c7"), List("c6 c7:failed"), List("c6"));
    for gap in [GuardRestart, AgentDown] {
        assert!(!fetches(&[whole, gap, without], "c7", Some(9)));
        assert!(!fetches(&[whole, gap, without], "c7 s2#9:failed", None), "another s2");
        // It was only cut off, or the agent has seen it fail, or it has a server.
        assert!(fetches(&[whole, gap, without], "c7 s2#:failed", Some(9)));
        assert!(fetches(&[whole, gap, failed, without], "c7", Some(9)));
        assert!(fetches(&[whole, gap, without], "c7 s2", Some(9)));
    }
    assert!(fetches(&[whole, without], "c7", Some(9)));
    assert!(fetches(&[whole, failed, AgentDown, without], "c7", Some(9)));
    assert!(!fetches(&[whole, failed, GuardRestart, without], "c7", Some(9)));
}

#[test]
fn a_lone_client_that_has_lost_its_snapshot_is_not_fetched() {
    let steps = [Step::List("s1 s2 c7"), Step::List("s1 s2")];
    assert!(!fetches(&steps, "c7", Some(1)));
    assert!(fetches(&steps, "c7", Some(2)) && fetches(&steps, "c7", None));
}

#[test]
fn an_outage_that_costs_the_server_its_snapshot_explains_that_of_a_client() {
    for (files, joins) in [(Files::SnapshotLost, true), (KEPT, false)] {
        let mut bench = Bench { clock: Some(1), ..Bench::complete("s1 s2 c7", "s1") };
        bench.guard.handle_files(files);
        bench.run(10);
        bench.guard.handle_files(KEPT);
        (bench.list, bench.answers) = (Some("s1 s2"), [("7", "c7")].into());
        bench.run(60);
        assert_eq!(bench.guard.joins() > 0, joins);
    }
}

#[test]
fn a_client_at_a_new_address_joins_only_a_configured_address() {
    for (own, seeds, joins) in [("c7", "", true), ("c7@9", "", false), ("c7@9", "1", true)] {
        let mut bench = Bench { seeds, ..Bench::complete("c7 s1", own) };
        bench.answers = [("1", "s1 c7#:left")].into();
        bench.guard.handle_files(KEPT);
        bench.run(60);
        assert_eq!(bench.guard.joins() > 0, joins, "{own} with {seeds:?}");
        assert!(joins || bench.says("run `consul join 10.0.0.1:8301`"));
    }
}

#[test]
fn a_client_is_no_copy_if_its_guard_has_seen_the_address_change() {
    for (first, joins) in [("c7", true), ("c7@8", false)] {
        let mut bench = Bench::complete("c7 s1", first);
        bench.guard.handle_files(KEPT);
        bench.run(10);
        bench.list = Some("c7@9");
        bench.run(10);
        bench.answers = [("1", "s1")].into();
        bench.run(60);
        assert_eq!(bench.guard.joins() > 0, joins, "{first}");
    }
}

#[test]
fn a_client_waits_for_the_servers_that_have_outlived_one_without_a_leader() {
    let joins = |seconds, there, raft| {
        let mut bench = Bench { raft, ..Bench::complete("c7 s1 s2 s3", "c7 s2") };
        bench.run(seconds);
        bench.list = Some("c7");
        bench.run(10);
        bench.answers = [("1", there)].into();
        bench.run(60);
        assert_eq!(bench.says("have run on without it"), bench.guard.joins() == 0);
        bench.guard.joins() > 0
    };
    assert!(!joins(200, "s1", "s1=123"));
    assert!(joins(60, "s1", "s1=123"), "they have failed together");
    assert!(joins(200, "s1", "s1=123>3") && joins(200, "s1 s3", "s1=123 s3=123"));
    assert!(joins(200, "s1", "s1=123 s3=123"));
}
