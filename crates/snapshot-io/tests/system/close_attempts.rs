//! A close or a drop that begins while a call of the disk fails: when it makes an attempt of its own, and how many.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use snapshot_io::sim::Call::{self, Compare, Create, Lock, Remove, Rename, Sync, SyncDir, Write};
use snapshot_io::sim::errno::{EIO, ENOLCK};
use snapshot_io::sim::{At, Fault, SimStorage};
use snapshot_io::{Durability, Options, Snapshotter, Storage};
use test_support::spin_until;

use crate::common::gate::Gate;
use crate::common::hooks::{Hooked, Hooks};
use crate::common::{DEADLINE, alive, fail_next, join, read};

const PATH: &str = "/snapshot";

/// What the writer is doing when the disk fails.
#[derive(Clone, Copy, Debug)]
enum Work {
    Append,
    Compaction,
    /// The rewrite of a log that is stale, because another program has changed it.
    Repair,
}

/// When the close begins, relative to the failing call.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Moment {
    During,
    After,
}

#[derive(Clone, Copy, Debug)]
struct Case {
    work: Work,
    /// The index of the failing call among those of the work.
    failing: usize,
    moment: Moment,
    heals: bool,
    drops: bool,
}

#[test]
fn a_close_and_a_drop_make_their_own_attempt_around_each_failing_call() {
    for work in [Work::Append, Work::Compaction, Work::Repair] {
        for failing in 0..work.calls().len() {
            for moment in [Moment::During, Moment::After] {
                for (heals, drops) in [(true, false), (true, true), (false, false), (false, true)] {
                    Case { work, failing, moment, heals, drops }.check();
                }
            }
        }
    }
}

#[test]
fn the_attempt_of_a_close_does_not_wait_for_the_back_off() {
    let (disk, gate) = (SimStorage::new(), Gate::default());
    let log = open(Options::new().storage(gate.before(disk.clone())));
    disk.unplant(PATH);
    fail_next(&disk, Create, Fault::error(EIO).lasting());
    // These failures raise the back-off to 30 s.
    for _ in 0..6 {
        log.sync().wait(DEADLINE).unwrap_err();
    }
    gate.shut();
    drop(log.compact());
    gate.wait_for_caller();
    disk.clear_faults();
    fail_next(&disk, Create, Fault::error(EIO));
    let closed = log.close();
    gate.open();
    closed.wait(Duration::from_secs(29)).unwrap();
    assert_eq!(names(&disk), ["first"]);
}

#[test]
fn without_the_lock_a_close_does_not_replace_the_records_of_another_writer() {
    let (disk, gate) = (SimStorage::new(), Gate::default());
    fail_next(&disk, Lock, Fault::error(ENOLCK).lasting());
    let log = open(Options::new().storage(gate.before(disk.clone())));
    gate.shut();
    drop(log.written(log.record(join("last"))));
    gate.wait_for_caller();
    run_second_writer(&disk);
    check_that_the_close_gives_up(log, &disk, &gate);
}

#[test]
fn after_a_lapse_of_the_lock_a_close_does_not_replace_the_records_of_another_writer() {
    let (disk, gate) = (SimStorage::new(), Gate::default());
    let log = open(Options::new().storage(gate.before(disk.clone())));
    disk.unplant("/snapshot.lock");
    run_second_writer(&disk);
    gate.shut_for_all();
    drop(log.written(log.record(join("last"))));
    // The writer has the lock again, but the comparison that would show the other writer fails.
    gate.wait_for_caller();
    fail_next(&disk, Compare, Fault::error(EIO));
    gate.let_one_through();
    gate.wait_for_caller();
    check_that_the_close_gives_up(log, &disk, &gate);
}

#[test]
fn a_close_backs_off_while_another_program_changes_each_new_file() {
    /// Appends to each new file while its flag is set.
    #[derive(Debug)]
    struct Appender(SimStorage, Arc<AtomicBool>);

    impl Hooks for Appender {
        fn disk(&self) -> &dyn Storage {
            &self.0
        }

        fn sync_dir(&self, dir: &Path) -> io::Result<()> {
            if self.1.load(Ordering::SeqCst) {
                self.0.edit(PATH, |file| file.extend(b"clock: 3\n"));
            }
            self.0.sync_dir(dir)
        }
    }

    let (disk, appends) = (SimStorage::new(), Arc::new(AtomicBool::new(false)));
    let options = Options::new().storage(Hooked(Appender(disk.clone(), Arc::clone(&appends))));
    let log = open(options);
    appends.store(true, Ordering::SeqCst);
    disk.unplant(PATH);
    let start = Instant::now();
    log.clone().close().wait(DEADLINE).unwrap();
    // `open` makes one rewrite, and two more precede the back-off. The close requests a sync and a comparison, and each
    // may skip the back-off. A slow machine only raises the bound.
    assert!(log.stats().rewrites <= 5 + start.elapsed().as_secs(), "{:?}", log.stats());
    assert_eq!(names(&disk), ["first"]);
}

