//! Clusters with many dead nodes, in which further nodes fail during a partition.

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::Step::{Layoffs, Partition, Pause};
use super::{DAY, HOUR, MINUTE, RACKS, Settings, Step, network_after};

/// The later failures push the other rack out of the last 32 nodes.
fn history(seed: u64) -> (Settings, Vec<Step>) {
    let mut random = SmallRng::seed_from_u64(seed);
    let settings = Settings {
        contacts: if random.random_ratio(1, 4) { 4 } else { 1 },
        reaps: random.random(),
        ..Settings::default()
    };
    let mut steps = vec![Layoffs(random.random_range(300..600)), Pause(DAY), Partition(RACKS[0])];
    for _ in 0..random.random_range(1..=3) {
        let pause = Duration::from_secs(random.random_range(600..12 * HOUR.as_secs()));
        steps.extend([Pause(pause), Layoffs(random.random_range(33..100))]);
    }
    steps.push(Pause(4 * MINUTE));
    (settings, steps)
}

/// Only the draw finds the other rack, so no single history has a short bound.
#[test]
fn nine_of_ten_clusters_reunite_within_20_minutes_although_many_nodes_fail_in_the_partition() {
    let time = |seed| {
        let (settings, steps) = history(seed);
        network_after(settings, &steps).reunite(3 * HOUR).unwrap_or_else(|| panic!("seed {seed}"))
    };
    let times: Vec<_> = (0..test_support::rounds(100)).map(time).collect();
    let slow = times.iter().filter(|time| **time > 20 * MINUTE).count();
    assert!(10 * slow <= times.len(), "{times:?}");
}
