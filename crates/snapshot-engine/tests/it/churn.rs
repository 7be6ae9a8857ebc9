//! A host sees workers come and fail for months, loses the network, and must find its two peers again.
//!
//! It has one thread for contacts, and a contact without an answer takes 10 s. The time is virtual.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::{ProptestConfig, Strategy, any, prop_oneof, proptest};
use proptest::sample::select;
use snapshot_engine::{
    Engine, Event, Identity, Instant, LogStart, Member, Next, Now, Policy, Rejoin, State,
    UnixMillis,
};

use crate::common::policy;

const PEERS: [&str; 2] = ["peer-1", "peer-2"];
const TIMEOUT: Duration = Duration::from_secs(10);
const MINUTE: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(24 * 3600);

#[derive(Clone)]
struct Host {
    engine: Engine,
    rejoin: Rejoin,
    seeds: usize,
    /// The time since the first start, and that of the last start.
    time: Duration,
    started: Duration,
    /// The total time without a peer, which does not count for the retention.
    isolated: Duration,
    /// When the retention of each worker began, without that time: at its failure, or at the last start.
    failures: BTreeMap<String, Duration>,
}

/// How the host learns that it has lost the network.
#[derive(Clone, Copy, Debug)]
enum Loss {
    /// Its engine reports that the peers have failed, one after another.
    Failures,
    /// It reports all of them at the same moment.
    FailuresAtOnce,
    /// It restarts, and its file has the peers as alive.
    Restart,
    /// The peers fail, and it restarts an hour later.
    LateRestart,
}

const LOSSES: [Loss; 4] = [Loss::Failures, Loss::FailuresAtOnce, Loss::Restart, Loss::LateRestart];

impl Host {
    /// Starts a host without a file. It joins its peers.
    fn new(mut policy: Policy, seeds: usize) -> Self {
        policy.identity = Identity::of_node("own").unwrap();
        let mut engine = Engine::new(policy.clone(), State::new(&policy, 7), LogStart::Disabled);
        let rejoin = engine.rejoin(Now::default(), 7);
        let (time, started, isolated, failures) = Default::default();
        let mut host = Self { engine, rejoin, seeds, time, started, isolated, failures };
        host.restart();
        host.join_peers();
        host
    }

    fn now(&self) -> Now {
        let wall = 1_800_000_000_000 + u64::try_from(self.time.as_millis()).unwrap();
        Now { instant: Instant(self.time.saturating_sub(self.started)), wall: UnixMillis(wall) }
    }

    /// Starts a new process, which knows only what a file can store.
    fn restart(&mut self) {
        let policy = self.engine.policy().clone();
        let mut state = State::new(&policy, 7);
        state.extend(self.engine.state().records());
        self.started = self.time;
        self.engine = Engine::new(policy, state, LogStart::Disabled);
        self.rejoin = self.engine.rejoin(self.now(), 7);
        for seed in 0..self.seeds {
            self.rejoin.add_seed(format!("seed-{seed}:1").as_bytes());
        }
        self.record("own", true);
    }

    fn record(&mut self, name: &str, is_alive: bool) {
        let addr = format!("{name}:1");
        let member = Member::of(name, &addr).unwrap();
        let event = if is_alive { Event::MemberJoin(member) } else { Event::MemberFailed(member) };
        self.engine.handle_event(self.now(), event);
        self.rejoin.handle_event(self.now().instant, &event);
    }

    fn join_peers(&mut self) {
        for peer in PEERS {
            self.record(peer, true);
        }
    }

    /// Meets a peer and loses it at once.
    fn flap(&mut self) {
        self.record(PEERS[0], true);
        self.record(PEERS[0], false);
    }

    /// Lets workers join and fail one after another, evenly spread over `span`.
    fn churn(&mut self, workers: u32, span: Duration) {
        for _ in 0..workers {
            let name = format!("worker-{}", self.failures.len());
            self.record(&name, true);
            self.time += span / workers;
            self.record(&name, false);
            self.failures.insert(name, self.time.saturating_sub(self.isolated));
        }
    }

    /// Loses the network. These nodes fail after the peers, two seconds apart.
    fn lose_network(&mut self, loss: Loss, others: &[String]) {
        if !matches!(loss, Loss::Restart) {
            for name in PEERS.into_iter().chain(others.iter().map(String::as_str)) {
                self.time +=
                    Duration::from_secs(2) * u32::from(!matches!(loss, Loss::FailuresAtOnce));
                self.record(name, false);
            }
        }
        match loss {
            Loss::Failures | Loss::FailuresAtOnce => {}
            Loss::Restart => self.restart(),
            Loss::LateRestart => {
                self.time += 60 * MINUTE;
                self.restart();
            }
        }
    }

    /// Joins nodes that are members until the network is lost, and never return.
    fn join_others(&mut self, count: usize) -> Vec<String> {
        let others: Vec<_> = (0..count).map(|number| format!("other-{number}")).collect();
        for name in &others {
            self.record(name, true);
        }
        others
    }

