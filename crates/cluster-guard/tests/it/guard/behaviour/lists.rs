//! When a check stands in for a list, and which nodes count as missing.

use snapshot_engine::Instant;

use crate::guard::Bench;

#[test]
fn an_unchanged_cluster_is_listed_about_once_a_minute() {
    let mut bench = Bench { has_changed: Some(false), ..Bench::with("s1 s2", "s1 s2") };
    bench.run(600);
    assert_eq!(bench.lists, 11);
    bench.guard.handle_change(Instant(bench.now));
    bench.run(1);
    assert_eq!(bench.lists, 12);
    bench.has_changed = Some(true);
    bench.run(50);
    assert_eq!(bench.lists, 22);
}

#[test]
fn a_whole_list_comes_before_and_after_a_join() {
    let mut bench = Bench { has_changed: Some(false), ..Bench::with("s1 s2 s3", "s1") };
    bench.run(5);
    // No check shows that the agent is in another cluster now.
    (bench.list, bench.answers) = (Some("s1 s8 s9"), [("2", "s2 s3")].into());
    bench.run(30);
    assert!(bench.calls().ends_with("set aside") && bench.guard.joins() == 0);

    let mut bench = Bench { has_changed: Some(false), ..Bench::with("s1 s2", "s1") };
    (bench.answers, bench.joined) = ([("2", "s2")].into(), Some("s1 s2"));
    bench.run(3);
    assert_eq!(bench.missing(), "");
}

#[test]
fn a_client_that_sees_a_server_looks_only_for_servers() {
    let mut bench = Bench::with("c7 s1 s2 c8 c9 c10:left", "c7 s1 c8:failed");
    bench.run(100);
    assert!(bench.calls().split(", ").all(|call| call == "ask 2"));
    let counts = bench.guard.counts();
    assert_eq!(
        (counts.known, counts.alive, counts.servers_alive, &*bench.missing()),
        (5, 2, 1, "s2")
    );
    bench.list = Some("c7");
    bench.run(6);
    assert_eq!(bench.missing(), "c8 c9 s1 s2");
    bench.guard.handle_removal(b"c8");
    assert_eq!((bench.guard.counts().known, &*bench.missing()), (4, "c9 s1 s2"));
}
