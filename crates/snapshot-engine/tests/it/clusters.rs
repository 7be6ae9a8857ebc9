//! Whole clusters go through partitions, stops, moves and pauses, and must then become one cluster again.
//!
//! Each agent has the real engine, its file and its rejoin. Clusters may stay apart only by a limit that EMBEDDING.md
//! states.

mod agent;
mod layoffs;
mod network;
mod promises;
mod replaced;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::time::Duration;

use proptest::collection::vec;
use proptest::prelude::{Just, ProptestConfig, Strategy, any, prop_oneof};
use proptest::sample::select;
use proptest::test_runner::{RngSeed, TestCaseError, TestRunner};
use snapshot_engine::Policy;

use self::Step::{
    CutOffAll, Guests, Heal, Layoffs, Move, Partition, Pause, Restart, Start, Stop, Workers,
};
use self::network::Network;
use self::promises::Limit;

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_secs(24 * 3600);

/// The time within which the guide promises a contact with one of the last 32 nodes.
const PATIENCE: Duration = Duration::from_secs(1800);
/// The maximum number of changes in a random history, and of workers in one change. They keep an agent below 32 nodes.
const MAX_CHANGES: usize = 8;
const MAX_WORKERS: usize = 3;

const ALL: Group = Group(u8::MAX);
const RACKS: [Group; 2] = [Group(0b0011), Group(0b1100)];

/// The number of an agent, or of a worker after them.
type Node = usize;

/// The last byte of an IP address. Each node begins at the one with its own number.
type Place = usize;

/// Some of the agents, with one bit for each.
#[derive(Clone, Copy, Debug)]
struct Group(u8);

/// What all agents of a history have in common.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is drawn by itself")]
struct Settings {
    agents: usize,
    /// The number of agents that are seeds, from the first one.
    seeds: usize,
    retention: Duration,
    max_failed: usize,
    /// The number of contacts at a time: one for `run`, and four for `run_async`.
    contacts: usize,
    /// Whether the gossip reports the agent's own join, as Serf does.
    reports_own_join: bool,
    /// Whether the library knows the agent's name. If not, the guide's promises need `reports_own_join`.
    has_identity: bool,
    /// Whether the agents use the `#@seen` lines. If not, they dial the alive nodes of their files in random order.
    has_order: bool,
    /// Whether an agent closes its snapshot when it stops. If not, it is killed.
    closes: bool,
    /// Whether the gossip reports that it has forgotten a node, a day after its failure, as Serf does.
    reaps: bool,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Stop(Group),
    Start(Group),
    Restart(Group),
    /// These agents restart at addresses that dead workers or moved agents have had. Seeds keep their addresses.
    Move(Group),
    /// These agents can reach each other, and so can the others.
    Partition(Group),
    /// No agent can reach another one.
    CutOffAll,
    Heal,
    /// This many nodes join and fail for good.
    Workers(usize),
    /// This many nodes join each cluster together, and fail for good together.
    Layoffs(usize),
    /// This many nodes join each cluster. They go while its agents are off, so no event reports that.
    Guests(usize),
    /// Like guests, but these are the nodes of the pool with this number, which can join in many runs.
    Pool(usize, usize),
    Pause(Duration),
    /// All contacts are made for at most this long, until the agents that can reach each other are together.
    Search(Duration),
}

impl Group {
    const fn has(self, node: Node) -> bool {
        self.0 >> node & 1 == 1
    }
}

/// Two racks of two agents, without seeds and with the default policy.
impl Default for Settings {
    fn default() -> Self {
        let Policy { failed_retention: retention, max_failed, .. } = Policy::default();
        Self {
            agents: 4,
            seeds: 0,
            retention,
            max_failed,
            contacts: 1,
            reports_own_join: true,
            has_identity: true,
            has_order: true,
            closes: false,
            reaps: false,
        }
    }
}

fn network_after(settings: Settings, steps: &[Step]) -> Network {
    let mut network = Network::new(settings);
    for step in steps {
        network.apply(*step);
    }
    network
}

