//! A server that has returned, and that another agent lists as leaving.

use crate::guard::Bench;

const WHOLE: &str = "s1 s2 s3";

/// Returns a guard whose agent has listed `first` for a while, and then all servers. These answer with `there`.
fn returned(first: &'static str, there: &'static str) -> Bench {
    let mut bench = Bench { joined: Some(WHOLE), ..Bench::complete(WHOLE, first) };
    bench.run(10);
    (bench.list, bench.answers) = (None, [("2", there), ("3", there)].into());
    bench.run(5);
    bench.list = Some(WHOLE);
    bench
}

#[test]
fn a_server_that_others_have_fetched_is_announced_once() {
    for (first, there, joins) in [
        ("s1", WHOLE, 1),
        (WHOLE, WHOLE, 0),
        // The join would connect something.
        ("s1", "s2 s3", 0),
        ("s1", "s1 s2#8 s3#9", 0),
    ] {
        let mut bench = returned(first, there);
        bench.run(300);
        assert_eq!(bench.guard.joins(), joins, "{first}, {there}");
    }
}

#[test]
fn an_announcement_is_repeated_until_it_works() {
    let mut bench = Bench { joined: None, ..returned("s1", WHOLE) };
    bench.run(50);
    bench.joined = Some(WHOLE);
    bench.run(300);
    assert_eq!(bench.guard.joins(), 3);
}

/// The agent has rejoined from its snapshot, so the guard has never seen it alone.
#[test]
fn a_server_that_finds_no_leader_among_the_others_is_announced_once() {
    let mut bench = Bench { has_changed: Some(false), ..returned(WHOLE, WHOLE) };
    for (has_leader, seconds, joins) in [(false, 15, 0), (true, 60, 0), (false, 300, 1)] {
        bench.guard.handle_leader(has_leader);
        bench.run(seconds);
        assert_eq!(bench.guard.joins(), joins);
    }
}

#[test]
fn a_member_that_stays_leaving_is_reported_with_the_command() {
    let mut bench = Bench::complete(WHOLE, "s1 s2 s3:leaving");
    bench.run(20);
    assert!(!bench.says("leaving"));
    bench.run(300);
    let notices = bench.notices();
    assert!(notices[0].ends_with("run `consul join 10.0.0.1:8301` on s3"), "{notices:?}");
    assert_eq!((notices.len(), bench.guard.counts().blocked), (1, 1));
    bench.list = Some(WHOLE);
    bench.run(10);
    assert_eq!(bench.guard.counts().blocked, 0);
}
