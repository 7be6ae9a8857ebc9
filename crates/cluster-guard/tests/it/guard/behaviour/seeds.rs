//! The configured addresses of a client.

use cluster_guard::{Encryption, Record, Run, Settings};
use snapshot_engine::Instant;

use crate::common::{CONSUL, record};
use crate::guard::Bench;

const NEW: &str = "s4 s5 s6";
const NEW_RAFT: &str = "s4=456>4 s5=456>4 s6=456>4";

/// Creates the guard of a lone client whose configuration names `s4`, and that needs no evidence for it.
fn client(settings: Settings, run: Run, record: Record) -> Bench {
    let mut bench = Bench::new(settings, run, record);
    bench.guard = bench.guard.with_seeds().with_trusted_seeds();
    (bench.list, bench.joined) = (Some("c7"), Some("c7 s4 s5 s6"));
    (bench.answers, bench.raft, bench.seeds) = ([("4", NEW)].into(), NEW_RAFT, "4");
    bench
}

fn client_of(before: &str) -> Bench {
    client(CONSUL, Run::default(), record(CONSUL.pool, &[before]))
}

#[test]
fn a_configured_address_says_where_to_ask_and_not_whom_to_trust() {
    let check = |before, there, expect: bool| {
        let mut bench = Bench::complete(before, "c7");
        (bench.answers, bench.raft, bench.seeds) = ([("4", there)].into(), NEW_RAFT, "4");
        bench.run(100);
        assert_eq!(bench.guard.joins() > 0, expect, "{before}: {there}");
        assert_eq!(bench.says("run `consul join 10.0.0.4:8301`"), !expect, "{before}: {there}");
    };
    let known = "c7 s1 s2 s3 c8 c9";
    check(known, "s4 s5 s6 c7:failed", true);
    check(known, "s4 s5 s6 s1:left s2:failed", true);
    // The known servers have new addresses.
    check(known, "s1@4 s2@5 s3@6", true);
    check(known, NEW, false);
    check(known, "s4 s5 s6 s1:left", false);
    check(known, "s4 s5 s3@6", false);
    check(known, "s4 s5 s6 c8 c9", false);
    check(known, "s4 s5 s6 s1#:left s2#:left s3#:left c7#:failed", false);
    check(known, "s1#11@4 s2#12@5 s3#13@6", false);
    check("c7 s4# s5# s6#", NEW, false);
    check("c7", NEW, false);
}

#[test]
fn a_trusted_address_is_joined_when_no_known_server_is_left() {
    for before in ["c7 s1 s2 s3", "c7 s4#1 s5#2", "c7", "c7 s4# c8#", ""] {
        let mut bench = client_of(before);
        bench.run(2);
        assert_eq!(bench.guard.joins(), 1, "{before}");
        bench.answers = [("4", "s4 s5 s6 c7")].into();
        bench.run(300);
        assert!(bench.says("joined s4 at 10.0.0.4:8301; the configuration names"));
        assert!(
            bench.calls().ends_with("join 4, ask 4"),
            "it is confirmed, and nothing is set aside"
        );
        assert_eq!(bench.missing(), "");
    }
}

#[test]
fn old_servers_that_return_are_not_joined_to_the_configured_ones() {
    let mut bench = client_of("c7 s1 s2 s3");
    bench.run(2);
    bench.answers = [("1", "s1 s2 s3"), ("4", "s4 s5 s6 c7")].into();
    bench.raft = "s1= s2= s3= s4=456>4 s5=456>4 s6=456>4";
    bench.run(300);
    assert_eq!(bench.guard.joins(), 1);
}

#[test]
fn addresses_are_resolved_again_with_a_back_off() {
    let mut bench = Bench { seeds: "", ..client_of("c7 s1") };
    bench.run(300);
    assert!((12..30).contains(&bench.calls().matches("resolve").count()));
    assert_eq!(bench.notices().len(), 2, "missing, no server");
    bench.seeds = "4 9";
    bench.run(31);
    assert!(bench.calls().contains("join 4"));
}

#[test]
fn only_a_client_without_a_server_uses_the_configuration() {
    let resolves = |mut bench: Bench| {
        bench.run(100);
        bench.calls().contains("resolve")
    };
    assert!(!resolves(Bench { list: Some("s1"), ..client_of("s1 s2 s3") }));
    assert!(!resolves(Bench { list: Some("c7 s1"), ..client_of("c7 s1 s2 s3") }));
    assert!(!resolves(Bench { list: Some("c7:leaving"), ..client_of("c7 s1") }));
    let keyless = Settings { encryption: Encryption::KeyMissing, ..CONSUL };
    assert!(!resolves(client(keyless, Run::default(), Record::default())));
    // A known server may be joined, although that fails.
    assert!(!resolves(Bench { joined: None, ..client_of("c7 s4 s5 s6") }));
}

