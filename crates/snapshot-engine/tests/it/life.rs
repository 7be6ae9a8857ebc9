//! Random histories of a log: events, calls with all results, and time. The driver compares each step with the oracle.

mod requests;

use std::time::Duration;

use self::requests::{Request, Setup, request, setup};
use crate::common::disk::{Call, Fault};
use crate::common::driver::{Driver, member};
use crate::common::{policy, sealed};
use proptest::prelude::*;
use snapshot_engine::{Coordinate, Durability, Event, LamportTime, Outcome, Policy};

const MS: Duration = Duration::from_millis(1);

#[derive(Clone, Debug)]
enum Op {
    /// An event, a node and a number.
    Event(u8, u8, u64),
    /// Events that are also given to a clone in one call.
    Group(Vec<(u8, u8, u64)>),
    /// Many joins at once.
    Flood(u8),
    /// Begins the next call, or ends the current one.
    Half,
    Steps(u8),
    Advance(u32),
    Request(Request),
    Break(Call, Fault),
    Heal,
    /// Kills the process and opens the log again.
    Kill,
}

fn op() -> impl Strategy<Value = Op> {
    let event = || (0_u8..10, 0_u8..6, 0_u64..40);
    prop_oneof![
        16 => event().prop_map(|(what, node, number)| Op::Event(what, node, number)),
        1 => prop::collection::vec(event(), 0..20).prop_map(Op::Group),
        1 => any::<u8>().prop_map(Op::Flood),
        10 => Just(Op::Half),
        5 => (1_u8..9).prop_map(Op::Steps),
        4 => prop_oneof![Just(1), Just(499), Just(500), Just(5000), Just(31_000), 0_u32..2000].prop_map(Op::Advance),
        7 => request().prop_map(Op::Request),
        4 => fault().prop_map(|(call, fault)| Op::Break(call, fault)),
        2 => Just(Op::Heal),
        1 => Just(Op::Kill),
    ]
}

fn fault() -> impl Strategy<Value = (Call, Fault)> {
    let call = prop::sample::select(Call::ALL.to_vec());
    let done = prop_oneof![Just(0), Just(usize::MAX), 1_usize..90];
    (call, 0_u8..4, done, any::<bool>()).prop_map(|(call, kind, done, lasting)| {
        let outcome = match (call, kind) {
            (Call::Check, 0) => Outcome::Gone,
            (Call::Check, _) | (_, 1..) => Outcome::Failed,
            _ => Outcome::NoSpace,
        };
        (call, Fault { outcome, done, lasting })
    })
}

fn any_policy() -> impl Strategy<Value = Policy> {
    let durability = prop::sample::select(vec![
        Durability::Always,
        Durability::Os,
        Durability::Interval(100 * MS),
        Durability::Interval(5000 * MS),
    ]);
    let sizes = prop::sample::select(vec![(0, 300), (600, 4000), (4000, 200_000)]);
    let intervals = prop::sample::select(vec![(500, 5000), (500, 0), (0, 5000)]);
    (durability, sizes, intervals, any::<bool>(), 0_usize..4).prop_map(
        |(durability, (min_compact_size, max_pending), (flush, check), rejoin, max_failed)| {
            policy(|policy| {
                policy.durability = durability;
                policy.min_compact_size = min_compact_size;
                policy.max_pending = max_pending;
                policy.flush_interval = flush * MS;
                policy.check_interval = check * MS;
                policy.rejoin_after_leave = rejoin;
                policy.max_failed = max_failed;
                // The wall clock starts again after each restart, so ages have no meaning.
                policy.failed_retention = Duration::MAX;
            })
        },
    )
}

/// The log at the first start.
fn first() -> impl Strategy<Value = Option<Vec<u8>>> {
    let good = sealed(b"#@format: 1\nclock: 3\n#@failed: n5 1.1.1.1:1 7\nalive: n1 1.1.1.1:1\n");
    let torn = good[..good.len() - 3].to_vec();
    prop::sample::select(vec![None, Some(vec![]), Some(good), Some(torn)])
}

fn apply(driver: &mut Driver, op: &Op) {
    match *op {
        Op::Event(what, node, number) => _ = driver.record(event(what, node, number)),
        Op::Group(ref events) => record_group(driver, events),
        Op::Flood(seed) => {
            for number in 0..40 {
                let name = format!("n{}", 10 + seed.wrapping_add(number) % 60);
                driver.join(&name, &format!("1.1.1.1:{}", 1 + number % 3));
            }
        }
        Op::Half if driver.is_busy() => _ = driver.end(),
        Op::Half => _ = driver.begin(),
        Op::Steps(times) => {
            finish(driver);
            (0..times).for_each(|_| _ = driver.step());
        }
        Op::Advance(ms) => {
            finish(driver);
            let accepted = driver.engine.progress().accepted;
            driver.advance(ms * MS);
            // Earlier records wait no longer than the flush interval.
            let healthy = driver.engine.health().stale.is_none();
            let written = driver.engine.progress().written;
            assert!(!healthy || ms < 500 || written >= accepted, "{accepted:?} after {ms} ms");
        }
        Op::Request(request) => request.make(driver),
        Op::Break(call, fault) => driver.disk.fail(call, fault),
        Op::Heal => driver.disk.heal(),
        Op::Kill => {
            let policy = driver.engine.policy().clone();
            let log = driver.disk.at_path().map(<[u8]>::to_vec);
            *driver = start(&policy, log.as_deref());
        }
    }
}

