//! How often an agent dials, and how soon it still finds the other side of a partition. `--nocapture` shows the figures.

use std::collections::BTreeSet;
use std::time::Duration;

use proptest::prelude::{ProptestConfig, prop_assert, prop_oneof, proptest};
use proptest::sample::select;
use snapshot_engine::{Engine, Event, Identity, Instant, LogStart, Next, Now, Rejoin, State};
use snapshot_format::Record;

use crate::common::driver::member;
use crate::common::policy;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3600);

/// An agent with one contact at a time, none of which makes a member.
#[derive(Clone)]
struct Agent {
    rejoin: Rejoin,
    now: Instant,
    /// How long a contact takes, and whether the agent reports it as a success.
    timeout: Duration,
    answers: bool,
}

impl Agent {
    /// Starts with this many alive nodes in its file that are dead, and this many dead seeds.
    fn start(dead: usize, seeds: usize, seed: u64) -> Self {
        let policy = policy(|it| it.identity = Identity::of_node("own").unwrap());
        let mut state = State::new(&policy, seed);
        for n in 0..dead {
            state
                .apply(&Record::parse(format!("alive: stale-{n} stale-{n}:1").as_bytes()).unwrap());
        }
        let mut rejoin =
            Engine::new(policy, state, LogStart::Disabled).rejoin(Now::default(), seed);
        (0..seeds).for_each(|n| rejoin.add_seed(format!("seed-{n}:1").as_bytes()));
        Self { rejoin, now: Instant::default(), timeout: Duration::ZERO, answers: false }
    }

    fn record(&mut self, kind: &str, count: usize, is_alive: bool) {
        for n in 0..count {
            let (name, addr) = (format!("{kind}-{n}"), format!("{kind}-{n}:1"));
            let event = if is_alive { Event::MemberJoin } else { Event::MemberFailed };
            self.rejoin.handle_event(self.now, &event(member(&name, &addr)));
        }
    }

    fn lose(&mut self, kind: &str, count: usize) {
        self.record(kind, count, true);
        self.record(kind, count, false);
    }

    /// Returns the start and the address of each contact in this time.
    fn dial(&mut self, time: Duration) -> Vec<(Instant, String)> {
        let (end, mut contacts) = (self.now + time, Vec::new());
        while self.now < end {
            match self.rejoin.poll(self.now) {
                Next::Try { attempt, addr, .. } => {
                    contacts.push((self.now, String::from_utf8(addr.to_vec()).unwrap()));
                    self.now = self.now + self.timeout;
                    self.rejoin.handle_result(self.now, attempt, self.answers);
                }
                Next::Wait(at) => self.now = at.unwrap_or(end).min(end),
                Next::Done => unreachable!(),
            }
        }
        contacts
    }
}

/// Returns the longest time without a contact at this address.
fn longest_gap(span: [Instant; 2], contacts: &[(Instant, String)], addr: &str) -> Duration {
    let times = contacts.iter().filter(|it| it.1 == addr).map(|it| it.0);
    let mut times: Vec<_> = times.chain(span).collect();
    times.sort();
    times.windows(2).map(|pair| pair[1].0.saturating_sub(pair[0].0)).max().unwrap()
}

#[test]
fn an_agent_with_a_peer_makes_at_most_600_contacts_an_hour() {
    for (stale, seeds) in [(1, 0), (796, 0), (796, 50)] {
        let mut agent = Agent::start(stale, seeds, 7);
        agent.record("peer", 4, true);
        agent.dial(10 * MINUTE);
        let count = agent.dial(HOUR).len();
        println!("{stale} dead nodes and {seeds} dead seeds: {count} contacts an hour");
        assert!((100..=600).contains(&count));
    }
}

#[test]
fn members_that_come_and_go_do_not_lift_the_limit() {
    let mut agent = Agent::start(100, 1, 7);
    agent.record("peer", 2, true);
    agent.dial(10 * MINUTE);
    let mut minute = |n| {
        agent.lose(&format!("worker-{n}"), 3);
        agent.dial(MINUTE).len()
    };
    assert!((400..=600).contains(&(0..60).map(&mut minute).sum::<usize>()));
}

