//! The models.

use std::future::Future as _;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use loom::sync::{Condvar, Mutex};
use loom::thread;
use snapshot_io::sim::{At, Call, Fault, SimStorage, errno};
use snapshot_io::{
    Dropped, Durability, Durable, Event, Member, NotDurable, Options, Policy, Snapshotter,
};
use snapshot_model::{Model, Rules};

/// Maximum number of preemptions per execution, unless the environment sets it. Two are enough to find most races.
const PREEMPTIONS: usize = 2;

/// Explores all interleavings and prints their number.
pub(crate) fn explore(name: &str, model: impl Fn() + Send + Sync + 'static) {
    let executions = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&executions);
    let mut builder = loom::model::Builder::new();
    builder.preemption_bound = builder.preemption_bound.or(Some(PREEMPTIONS));
    builder.max_branches = 50_000;
    builder.check(move || {
        counted.fetch_add(1, Ordering::Relaxed);
        model();
    });
    let executions = executions.load(Ordering::Relaxed);
    println!("proof: model name={name} executions={executions}");
}

/// Explores a model on a new snapshot that writes only on request, because the model has no time.
fn explore_snapshot(name: &str, model: impl Fn(SimStorage, Snapshotter) + Send + Sync + 'static) {
    explore(name, move || {
        let storage = SimStorage::new();
        let mut policy = Policy::default();
        policy.durability = Durability::Always;
        policy.check_interval = Duration::ZERO;
        let (log, _) = Options::from(policy).storage(storage.clone()).open("/snapshot").unwrap();
        model(storage, log);
    });
}

/// Starts a thread that has clones of the disk and the snapshot.
fn beside(
    storage: &SimStorage,
    log: &Snapshotter,
    act: impl FnOnce(SimStorage, Snapshotter) + Send + 'static,
) -> thread::JoinHandle<()> {
    let (storage, log) = (storage.clone(), log.clone());
    thread::spawn(move || act(storage, log))
}

pub(crate) fn join(name: &str) -> Event<'_> {
    Event::MemberJoin(Member::new(name.as_bytes(), b"10.0.0.1:7946").unwrap())
}

/// Returns the state after a power failure in which only synced bytes survive.
pub(crate) fn after_power_cut(storage: &SimStorage) -> Model {
    let worst = storage.crash_images(0, 2).next().unwrap();
    let file = worst.storage.contents("/snapshot").unwrap_or_default();
    snapshot_model::replay(&file, &Rules::hardened(true))
}

fn is_there(storage: &SimStorage, name: &str) -> bool {
    after_power_cut(storage).alive.contains_key(name.as_bytes())
}

/// Returns whether a leave survives that power failure.
fn has_left(storage: &SimStorage) -> bool {
    let file = storage.crash_images(0, 2).next().unwrap().storage.contents("/snapshot");
    file.unwrap().windows(7).any(|bytes| bytes == b"\nleave\n")
}

#[test]
fn a_wait_for_a_position_ends_with_its_event_durable() {
    explore_snapshot("waiters", |storage, log| {
        let other = beside(&storage, &log, |storage, log| {
            let position = log.record(join("a"));
            log.durable(position).wait(Duration::MAX).unwrap();
            assert!(is_there(&storage, "a"), "it was said to be durable");
        });
        log.record(join("b"));
        log.sync().wait(Duration::MAX).unwrap();
        assert!(is_there(&storage, "b"), "it was said to be durable");
        other.join().unwrap();
        drop(log);
        assert_eq!(storage.open_files(), 0);
    });
}