/// Checks that the agents are one cluster within a minute after they all run on a whole network.
#[track_caller]
fn check_reunion(settings: Settings, steps: &[Step]) {
    let mut network = network_after(settings, steps);
    assert_eq!(network.reunite(Duration::ZERO), None, "the history has not split the cluster");
    assert!(network.limits().is_err(), "the oracle would excuse a split");
    assert!(network.reunite(MINUTE).is_some(), "the agents stay apart");
}

/// Checks that this limit keeps the agents apart, and that they reunite if they have seeds.
#[track_caller]
fn check_limit(settings: Settings, steps: &[Step], limit: Limit) {
    let mut network = network_after(settings, steps);
    assert_eq!(network.reunite(PATIENCE), None);
    assert_eq!(network.limits(), Ok(BTreeSet::from([limit])));
    check_reunion(Settings { seeds: 1, ..settings }, steps);
}

#[test]
fn racks_reunite_after_a_partition_and_four_days_without_power() {
    let steps = [Partition(RACKS[0]), Pause(5 * MINUTE), Stop(ALL), Pause(4 * DAY)];
    check_reunion(Settings::default(), &steps);
}

#[test]
fn racks_reunite_after_an_outage_that_is_longer_than_a_short_retention() {
    let steps = [Partition(RACKS[0]), Pause(5 * MINUTE), Stop(ALL), Pause(2 * HOUR)];
    check_reunion(Settings { retention: HOUR, ..Settings::default() }, &steps);
}

#[test]
fn racks_reunite_if_they_stop_and_return_one_after_the_other() {
    let outage = [Stop(RACKS[0]), Pause(5 * MINUTE), Stop(RACKS[1]), Pause(2 * DAY)];
    let steps = [&outage[..], &[Start(RACKS[0]), Pause(2 * DAY)]].concat();
    check_reunion(Settings::default(), &steps);
}

#[test]
fn racks_reunite_if_each_file_has_a_stale_alive_line() {
    // At the first restart, each agent has lost the other rack, and not yet the agent in its own.
    let outage = [CutOffAll, Pause(MINUTE / 3), Restart(ALL), Pause(4 * DAY), Restart(ALL)];
    let steps = [&outage[..], &[Partition(RACKS[0]), Pause(5 * MINUTE)]].concat();
    check_reunion(Settings::default(), &steps);
}

#[test]
fn racks_reunite_if_one_agent_restarts_after_a_partition_of_four_days() {
    let steps = [Partition(RACKS[0]), Pause(4 * DAY), Heal, Restart(Group(1))];
    check_reunion(Settings::default(), &steps);
}

#[test]
fn an_agent_at_the_address_of_a_dead_node_finds_its_cluster_after_two_days_alone() {
    let (one, usual) = (Group(0b1000), Settings::default());
    let cut_off_later = [Move(one), Pause(5 * MINUTE), Partition(one)];
    let cut_off_at_start = [Partition(one), Pause(5 * MINUTE), Move(one)];
    for outage in [cut_off_later, cut_off_at_start] {
        let steps = [&[Workers(1), Pause(MINUTE)], &outage[..], &[Pause(2 * DAY)]].concat();
        check_reunion(usual, &steps);
        check_reunion(Settings { reports_own_join: false, ..usual }, &steps);
        check_reunion(Settings { has_identity: false, ..usual }, &steps);
    }
}

#[test]
fn racks_reunite_after_a_partition_of_four_weeks_with_and_without_restarts() {
    let (split, weeks) = ([Partition(RACKS[0]), Pause(5 * MINUTE)], Pause(14 * DAY));
    for then in [&[][..], &[weeks, weeks], &[weeks, Restart(ALL), weeks, Restart(ALL), Pause(HOUR)]]
    {
        check_reunion(Settings::default(), &[&split, then].concat());
    }
}

#[test]
fn racks_reunite_after_their_gossip_has_reaped_the_other_rack() {
    let (split, settings) = (Partition(RACKS[0]), Settings { reaps: true, ..Settings::default() });
    check_reunion(settings, &[split, Pause(2 * DAY)]);
    check_reunion(settings, &[split, Pause(2 * DAY), Restart(ALL)]);
}

