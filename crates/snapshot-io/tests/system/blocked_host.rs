//! Code of the host that blocks, or that uses the snapshot: listeners, and the destructors of wakers.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, mpsc};
use std::task::{Context, Wake, Waker};
use std::thread;

use snapshot_io::sim::SimStorage;
use snapshot_io::{Cause, Options, Snapshotter};

use crate::common::gate::Gate;
use crate::common::{DEADLINE, alive, join, read};

const PATH: &str = "/snapshot";

#[test]
fn a_blocked_listener_stops_neither_the_writes_nor_the_close() {
    for is_health in [true, false] {
        let disk = SimStorage::new();
        let ((report, is_blocked), (_resume, resumed)) = (mpsc::channel(), mpsc::channel::<()>());
        let resumed = Mutex::new(resumed);
        let block = move || _ = (report.send(()), resumed.lock().unwrap().recv());
        let options = Options::new().storage(disk.clone());
        let options = if is_health {
            options.on_health(move |_| block())
        } else {
            options.on_error(move |_| block())
        };
        let (log, _) = options.open(PATH).unwrap();
        disk.limit_space(Some(0));
        log.written(log.record(join("a"))).wait(DEADLINE).unwrap_err();
        is_blocked.recv_timeout(DEADLINE).unwrap();
        disk.limit_space(None);
        log.record(join("b"));
        log.close().wait(DEADLINE).unwrap();
        assert_eq!(alive(&read(&disk.contents(PATH).unwrap())), ["a", "b"]);
    }
}

#[test]
fn a_listener_that_is_far_behind_gets_the_newest_reports_in_order() {
    const CHANGES: usize = 400;
    let disk = SimStorage::new();
    let ((report, reports), (resume, resumed)) = (mpsc::channel(), mpsc::channel::<()>());
    let resumed = Mutex::new(resumed);
    let options = Options::new().storage(disk.clone());
    let (log, _) = options
        .on_health(move |health| _ = (report.send(health.stale), resumed.lock().unwrap().recv()))
        .open(PATH)
        .unwrap();
    for _ in 0..CHANGES / 2 {
        disk.unplant(PATH);
        log.sync().wait(DEADLINE).unwrap();
    }
    log.close().wait(DEADLINE).unwrap();
    drop(resume);
    // The channel ends with the last report.
    let seen: Vec<_> = std::iter::from_fn(|| reports.recv_timeout(DEADLINE).ok()).collect();
    assert!((2..CHANGES / 2).contains(&seen.len()), "{seen:?}");
    assert!(seen.chunks(2).all(|pair| pair == [Some(Cause::ForeignWriter), None]), "{seen:?}");
}

/// A task whose destructor uses the snapshot.
struct Task(Snapshotter);

impl Wake for Task {
    fn wake(self: Arc<Self>) {}
}

impl Drop for Task {
    fn drop(&mut self) {
        self.0.record(join("a"));
        drop(self.0.next_incarnation());
    }
}

/// Cancels many tasks while their requests wait for the disk.
fn check_cancelled<F: Future + Unpin + 'static>(request: fn(&Snapshotter) -> F) {
    let gate = Gate::default();
    let (log, _) = Options::new().storage(gate.before(SimStorage::new())).open(PATH).unwrap();
    gate.shut();
    let _running = request(&log);
    gate.wait_for_caller();
    let (report, has_ended) = mpsc::channel();
    thread::spawn(move || {
        for _ in 0..200 {
            let waker = Waker::from(Arc::new(Task(log.clone())));
            let mut request = request(&log);
            assert!(Pin::new(&mut request).poll(&mut Context::from_waker(&waker)).is_pending());
        }
        report.send(log).unwrap();
    });
    let log = has_ended.recv_timeout(DEADLINE).expect("no deadlock");
    gate.open();
    log.close().wait(DEADLINE).unwrap();
}

#[test]
fn the_waker_of_a_cancelled_wait_may_use_the_snapshot() {
    check_cancelled(|log| log.durable(log.record(join("b"))));
}

#[test]
fn the_waker_of_a_cancelled_incarnation_may_use_the_snapshot() {
    check_cancelled(Snapshotter::next_incarnation);
}