#[test]
fn an_isolated_agent_does_not_pause() {
    let mut agent = Agent::start(100, 0, 7);
    for _ in 0..2 {
        agent.dial(10 * MINUTE);
        assert!(agent.dial(MINUTE).len() >= 200);
        agent.record("peer", 1, true);
        agent.dial(HOUR);
        agent.record("peer", 1, false);
        let first = agent.dial(16 * SECOND).into_iter().filter(|it| it.1 == "peer-0:1");
        assert!(first.count() >= 5, "the first back-off is a second");
    }
}

#[test]
fn a_seed_that_answers_but_is_no_member_is_dialled_slowly() {
    let mut agent = Agent { answers: true, ..Agent::start(0, 1, 7) };
    agent.record("peer", 1, true);
    agent.dial(HOUR);
    assert!((6..=12).contains(&agent.dial(HOUR).len()));
    agent.record("peer", 1, false);
    assert!(agent.dial(SECOND).iter().any(|it| it.1 == "seed-0:1"), "the agent is isolated");
}

#[test]
fn the_failure_of_a_member_makes_a_seed_due_that_has_answered() {
    for seed in 0..100 {
        let mut agent = Agent { answers: true, ..Agent::start(0, 1, seed) };
        agent.record("peer", 2, true);
        agent.dial(HOUR);
        agent.record("peer", 1, false);
        assert!(agent.dial(15 * SECOND).iter().any(|it| it.1 == "seed-0:1"), "{seed}");
    }
}

#[test]
fn a_host_that_only_sends_datagrams_makes_at_most_100_contacts_a_second() {
    for peers in [0, 1] {
        let mut agent = Agent::start(0, 1, 7);
        agent.record("peer", peers, true);
        agent.lose("worker", 9996);
        agent.lose("last", 4);
        let contacts = agent.dial(4 * MINUTE);
        assert!(contacts.windows(101).all(|it| it[0].0 + SECOND <= it[100].0));
        let first: BTreeSet<_> = contacts[..12].iter().map(|it| it.1.as_str()).collect();
        assert!(first.is_superset(&["last-0:1", "last-3:1", "seed-0:1"].into()), "{first:?}");
        let all: BTreeSet<_> = contacts.iter().map(|it| &it.1).collect();
        assert_eq!(all.len(), 10_001);
    }
}

#[test]
fn a_seed_is_first_or_second_and_each_of_three_is_dialled_every_three_minutes() {
    for (stale, workers, peers) in [(0, 10_000, 0), (10_000, 0, 0), (300, 10_000, 1)] {
        let mut agent = Agent { timeout: 10 * SECOND, ..Agent::start(stale, 3, 7) };
        agent.record("peer", peers, true);
        agent.lose("worker", workers);
        agent.now = agent.now + SECOND;
        let (begin, contacts) = (agent.now, agent.dial(5 * HOUR));
        assert!(contacts[..2].iter().any(|it| it.1.starts_with("seed")));
        for n in 0..3 {
            let gap = longest_gap([begin, agent.now], &contacts, &format!("seed-{n}:1"));
            assert!(gap <= 3 * MINUTE, "{gap:?} with {stale} and {workers} dead nodes");
        }
    }
}

#[test]
fn each_of_10_000_dead_nodes_is_dialled_within_a_week() {
    for (stale, peers) in [(0, 0), (0, 1), (5000, 1)] {
        let mut agent = Agent { timeout: 10 * SECOND, ..Agent::start(stale, 3, 7) };
        agent.record("peer", peers, true);
        agent.lose("worker", 10_000 - stale);
        for _ in 0..2 {
            let week = agent.dial(7 * 24 * HOUR).into_iter().map(|it| it.1);
            assert_eq!(week.collect::<BTreeSet<_>>().len(), 10_003, "{stale} {peers}");
        }
    }
}

#[test]
fn a_node_that_went_while_the_agent_was_off_is_dialled_only_for_the_retention() {
    for stale in [1, 40] {
        let mut agent = Agent::start(stale, 0, 7);
        for (peers, days, expect) in [(0, 40, stale), (1, 29, stale), (1, 2, 0)] {
            agent.record("peer", peers, true);
            agent.now = agent.now + days * 24 * HOUR;
            let dialled: BTreeSet<_> = agent.dial(HOUR).into_iter().map(|it| it.1).collect();
            assert_eq!(dialled.len(), expect, "{days} days with {peers} peers");
        }
    }
}

