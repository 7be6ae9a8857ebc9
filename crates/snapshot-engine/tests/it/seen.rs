//! The order of contacts, which `#@seen` lines carry from one run to the next.

use std::fmt::Write;
use std::time::Duration;

use proptest::prelude::*;
use snapshot_engine::{Identity, Mode, Next, Policy, Verdict};

use crate::common::disk::Call;
use crate::common::driver::{Driver, START, lines, member};
use crate::common::{decode, document, policy, sealed};

const MINUTE: Duration = Duration::from_secs(60);

fn named() -> Policy {
    policy(|policy| policy.identity = Identity::of_node("own").unwrap())
}

fn addr(n: usize) -> String {
    format!("host-{n}:7946")
}

/// Returns a file with `node-0` and so on, and without an order.
fn file_with(count: usize) -> Vec<u8> {
    let mut file = Vec::new();
    for first in (0..count).step_by(1000) {
        let mut text = String::new();
        for n in first..count.min(first + 1000) {
            writeln!(text, "alive: node-{n} {}", addr(n)).unwrap();
        }
        file.extend(sealed(text.as_bytes()));
    }
    file
}

/// Runs an agent for two minutes in which it records these nodes.
fn run(policy: &Policy, file: &[u8], nodes: impl IntoIterator<Item = usize>) -> Driver {
    let mut driver = Driver::open(policy, file).without_ledger();
    for n in nodes {
        driver.join(&format!("node-{n}"), &addr(n));
    }
    driver.advance(2 * MINUTE);
    driver
}

fn file_of(driver: &Driver) -> Vec<u8> {
    driver.disk.at_path().unwrap().to_vec()
}

/// Returns the first contacts after a start, if each fails after 10 s.
fn contacts(file: &[u8], count: usize) -> Vec<String> {
    let mut driver = Driver::open(&named(), file);
    let (mut rejoin, mut now) = (driver.engine.rejoin(driver.now, 7), driver.now.instant);
    let mut next = || {
        let Next::Try { attempt, name, .. } = rejoin.poll(now) else { panic!("no contact") };
        let name = String::from_utf8_lossy(name).into_owned();
        now = now + MINUTE / 6;
        rejoin.handle_result(now, attempt, false);
        name
    };
    (0..count).map(|_| next()).collect()
}

#[test]
fn the_order_survives_restarts_rewrites_and_edits() {
    let mut driver = run(&named(), &file_with(20_000), [1234, 20_000]);
    let appended = file_of(&driver);
    assert!(appended.len() < file_with(20_000).len() + 300);
    driver.engine.request_rewrite();
    driver.run();
    let alone = file_of(&run(&named(), &appended, []));
    let edited = document(&appended, Mode::Hardened, &named()).0.batches(START).flatten().collect();
    for file in [appended, file_of(&driver), alone, edited] {
        assert_eq!(contacts(&file, 2), ["node-1234", "node-20000"]);
        let mut engine = Driver::open(&named(), &file).engine;
        assert_eq!(engine.rejoin_candidates(7).next().unwrap().name.as_bytes(), b"node-1234");
        assert_eq!(decode(&file, Mode::Hardened, false).1.verdict(), Verdict::Clean);
        assert_eq!(decode(&file, Mode::Serf, false).0.len(), 20_001);
    }
}

#[test]
fn a_close_stores_the_order() {
    let mut driver = Driver::open(&named(), &file_with(500)).without_ledger();
    driver.join("node-123", &addr(123));
    driver.engine.handle_close();
    driver.assert_settled();
    assert_eq!(contacts(&file_of(&driver), 1), ["node-123"]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, failure_persistence: None, ..ProptestConfig::default() })]

    /// Numbers from 300 on are not in the file.
    #[test]
    fn a_node_that_was_only_seen_is_contacted_first(node in 0_usize..400) {
        let mut driver = Driver::open(&named(), &file_with(300)).without_ledger();
        let name = format!("node-{node}");
        driver.engine.handle_seen(driver.now, member(&name, "h:1").name());
        driver.advance(2 * MINUTE);
        prop_assert_eq!(driver.engine.state().len(), 300);
        prop_assert_eq!(contacts(&file_of(&driver), 1) == [name], node < 300);
    }
}

#[test]
fn peers_that_live_for_two_runs_are_found_at_once() {
    let mut file = file_with(20);
    for day in 1..30 {
        file = file_of(&run(&named(), &file, day * 10..day * 10 + 20));
    }
    let is_live = |name: &String| (300..310).any(|n| *name == format!("node-{n}"));
    assert!(contacts(&file, 2).iter().any(is_live));
}

#[test]
fn a_cluster_that_does_not_change_writes_little_once_and_then_nothing() {
    let before = file_with(2000);
    let first = file_of(&run(&named(), &before, 0..2000));
    assert!((1..2048).contains(&(first.len() - before.len())));
    let second = run(&named(), &first, (0..2000).rev());
    assert!(!second.calls.contains(&Call::WriteLog), "{}", lines(&file_of(&second)[first.len()..]));
}

#[test]
fn the_order_never_overflows_a_small_write_buffer() {
    let mut small = named();
    small.max_pending = 400;
    let mut driver = run(&small, &file_with(100), 0..100);
    driver.advance(60 * MINUTE);
    assert_eq!(driver.engine.stats().rewrites, 0);
    assert_eq!(lines(&file_of(&driver)).matches("#@seen: ").count(), 32);
}

#[test]
fn a_host_that_never_records_a_known_node_loses_at_most_four_contacts() {
    let mut file = file_with(10);
    for day in 1..10 {
        file = file_of(&run(&named(), &file, day * 10..day * 10 + 10));
    }
    let mut round = contacts(&file, 100);
    let is_newest = |name: &String| (90..100).any(|n| *name == format!("node-{n}"));
    assert!(round[..4].iter().all(is_newest) && !round[4..10].iter().all(is_newest));
    round.sort();
    round.dedup();
    assert_eq!(round.len(), 100, "no node is dialled twice before all others");
}

#[test]
fn a_hostile_name_ranks_no_other_node() {
    let hostile = "node-5 0 9";
    let file = [file_with(500), sealed(format!("alive: {hostile} h:1\n").as_bytes())].concat();
    let mut driver = Driver::open(&named(), &file).without_ledger();
    driver.join(hostile, "h:1");
    driver.advance(MINUTE);
    let first = contacts(&file_of(&driver), 3);
    assert!(first[0] == hostile && !first.contains(&"node-5".into()), "{first:?}");
}

#[test]
fn only_a_sealed_line_counts_and_any_number_is_harmless() {
    let line = format!("#@seen: node-5 0 {}\n", u64::MAX);
    let unsealed = [file_with(500), line.clone().into_bytes()].concat();
    assert_eq!(contacts(&unsealed, 3), contacts(&file_with(500), 3));
    let file = [file_with(500), sealed(line.as_bytes())].concat();
    assert_eq!(contacts(&file, 1), ["node-5"]);
    assert_eq!(contacts(&file_of(&run(&named(), &file, [6])), 2), ["node-5", "node-6"]);
}
