//! Requests for durability: awaited without a runtime, waited for with a time limit, dropped, and shared.

use std::future::Future as _;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use snapshot_io::sim::{Call, Fault, SimStorage, errno};
use snapshot_io::{Durability, Durable, Event, LamportTime, NotDurable, Options, Snapshotter};

use crate::common::gate::Gate;
use crate::common::{DEADLINE, fail_next, join};

/// Unparks a thread and counts.
struct Bell {
    thread: Thread,
    rung: AtomicUsize,
}

impl Wake for Bell {
    fn wake(self: Arc<Self>) {
        self.rung.fetch_add(1, Ordering::SeqCst);
        self.thread.unpark();
    }
}

fn bell() -> Arc<Bell> {
    Arc::new(Bell { thread: thread::current(), rung: AtomicUsize::new(0) })
}

/// A minimal executor.
fn block_on(promise: Durable) -> Result<(), NotDurable> {
    let (bell, mut promise, deadline) = (bell(), pin!(promise), Instant::now() + DEADLINE);
    let waker = Waker::from(Arc::clone(&bell));
    loop {
        if let Poll::Ready(result) = promise.as_mut().poll(&mut Context::from_waker(&waker)) {
            return result;
        }
        assert!(Instant::now() < deadline, "no wake-up");
        thread::park_timeout(DEADLINE);
    }
}

/// Returns a snapshot whose writer is blocked at a closed gate, with the position of an event that is not written.
fn stuck() -> (Gate, SimStorage, Snapshotter) {
    test_support::watch();
    let (gate, storage) = (Gate::default(), SimStorage::new());
    let options = Options::new().storage(gate.before(storage.clone()));
    let (log, _) = options.open("/snapshot").unwrap();
    gate.shut();
    drop(log.durable(log.record(join("a"))));
    gate.wait_for_caller();
    (gate, storage, log)
}

#[test]
fn a_request_can_be_awaited_without_a_runtime() {
    let (gate, _storage, log) = stuck();
    let position = log.record(join("b"));
    let waiting = {
        let log = log.clone();
        thread::spawn(move || {
            let ends = [log.durable(position), log.sync(), log.compact(), log.leave()];
            ends.into_iter().map(block_on).for_each(Result::unwrap);
            block_on(log.close()).unwrap();
        })
    };
    gate.open();
    waiting.join().unwrap();
    let position = log.progress().accepted;
    block_on(log.durable(position)).unwrap();
}

#[test]
fn a_wait_needs_no_timer_and_requests_no_more_than_it_needs() {
    type Wait = fn(Durable) -> Result<(), NotDurable>;
    const NEVER: Duration = Duration::from_secs(24 * 3600);
    let waits: [Wait; 2] = [|request| request.wait(DEADLINE), block_on];
    for (wait, (durability, syncs)) in waits.into_iter().flat_map(|wait| {
        [(Durability::Interval(NEVER), 1), (Durability::Os, 0)].map(|level| (wait, level))
    }) {
        let options = Options::new().storage(SimStorage::new()).durability(durability);
        let options = options.flush_interval(NEVER).check_interval(NEVER);
        let (log, _) = options.open("/snapshot").unwrap();
        let calls = || (log.stats().writes, log.stats().syncs);
        wait(log.written(log.record(join("a")))).unwrap();
        assert_eq!(calls(), (1, 0), "{durability:?}");
        let position = log.record(join("b"));
        wait(log.durable(position)).unwrap();
        assert_eq!(calls(), (2, syncs), "{durability:?}");
        // Waits that are already over request nothing for later events.
        log.record(join("c"));
        wait(log.written(position)).and(wait(log.durable(position))).unwrap();
        assert!(calls() == (2, syncs) && log.stats().pending_bytes > 0, "{durability:?}");
    }
}

#[test]
fn with_default_options_each_of_many_events_can_be_waited_for() {
    // A timer of the options would need 100 s for the writes, and 1,000 s for the syncs.
    let (log, _) = Options::new().storage(SimStorage::new()).open("/snapshot").unwrap();
    let deadline = Instant::now() + DEADLINE;
    for time in 1..=400 {
        let position = log.record(Event::User(LamportTime(time)));
        let request = if time % 2 == 0 { log.durable(position) } else { log.written(position) };
        request.wait(deadline.saturating_duration_since(Instant::now())).unwrap();
    }
}

