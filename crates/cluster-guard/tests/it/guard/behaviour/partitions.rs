//! Partitions that last for longer than the agents remember each other. All settings are the defaults.

use std::time::Duration;

use cluster_guard::{Pool, Record, Run, Settings};

use super::life::KEPT;
use crate::common::{CONSUL, at, own_list, record};
use crate::guard::Bench;

const HOUR: Duration = Duration::from_secs(3600);
const LENGTHS_IN_HOURS: [u32; 2] = [73, 30 * 24];
const FEDERATED: [Pool; 2] = [Pool::ConsulWan, Pool::Nomad];
const FEDERATION: &str = "s1.eu s2.eu s3.eu s4.us s5.us s6.us";

/// Returns a guard whose agent has listed only its side of a partition for this time.
fn cut_off(
    pool: Pool,
    all: &str,
    side: &'static str,
    has_leader: Option<bool>,
    hours: u32,
) -> Bench {
    let mut bench = Bench::new(Settings { pool, ..CONSUL }, Run::default(), record(pool, &[all]));
    bench.list = Some(side);
    bench.guard.handle_files(KEPT);
    has_leader.inspect(|has_leader| bench.guard.handle_leader(*has_leader));
    bench.run(10);
    bench.now += HOUR * hours;
    bench.run(60);
    bench
}

/// A recovery without `s3` looks the same as the partition once the others have forgotten `s3`.
#[test]
fn a_side_without_a_leader_returns_only_while_the_others_list_its_server() {
    for (hours, has_leader) in LENGTHS_IN_HOURS.into_iter().zip([Some(false), None]) {
        let mut bench = cut_off(Pool::Consul, "s3 s1 s2 c7 c8", "s3 c7", has_leader, hours);
        assert_eq!(bench.missing(), "s1 s2");
        (bench.answers, bench.raft) = ([("1", "s1 s2 c8")].into(), "s3=123 s1=12>1 s2=12>1");
        bench.run(31);
        assert!(bench.guard.joins() == 0 && bench.says("move its raft and node-id away"));
        bench.answers = [("1", "s1 s2 c8 s3#:failed")].into();
        bench.run(31);
        assert!(bench.guard.joins() > 0, "{hours} hours");
    }
}

#[test]
fn only_a_side_with_a_leader_forgets_its_servers() {
    let missing =
        |side, has_leader| cut_off(Pool::Consul, "s1 s2 s3 c7", side, has_leader, 73).missing();
    assert_eq!([missing("s1 s2", Some(true)), missing("s1 s2", None)], ["", ""]);
    assert_eq!(missing("s1 s2", Some(false)), "s3");
    // It was recovered alone.
    assert_eq!(missing("s1 c7", Some(true)), "");
}

#[test]
fn a_datacenter_is_missing_until_it_returns() {
    for (pool, hours) in
        FEDERATED.into_iter().flat_map(|pool| LENGTHS_IN_HOURS.map(|it| (pool, it)))
    {
        let mut bench = cut_off(pool, FEDERATION, "s1.eu s2.eu s3.eu", Some(true), hours);
        assert!(bench.says("no server of us is a member; if it is gone for good, let the guard forget s4.us s5.us s6.us"));
        // Each side replaces a server meanwhile.
        bench.list = Some("s1.eu s2.eu s3.eu:left s7.eu");
        bench.run(10);
        assert_eq!(bench.guard.counts().missing_areas, 1);
        (bench.answers, bench.joined) =
            ([("4", "s4.us s5.us s8.us")].into(), Some("s1.eu s2.eu s7.eu s4.us s5.us s8.us"));
        bench.run(35);
        assert_eq!(bench.guard.counts().missing_areas, 0, "{:?}", bench.notices());
        bench.now += 73 * HOUR;
        bench.run(60);
        assert_eq!(bench.missing(), "", "the replaced servers are not needed any more");
    }
}

#[test]
fn a_datacenter_that_is_forgotten_or_has_left_is_not_missing() {
    let mut bench = cut_off(Pool::Nomad, FEDERATION, "s1.eu s2.eu s3.eu", Some(true), 73);
    for (name, expect) in [("s4.us", 1), ("s5.us", 1), ("s6.us", 0)] {
        bench.guard.handle_removal(name.as_bytes());
        bench.run(10);
        assert_eq!(bench.guard.counts().missing_areas, expect);
    }
    for side in ["s1.eu s2.eu s3.eu s4.us:left s5.us:left s6.us:left", "s1.eu s4.us"] {
        let bench = cut_off(Pool::Nomad, FEDERATION, side, Some(true), 1);
        assert_eq!(bench.guard.counts().missing_areas, 0, "{side}");
    }
}

#[test]
fn of_the_servers_beyond_their_time_the_newest_thousand_are_kept() {
    let mut record = Record::default();
    for number in 2..1200 {
        record.update(at(number), &own_list(&format!("s1 s{number}@2")));
    }
    for days in [1, 30] {
        record.update(at(days * 24 * 3600), &own_list("s1 c7"));
    }
    assert_eq!(record.kept().filter(|node| node.is_server).count(), 1000);
    assert!(record.node(b"s199").is_none() && record.node(b"s200").is_some());
}
