//! The clock and the coordinate of the host: when they are read, and that they reach the file.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use snapshot_engine::{Sample, Sampler};
use snapshot_io::tools::Record;
use snapshot_io::{
    Coordinate, Event, Identity, LamportClock, LamportTime, OnForeignCluster, Options, Snapshotter,
    State,
};
use test_support::{holds_within, wait_until};

use crate::common::{ADDR, DEADLINE, join, member, read_at};
use crate::place;

#[test]
fn the_clock_is_read_after_each_member_event() {
    let (_dir, path) = place();
    let calls = Arc::new(AtomicU64::new(0));
    let source = {
        let calls = Arc::clone(&calls);
        move || LamportTime(100 + calls.fetch_add(1, Ordering::SeqCst))
    };
    let (log, _) = Options::new().clock_source(source).open(&path).unwrap();
    let node = member("a", ADDR);
    let events = [
        Event::MemberJoin(node),
        Event::MemberUpdate(node),
        Event::MemberFailed(node),
        Event::MemberLeave(node),
        Event::MemberReap(node),
    ];
    // The timer alone would need 100 s for these.
    let deadline = Instant::now() + DEADLINE;
    for event in events.into_iter().cycle().take(200) {
        let before = calls.load(Ordering::SeqCst);
        log.record(event);
        // The clock has the time of the next message, so the last one seen is one less.
        let is_read = || log.clocks().clock.0 >= 99 + before;
        while !is_read() {
            assert!(Instant::now() < deadline, "{event:?}: {:?}", log.clocks());
            thread::yield_now();
        }
    }
    log.close().wait(DEADLINE).unwrap();
    let last = calls.load(Ordering::SeqCst);
    assert!((298..99 + last).contains(&read_at(&path).clock), "{last} calls");
}

#[test]
fn the_clock_is_read_while_nothing_happens() {
    let (_dir, path) = place();
    let clock = Arc::new(LamportClock::after(LamportTime(41)));
    let (called, calls) = mpsc::channel();
    let source = {
        let clock = Arc::clone(&clock);
        move || {
            let _ = called.send(());
            clock.time()
        }
    };
    let (log, _) = Options::new().clock_source(source).open(&path).unwrap();
    for _ in 0..2 {
        calls.recv_timeout(DEADLINE).unwrap();
    }
    // The clock is read even without an event.
    clock.increment();
    let seen = || log.clocks().clock.0 == 42;
    while !seen() {
        calls.recv_timeout(DEADLINE).unwrap();
    }
    log.close().wait(DEADLINE).unwrap();
    assert_eq!(read_at(&path).clock, 42);
}

#[test]
fn the_host_may_record_and_wait_under_a_lock_that_its_sources_need() {
    test_support::watch();
    let (_dir, path) = place();
    let host = Arc::new(Mutex::new(()));
    let (entered, entries) = mpsc::channel();
    let locking = || {
        let (host, entered) = (Arc::clone(&host), entered.clone());
        move || {
            _ = entered.send(thread::current().id());
            drop(host.lock().unwrap());
        }
    };
    let (for_clock, for_coordinate) = (locking(), locking());
    let options = Options::new().min_compact_size(1024).clock_source(move || {
        for_clock();
        LamportTime(556)
    });
    let options = options.coordinate_source(move || {
        for_coordinate();
        coordinate(0.5)
    });
    let (log, _) = options.open(&path).unwrap();

    let held = host.lock().unwrap();
    log.record_alive("a", ADDR).unwrap();
    assert_ne!(entries.recv_timeout(DEADLINE).unwrap(), thread::current().id());
    // The source is blocked from here on, also during the compactions that these events cause.
    for time in 1..200 {
        log.record_all(&[join("b"), Event::User(LamportTime(time))]);
        log.written(log.record_failed("b").unwrap()).wait(DEADLINE).unwrap();
    }
    log.record_gone("a").unwrap();
    log.durable(log.record(Event::Leave)).wait(DEADLINE).unwrap();
    log.durable(log.record_all(&[Event::Leave])).wait(DEADLINE).unwrap();
    log.sync().wait(DEADLINE).unwrap();
    assert!(log.stats().rewrites > 1 && entries.try_recv().is_err());
    drop(held);

    wait_until("the clock, which is recorded even after a leave", || read_at(&path).clock == 555);
}