    /// Waits for the next contact, and lets it time out. Returns its name, which is empty for a seed, and its start.
    fn dial(&mut self) -> (String, Duration) {
        loop {
            match self.rejoin.poll(self.now().instant) {
                Next::Try { attempt, name, .. } => {
                    let dialled = (String::from_utf8(name.to_vec()).unwrap(), self.time);
                    self.time += TIMEOUT;
                    self.rejoin.handle_result(self.now().instant, attempt, false);
                    return dialled;
                }
                Next::Wait(at) => self.time = self.started + at.unwrap().0,
                Next::Done => panic!("a host that is alone has stopped dialling"),
            }
        }
    }

    /// Dials until a contact of a live node begins after the outage, and asserts that this is within `limit`. `each` gets
    /// the other contacts.
    #[track_caller]
    fn assert_finds(
        &mut self,
        live: &[&str],
        [outage, limit]: [Duration; 2],
        mut each: impl FnMut(&mut Self, &str),
    ) {
        let network_returns = self.time + outage;
        loop {
            let (name, at) = self.dial();
            assert!(at <= network_returns + limit, "not back {limit:?} after the outage");
            if at >= network_returns && live.contains(&name.as_str()) {
                return;
            }
            each(self, &name);
        }
    }
}

#[test]
fn two_peers_among_10_000_dead_nodes_are_found_within_two_minutes() {
    // The workers die all at once, within the retention, or over three months.
    let spans = [Duration::ZERO, 2 * DAY, 90 * DAY];
    for (span, seeds) in spans.into_iter().flat_map(|span| [(span, 0), (span, 3)]) {
        let mut before = Host::new(policy(|it| it.failed_retention = span.max(3 * DAY)), seeds);
        before.churn(10_000, span);
        for loss in LOSSES {
            let mut host = before.clone();
            host.lose_network(loss, &[]);
            assert!(host.rejoin.remaining() > 9_990, "{span:?} {loss:?}");
            // The network returns at many moments of the rejoin's cycle.
            for outage in (0..40).map(|round| Duration::from_secs(7 * round)) {
                host.assert_finds(&PEERS, [outage, 2 * MINUTE], |_, _| {});
            }
        }
    }
}

#[test]
fn peers_are_not_delayed_for_long_by_the_nodes_that_were_lost_with_them() {
    let mut before = Host::new(Policy::default(), 0);
    before.churn(10_000, 2 * DAY);
    before.time += DAY / 2;
    let others = before.join_others(20);
    for loss in LOSSES {
        let mut host = before.clone();
        host.lose_network(loss, &others);
        host.clone().assert_finds(&PEERS, [Duration::ZERO, 30 * MINUTE], |_, _| {});
        host.assert_finds(&PEERS, [DAY, 30 * MINUTE], |_, _| {});
    }
}

#[test]
fn peers_are_not_delayed_for_long_by_nodes_that_outlive_them_on_this_side_of_a_partition() {
    let mut before = Host::new(Policy::default(), 0);
    before.churn(10_000, DAY);
    for (count, limit) in [(2, 5 * MINUTE), (4, 15 * MINUTE), (30, 15 * MINUTE)] {
        let mut host = before.clone();
        let others = host.join_others(count);
        for name in PEERS.into_iter().chain(others.iter().map(String::as_str)) {
            host.record(name, false);
            host.time += 60 * MINUTE;
        }
        host.assert_finds(&PEERS, [60 * MINUTE, limit], |_, _| {});
        host.restart();
        host.assert_finds(&PEERS, [60 * MINUTE, limit], |_, _| {});
    }
}

/// Nothing in the file tells the peers from the workers that died while the host was down.
#[test]
fn failed_nodes_make_a_round_through_the_alive_ones_of_the_file_at_most_half_longer() {
    let mut host = Host::new(Policy::default(), 0);
    host.churn(10, DAY);
    host.join_others(300);
    host.restart();
    for outage in [MINUTE, DAY] {
        host.assert_finds(&PEERS[..1], [outage, 302 * TIMEOUT * 3 / 2], |_, _| {});
    }
}

/// Otherwise two pairs of nodes that each meet first would stay apart.
#[test]
fn the_first_peer_after_a_long_outage_does_not_end_the_search_for_the_other() {
    for loss in LOSSES {
        for restarts in [false, true] {
            let mut host = Host::new(Policy::default(), 0);
            host.lose_network(loss, &[]);
            host.time += 90 * DAY;
            if restarts {
                host.restart();
            }
            host.record(PEERS[0], true);
            host.assert_finds(&PEERS[1..], [DAY / 2, MINUTE], |_, _| {});
        }
    }
}

#[test]
fn the_oldest_failed_node_is_reached_if_it_is_the_only_survivor() {
    for (loss, flaps) in LOSSES.into_iter().flat_map(|loss| [(loss, false), (loss, true)]) {
        let mut host = Host::new(policy(|it| it.failed_retention = 3 * DAY), 1);
        host.churn(300, DAY);
        host.lose_network(loss, &[]);
        // The outage is longer than the retention, which must not remove a node meanwhile.
        host.assert_finds(&["worker-0"], [4 * DAY, 300 * 6 * TIMEOUT], |host, _| {
            if flaps && host.time.as_secs() % 100 < 10 {
                host.flap();
            }
        });
    }
}