fn event(what: u8, node: u8, number: u64) -> Event<'static> {
    let name = ["n0", "n1", "n2", "n3", "n4", "n5"][usize::from(node)];
    let addr = ["1.1.1.1:1", "1.1.1.1:2", "1.1.1.1:3"][usize::try_from(number % 3).unwrap()];
    let (member, time) = (member(name, addr), LamportTime(number));
    match what {
        0 | 1 => Event::MemberJoin(member),
        2 => Event::MemberUpdate(member),
        3 | 4 => Event::MemberFailed(member),
        5 => Event::MemberLeave(member),
        6 => Event::MemberReap(member),
        7 => Event::User(time),
        8 if number == 0 => Event::Leave,
        8 if number < 5 => {
            Event::Coordinate(Coordinate::new([0.0; 8], f64::from(node), 0.0, 0.0).unwrap())
        }
        8 => Event::Query(time),
        _ => Event::Clock(time),
    }
}

/// Records events one by one, and checks that one call for all of them has the same result.
fn record_group(driver: &mut Driver, events: &[(u8, u8, u64)]) {
    let events: Vec<_> = events.iter().map(|of| event(of.0, of.1, of.2)).collect();
    let mut at_once = driver.engine.clone();
    let position = at_once.handle_events(driver.now, &events);
    let dropped = events.iter().filter_map(|event| driver.record(*event).dropped()).count();
    assert_eq!(position.dropped().is_some(), dropped > 0);
    assert!(dropped > 0 || position == at_once.progress().accepted);
    assert_eq!(at_once.state(), driver.engine.state());
    assert_eq!(at_once.stats().records, driver.engine.stats().records);
}

/// Returns a driver after this history.
fn live(policy: &Policy, log: Option<&[u8]>, setup: Setup, ops: &[Op]) -> Driver {
    let mut driver = start(policy, log);
    setup.make(&mut driver);
    for op in ops {
        apply(&mut driver, op);
    }
    driver
}

fn start(policy: &Policy, log: Option<&[u8]>) -> Driver {
    match log {
        Some(log) => Driver::open(policy, log),
        None => Driver::missing(policy),
    }
}

fn finish(driver: &mut Driver) {
    if driver.is_busy() {
        driver.end();
    }
}

/// Checks that the log recovers within one back-off after the disk does, and that no calls repeat forever.
fn heal(driver: &mut Driver) {
    finish(driver);
    driver.disk.heal();
    driver.advance(31_000 * MS);
    assert_eq!(driver.engine.health().stale, None);
    driver.assert_settled();
    let idle = driver.mark();
    driver.advance(3_600_000 * MS);
    let checks = driver.count(Call::Check, idle);
    let calls: usize = Call::ALL.iter().map(|call| driver.count(*call, idle)).sum();
    // After a full disk, one more rewrite is tried.
    let again = driver.count(Call::Create, idle);
    assert!(checks <= 721 && again <= 1, "{calls} calls of an idle log");
    assert!(again == 1 || calls == checks, "{calls} calls of an idle log");
    driver.assert_settled();
}

/// Number of histories with all rounds. Set `PROPTEST_CASES` for more.
const CASES: u16 = 200;

fn config() -> ProptestConfig {
    let cases = test_support::number("PROPTEST_CASES").unwrap_or(test_support::rounds(CASES));
    ProptestConfig { cases, failure_persistence: None, ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn the_log_is_always_a_prefix_of_the_accepted_records(
        policy in any_policy(),
        log in first(),
        setup in setup(),
        ops in prop::collection::vec(op(), 1..80),
    ) {
        heal(&mut live(&policy, log.as_deref(), setup, &ops));
    }
}

/// An event that writes nothing follows the last record of the new file.
#[test]
fn no_sync_is_due_after_a_complete_rewrite() {
    let mut policy = Policy::default();
    policy.durability = Durability::Interval(100 * MS);
    policy.flush_interval = Duration::ZERO;
    policy.min_compact_size = 600;
    policy.max_pending = 4000;
    policy.max_failed = 1;
    let mut driver = start(&policy, None);
    let half = || Op::Half;
    let ops = [
        Op::Steps(6),
        Op::Event(0, 3, 0),
        Op::Request(Request::Rewrite),
        Op::Steps(3),
        Op::Flood(0),
        half(),
        half(),
        half(),
        Op::Steps(1),
        Op::Event(5, 0, 0),
        half(),
    ];
    for op in &ops {
        apply(&mut driver, op);
    }
    heal(&mut driver);
}

/// The wall clock repeats itself after the restart, so the second failure of n5 has the same line as the first.
#[test]
fn a_repeated_failure_is_not_as_old_as_that_of_the_file() {
    let mut policy = Policy::default();
    policy.max_failed = 1;
    let mut driver = start(&policy, None);
    let (joins, fails) = (|node| Op::Event(0, node, 0), |node| Op::Event(3, node, 0));
    for op in [fails(5), Op::Advance(5000), Op::Kill, joins(5), fails(5), fails(0)] {
        apply(&mut driver, &op);
    }
    assert_eq!(driver.engine.state().failed().next().unwrap().0.as_bytes(), b"n5");
    heal(&mut driver);
}
