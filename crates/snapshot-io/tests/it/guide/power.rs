use std::time::Duration;

use snapshot_io::sim::SimStorage;
use snapshot_io::{Event, Options};

#[test]
fn no_deploy_runs_twice_after_a_power_cut() {
    let disk = SimStorage::new();
    let (log, _) = Options::new().storage(disk.clone()).open("/serf.snapshot").unwrap();
    let position = log.record(Event::User(41.into()));
    log.durable(position).wait(Duration::from_secs(5)).unwrap();
    // The agent is in the middle of the next one when the power fails: any of these disks may be left.
    log.written(log.record(Event::User(42.into()))).wait(Duration::from_secs(5)).unwrap();
    let crashed = disk.process_crash();
    for image in (1..=50).flat_map(|seed| crashed.crash_images(seed, 64)) {
        let (log, _) = Options::new().storage(image.storage).open("/serf.snapshot").unwrap();
        assert!(log.is_old_event(41));
    }
}
