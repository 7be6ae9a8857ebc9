//! Clusters that are off each night, while most of their nodes are replaced.

use std::collections::BTreeSet;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::Step::{
    CutOffAll, Guests, Heal, Move, Partition, Pause, Restart, Search, Start, Stop, Workers,
};
use super::{ALL, Group, HOUR, MINUTE, RACKS, Settings, Step, network_after};

/// A cluster counts as split after this time, which is enough to dial each node of a history three times.
const PATIENCE: Duration = Duration::from_secs(3 * 3600);

/// A pause makes few contacts, so the day begins with a search. Otherwise slow agents would never meet.
fn day_and_night(guests: usize) -> [Step; 6] {
    [Search(HOUR), Guests(guests), Pause(10 * HOUR), Stop(ALL), Pause(13 * HOUR), Start(ALL)]
}

/// `--nocapture` shows the times.
#[test]
fn two_agents_meet_within_a_minute_after_sixty_nights_and_after_an_outage() {
    for guests in [9, 100] {
        let steps = day_and_night(guests).repeat(60);
        let mut network = network_after(Settings { agents: 2, ..Settings::default() }, &steps);
        let start = network.reunite(MINUTE);
        network.apply(CutOffAll);
        network.apply(Pause(4 * MINUTE));
        let outage = network.reunite(MINUTE);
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

/// `HISTORIES` sets the number of histories, and `--nocapture` shows the times.
#[test]
fn random_clusters_with_replaced_peers_become_whole_unless_a_limit_applies() {
    let count: usize = test_support::number("HISTORIES").unwrap_or(test_support::rounds(200));
    let (mut times, mut split) = (Vec::new(), Vec::new());
    for seed in 0..count as u64 {
        let (settings, steps) = history(seed);
        let mut network = network_after(settings, &steps);
        if let Some(time) = network.reunite(PATIENCE) {
            times.push(time);
        } else {
            let limits = network.limits();
            split.push(
                limits.unwrap_or_else(|pair| panic!("no limit splits {pair:?}: seed {seed}")),
            );
        }
    }
    times.sort();
    let [median, most, longest] = [50, 90, 100].map(|it| times[(times.len() - 1) * it / 100]);
    println!("{count} histories: median {median:?}, 90 % {most:?}, longest {longest:?}");
    let limits: BTreeSet<_> = split.iter().flatten().collect();
    println!("{} stay split, at these limits of the guide: {limits:?}", split.len());
    assert!(most <= MINUTE);
}