#[test]
fn a_source_may_use_the_snapshot() {
    let (_dir, path) = place();
    let log = Arc::new(std::sync::OnceLock::<Snapshotter>::new());
    let source = {
        let log = Arc::clone(&log);
        move || LamportTime(log.get().map_or(0, |log| log.clocks().clock.0 + 2))
    };
    let (opened, _) = Options::new().clock_source(source).open(&path).unwrap();
    let log = log.get_or_init(|| opened);
    let before = log.clocks().clock.0;
    log.record(join("a"));
    wait_until("the clock", || log.clocks().clock.0 > before);
    log.clone().close().wait(DEADLINE).unwrap();
}

#[test]
fn a_clock_that_runs_back_or_away_is_not_believed() {
    let (_dir, path) = place();
    let (times, left) = (Mutex::new(vec![7, u64::MAX, 3, 0, 9]), Arc::new(AtomicU64::new(6)));
    let calls = Arc::clone(&left);
    let source = move || {
        calls.store(times.lock().unwrap().len() as u64, Ordering::SeqCst);
        LamportTime(times.lock().unwrap().pop().unwrap_or(0))
    };
    let (log, _) = Options::new().clock_source(source).open(&path).unwrap();
    wait_until("a call after the last value", || {
        log.record(join("a"));
        left.load(Ordering::SeqCst) == 0
    });
    assert_eq!(log.clocks().clock, LamportTime(8));
    assert_eq!(log.stats().refused, 1);
}

#[test]
fn the_times_of_reading_are_those_of_serf() {
    let at = |ms| snapshot_engine::Instant(Duration::from_millis(ms));
    let mut sampler = Sampler::new(true, true, at(0));
    let mut read = Vec::new();
    for ms in (0..=125_000).step_by(100) {
        let event = (ms == 1300).then(|| join("a"));
        if let Some(event) = &event {
            sampler.handle_event(at(ms), event);
        }
        assert_eq!(sampler.poll_timeout().is_some_and(|due| due <= at(ms)), {
            let mut any = false;
            while let Some(sample) = sampler.poll(at(ms)) {
                read.push((ms, sample));
                any = true;
            }
            any
        });
    }
    let of = |wanted| read.iter().filter(move |(_, sample)| *sample == wanted).map(|(ms, _)| *ms);
    assert_eq!(of(Sample::Clock).take(5).collect::<Vec<_>>(), [500, 1000, 1300, 1800, 2300]);
    assert_eq!(of(Sample::Coordinate).collect::<Vec<_>>(), [60_000, 120_000]);
    sampler.request_all(at(125_001));
    let due = [(); 3].map(|()| sampler.poll(at(125_001)));
    assert_eq!(due, [Some(Sample::Clock), Some(Sample::Coordinate), None]);
    // Events that are not about a member do not count, and neither does a source that the host has not set.
    let mut sampler = Sampler::new(true, false, at(0));
    sampler.handle_event(at(10), &Event::User(LamportTime(3)));
    assert_eq!((sampler.poll(at(10)), sampler.poll_timeout()), (None, Some(at(500))));
    let mut none = Sampler::new(false, false, at(0));
    none.handle_event(at(10), &join("a"));
    assert_eq!((none.poll(at(1_000_000)), none.poll_timeout()), (None, None));
}

#[test]
fn a_coordinate_source_is_not_read_before_its_time() {
    let (_dir, path) = place();
    let coordinate = Coordinate::new([0.25; 8], 1.5, 0.0, 1e-5).unwrap();
    let calls = Arc::new(AtomicU64::new(0));
    let source = {
        let calls = Arc::clone(&calls);
        move || {
            calls.fetch_add(1, Ordering::SeqCst);
            coordinate
        }
    };
    let (log, _) = Options::new().coordinate_source(source).open(&path).unwrap();
    for number in 0..100 {
        log.record(join(&format!("node-{number}")));
    }
    log.sync().wait(DEADLINE).unwrap();
    assert_eq!(calls.load(Ordering::SeqCst), 0, "it is read every 60 s, whatever the members do");
}

fn coordinate(height: f64) -> Coordinate {
    Coordinate::new([0.25; 8], 1.5, 0.0, height).unwrap()
}