/// Checks whether a client of `s1`, `s2` and `s3` joins any of these addresses.
#[track_caller]
fn check(
    seeds: &'static str,
    answers: &[(&'static str, &'static str)],
    raft: &'static str,
    expect: bool,
) {
    let answers = answers.iter().copied().collect();
    let mut bench = Bench { answers, raft, seeds, ..client_of("c7 s1 s2 s3") };
    bench.run(100);
    assert_eq!(bench.guard.joins() > 0, expect, "{:?}", bench.notices());
}

#[test]
fn each_rule_prevents_the_join_of_a_configured_address() {
    check("4", &[("4", NEW)], "", true);
    check("4", &[("4", "c4 s5:failed")], "", false);
    check("4", &[("4", "s4/dc2")], "", false);
    check("4", &[("4", "s4 c7@9")], "", false);
    // A known server runs in another cluster, or is the other half.
    check("4", &[("4", NEW), ("3", "s3 s8")], "", false);
    check("4", &[("4", NEW), ("3", "s3/dc2")], "", false);
    check("1 2 4", &[("1", "s1"), ("2", "s2"), ("4", "s4")], "s1=1>1 s2=2>2 s4=4>4", false);
    // The old address of a server says nothing about its new cluster, or about the half that is down.
    check("1 2 3", &[("3", "s3 s4 s5")], "s3=345 s4=345 s5=345", false);
    check("1 2 3", &[("3", "s3")], "s3=3>3", false);
    // The configuration also names a new server there, or most of the known ones are there.
    check("3 4", &[("3", "s3 s4 s5"), ("4", "s3 s4 s5")], "", true);
    check("1 2 3", &[("3", "s2 s3")], "s2=? s3=?", true);
}

#[test]
fn a_known_split_and_a_forgotten_server_outrank_the_configuration() {
    let mut bench = Bench { seeds: "1 2", ..client_of("c7 s1 s2 s3") };
    bench.answers = [("1", "s1"), ("2", "s2 s3")].into();
    bench.raft = "s1=1>1 s2=23>2 s3=23>2";
    bench.run(100);
    (bench.answers, bench.raft) = ([("2", "s2 s3")].into(), "s2=23>2 s3=23>2");
    bench.run(100);
    for name in [b"s2", b"s3"] {
        bench.guard.handle_removal(name);
    }
    bench.run(100);
    assert_eq!(bench.guard.joins(), 0);
}

#[test]
fn a_client_that_left_uses_the_configuration_after_its_restart() {
    for (raft, joins) in [(NEW_RAFT, 1), ("s1=1>1 s4=456>4 s5=456>4 s6=456>4", 0)] {
        let mut bench = Bench { raft, ..client_of("c7 s1") };
        bench.guard.handle_leave(Instant(bench.now));
        bench.run(10);
        assert_eq!(bench.calls(), "", "it may still be leaving");
        bench.list = None;
        bench.run(1);
        bench.list = Some("c7");
        bench.run(3);
        assert_eq!(bench.guard.joins(), joins);
    }
}

#[test]
fn a_dry_run_and_a_single_round_include_the_configured_addresses() {
    let check = |dry_run: bool, seeds: &'static str, calls: &str, notice: &str| {
        let bench = client(CONSUL, Run { once: true, dry_run }, record(CONSUL.pool, &["c7 s1"]));
        let mut bench = Bench { seeds, ..bench };
        assert!(bench.run(100));
        assert_eq!(bench.calls(), calls);
        assert!(bench.says(notice));
    };
    check(true, "4", "ask 1, resolve, ask 4", "would join 10.0.0.4:8301; the configuration names");
    check(false, "4", "ask 1, resolve, ask 4, join 4, ask 4", "joined s4");
    check(false, "9", "ask 1, resolve, ask 9", "asks the configured addresses");
    check(false, "", "ask 1, resolve", "no configured address");
}

#[test]
fn a_cut_list_causes_one_join_of_a_configured_address() {
    let mut bench = Bench { joined: Some("c7"), ..client_of("c7") };
    bench.answers = [("4", "s4 c7")].into();
    bench.run(300);
    assert_eq!(bench.guard.joins(), 1);
    assert!(bench.says("`node:read`"));
}