/// It simulates 50 of the agents, and counts each of their contacts a hundred times.
#[test]
fn five_thousand_agents_together_dial_a_dead_node_about_once_a_second() {
    for others in [0, 3, 800] {
        let (mut at_once, mut later) = (0, 0);
        for seed in 0..50 {
            let mut agent = Agent::start(0, 0, seed);
            agent.record("peer", 5000, true);
            agent.dial(HOUR);
            agent.lose("worker", others);
            agent.lose("last", 1);
            let mut count = |time| agent.dial(time).iter().filter(|it| it.1 == "last-0:1").count();
            at_once += 100 * count(10 * SECOND);
            count(10 * MINUTE);
            later += 100 * count(10 * HOUR);
        }
        println!("with {others} other dead nodes: {later} contacts in 36,000 s");
        assert!((24_000..48_000).contains(&later) && at_once <= 200, "{at_once} at once");
    }
}

#[test]
fn a_large_cluster_never_pauses_as_a_whole() {
    for members in [20, 100, 500] {
        let (mut contacts, span) = (Vec::new(), [Instant(HOUR), Instant(2 * HOUR)]);
        for seed in 0..members {
            let mut agent = Agent::start(0, 0, seed as u64);
            agent.record("peer", members - 1, true);
            agent.dial(HOUR);
            agent.lose("worker", 40);
            agent.lose("last", 4);
            contacts.extend(agent.dial(HOUR));
        }
        // A partition heals with the first contact of any agent.
        let gaps = (0..4).map(|n| longest_gap(span, &contacts, &format!("last-{n}:1")));
        let gap = gaps.max().unwrap();
        println!("{members} members: {gap:.0?} without a contact");
        assert!(gap <= 2 * MINUTE);
    }
}

#[test]
fn an_agent_whose_large_cluster_falls_apart_does_not_finish_its_long_pause() {
    let mut agent = Agent::start(1, 0, 7);
    agent.record("peer", 5000, true);
    agent.dial(10 * HOUR);
    agent.record("peer", 4998, false);
    assert!(agent.dial(MINUTE).iter().any(|it| it.1 == "peer-4997:1"));
}

#[test]
fn the_28_nodes_before_the_last_four_are_dialled_as_often_as_the_guide_says() {
    for seeds in [0, 1, 20] {
        for peers in [0, 1] {
            let mut agent = Agent { timeout: 10 * SECOND, ..Agent::start(300, seeds, 7) };
            agent.record("peer", 1, true);
            agent.lose("worker", 10_000);
            agent.dial(HOUR);
            agent.lose("recent", 28);
            agent.lose("last", 4 - usize::from(peers == 0));
            agent.record("peer", 1 - peers, false);
            let (begin, contacts) = (agent.now, agent.dial(5 * HOUR));
            let gap = |n| longest_gap([begin, agent.now], &contacts, &format!("recent-{n}:1"));
            let gap = (0..28).map(gap).max().unwrap();
            assert!(gap <= 30 * MINUTE, "{gap:?} with {seeds} seeds and {peers} peers");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_support::rounds(100)))]

    #[test]
    fn each_of_the_four_nodes_that_were_lost_last_is_dialled_every_two_minutes(
        stale in prop_oneof![0..6_usize, 6..300_usize],
        workers in prop_oneof![0..6_usize, 6..300_usize],
        seeds in select(&[0, 1, 3, 20]),
        peers in 0..20_usize,
        timeout in select(&[0, 1, 5, 10]),
        seed in 0..100_u64,
    ) {
        let mut agent = Agent { timeout: SECOND * timeout, ..Agent::start(stale, seeds, seed) };
        agent.record("peer", peers, true);
        agent.record("last", 4, true);
        agent.lose("worker", workers);
        agent.dial(20 * MINUTE);
        agent.record("last", 4, false);
        let (begin, contacts) = (agent.now, agent.dial(HOUR));
        for n in 0..4 {
            let gap = longest_gap([begin, agent.now], &contacts, &format!("last-{n}:1"));
            prop_assert!(gap <= 2 * MINUTE, "{:?} for last-{}", gap, n);
        }
    }
}