#[test]
fn agents_reunite_if_they_close_after_an_isolation_that_outlasts_the_retention() {
    let settings = Settings { closes: true, ..Settings::default() };
    check_reunion(settings, &[CutOffAll, Pause(31 * DAY), Restart(ALL)]);
}

#[test]
fn each_limit_of_the_guide_can_keep_racks_apart_unless_they_have_seeds() {
    let usual = Settings::default();
    let split = |then: &[Step]| [&[Partition(RACKS[0]), Pause(MINUTE)], then].concat();
    check_limit(usual, &split(&[Pause(31 * DAY)]), Limit::Retention);
    check_limit(Settings { max_failed: 0, ..usual }, &split(&[]), Limit::MaxFailed);
    // A file drops old nodes when a peer joins, but not in the first hour after it has met one.
    let later = [Pause(2 * HOUR), Guests(1), Restart(ALL)];
    let steps = [&[Stop(ALL), Pause(31 * DAY), Start(ALL)], &later[..]].concat();
    check_limit(usual, &split(&steps), Limit::ForgottenByFile);
    check_limit(Settings { agents: 2, ..usual }, &[Move(ALL)], Limit::Moved);
}

fn settings() -> impl Strategy<Value = Settings> {
    let Settings { retention, max_failed, .. } = Settings::default();
    let retention = select(vec![retention, retention, retention, HOUR, 10 * MINUTE]);
    let max_failed = prop_oneof![9 => Just(max_failed), 1 => 1..8_usize];
    let (agents, seeds) = (prop_oneof![1 => 1..4_usize, 9 => 4..7_usize], select(&[0, 0, 0, 1, 3]));
    let own_name = select(&[(true, true), (false, true), (true, false)]);
    let all = (agents, seeds, retention, max_failed, select(&[1, 4]), own_name, any::<[bool; 2]>());
    all.prop_map(|(agents, seeds, retention, max_failed, contacts, own_name, [closes, reaps])| {
        Settings {
            agents,
            seeds: agents.min(seeds),
            retention,
            max_failed,
            contacts,
            reports_own_join: own_name.0,
            has_identity: own_name.1,
            has_order: true,
            closes,
            reaps,
        }
    })
}

/// Draws changes, each with the pause after it.
fn histories() -> impl Strategy<Value = Vec<Step>> {
    let some = || prop_oneof![select(&RACKS), any::<u8>().prop_map(Group)];
    let group = || prop_oneof![Just(ALL), some()];
    let change = prop_oneof![
        3 => group().prop_map(Stop),
        2 => group().prop_map(Start),
        3 => group().prop_map(Restart),
        2 => group().prop_map(Move),
        4 => some().prop_map(Partition),
        1 => Just(CutOffAll),
        1 => Just(Heal),
        1 => (1..=MAX_WORKERS).prop_map(Workers),
        1 => (1..=MAX_WORKERS).prop_map(Layoffs),
    ];
    let seconds = prop_oneof![0..60_u64, 60..3600_u64, 3600..86_400_u64, 86_400..6 * 86_400_u64];
    let step = (change, seconds).prop_map(|(change, it)| [change, Pause(Duration::from_secs(it))]);
    vec(step, 1..=MAX_CHANGES).prop_map(|steps| steps.concat())
}

#[test]
fn agents_become_one_cluster_unless_a_limit_of_the_guide_applies() {
    let (cases, apart) = (test_support::rounds(5000), Cell::new(0));
    let config = ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    };
    let result = TestRunner::new(config).run(&(settings(), histories()), |(settings, steps)| {
        let mut network = network_after(settings, &steps);
        apart.set(apart.get() + u32::from(network.reunite(PATIENCE).is_none()));
        let fault = |[own, node]: [Node; 2]| format!("agent {own} has not found agent {node}");
        network.limits().map(drop).map_err(|pair| TestCaseError::fail(fault(pair)))
    });
    result.unwrap_or_else(|error| panic!("{error}"));
    // Histories that end at a limit prove little, so they must be few.
    assert!(apart.get() < cases / 10, "{} of {cases} histories end apart", apart.get());
}
