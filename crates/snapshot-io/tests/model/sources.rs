//! The models with a third thread, which reads a source.

use std::sync::Arc;
use std::time::Duration;

use loom::sync::{Mutex, mpsc};
use snapshot_io::sim::SimStorage;
use snapshot_io::{Durable, Event, LamportTime, Options, Position, Snapshotter};

use crate::handoff::{after_power_cut, explore, join};

type Request = fn(&Snapshotter, Position) -> Durable;

/// Each request, with the milliseconds for which it waits for a source.
const WAITS: [(&str, u64, Request); 3] = [
    ("durable", 50, Snapshotter::durable),
    ("sync", 50, |log, _| log.sync()),
    ("leave-event", 50, |log, _| log.durable(log.record(Event::Leave))),
];
/// These also block their caller, for 50 ms.
const ENDINGS: [(&str, u64, Request); 2] =
    [("leave", 500, |log, _| log.leave()), ("close", 500, |log, _| log.clone().close())];

fn open(source: impl Fn() -> u64 + Send + Sync + 'static) -> (SimStorage, Snapshotter) {
    let storage = SimStorage::new();
    // No other timer may wake a writer that has forgotten the limit of a source.
    let options = Options::new().flush_interval(Duration::from_secs(3600)).storage(storage.clone());
    (storage, options.clock_source(move || LamportTime(source())).open("/snapshot").unwrap().0)
}

#[test]
fn a_wait_covers_the_clock_and_no_source_runs_after_the_close() {
    for (name, _, request) in WAITS.into_iter().chain(ENDINGS) {
        explore(&format!("source-{name}"), move || {
            let clock = Arc::new(Mutex::new(Some(8)));
            let theirs = Arc::clone(&clock);
            let (storage, log) = open(move || {
                // A panic would be caught.
                theirs.lock().unwrap().unwrap_or_else(|| std::process::abort())
            });
            log.record(join("a"));
            // The source may be about to return the old time. The second event changes no member.
            *clock.lock().unwrap() = Some(43);
            request(&log, log.record(join("a"))).wait(Duration::MAX).unwrap();
            assert_eq!(after_power_cut(&storage).clock, 42);
            drop(log);
            *clock.lock().unwrap() = None;
        });
    }
}

#[test]
fn a_wait_ends_at_its_limit_if_the_source_is_blocked_or_answers_just_then() {
    for ((name, limit_ms, request), answers) in
        WAITS.into_iter().flat_map(|request| [(request, false), (request, true)])
    {
        explore(&format!("late-source-{name}-{answers}"), move || {
            let (host, (enter, entered)) = (Arc::new(Mutex::new(8)), mpsc::channel());
            let (theirs, enter) = (Arc::clone(&host), std::sync::Mutex::new(Some(enter)));
            let (storage, log) = open(move || {
                let first = enter.lock().unwrap().take();
                first.inspect(|enter| enter.send(()).unwrap());
                *theirs.lock().unwrap()
            });
            let held = host.lock().unwrap();
            let wait = request(&log, log.record(join("a")));
            entered.recv().unwrap();
            log.advance(Duration::from_millis(limit_ms));
            let held = (!answers).then_some(held);
            wait.wait(Duration::MAX).unwrap();
            assert_eq!(after_power_cut(&storage).alive.len(), 1);
            drop(held);
        });
    }
}

#[test]
fn an_ending_has_read_the_clock_when_it_returns() {
    for (name, _, request) in ENDINGS {
        explore(&format!("source-before-{name}-returns"), move || {
            let clock = Arc::new(Mutex::new(43));
            let theirs = Arc::clone(&clock);
            let (storage, log) = open(move || *theirs.lock().unwrap());
            let ended = request(&log, Position::default());
            *clock.lock().unwrap() = 0;
            ended.wait(Duration::MAX).unwrap();
            assert_eq!(after_power_cut(&storage).clock, 42);
        });
    }
}

#[test]
fn an_ending_returns_and_resolves_at_its_limits_if_the_source_is_blocked_or_answers_just_then() {
    for ((name, limit_ms, request), answers) in
        ENDINGS.into_iter().flat_map(|request| [(request, false), (request, true)])
    {
        explore(&format!("late-source-{name}-{answers}"), move || {
            let (host, handle) = (Arc::new(Mutex::new(8)), Arc::new(std::sync::Mutex::new(None)));
            let (theirs, their_handle) = (Arc::clone(&host), Arc::clone(&handle));
            let (storage, log) = open(move || {
                // The caller is blocked, so the first 50 ms must pass here.
                let first: Option<Snapshotter> = their_handle.lock().unwrap().take();
                first.inspect(|log| log.advance(Duration::from_millis(50)));
                *theirs.lock().unwrap()
            });
            *handle.lock().unwrap() = Some(log.clone());
            let held = host.lock().unwrap();
            // Unlike a member event, this one does not call the source.
            let wait = request(&log, log.record(Event::User(7.into())));
            log.advance(Duration::from_millis(limit_ms - 50));
            let held = (!answers).then_some(held);
            wait.wait(Duration::MAX).unwrap();
            assert_eq!(after_power_cut(&storage).event_clock, 7);
            drop(held);
        });
    }
}
