//! Clusters that are off each night, while most of their nodes are replaced.

use std::collections::BTreeSet;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::Step::{
    CutOffAll, Guests, Heal, Move, Partition, Pause, Pool, Restart, Search, Start, Stop, Workers,
};
use super::promises::Limit;
use super::{ALL, Group, HOUR, MINUTE, RACKS, Settings, Step, network_after};

/// A cluster counts as split after this time, which is enough to dial each node of a history three times.
const PATIENCE: Duration = Duration::from_secs(3 * 3600);

/// A pause makes few contacts, so the day begins with a search. Otherwise slow agents would never meet.
fn day_and_night(guests: usize) -> [Step; 6] {
    [Search(HOUR), Guests(guests), Pause(10 * HOUR), Stop(ALL), Pause(13 * HOUR), Start(ALL)]
}

/// `--nocapture` shows the times.
#[test]
fn two_agents_meet_within_a_minute_after_sixty_nights_and_within_two_after_an_outage() {
    for guests in [9, 100] {
        let steps = day_and_night(guests).repeat(60);
        let mut network = network_after(Settings { agents: 2, ..Settings::default() }, &steps);
        let start = network.reunite(MINUTE);
        network.apply(CutOffAll);
        network.apply(Pause(4 * MINUTE));
        let outage = network.reunite(2 * MINUTE);
        println!("{guests} guests: whole {start:?} after a start, {outage:?} after an outage");
        assert!(start.is_some() && outage.is_some());
    }
}

#[test]
fn two_agents_meet_within_a_minute_if_the_network_goes_before_the_power() {
    let mut steps = day_and_night(9).repeat(30);
    steps.extend([Pause(2 * MINUTE), CutOffAll, Pause(2 * MINUTE), Stop(ALL)]);
    let mut network = network_after(Settings { agents: 2, ..Settings::default() }, &steps);
    assert!(network.reunite(MINUTE).is_some());
}

#[test]
fn racks_reunite_after_a_week_of_nights_in_a_partition() {
    let nights = |count| day_and_night(9).repeat(count);
    let steps = [nights(30), vec![Partition(RACKS[0])], nights(7), vec![Pause(4 * MINUTE)]];
    assert!(network_after(Settings::default(), &steps.concat()).reunite(2 * MINUTE).is_some());
}

/// Draws up to 20 days, with other changes between them. A partition lasts until the next one, or until it heals.
fn history(seed: u64) -> (Settings, Vec<Step>) {
    let mut random = SmallRng::seed_from_u64(seed);
    let settings = Settings {
        agents: random.random_range(2..=6),
        seeds: usize::from(random.random_ratio(1, 5)),
        contacts: if random.random_ratio(1, 4) { 4 } else { 1 },
        reports_own_join: random.random(),
        ..Settings::default()
    };
    let (guests, mut steps) = (random.random_range(0..=16), Vec::new());
    for _ in 0..random.random_range(1..=20) {
        steps.extend(day_and_night(random.random_range(guests / 2..=guests)));
        let group = Group(random.random());
        let change = match random.random_range(0..24) {
            0..3 => Partition(group),
            3 => CutOffAll,
            4 | 5 => Heal,
            6 | 7 => Restart(group),
            8 => Stop(group),
            9 => Move(group),
            10 | 11 => Workers(random.random_range(1..=6)),
            _ => continue,
        };
        // The change comes at any time of the day.
        steps.push(Search(Duration::from_secs(random.random_range(0..10 * 3600)).min(HOUR)));
        let mut pause = || Pause(Duration::from_secs(random.random_range(0..300)));
        steps.extend([pause(), change, pause()]);
    }
    (settings, steps)
}

/// Adds pools to a history. Each joins on several days in a row, and is then retired and replaced by the next one.
fn with_pools(seed: u64) -> (Settings, Vec<Step>) {
    let ((settings, steps), mut random) = (history(seed), SmallRng::seed_from_u64(!seed));
    let mut pool = (0, random.random_range(8..100));
    let steps = steps.into_iter().flat_map(|step| {
        let Guests(_) = step else { return vec![step] };
        if random.random_ratio(1, 4) {
            pool = (pool.0 + 1, random.random_range(8..100));
        }
        vec![Pool(pool.0, pool.1), step]
    });
    (settings, steps.collect())
}

/// Returns the sorted times until the clusters are whole. Checks that a cluster stays split only if no agent has a valid
/// address of the other side.
#[expect(clippy::print_stdout, reason = "the figures are in PERFORMANCE")]
fn times(title: &str, count: u64, history: impl Fn(u64) -> (Settings, Vec<Step>)) -> Vec<Duration> {
    let mut times = Vec::new();
    for seed in 0..count {
        let (settings, steps) = history(seed);
        let mut network = network_after(settings, &steps);
        times.extend(network.reunite(PATIENCE));
        let limits = network.limits();
        let limits = limits.unwrap_or_else(|pair| panic!("no limit splits {pair:?}: seed {seed}"));
        let without_address = BTreeSet::from([Limit::NeverMet, Limit::Moved]);
        assert!(limits.is_subset(&without_address), "{limits:?} with seed {seed}");
    }
    times.sort();
    let [median, most, longest] = [50, 90, 100].map(|it| percentile(&times, it));
    let (split, mean) = (count - times.len() as u64, mean(&times));
    println!("{title}: {split} of {count} stay split; the others are whole after");
    println!("  mean {mean:.0?}, median {median:?}, 90 % {most:?}, longest {longest:?}");
    times
}

fn percentile(sorted: &[Duration], percent: usize) -> Duration {
    sorted[(sorted.len() - 1) * percent / 100]
}

fn mean(times: &[Duration]) -> Duration {
    times.iter().sum::<Duration>() / u32::try_from(times.len()).unwrap()
}

/// `HISTORIES` sets the number of histories, and `--nocapture` shows the times.
#[test]
fn random_clusters_with_replaced_peers_become_whole_if_an_agent_has_a_valid_address() {
    let count = test_support::number("HISTORIES").unwrap_or(test_support::rounds(200));
    assert!(percentile(&times("replaced peers", count, history), 90) <= MINUTE);
}

#[test]
fn random_clusters_with_retired_pools_become_whole_sooner_than_in_a_random_order() {
    let count = test_support::number("HISTORIES").unwrap_or(test_support::rounds(30));
    let ours = times("retired pools", count, with_pools);
    let random = times("retired pools, in random order", count, |seed| {
        let (settings, steps) = with_pools(seed);
        (Settings { has_order: false, ..settings }, steps)
    });
    assert!(mean(&ours) < mean(&random));
}