#[test]
fn a_wait_wakes_a_writer_that_sleeps_until_its_timers() {
    explore("timers", || {
        let storage = SimStorage::new();
        // The model has no time, so the timers must not end during an execution either.
        let never = Duration::from_secs(24 * 3600);
        let options = Options::new().flush_interval(never).durability(Durability::Interval(never));
        let options = options.check_interval(Duration::ZERO).storage(storage.clone());
        let (log, _) = options.open("/snapshot").unwrap();
        let other = beside(&storage, &log, |storage, log| {
            log.written(log.record(join("a"))).wait(Duration::MAX).unwrap();
            let file = storage.contents("/snapshot").unwrap();
            assert!(
                file.windows(9).any(|bytes| bytes == b"alive: a "),
                "it was said to be written"
            );
        });
        log.durable(log.record(join("b"))).wait(Duration::MAX).unwrap();
        assert!(is_there(&storage, "b"), "it was said to be durable");
        other.join().unwrap();
    });
}

/// Wakes a waiting thread.
struct Bell {
    rung: Mutex<bool>,
    changed: Condvar,
}

impl Wake for Bell {
    fn wake(self: Arc<Self>) {
        *self.rung.lock().unwrap() = true;
        self.changed.notify_all();
    }
}

fn block_on(promise: Durable) -> Result<(), NotDurable> {
    let bell = Arc::new(Bell { rung: Mutex::new(false), changed: Condvar::new() });
    let (waker, mut promise) = (Waker::from(Arc::clone(&bell)), pin!(promise));
    loop {
        if let Poll::Ready(result) = promise.as_mut().poll(&mut Context::from_waker(&waker)) {
            return result;
        }
        let mut rung = bell.rung.lock().unwrap();
        while !*rung {
            rung = bell.changed.wait(rung).unwrap();
        }
        *rung = false;
    }
}

#[test]
fn a_future_is_woken() {
    explore_snapshot("futures", |storage, log| {
        let other = beside(&storage, &log, |_, log| {
            log.record(join("a"));
            drop(log.sync());
        });
        let position = log.record(join("b"));
        block_on(log.durable(position)).unwrap();
        assert!(is_there(&storage, "b"));
        other.join().unwrap();
        block_on(log.close()).unwrap();
        assert!(is_there(&storage, "a"));
    });
}

#[test]
fn a_leave_is_acknowledged_when_it_is_durable() {
    explore_snapshot("leave", |storage, log| {
        let other = beside(&storage, &log, |storage, log| {
            log.leave().wait(Duration::MAX).unwrap();
            let left = after_power_cut(&storage);
            assert!(has_left(&storage), "acknowledged, and not there: {left:?}");
        });
        let before = log.record(join("a"));
        match log.durable(before).wait(Duration::MAX) {
            Ok(()) => assert!(is_there(&storage, "a"), "it was said to be durable"),
            Err(error) => assert_eq!(error.dropped(), Some(Dropped::Left)),
        }
        other.join().unwrap();
    });
}

#[test]
fn a_close_ends_despite_concurrent_calls() {
    explore_snapshot("close", |storage, log| {
        let kept = log.record(join("a"));
        let other = beside(&storage, &log, |_, log| {
            let position = log.record(join("b"));
            // It must end, successfully or not.
            let _ = log.durable(position).wait(Duration::MAX);
            let _ = log.compact().wait(Duration::MAX);
        });
        let promise = log.durable(kept);
        log.close().wait(Duration::MAX).unwrap();
        assert_eq!(storage.open_files(), 0, "the lock is free when the close has ended");
        promise.wait(Duration::MAX).unwrap();
        assert!(is_there(&storage, "a"));
        other.join().unwrap();
    });
}

#[test]
fn dropping_the_last_handle_ends_in_any_order() {
    explore_snapshot("drop", |storage, log| {
        let other = beside(&storage, &log, |_, log| {
            log.record(join("a"));
        });
        log.record(join("b"));
        drop(log);
        other.join().unwrap();
        assert!(is_there(&storage, "a") && is_there(&storage, "b"));
        assert_eq!(storage.open_files(), 0);
    });
}

/// What a thread does with its clone before it drops it.
#[derive(Clone, Copy, Debug)]
enum Act {
    Record,
    RecordAll,
    RecordAndSync,
    Leave,
    Close,
    Drop,
}