#[test]
fn the_last_waker_is_woken_once() {
    let (gate, _storage, log) = stuck();
    let mut promise = pin!(log.sync());
    let bells = [bell(), bell()];
    for bell in [&bells[0], &bells[1], &bells[1]] {
        let waker = Waker::from(Arc::clone(bell));
        let polled = promise.as_mut().poll(&mut Context::from_waker(&waker));
        assert!(polled.is_pending());
    }
    assert_eq!(Arc::strong_count(&bells[0]), 1, "the first task is forgotten");
    gate.open();
    promise.wait(DEADLINE).unwrap();
    while bells[1].rung.load(Ordering::SeqCst) == 0 {
        thread::park_timeout(DEADLINE);
    }
    let waker = Waker::from(Arc::clone(&bells[0]));
    assert!(promise.as_mut().poll(&mut Context::from_waker(&waker)).is_ready());
    assert!(
        promise.as_mut().poll(&mut Context::from_waker(&waker)).is_ready(),
        "as often as one asks"
    );
    log.close().wait(DEADLINE).unwrap();
    let rung = bells.map(|bell| bell.rung.load(Ordering::SeqCst));
    assert_eq!(rung, [0, 1]);
}

/// A waker that uses the snapshot, as an executor may if it runs or drops a task while waking it.
struct Host(Snapshotter, mpsc::SyncSender<u64>);

impl Wake for Host {
    fn wake(self: Arc<Self>) {
        let Self(log, said) = &*self;
        log.record(join("from the waker"));
        drop(log.sync());
        said.send(log.stats().records).unwrap();
    }
}

#[test]
fn a_waker_may_use_the_snapshot() {
    let (gate, _storage, log) = stuck();
    let (said, heard) = mpsc::sync_channel(2);
    let mut promise = pin!(log.sync());
    let waker = Waker::from(Arc::new(Host(log.clone(), said)));
    assert!(promise.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
    gate.open();
    let records =
        heard.recv_timeout(DEADLINE).expect("the waker waits for a lock that its caller holds");
    assert_eq!(records, 2);
}

#[test]
fn a_wait_can_be_repeated_after_a_timeout() {
    let (gate, _storage, log) = stuck();
    let promise = log.sync();
    for limit in [0, 1, 10] {
        let error = promise.wait(Duration::from_millis(limit)).unwrap_err();
        assert!(error.is_timeout(), "{error}");
    }
    gate.open();
    promise.wait(DEADLINE).unwrap();
    promise.wait(Duration::ZERO).unwrap();
    promise.wait(Duration::MAX).unwrap();
}

#[test]
fn dropped_requests_do_not_accumulate() {
    const KEPT: usize = 100;
    let (gate, _storage, log) = stuck();
    // Each open request holds a waker, so their number shows how many there are.
    let bell = bell();
    let waker = Waker::from(Arc::clone(&bell));
    let mut kept = Vec::new();
    for number in 0..30_000 {
        let mut promise =
            if number % 2 == 0 { log.sync() } else { log.durable(log.progress().accepted) };
        let polled = pin!(&mut promise).poll(&mut Context::from_waker(&waker));
        assert!(polled.is_pending());
        if number < KEPT {
            kept.push(promise);
        }
        let held = Arc::strong_count(&bell);
        assert!(held <= 4 * KEPT, "{held} promises are held after {number}");
    }
    gate.open();
    for promise in kept {
        promise.wait(DEADLINE).unwrap();
    }
    // Earlier load must not raise the number of dropped requests that are kept.
    drop((log.close().wait(DEADLINE), waker));
    assert_eq!(Arc::strong_count(&bell), 1);
}

#[test]
fn many_requests_can_wait_together() {
    let (gate, _storage, log) = stuck();
    let promises: Vec<_> = (1..=20_000)
        .map(|time| {
            let position = log.record(Event::User(LamportTime(time)));
            log.durable(position)
        })
        .collect();
    gate.open();
    for promise in promises {
        promise.wait(DEADLINE).unwrap();
    }
}

#[test]
fn waiting_threads_share_syncs() {
    let (gate, storage, log) = stuck();
    let before = storage.journal().count(Call::Sync);
    let waiting: Vec<_> = (0..16)
        .map(|thread| {
            let log = log.clone();
            thread::spawn(move || {
                let name = format!("node-{thread}");
                let position = log.record(join(&name));
                block_on(log.durable(position)).unwrap();
            })
        })
        .collect();
    // All threads have recorded before the first write ends.
    while log.stats().records < 17 {
        thread::yield_now();
    }
    gate.open();
    for thread in waiting {
        thread.join().unwrap();
    }
    let syncs = storage.journal().count(Call::Sync) - before;
    assert!(syncs <= 3, "{syncs} syncs for 16 waiting threads");
}

#[test]
fn a_failed_attempt_ends_every_request_and_the_next_one_counts() {
    let (gate, storage, log) = stuck();
    let position = log.record(join("b"));
    let promises = [log.durable(position), log.sync(), log.compact()];
    fail_next(&storage, Call::Write, Fault::error(errno::EIO));
    gate.open();
    for promise in promises {
        let error = promise.wait(DEADLINE).unwrap_err();
        assert_eq!(error.source.raw_os_error(), Some(errno::EIO));
        assert!(!error.is_timeout() && error.to_string().starts_with("not durable: "), "{error}");
    }
    // The writer has retried.
    log.durable(position).wait(DEADLINE).unwrap();
    assert!(log.health().is_good());
}
