//! The order of contacts, which `#@seen` lines carry from one run to the next.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::time::Duration;

use proptest::prelude::*;
use snapshot_engine::{Engine, Identity, Instant, Mode, Next, Now, Policy, Verdict};

use crate::common::disk::Call;
use crate::common::driver::{Driver, START, lines, member};
use crate::common::{decode, document, policy, sealed, without_order};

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

/// Returns every third contact, which is the turn of the nodes that were seen.
fn ranked_contacts(file: &[u8], count: usize) -> Vec<String> {
    contacts(file, 3 * count).into_iter().skip(2).step_by(3).collect()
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
        assert_eq!(ranked_contacts(&file, 2), ["node-1234", "node-20000"]);
        let mut engine = Driver::open(&named(), &file).engine;
        assert_eq!(engine.rejoin_candidates(7).nth(2).unwrap().name.as_bytes(), b"node-1234");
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
    assert_eq!(ranked_contacts(&file_of(&driver), 1), ["node-123"]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, failure_persistence: None, ..ProptestConfig::default() })]

    /// Numbers from 300 on are not in the file.
    #[test]
    fn a_node_that_was_only_seen_is_among_the_first_three_contacts(node in 0_usize..400) {
        let mut driver = Driver::open(&named(), &file_with(300)).without_ledger();
        let name = format!("node-{node}");
        driver.engine.handle_seen(driver.now, member(&name, "h:1").name());
        driver.advance(2 * MINUTE);
        prop_assert_eq!(driver.engine.state().len(), 300);
        prop_assert_eq!(contacts(&file_of(&driver), 3).contains(&name), node < 300);
    }
}

#[test]
fn peers_that_live_for_two_runs_are_found_within_a_minute() {
    let mut file = file_with(20);
    for day in 1..30 {
        file = file_of(&run(&named(), &file, day * 10..day * 10 + 20));
    }
    let is_live = |name: &String| (300..310).any(|n| *name == format!("node-{n}"));
    assert!(ranked_contacts(&file, 2).iter().any(is_live));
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
    let thirds: Vec<_> = round.iter().skip(2).step_by(3).map(is_newest).collect();
    assert!(thirds[..4] == [true; 4] && thirds[4..8] != [true; 4], "{round:?}");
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
    let first = ranked_contacts(&file_of(&driver), 3);
    assert!(first[0] == hostile && !first.contains(&"node-5".into()), "{first:?}");
}

#[test]
fn only_a_sealed_line_counts_and_any_number_is_harmless() {
    let line = format!("#@seen: node-5 0 {}\n", u64::MAX);
    let unsealed = [file_with(500), line.clone().into_bytes()].concat();
    assert_eq!(contacts(&unsealed, 3), contacts(&file_with(500), 3));
    let file = [file_with(500), sealed(line.as_bytes())].concat();
    assert_eq!(ranked_contacts(&file, 1), ["node-5"]);
    assert_eq!(ranked_contacts(&file_of(&run(&named(), &file, [6])), 2), ["node-5", "node-6"]);
}

/// Some nodes, the runs in which they are members, and whether they are still running after the last one.
type Pool = (usize, std::ops::Range<usize>, bool);

const RUNS: usize = 5;

/// Returns the engine after all runs. The nodes of pool 2 are `node-2000` and so on.
fn after_pools(pools: &[Pool]) -> Engine {
    let mut file = file_with(0);
    for at in 0..RUNS {
        let present = pools.iter().zip(0..).filter(|((_, runs, _), _)| runs.contains(&at));
        let nodes = present.flat_map(|((count, ..), pool)| 1000 * pool..1000 * pool + count);
        file = file_of(&run(&named(), &file, nodes));
    }
    Driver::open(&named(), &file).engine
}

/// Returns the number of contacts that fail before the first one with a running node.
fn failed_contacts(engine: &mut Engine, pools: &[Pool], seed: u64) -> usize {
    let (mut rejoin, mut now) = (engine.rejoin(Now::default(), seed), Instant::default());
    for count in 0.. {
        let (attempt, name) = loop {
            match rejoin.poll(now) {
                Next::Try { attempt, name, .. } => break (attempt, str::from_utf8(name).unwrap()),
                Next::Wait(at) => now = at.unwrap(),
                Next::Done => unreachable!(),
            }
        };
        if pools[name["node-".len()..].parse::<usize>().unwrap() / 1000].2 {
            return count;
        }
        now = now + MINUTE / 6;
        rejoin.handle_result(now, attempt, false);
    }
    unreachable!()
}

fn pools() -> impl Strategy<Value = Vec<Pool>> {
    let size = prop_oneof![1..5_usize, 5..40_usize, 40..300_usize];
    let pool = (size, 0..RUNS, 1..=RUNS, prop::bool::weighted(0.3));
    let pool = pool.prop_map(|(size, first, runs, is_live)| (size, first..first + runs, is_live));
    prop::collection::vec(pool, 2..5).prop_filter("none runs", |all| all.iter().any(|it| it.2))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: test_support::rounds(64), failure_persistence: None, ..ProptestConfig::default() })]

    /// With the same seed, both engines shuffle alike, so the bound holds for each start and not only on average.
    #[test]
    fn no_retired_pool_makes_a_start_more_than_half_slower_than_a_random_order(pools in pools()) {
        let mut engine = after_pools(&pools);
        let mut random = without_order(&mut engine);
        for seed in 0..20 {
            let [ours, random] = [&mut engine, &mut random].map(|it| failed_contacts(it, &pools, seed));
            prop_assert!(2 * ours <= 3 * random, "{} contacts instead of {}", ours, random);
        }
    }
}

#[test]
fn every_alive_node_can_be_the_first_candidate() {
    let mut engine = after_pools(&[(40, 0..RUNS, false), (20, 2..RUNS, true)]);
    let mut first = |seed| engine.rejoin_candidates(seed).next().unwrap().name.to_string();
    assert_eq!((0..1000).map(&mut first).collect::<BTreeSet<_>>().len(), 60);
    let mut all: Vec<_> = engine.rejoin_candidates(7).map(|it| it.name.to_string()).collect();
    all.sort();
    assert!(all.len() == 60 && all.is_sorted_by(|a, b| a < b), "{all:?}");
}
