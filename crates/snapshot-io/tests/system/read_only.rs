//! A disk that is read-only at the start: the state is recovered, and written when the disk and the lock allow.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use snapshot_io::sim::{SimStorage, Stepper, errno};
use snapshot_io::{Access, Cause, Event, OpenError, Options, Storage, UnixMillis, Warning};

use crate::common::hooks::{File, Hooked, Hooks};
use crate::common::{DEADLINE, START, alive, join, read, stepper};

const PATH: &str = "/snapshot";
const LOCK: &str = "/snapshot.lock";
/// A time after that of the system, with which the file was written.
const LATER: UnixMillis = UnixMillis(1 << 45);
/// The longest time between two attempts to write.
const BACK_OFF: Duration = Duration::from_secs(30);

/// A disk that refuses every change until it is remounted. Clones share it.
#[derive(Clone, Debug)]
struct ReadOnly {
    disk: SimStorage,
    error: i32,
    is_writable: Arc<AtomicBool>,
}

impl ReadOnly {
    /// Returns a disk with the snapshot of an agent that has met `a` and handled event 41.
    fn with_snapshot(error: i32) -> Self {
        let disk = SimStorage::new();
        let (log, _) = Options::new().storage(disk.clone()).open(PATH).unwrap();
        log.record_all(&[join("a"), Event::User(41.into())]);
        log.close().wait(DEADLINE).unwrap();
        Self { disk, error, is_writable: Arc::default() }
    }

    fn options(&self) -> Options {
        Options::new().storage(Hooked(self.clone()))
    }

    fn remount(&self) {
        self.is_writable.store(true, Ordering::SeqCst);
    }

    fn alive(&self) -> Vec<String> {
        alive(&read(&self.disk.contents(PATH).unwrap()))
    }

    fn change(&self) -> io::Result<&dyn Storage> {
        let is_writable = self.is_writable.load(Ordering::SeqCst);
        if is_writable { Ok(&self.disk) } else { Err(io::Error::from_raw_os_error(self.error)) }
    }
}

impl Hooks for ReadOnly {
    fn disk(&self) -> &dyn Storage {
        &self.disk
    }

