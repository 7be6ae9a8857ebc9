//! Shared by several tests: events, the state according to the oracle, a disk that stops answering, and child
//! processes.
#![expect(unreachable_pub, reason = "three programs share this module")]

pub mod child;
pub mod gate;
pub mod hooks;

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use snapshot_io::sim::{At, Call, Fault, SimStorage, Stepper, errno};
use snapshot_io::{Event, Health, Member, Options, Recovery, Snapshotter};
use snapshot_model::{Model, Rules};
pub use test_support::snapshots::{START, model_of, policy};

/// Only a hanging test reaches this.
pub const DEADLINE: Duration = test_support::TIMEOUT;

pub const ADDR: &str = "10.0.0.1:7946";

/// The failures of a rename after which the library may repeat it: `ENOENT`, without and with its effect.
pub const RENAME_NOT_FOUND: [Fault; 2] =
    [Fault::error(errno::ENOENT), Fault::error(errno::ENOENT).although_done()];

pub fn member<'a>(name: &'a str, addr: &'a str) -> Member<'a> {
    Member::new(name.as_bytes(), addr.as_bytes()).unwrap()
}

pub fn join(name: &str) -> Event<'_> {
    Event::MemberJoin(member(name, ADDR))
}

/// Opens the snapshot at `path` without its thread.
pub fn stepper(storage: &SimStorage, path: &str, options: Options) -> (Stepper, Recovery) {
    Stepper::open(&options.storage(storage.clone()), path, START).unwrap()
}

/// Opens a new snapshot at `/snapshot` of a new simulated disk, without its thread.
pub fn simulated(options: Options) -> (SimStorage, Stepper) {
    let storage = SimStorage::new();
    let (stepper, _) = stepper(&storage, "/snapshot", options);
    (storage, stepper)
}

/// Lets the next call of this kind fail.
pub fn fail_next(storage: &SimStorage, call: Call, fault: Fault) {
    let nth = storage.journal().count(call) as u64 + 1;
    storage.fail(At::Nth(call, nth), fault);
}

/// Returns what the oracle reads from these bytes.
pub fn read(bytes: &[u8]) -> Model {
    snapshot_model::replay(bytes, &Rules::hardened(false))
}

/// Returns what the oracle reads from the file at a real path.
pub fn read_at(path: &Path) -> Model {
    read(&fs::read(path).unwrap())
}

/// Returns the names of the alive nodes, sorted.
pub fn alive(model: &Model) -> Vec<String> {
    model.alive.keys().map(|name| String::from_utf8_lossy(name).into_owned()).collect()
}

/// Waits for a change of health that matches, and returns all changes until then.
pub fn health_until(changes: &Receiver<Health>, wanted: impl Fn(Health) -> bool) -> Vec<Health> {
    let (deadline, mut seen) = (Instant::now() + DEADLINE, Vec::new());
    loop {
        match changes.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            Ok(health) => seen.push(health),
            Err(RecvTimeoutError::Timeout) => panic!("the health never came: {seen:?}"),
            Err(RecvTimeoutError::Disconnected) => panic!("the reports have ended: {seen:?}"),
        }
        if seen.last().is_some_and(|health| wanted(*health)) {
            return seen;
        }
    }
}

/// Runs threads that record while another one compacts the file again and again, and returns their results.
pub fn while_compacting<T: Send>(
    log: &Snapshotter,
    threads: u64,
    record: impl Fn(&Snapshotter, u64) -> T + Sync,
) -> Vec<T> {
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        let compactor = scope.spawn(|| {
            while !stop.load(Ordering::SeqCst) {
                log.compact().wait(DEADLINE).unwrap();
            }
        });
        let start = |thread| {
            // Each thread has its own handle and drops it while the others are running.
            let (log, record) = (log.clone(), &record);
            scope.spawn(move || record(&log, thread))
        };
        let recorders: Vec<_> = (0..threads).map(start).collect();
        let results = recorders.into_iter().map(|recorder| recorder.join().unwrap()).collect();
        stop.store(true, Ordering::SeqCst);
        compactor.join().unwrap();
        results
    })
}

/// An incarnation that the wall clock never reaches, so that the numbers above it depend only on their file.
pub const FAR: u64 = 1_000_000_000_000_000;

/// Returns the file of the incarnation `FAR + number`.
pub fn incarnation_file(number: u64) -> String {
    format!("incarnation {0} {0}\n", FAR + number)
}
