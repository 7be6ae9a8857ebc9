//! Sources that are slow or blocked: what a wait covers, and that every request ends.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use snapshot_io::sim::SimStorage;
use snapshot_io::{
    Coordinate, Dropped, Durable, Event, LamportTime, Options, Position, Snapshotter, State,
};

use crate::common::{DEADLINE, join};

const PATH: &str = "/snapshot";
/// The documented limits. On a busy machine a source may exceed them, and the tests then expect nothing of that round.
const WAIT_LIMIT: Duration = Duration::from_millis(50);
const LONG_LIMIT: Duration = Duration::from_millis(500);

fn coordinate() -> Coordinate {
    Coordinate::new([0.25; 8], 1.5, 0.0, 0.5).unwrap()
}

/// Opens a snapshot whose sources first do this work.
fn open(work: impl Fn() + Clone + Send + Sync + 'static) -> (SimStorage, Snapshotter) {
    test_support::watch();
    let (disk, same_work) = (SimStorage::new(), work.clone());
    let options = Options::new().storage(disk.clone()).clock_source(move || {
        work();
        LamportTime(556)
    });
    let options = options.coordinate_source(move || {
        same_work();
        coordinate()
    });
    (disk, options.open(PATH).unwrap().0)
}

/// Returns what the next run finds if the process is killed now.
fn after_kill(disk: &SimStorage) -> State {
    let options = Options::new().rejoin_after_leave(true).storage(disk.process_crash());
    options.open(PATH).unwrap().0.with_state(State::clone)
}

#[test]
fn a_wait_covers_the_values_of_sources_that_answer_in_time() {
    type Wait = fn(&Snapshotter, Position) -> Durable;
    let waits: [Wait; 3] = [Snapshotter::written, Snapshotter::durable, |log, _| log.sync()];
    let cases = waits.into_iter().flat_map(|wait| [(wait, join("a")), (wait, Event::Leave)]);
    for ((wait, event), takes_ms) in cases.flat_map(|case| [(case, 0), (case, 3)]) {
        test_support::wait_until("a round within the limit", || {
            let (disk, log) = open(move || thread::park_timeout(Duration::from_millis(takes_ms)));
            let start = Instant::now();
            wait(&log, log.record(event)).wait(DEADLINE).unwrap();
            if start.elapsed() >= WAIT_LIMIT {
                return false;
            }
            let state = after_kill(&disk);
            let expect = (555, matches!(event, Event::Leave).then(coordinate));
            assert_eq!((state.clocks().clock.0, state.coordinate()), expect, "{event:?}");
            true
        });
    }
}

#[test]
fn the_host_may_drop_its_engine_as_soon_as_an_ending_has_returned() {
    type End = fn(&Snapshotter) -> Durable;
    let ends: [End; 3] = [|log| log.clone().close(), Snapshotter::leave, Snapshotter::compact];
    for (end, takes_ms) in ends.into_iter().flat_map(|end| [(end, 0), (end, 10)]) {
        test_support::wait_until("a round within the limit", || {
            let engine = Arc::new(());
            let weak = Arc::downgrade(&engine);
            let is_running = move || {
                thread::park_timeout(Duration::from_millis(takes_ms));
                weak.strong_count() > 0
            };
            let (disk, same) = (SimStorage::new(), is_running.clone());
            let options = Options::new().storage(disk.clone());
            let options = options.clock_source(move || LamportTime(556 * u64::from(is_running())));
            let options = options.optional_coordinate_source(move || same().then(coordinate));
            let (log, _) = options.open(PATH).unwrap();
            let start = Instant::now();
            let ended = end(&log);
            drop(engine);
            if start.elapsed() >= WAIT_LIMIT {
                return false;
            }
            ended.wait(DEADLINE).unwrap();
            let state = after_kill(&disk);
            assert_eq!((state.clocks().clock.0, state.coordinate()), (555, Some(coordinate())));
            true
        });
    }
}