    fn lock(&self, path: &Path, like: &Path, mode: u32) -> io::Result<Option<File>> {
        let exists = self.disk.contents(path).is_some();
        if exists { &self.disk } else { self.change()? }.lock(path, like, mode)
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<File> {
        if access == Access::Read { &self.disk } else { self.change()? }.open(path, access)
    }

    fn create(&self, path: &Path, like: &Path, mode: u32) -> io::Result<File> {
        self.change()?.create(path, like, mode)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change()?.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.change()?.remove(path)
    }
}

#[test]
fn the_agent_gets_its_peers_and_clocks_and_writes_when_the_disk_allows() {
    for error in [errno::EROFS, errno::ENOSPC, errno::EDQUOT] {
        let disk = ReadOnly::with_snapshot(error);
        let (log, recovery) = disk.options().open(PATH).unwrap();
        assert_eq!((recovery.alive, log.rejoin().wanted(), log.is_old_event(41)), (1, 1, true));
        assert_eq!(log.health().stale, Some(Cause::NotWritable));
        assert!(matches!(disk.options().open(PATH), Err(OpenError::Locked { .. })));
        let position = log.record(join("b"));
        for request in [log.written(position), log.durable(position)] {
            assert_eq!(request.wait(DEADLINE).unwrap_err().source.raw_os_error(), Some(error));
        }
        disk.remount();
        // An attempt that began before the remount may still fail.
        let stored = || log.durable(position).wait(DEADLINE);
        stored().or_else(|_| stored()).unwrap();
        assert_eq!(disk.alive(), ["a", "b"]);
        assert!(log.health().is_good(), "{}", log.health());
    }
}

#[test]
fn no_request_is_needed_for_that() {
    for has_lock_file in [true, false] {
        let disk = ReadOnly::with_snapshot(errno::EROFS);
        if !has_lock_file {
            disk.disk.unplant(LOCK);
        }
        let (mut log, _) = Stepper::open(&disk.options(), PATH, START).unwrap();
        log.record(join("b"));
        log.advance(100 * BACK_OFF);
        assert_eq!(log.health().warnings().any(|it| it == Warning::Unlocked), !has_lock_file);
        disk.remount();
        log.advance(BACK_OFF);
        assert_eq!(disk.alive(), ["a", "b"]);
        assert!(log.health().is_good(), "{}", log.health());
        assert!(matches!(disk.options().open(PATH), Err(OpenError::Locked { .. })));
    }
}

#[test]
fn an_agent_that_could_not_lock_leaves_the_files_to_one_that_has() {
    let disk = ReadOnly::with_snapshot(errno::EROFS);
    disk.disk.unplant(LOCK);
    let (mut first, _) = Stepper::open(&disk.options(), PATH, START).unwrap();
    first.record(join("of-first"));
    first.run();
    disk.remount();

    let (mut second, _) = stepper(&disk.disk, PATH, Options::new());
    second.record(join("of-second"));
    second.engine().request_rewrite();
    // The first agent tries again between any two calls of the second one.
    while second.step().is_some() {
        first.advance(BACK_OFF);
    }
    assert_eq!(disk.alive(), ["a", "of-second"]);
    let stats = second.engine().stats();
    assert_eq!((stats.rewrites, stats.failures, stats.foreign_writes), (1, 0, 0));
    assert!(first.health().stale.is_some());

    drop(second);
    first.advance(BACK_OFF);
    assert_eq!(disk.alive(), ["a", "of-second"]);
    assert_eq!(first.health().stale, Some(Cause::Superseded));
}

/// Returns an agent that lacks its lock, because the disk was read-only or because the lock file was removed.
fn without_lock(was_read_only: bool) -> (ReadOnly, Stepper) {
    let disk = ReadOnly::with_snapshot(errno::EROFS);
    disk.disk.unplant(LOCK);
    if !was_read_only {
        disk.remount();
    }
    let (mut log, _) = Stepper::open(&disk.options(), PATH, LATER).unwrap();
    log.record(join("of-first"));
    log.engine().request_sync();
    log.run();
    disk.remount();
    disk.disk.unplant(LOCK);
    (disk, log)
}

#[test]
fn an_agent_that_gets_its_lock_late_undoes_nothing_that_another_one_has_synced() {
    // Before the first write, even a wall clock that is behind does no harm.
    for (was_read_only, wall) in [(true, UnixMillis(1)), (true, LATER), (false, LATER)] {
        let (disk, mut first) = without_lock(was_read_only);
        let (mut second, _) = Stepper::open(&disk.options(), PATH, wall).unwrap();
        second.record(Event::User(99.into()));
        second.engine().request_sync();
        second.run();
        drop(second);
        let synced = disk.disk.contents(PATH);

        first.record(Event::User(42.into()));
        first.advance(10 * BACK_OFF);
        assert_eq!(first.health().stale, Some(Cause::Superseded));
        assert_eq!(disk.disk.contents(PATH), synced);
        drop(first);
        let (log, _) = disk.options().open(PATH).unwrap();
        assert!(log.is_old_event(99) && log.health().is_good());
    }
}

#[test]
fn an_agent_that_only_reads_or_a_restored_backup_supersedes_nothing() {
    for was_read_only in [true, false] {
        let (disk, mut first) = without_lock(was_read_only);
        drop(disk.options().open(PATH).unwrap());
        if !was_read_only {
            let backup = ReadOnly::with_snapshot(errno::EROFS).disk.contents(PATH);
            disk.disk.plant(PATH, backup.unwrap());
        }
        first.advance(BACK_OFF);
        assert_eq!(disk.alive(), ["a", "of-first"]);
        assert!(first.health().is_good(), "{}", first.health());
    }
}

#[test]
fn a_directory_that_is_restored_before_the_first_write_is_replaced_from_memory() {
    let (disk, log) = without_lock(false);
    drop(log);
    let (mut log, _) = Stepper::open(&disk.options(), PATH, LATER).unwrap();
    let backup = ReadOnly::with_snapshot(errno::EROFS).disk;
    for path in [LOCK, PATH] {
        disk.disk.plant(path, backup.contents(path).unwrap());
    }
    log.advance(BACK_OFF);
    assert!(log.health().is_good(), "{}", log.health());
    assert_eq!(disk.alive(), ["a", "of-first"]);
}

#[test]
fn the_files_of_a_serf_agent_are_read_too() {
    const SERFS: &str = "alive: s 10.0.0.1:7946\nclock: 3\nevent-clock: 2\nquery-clock: 1\n";
    for name in [PATH, "/snapshot.compact"] {
        let disk = ReadOnly::with_snapshot(errno::EROFS);
        disk.disk.unplant(PATH);
        disk.disk.plant(name, SERFS);
        let (mut log, recovery) = Stepper::open(&disk.options(), PATH, START).unwrap();
        assert_eq!((recovery.alive, recovery.clocks.clock.0), (1, 3), "{name}");
        log.advance(BACK_OFF);
        assert!(log.health().stale.is_some());
        disk.remount();
        log.advance(BACK_OFF);
        assert_eq!((disk.alive(), log.health().is_good()), (vec!["s".to_owned()], true), "{name}");
    }
}

#[test]
fn a_path_that_may_be_wrong_is_still_an_error() {
    let check = |error, path, expect| {
        let refused = ReadOnly::with_snapshot(error).options().open(path).unwrap_err();
        assert_eq!(io::Error::from(refused).kind(), expect, "{path}");
    };
    check(errno::EROFS, "/snapshto", ErrorKind::ReadOnlyFilesystem);
    check(errno::EROFS, "/missing/snapshot", ErrorKind::NotFound);
    check(errno::EACCES, PATH, ErrorKind::PermissionDenied);
}

#[test]
fn a_first_start_on_a_full_disk_records_in_memory_until_there_is_space() {
    use snapshot_io::sim::{Call, Fault};
    for call in [Call::Create, Call::Write, Call::Sync, Call::Rename, Call::SyncDir] {
        let disk = SimStorage::new();
        crate::common::fail_next(&disk, call, Fault::error(errno::ENOSPC).lasting());
        let (log, _) = Options::new().storage(disk.clone()).open(PATH).unwrap();
        assert!(log.health().stale.is_some(), "{call:?}");
        let position = log.record(join("a"));
        log.durable(position).wait(DEADLINE).unwrap_err();
        let second = Options::new().storage(disk.clone()).open(PATH);
        assert!(matches!(second, Err(OpenError::Locked { .. })), "{call:?}");
        disk.clear_faults();
        test_support::wait_until("the file is written", || {
            log.durable(position).wait(DEADLINE).is_ok()
        });
        assert_eq!(alive(&read(&disk.crash_image(1).storage.contents(PATH).unwrap())), ["a"]);
    }
}