impl Act {
    /// Does it, and checks that a wait succeeds only for what is stored, and fails only for a cause that exists.
    fn run(self, log: Snapshotter, storage: &SimStorage, name: &str, other: Self) {
        let wait = match self {
            Self::Record => log.durable(log.record(join(name))),
            Self::RecordAll => log.durable(log.record_all(&[join(name), Event::Clock(3.into())])),
            Self::RecordAndSync => {
                log.record(join(name));
                log.sync()
            }
            Self::Leave => log.leave(),
            Self::Close => {
                let position = log.record(join(name));
                log.close().wait(Duration::MAX).unwrap();
                return assert_eq!(is_there(storage, name), position.dropped().is_none());
            }
            Self::Drop => return,
        };
        match (wait.wait(Duration::MAX).map_err(|error| error.dropped()), self, other) {
            (Ok(()), Self::Leave, _) => assert!(has_left(storage)),
            // A sync covers the accepted events, and the leave may have come first.
            (Ok(()), Self::RecordAndSync, Self::Leave) => {
                assert!(is_there(storage, name) || has_left(storage))
            }
            (Ok(()), ..) => assert!(is_there(storage, name), "{self:?} was said to be durable"),
            (Err(Some(Dropped::Closed)), _, Self::Close)
            | (Err(Some(Dropped::Left)), Self::Record | Self::RecordAll, Self::Leave) => {
                assert!(!is_there(storage, name), "{self:?} was said to be dropped");
            }
            (Err(cause), ..) => panic!("{self:?} beside {other:?} has failed: {cause:?}"),
        }
    }
}

#[test]
fn clones_record_wait_leave_close_and_drop_in_any_order() {
    use Act::{Close, Drop, Leave, Record, RecordAll, RecordAndSync};
    let acts = [Record, RecordAll, RecordAndSync, Leave, Close, Drop];
    for (index, one) in acts.into_iter().enumerate() {
        for other in acts.into_iter().skip(index) {
            explore_snapshot(&format!("{one:?}-{other:?}"), move |storage, log| {
                let thread =
                    beside(&storage, &log, move |storage, log| other.run(log, &storage, "b", one));
                one.run(log, &storage, "a", other);
                thread.join().unwrap();
                assert_eq!(storage.open_files(), 0);
            });
        }
    }
}

#[test]
fn a_failed_attempt_ends_all_waits() {
    for call in [Call::Write, Call::Sync] {
        explore_snapshot(&format!("failing-{call}"), move |storage, log| {
            let nth = storage.journal().count(call) as u64 + 1;
            storage.fail(At::Nth(call, nth), Fault::error(errno::EIO).lasting());
            let other = beside(&storage, &log, |_, log| {
                let position = log.record(join("a"));
                let _ = log.durable(position).wait(Duration::MAX);
            });
            log.record(join("b"));
            // A new request waits at most for the shortest back-off.
            let sync = || {
                let request = log.sync();
                log.advance(Duration::from_secs(1));
                request.wait(Duration::MAX)
            };
            while sync().is_err() {
                storage.clear_faults();
            }
            assert!(is_there(&storage, "b"));
            other.join().unwrap();
        });
    }
}

/// Checks the model itself: with the steps in the wrong order, it must report a lost wake-up.
#[test]
#[should_panic(expected = "deadlock")]
fn a_notification_before_the_flag_is_missed() {
    explore("mutant", || {
        let shared = Arc::new((Mutex::new(false), Condvar::new()));
        let waiter = {
            let shared = Arc::clone(&shared);
            thread::spawn(move || {
                let mut set = shared.0.lock().unwrap();
                while !*set {
                    set = shared.1.wait(set).unwrap();
                }
            })
        };
        shared.1.notify_one();
        *shared.0.lock().unwrap() = true;
        waiter.join().unwrap();
    });
}