#[test]
fn each_ending_and_a_compaction_read_both_sources() {
    /// Returns the handle if the process would be killed with it open.
    type Act = fn(Snapshotter) -> Option<Snapshotter>;
    let acts: [(&str, Act); 5] = [
        ("close", |log| log.close().wait(DEADLINE).map(|()| None).unwrap()),
        ("drop", |_| None),
        ("leave", |log| log.leave().wait(DEADLINE).map(|()| Some(log)).unwrap()),
        ("compact", |log| log.compact().wait(DEADLINE).map(|()| Some(log)).unwrap()),
        ("a compaction for the size", |log| {
            for time in 1..500 {
                log.record(Event::User(LamportTime(time)));
            }
            // Its timer would read the coordinate after a minute.
            assert!(holds_within(DEADLINE / 2, || log.with_state(State::coordinate).is_some()));
            wait_until("the clock", || log.clocks().clock == LamportTime(555));
            log.sync().wait(DEADLINE).map(|()| Some(log)).unwrap()
        }),
    ];
    for (what, act) in acts {
        let (_dir, path) = place();
        let clock = Arc::new(LamportClock::after(LamportTime(300)));
        let source = Arc::clone(&clock);
        let options = Options::new().min_compact_size(4096).flush_interval(Duration::ZERO);
        let options = options.clock_source(move || source.time());
        let (log, _) = options.coordinate_source(|| coordinate(0.5)).open(&path).unwrap();
        log.record(join("a"));
        clock.witness(LamportTime(555));
        let _open = act(log);
        let copy = path.with_extension("copy");
        std::fs::copy(&path, &copy).unwrap();
        let (log, recovery) = Options::new().open(copy).unwrap();
        let found = (recovery.clocks.clock, log.with_state(State::coordinate));
        assert_eq!(found, (LamportTime(555), Some(coordinate(0.5))), "{what}");
    }
}

#[test]
fn the_last_coordinate_stays_until_the_host_has_one() {
    let (_dir, path) = place();
    let (log, _) = Options::new().open(&path).unwrap();
    log.record(Event::Coordinate(coordinate(0.5)));
    drop(log);
    let (log, _) = Options::new().optional_coordinate_source(|| None).open(&path).unwrap();
    log.compact().wait(DEADLINE).unwrap();
    assert!(log.health().is_good());
    drop(log);
    // An unsealed file is rewritten at once, before the host can read its coordinate.
    std::fs::write(&path, [std::fs::read(&path).unwrap(), b"clock: 3\n".to_vec()].concat())
        .unwrap();
    let (log, _) = Options::new().coordinate_source(|| coordinate(0.1)).open(&path).unwrap();
    log.sync().wait(DEADLINE).unwrap();
    assert_eq!(
        (log.stats().rewrites, log.with_state(State::coordinate)),
        (1, Some(coordinate(0.5)))
    );
}

#[test]
fn the_stored_coordinate_reaches_the_host_although_the_first_rewrite_replaces_it() {
    let (_dir, path) = place();
    let (log, recovery) = Options::new().open(&path).unwrap();
    assert_eq!(recovery.coordinate, None);
    drop(log);
    let mut line = Vec::new();
    Record::Coordinate(coordinate(0.5)).encode(&mut line);
    std::fs::write(&path, line).unwrap();
    let (log, recovery) = Options::new().coordinate_source(|| coordinate(0.1)).open(&path).unwrap();
    log.record(join("own"));
    log.compact().wait(DEADLINE).unwrap();
    assert_eq!(recovery.coordinate, Some(coordinate(0.5)));
    drop(log);
    assert_eq!(Options::new().open(&path).unwrap().1.coordinate, Some(coordinate(0.1)));
}

#[test]
fn a_drop_without_any_event_replaces_the_stored_coordinate() {
    let (_dir, path) = place();
    Options::new().open(&path).unwrap().0.record(Event::Coordinate(coordinate(0.5)));
    drop(Options::new().coordinate_source(|| coordinate(0.1)).open(&path).unwrap());
    assert_eq!(Options::new().open(&path).unwrap().1.coordinate, Some(coordinate(0.1)));
}

#[test]
fn the_coordinate_of_another_cluster_is_not_restored() {
    let (_dir, path) = place();
    let open = |cluster: &str| {
        let identity = Identity::default().in_cluster(cluster).unwrap();
        Options::new()
            .identity(identity)
            .on_foreign_cluster(OnForeignCluster::SetAside)
            .open(&path)
            .unwrap()
    };
    open("blue").0.record(Event::Coordinate(coordinate(0.5)));
    assert_eq!(open("blue").1.coordinate, Some(coordinate(0.5)));
    assert_eq!(open("green").1.coordinate, None);
}
