//! A duration of the policy that no clock can reach means never.

use std::future::{pending, ready};
use std::iter;
use std::time::{Duration, Instant};

use snapshot_io::sim::SimStorage;
use snapshot_io::{Durability, Identity, Options, Snapshotter};
use test_support::snapshots::sealed;

use crate::common::{ADDR, DEADLINE, alive, join, read, stepper};

const PATH: &str = "/snapshot";
const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);
const TOO_LONG: [Duration; 3] =
    [Duration::MAX, Duration::from_secs(u64::MAX / 2), YEAR.saturating_mul(101)];

/// Returns a disk with a node that will be missing and one that has failed, and options in which each duration is `all`.
fn prepare(all: Duration) -> (SimStorage, Options) {
    let disk = SimStorage::new();
    let lines = b"#@format: 1\n#@node: own\nalive: missing h:1\n#@failed: failed h:2 5\n";
    disk.plant(PATH, sealed(lines));
    let options = Options::new()
        .identity(Identity::of_node("own").unwrap())
        .durability(Durability::Interval(all))
        .flush_interval(all)
        .check_interval(all)
        .failed_retention(all)
        .fail_missing_after(all);
    (disk, options)
}

fn open(all: Duration) -> (SimStorage, Snapshotter) {
    let (disk, options) = prepare(all);
    let (log, _) = options.storage(disk.clone()).open(PATH).unwrap();
    (disk, log)
}

/// Returns when the engine wants to be polled after the joins of two peers.
fn engine_timeout(disk: &SimStorage, options: Options) -> Option<Duration> {
    let (mut log, _) = stepper(disk, PATH, options);
    log.run();
    // The second one comes in the pause after the first.
    for peer in ["peer", "second"] {
        log.record(join(peer));
        log.run();
    }
    log.engine().poll_timeout().map(|at| at.0)
}

#[test]
fn the_engine_has_no_timeout() {
    for all in TOO_LONG {
        let (disk, options) = prepare(all);
        assert_eq!(engine_timeout(&disk, options), None, "{all:?}");
    }
}

#[test]
fn a_hundred_years_are_still_a_timeout() {
    let settings: [fn(Options, Duration) -> Options; 4] = [
        |options, interval| options.durability(Durability::Interval(interval)),
        Options::flush_interval,
        Options::check_interval,
        Options::fail_missing_after,
    ];
    for set in settings {
        let (disk, options) = prepare(Duration::MAX);
        assert_eq!(engine_timeout(&disk, set(options, 100 * YEAR)), Some(100 * YEAR));
    }
}

#[test]
fn the_rejoiner_has_no_timeout() {
    for all in TOO_LONG {
        let (_, log) = open(all);
        let rejoiner = log.rejoin();
        log.record_alive("peer", ADDR).unwrap();
        let contacts: Vec<_> = iter::from_fn(|| rejoiner.poll_contact()).collect();
        assert_eq!((contacts.len(), rejoiner.poll_timeout()), (2, None), "{all:?}");
    }
}

#[tokio::test]
async fn a_task_sets_no_timer_that_overflows() {
    for all in TOO_LONG {
        let (_, log) = open(all);
        let rejoiner = log.rejoin();
        log.record_alive("peer", ADDR).unwrap();
        let sleep = |duration| {
            assert!(Instant::now().checked_add(duration).is_some(), "{all:?}");
            pending::<()>()
        };
        // Polls the run once.
        tokio::select! {
            biased;
            () = rejoiner.run_async(|_, _| pending(), sleep) => panic!("the run has ended"),
            () = ready(()) => {}
        }
    }
}

#[test]
fn the_writer_thread_still_carries_out_requests() {
    for all in TOO_LONG {
        let (disk, log) = open(all);
        log.durable(log.record(join("a"))).wait(DEADLINE).unwrap();
        log.compact().wait(DEADLINE).unwrap();
        log.record(join("b"));
        log.close().wait(DEADLINE).unwrap();
        let file = read(&disk.contents(PATH).unwrap());
        assert_eq!(alive(&file), ["a", "b", "missing"], "{all:?}");
        assert_eq!(file.failed.len(), 1, "{all:?}");
    }
}
