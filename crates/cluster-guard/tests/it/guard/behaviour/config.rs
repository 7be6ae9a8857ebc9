//! The configuration of the agent, which changes while the guard runs.

use std::time::Duration;

use cluster_guard::{AgentConfig, Encryption, Pool, Run, Settings};
use snapshot_engine::Instant;

use crate::common::{CONSUL, record};
use crate::guard::Bench;

const HOUR: u64 = 3600;

#[test]
fn a_key_that_appears_ends_the_refusal_at_once() {
    let mut bench = Bench::with("s1 s2", "s1");
    bench.answers = [("2", "s2")].into();
    bench.guard.configure(AgentConfig::new(Encryption::KeyMissing));
    bench.run(300);
    assert_eq!(bench.calls(), "");
    bench.guard.configure(AgentConfig::new(Encryption::On));
    bench.run(1);
    assert!(bench.calls().starts_with("ask 2, raft 1, raft 2, ask 2, join 2"));
}

#[test]
fn with_rejoin_after_leave_an_agent_is_joined_after_its_restart() {
    let mut config = AgentConfig::new(Encryption::Off);
    config.rejoin_after_leave = true;
    let mut bench = Bench::with("s1 s2", "s1 s2");
    bench.guard.configure(config);
    bench.answers = [("2", "s2")].into();
    bench.run(10);
    bench.guard.handle_leave(Instant(bench.now));
    for (list, seconds) in
        [(Some("s1"), 10), (Some("s1:leaving"), 100), (Some("s1:left"), 100), (None, 5)]
    {
        bench.list = list;
        bench.run(seconds);
    }
    assert_eq!(bench.calls(), "");
    assert!(bench.says("it is joined after its restart"));
    bench.list = Some("s1");
    bench.run(3);
    assert!(bench.calls().starts_with("ask 2, raft 1, raft 2, ask 2, join 2"));
}

/// Checks which of `s2` and `c3` are on record after they were unlisted for some hours.
#[track_caller]
fn check(pool: Pool, timeout_hours: u64, list: &'static str, hours: u64, expect: [bool; 2]) {
    let before = record(pool, &[&format!("{list} s2 c3")]);
    let mut bench = Bench::new(Settings { pool, ..CONSUL }, Run::default(), before);
    let mut config = AgentConfig::new(Encryption::Off);
    config.reconnect_timeout = Some(Duration::from_secs(timeout_hours * HOUR));
    bench.guard.configure(config);
    bench.guard.handle_leader(true);
    // Retention must advance although the agent reports no change.
    (bench.list, bench.has_changed) = (Some(list), Some(false));
    bench.run(1);
    bench.now += Duration::from_secs(hours * HOUR);
    bench.run(1);
    assert_eq!([b"s2", b"c3"].map(|name| bench.guard.record().node(name).is_some()), expect);
}

#[test]
fn reconnect_timeout_extends_the_search_and_shortens_it_only_for_clients() {
    check(Pool::Consul, 100, "s1 c7", 99, [true, true]);
    check(Pool::Consul, 100, "s1 c7", 100, [false, false]);
    check(Pool::Consul, 8, "s1 c7", 7, [true, true]);
    check(Pool::Consul, 8, "s1 c7", 8, [true, false]);
    check(Pool::Consul, 8, "s1 c7", 72, [false, false]);
    // These may be on the other side of a partition.
    check(Pool::Consul, 8, "s1", 1000, [true, true]);
    check(Pool::Consul, 8, "c7 c8", 71, [true, true]);
    check(Pool::Consul, 8, "c7 c8", 1000, [true, false]);
    check(Pool::Serf, 8, "s1 c7", 71, [true, true]);
}