#[test]
fn a_source_may_end_the_snapshot() {
    type End = fn(Snapshotter) -> Durable;
    let ends: [End; 3] = [Snapshotter::close, |log| log.leave(), |log| log.compact()];
    for end in ends {
        let (handle, (sender, ended)) = (Arc::new(Mutex::new(None)), mpsc::channel());
        let theirs = Arc::clone(&handle);
        let (disk, log) = open(move || {
            let log = theirs.lock().unwrap().take();
            if let Some(log) = log {
                sender.send(end(log)).unwrap();
            }
        });
        log.record(join("a"));
        *handle.lock().unwrap() = Some(log.clone());
        ended.recv_timeout(DEADLINE).unwrap().wait(DEADLINE).unwrap();
        assert_eq!(after_kill(&disk).len(), 1);
    }
}

#[test]
fn a_blocked_source_hangs_no_ending() {
    type End = fn(Snapshotter) -> Option<Snapshotter>;
    let ends: [End; 4] = [
        |log| log.close().wait(DEADLINE).map(|()| None).unwrap(),
        |log| log.leave().wait(DEADLINE).map(|()| Some(log)).unwrap(),
        |log| log.compact().wait(DEADLINE).map(|()| Some(log)).unwrap(),
        |_| None,
    ];
    for end in ends {
        let host = Arc::new(Mutex::new(()));
        let (held, theirs) = (host.lock().unwrap(), Arc::clone(&host));
        let (disk, log) = open(move || drop(theirs.lock()));
        log.record(join("a"));
        let log = end(log);
        assert_eq!((after_kill(&disk).len(), disk.open_files() > 0), (1, log.is_some()));
        drop((held, log));
        test_support::wait_until("the end of the thread", || Arc::strong_count(&host) == 1);
    }
}

#[test]
fn a_slow_source_has_answered_when_a_close_resolves_even_with_an_error() {
    for space in [None, Some(0)] {
        test_support::wait_until("a round within the limit", || {
            let running = Arc::new(AtomicU64::new(0));
            let theirs = Arc::clone(&running);
            let (disk, log) = open(move || {
                theirs.fetch_add(1, Ordering::SeqCst);
                thread::park_timeout(WAIT_LIMIT + WAIT_LIMIT / 5);
                theirs.fetch_sub(1, Ordering::SeqCst);
            });
            disk.limit_space(space);
            log.record(join("a"));
            let start = Instant::now();
            assert_eq!(log.close().wait(DEADLINE).is_ok(), space.is_none());
            if start.elapsed() >= LONG_LIMIT {
                return false;
            }
            assert_eq!(running.load(Ordering::SeqCst), 0);
            assert_eq!(after_kill(&disk).coordinate(), space.is_none().then(coordinate));
            true
        });
    }
}

#[test]
fn a_leave_takes_effect_before_its_sources_answer() {
    let host = Arc::new(Mutex::new(()));
    let (held, theirs) = (host.lock().unwrap(), Arc::clone(&host));
    let (disk, log) = open(move || drop(theirs.lock()));
    drop(log.leave());
    for event in [join("a"), Event::Coordinate(coordinate())] {
        assert_eq!(log.record(event).dropped(), Some(Dropped::Left));
    }
    drop(held);
    test_support::wait_until("the coordinate", || after_kill(&disk).coordinate().is_some());
}

#[test]
fn a_kill_before_or_after_the_sources_answer_keeps_the_leave() {
    let host = Arc::new(Mutex::new(()));
    let (held, theirs) = (host.lock().unwrap(), Arc::clone(&host));
    let (disk, log) = open(move || drop(theirs.lock()));
    let restart = || {
        let (_, recovery) = Options::new().storage(disk.process_crash()).open(PATH).unwrap();
        (recovery.alive, recovery.clocks.clock.0)
    };
    log.written(log.record(join("a"))).wait(DEADLINE).unwrap();
    assert_eq!(restart(), (1, 0));
    drop(log.leave());
    test_support::wait_until("the leave", || restart() == (0, 0));
    drop(held);
    test_support::wait_until("the clock", || restart() == (0, 555));
}