#[test]
fn the_nodes_of_the_file_expire_when_the_host_has_had_a_peer_for_the_retention() {
    let mut host = Host::new(Policy::default(), 0);
    host.churn(300, DAY);
    host.time += 90 * DAY;
    host.restart();
    host.assert_finds(&["worker-0"], [DAY, DAY], |_, _| {});
    assert_eq!(host.rejoin.remaining(), 302);
    host.record(PEERS[0], true);
    assert_eq!(host.rejoin.remaining(), 301);
    // The time without a peer between these periods does not count.
    for (with_peer, remaining) in [(20 * DAY, 302), (10 * DAY, 302), (Duration::from_secs(1), 1)] {
        host.record(PEERS[0], true);
        host.time += with_peer;
        host.record(PEERS[0], false);
        assert_eq!(host.rejoin.remaining(), remaining, "after {with_peer:?} more");
        host.time += 40 * DAY;
    }
}

#[test]
fn a_node_that_returns_after_its_retention_is_a_member_like_any_other() {
    let mut host = Host::new(Policy::default(), 0);
    host.record(PEERS[1], false);
    host.time += 40 * DAY;
    host.record(PEERS[1], true);
    host.lose_network(Loss::Failures, &[]);
    assert_eq!(host.rejoin.remaining(), 2);
}

fn policies() -> impl Strategy<Value = Policy> {
    let retention = select(vec![10 * MINUTE, 3 * DAY, 365 * DAY]);
    (retention, select(vec![4, 100, 10_000])).prop_map(|(retention, max_failed)| {
        policy(|policy| (policy.failed_retention, policy.max_failed) = (retention, max_failed))
    })
}

/// A period with the network, and the outage that ends it.
#[derive(Clone, Debug)]
struct Period {
    workers: u32,
    churn: Duration,
    quiet: Duration,
    others: usize,
    loss: Loss,
    outage: Duration,
}

fn periods() -> impl Strategy<Value = Period> {
    let span = || prop_oneof![0..2_u64, 2..3600_u64, 3600..90 * DAY.as_secs()];
    let outage = prop_oneof![4 => 0..3600_u64, 1 => 3600..5 * DAY.as_secs()];
    let workers = prop_oneof![0..10_u32, 10..1000_u32, 1000..12_000_u32];
    (workers, span(), span(), 0..3_usize, select(&LOSSES[..]), outage).prop_map(
        |(workers, churn, quiet, others, loss, outage)| {
            let [churn, quiet, outage] = [churn, quiet, outage].map(Duration::from_secs);
            Period { workers, churn, quiet, others, loss, outage }
        },
    )
}

/// Checks the order, the limits and the time to come back in one period.
fn check_period(host: &mut Host, period: &Period, flaps: bool) {
    let Policy { failed_retention, max_failed, .. } = *host.engine.policy();
    host.churn(period.workers, period.churn);
    host.time += period.quiet;
    let others = host.join_others(period.others);
    let lost_at = host.time.saturating_sub(host.isolated);
    host.lose_network(period.loss, &others);
    assert!(host.rejoin.remaining() <= max_failed + PEERS.len() + 2, "too many nodes are wanted");

    let first = [(); 3].map(|()| host.dial().0);
    let was_alive_last = |name: &String| !name.is_empty() && !name.starts_with("worker");
    assert!(
        first.iter().any(was_alive_last),
        "{first:?} come before the nodes that were alive last"
    );
    if matches!(period.loss, Loss::Restart | Loss::LateRestart) {
        // The retention begins anew for the workers that the file still has.
        for (name, ..) in host.engine.state().failed() {
            host.failures.entry(name.to_string()).and_modify(|since| *since = lost_at);
        }
    }
    let mut since_seed = 0;
    host.assert_finds(&PEERS, [period.outage, 5 * MINUTE], |host, name| {
        if let Some(&since) = host.failures.get(name) {
            assert!(since + failed_retention >= lost_at, "{name} is dialled after the retention");
        }
        since_seed = if name.is_empty() { 0 } else { since_seed + 1 };
        // One cycle, and the back-off of a seed that has just got a spare turn.
        assert!(host.seeds == 0 || since_seed <= 8, "the seeds have lost their turn");
        if flaps && host.time.as_secs() % 3600 < 10 {
            host.flap();
        }
    });
    host.isolated = host.time.saturating_sub(lost_at);
    host.join_peers();
    for name in &others {
        host.record(name, false);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_support::rounds(100)))]

    #[test]
    fn dead_nodes_never_delay_the_peers_that_were_alive_last(
        policy in policies(),
        seeds in 0..3_usize,
        periods in proptest::collection::vec(periods(), 1..4),
        flaps in any::<bool>(),
    ) {
        let mut host = Host::new(policy, seeds);
        for period in &periods {
            check_period(&mut host, period, flaps);
        }
    }
}