impl Work {
    /// Returns its calls on the log, the new file and their directory.
    fn calls(self) -> &'static [Call] {
        match self {
            Self::Append => &[Compare, Write, Sync, Compare],
            Self::Compaction => &Self::Repair.calls()[1..],
            Self::Repair => &[
                Compare, Remove, Create, Write, Write, Write, Write, Sync, Sync, Rename, SyncDir,
                Compare, Compare,
            ],
        }
    }

    /// Records the node `middle`, and lets the writer begin the work at a shut gate.
    fn begin(self, log: &Snapshotter, disk: &SimStorage, gate: &Gate) {
        let position = log.record(join("middle"));
        match self {
            Self::Append => {}
            Self::Compaction => log.sync().wait(DEADLINE).unwrap(),
            Self::Repair => disk.edit(PATH, |file| file.extend(b"clock: 3\n")),
        }
        gate.shut_for_all();
        drop(if matches!(self, Self::Compaction) { log.compact() } else { log.durable(position) });
    }
}

impl Case {
    fn check(self) {
        println!("{self:?}");
        let (disk, gate) = (SimStorage::new(), Gate::default());
        let log = open(Options::new().storage(gate.before(disk.clone())));
        let failing = self.run_to_the_failing_call(&log, &disk, &gate);
        log.record(join("last"));
        if self.moment == Moment::After {
            gate.open();
            spin_until("the call fails", || disk.calls() >= failing);
        }
        let closed = if self.drops {
            // A drop blocks its thread. It ends the rejoiner once its close has begun.
            let rejoiner = log.rejoin().with_seeds(["10.0.0.9:1"]);
            thread::spawn(move || drop(log));
            rejoiner.run(|_, _| false);
            None
        } else {
            Some(log.close())
        };
        let rewrites = disk.journal().count(Create);
        gate.open();
        if let Some(closed) = closed {
            let result = closed.wait(DEADLINE).map_err(|error| error.source.raw_os_error());
            assert_eq!(
                result,
                if self.heals { Ok(()) } else { Err(Some(EIO)) },
                "{}",
                disk.journal()
            );
        }
        spin_until("the files are closed", || disk.open_files() == 0);
        self.check_the_disk(&disk, rewrites);
    }

    /// Stops the writer before the failing call, and returns the number of that call.
    fn run_to_the_failing_call(self, log: &Snapshotter, disk: &SimStorage, gate: &Gate) -> u64 {
        self.work.begin(log, disk, gate);
        gate.wait_for_caller();
        for _ in 0..self.failing {
            gate.let_one_through();
            gate.wait_for_caller();
        }
        let (number, fault) = (disk.calls() + 1, Fault::error(EIO));
        disk.fail(At::Number(number), if self.heals { fault } else { fault.lasting() });
        number
    }

    fn check_the_disk(self, disk: &SimStorage, rewrites_before: usize) {
        let journal = disk.journal();
        let error = Err(io::Error::from_raw_os_error(EIO).to_string());
        let failed = journal.entries().iter().find(|entry| entry.outcome == error);
        assert_eq!(
            failed.map(|entry| entry.call),
            Some(self.work.calls()[self.failing]),
            "{journal}"
        );
        // One rewrite may have been running.
        assert!(journal.count(Create) <= rewrites_before + 2, "{journal}");
        for image in disk.crash_images(1, 4).at_most(4) {
            let names = names(&image.storage);
            if self.heals {
                assert_eq!(names, ["first", "last", "middle"], "{image}\n{journal}");
            } else {
                assert!(names.contains(&"first".into()), "{image}\n{journal}");
            }
        }
    }
}

/// Opens a snapshot that has stored the node `first`. Its writer is idle until the next request.
fn open(options: Options) -> Snapshotter {
    test_support::watch();
    let options =
        options.durability(Durability::Interval(Duration::MAX)).flush_interval(Duration::MAX);
    let (log, _) = options.check_interval(Duration::ZERO).open(PATH).unwrap();
    log.record(join("first"));
    log.sync().wait(DEADLINE).unwrap();
    log
}

fn run_second_writer(disk: &SimStorage) {
    let (second, _) = Options::new().storage(disk.clone()).open(PATH).unwrap();
    second.record(join("second"));
    second.close().wait(DEADLINE).unwrap();
}

/// Closes the snapshot during the write that waits at the gate, and lets only that write fail.
fn check_that_the_close_gives_up(log: Snapshotter, disk: &SimStorage, gate: &Gate) {
    fail_next(disk, Write, Fault::error(EIO));
    let closed = log.close();
    gate.open();
    let result = closed.wait(DEADLINE).map_err(|error| error.source.raw_os_error());
    assert_eq!(names(disk), ["first", "second"]);
    assert_eq!(result, Err(Some(EIO)));
}

fn names(disk: &SimStorage) -> Vec<String> {
    alive(&read(&disk.contents(PATH).unwrap()))
}
