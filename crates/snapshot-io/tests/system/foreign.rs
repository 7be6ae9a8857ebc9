//! Another program changes the file: this is noticed within the interval of the check, and repaired.

use std::fs::{self, OpenOptions};
use std::io::{Seek as _, SeekFrom, Write as _};
use std::path::Path;
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use snapshot_io::sim::{Call, Fault, SimStorage, errno};
use snapshot_io::{Cause, Event, Health, LamportTime, Options, Snapshotter, Warning};

use crate::common::{
    DEADLINE, alive, fail_next, health_until, join, policy, read, read_at, simulated,
};
use crate::place;

const GHOST: &str = "alive: ghost 6.6.6.6:6\n";

type Hand = fn(&Path);

/// Changes that another program may make to a file. On Windows, an open file cannot always be replaced or removed.
const HANDS: &[(&str, Hand)] = &[
    ("append", |path| {
        let mut file = OpenOptions::new().append(true).open(path).unwrap();
        file.write_all(GHOST.as_bytes()).unwrap();
    }),
    ("edit in place", |path| {
        // As `sed` does with a longer name: the length stays the same.
        let bytes = fs::read(path).unwrap();
        let at = bytes.windows(8).position(|address| address == b"10.0.0.1").unwrap();
        let mut file = OpenOptions::new().write(true).open(path).unwrap();
        file.seek(SeekFrom::Start(at as u64)).unwrap();
        file.write_all(b"10.0.0.9").unwrap();
    }),
    #[cfg(unix)]
    ("replace", |path| {
        let other = path.with_extension("other");
        fs::write(&other, GHOST).unwrap();
        fs::rename(other, path).unwrap();
    }),
    #[cfg(unix)]
    ("replace by the same bytes", |path| {
        let other = path.with_extension("other");
        fs::copy(path, &other).unwrap();
        fs::rename(other, path).unwrap();
    }),
    ("truncate", |path| {
        let file = OpenOptions::new().write(true).open(path).unwrap();
        file.set_len(file.metadata().unwrap().len() / 2).unwrap();
    }),
    ("truncate to nothing", |path| {
        OpenOptions::new().write(true).open(path).unwrap().set_len(0).unwrap();
    }),
    #[cfg(unix)]
    ("delete", |path| fs::remove_file(path).unwrap()),
    #[cfg(unix)]
    ("replace by a link", |path| {
        let other = path.with_extension("other");
        fs::rename(path, &other).unwrap();
        std::os::unix::fs::symlink(&other, path).unwrap();
    }),
];

fn open(path: &Path, check_interval: Duration) -> (Snapshotter, Receiver<Health>) {
    let (tell, changes) = mpsc::channel();
    let options = Options::from(policy(|policy| policy.check_interval = check_interval));
    let (log, _) = options.on_health(move |health| _ = tell.send(health)).open(path).unwrap();
    log.record(join("a"));
    log.record(join("b"));
    log.sync().wait(DEADLINE).unwrap();
    (log, changes)
}

#[test]
fn a_foreign_change_is_noticed_while_idle() {
    for (hand, act) in HANDS.iter().copied() {
        let (_dir, path) = place();
        let (log, changes) = open(&path, Duration::from_millis(10));
        act(&path);
        let seen = health_until(&changes, Health::is_good);
        let causes: Vec<_> = seen.iter().map(|health| health.stale).collect();
        assert_eq!(causes, [Some(Cause::ForeignWriter), None], "{hand}");
        assert_eq!(log.stats().foreign_writes, 1, "{hand}");
        assert!(fs::symlink_metadata(&path).unwrap().is_file(), "{hand}");
        assert_eq!(alive(&read_at(&path)), ["a", "b"], "{hand}: repaired");
        log.record(join("c"));
        log.close().wait(DEADLINE).unwrap();
        assert_eq!(alive(&read_at(&path)), ["a", "b", "c"], "{hand}");
    }
}

#[test]
fn a_foreign_change_is_noticed_before_the_next_write() {
    for (hand, act) in HANDS.iter().copied() {
        let (_dir, path) = place();
        let (log, _changes) = open(&path, Duration::from_secs(3600));
        act(&path);
        log.record(join("c"));
        log.sync().wait(DEADLINE).unwrap();
        assert_eq!(log.stats().foreign_writes, 1, "{hand}");
        assert_eq!(alive(&read_at(&path)), ["a", "b", "c"], "{hand}: nothing was appended to it");
        assert!(log.health().is_good());
    }
}

#[test]
fn a_check_while_idle_does_not_count_for_the_next_write() {
    let (storage, mut stepper) = simulated(Options::new());
    stepper.record(join("a"));
    // The path was checked many times, most recently just now.
    stepper.advance(Duration::from_secs(60));
    storage.edit("/snapshot", |bytes| bytes.extend(b"alive: torn 6.6"));
    stepper.record(join("b"));
    stepper.advance(Duration::from_secs(1));
    assert_eq!(stepper.engine().stats().foreign_writes, 1);
    assert_eq!(alive(&read(&storage.contents("/snapshot").unwrap())), ["a", "b"]);
    // Nor does the check after a failed rewrite.
    fail_next(&storage, Call::Create, Fault::error(errno::EACCES));
    stepper.engine().request_rewrite();
    stepper.run();
    storage.edit("/snapshot", |bytes| bytes.extend(b"alive: torn 6.6"));
    stepper.record(join("c"));
    stepper.advance(Duration::from_secs(31));
    assert_eq!(stepper.engine().stats().foreign_writes, 2);
    assert_eq!(alive(&read(&storage.contents("/snapshot").unwrap())), ["a", "b", "c"]);
}

#[test]
fn an_edit_that_keeps_the_length_is_noticed() {
    let (storage, mut stepper) = simulated(Options::new());
    stepper.record(join("a"));
    stepper.advance(Duration::from_secs(1));
    let before = storage.contents("/snapshot").unwrap();
    storage.edit("/snapshot", |bytes| {
        let at = bytes.windows(8).position(|address| address == b"10.0.0.1").unwrap();
        bytes[at + 7] = b'9';
    });
    assert_ne!(read(&storage.contents("/snapshot").unwrap()), read(&before));
    // No record is written meanwhile.
    stepper.advance(Duration::from_secs(5));
    assert_eq!(stepper.engine().stats().foreign_writes, 1);
    assert_eq!(read(&storage.contents("/snapshot").unwrap()), read(&before), "repaired");
    // A new time without another change, as after `touch`.
    storage.edit("/snapshot", |_| {});
    stepper.advance(Duration::from_secs(5));
    assert_eq!(stepper.engine().stats().foreign_writes, 1);
}

#[test]
fn our_own_rename_is_not_a_foreign_change() {
    let (_dir, path) = place();
    let (log, changes) = open(&path, Duration::from_millis(1));
    for round in 0..20 {
        log.record(Event::User(LamportTime(round + 1)));
        log.compact().wait(DEADLINE).unwrap();
    }
    log.sync().wait(DEADLINE).unwrap();
    assert_eq!(log.stats().foreign_writes, 0);
    assert!(log.health().is_good() && changes.try_recv().is_err());
}

#[test]
fn no_wait_succeeds_without_the_file_however_often_it_is_changed() {
    for (hand, act) in HANDS.iter().copied() {
        let (_dir, path) = place();
        let (log, _changes) = open(&path, Duration::from_secs(3600));
        let is_stored = |time| {
            let found = read_at(&path);
            assert_eq!(
                (alive(&found), found.event_clock),
                (vec!["a".into(), "b".into()], time),
                "{hand}"
            );
        };
        for time in 1..=6 {
            act(&path);
            log.record(Event::User(LamportTime(time)));
            if let Err(error) = log.sync().wait(DEADLINE) {
                // A copy right after our rename shows only when a write does not reach it.
                assert_eq!(hand, "replace by the same bytes", "{error}");
                log.sync().wait(DEADLINE).unwrap();
            }
            is_stored(time);
            // Nothing is left to write.
            act(&path);
            log.sync().wait(DEADLINE).unwrap();
            is_stored(time);
        }
        act(&path);
        log.close().wait(DEADLINE).unwrap();
        is_stored(6);
    }
}

#[test]
fn a_change_between_the_write_and_the_sync_is_repaired_before_the_event_is_durable() {
    for (hand, act) in HANDS.iter().copied() {
        let (_dir, path) = place();
        let (log, _changes) = open(&path, Duration::from_secs(3600));
        let position = log.record(join("c"));
        log.written(position).wait(DEADLINE).unwrap();
        act(&path);
        log.durable(position).wait(DEADLINE).unwrap();
        assert_eq!(log.stats().foreign_writes, 1, "{hand}");
        assert_eq!(alive(&read_at(&path)), ["a", "b", "c"], "{hand}");
    }
}

#[test]
fn no_sync_counts_for_a_file_that_was_removed_before_it() {
    // The sync of the timer, and that of the directory at the end of a rewrite.
    for last_call in ["write", "replace"] {
        let (storage, mut stepper) = simulated(Options::new());
        let position = stepper.record(join("a"));
        if last_call == "replace" {
            stepper.engine().request_rewrite();
        } else {
            stepper.wait(Duration::from_secs(1));
        }
        while stepper.step().unwrap().0 != last_call {}
        storage.unplant("/snapshot");
        stepper.wait(Duration::from_secs(5));
        while stepper.engine().progress().durable < position {
            stepper.step().unwrap();
        }
        let file = storage.contents("/snapshot").expect("durable without a file");
        assert_eq!(alive(&read(&file)), ["a"], "{last_call}");
    }
}

#[test]
fn a_removal_right_after_our_rename_is_noticed() {
    let (storage, mut stepper) = simulated(Options::new());
    stepper.record(join("a"));
    stepper.engine().request_rewrite();
    while stepper.step().unwrap().0 != "sync-dir" {}
    storage.unplant("/snapshot");
    stepper.run();
    assert_eq!(alive(&read(&storage.contents("/snapshot").unwrap())), ["a"]);
    assert!(stepper.health().is_good());
}

#[test]
fn a_file_whose_inode_number_changes_is_recognised_by_its_length() {
    let (storage, mut stepper) = simulated(Options::new());
    stepper.record(join("a"));
    stepper.engine().request_rewrite();
    while stepper.step().unwrap().0 != "sync-dir" {}
    // Such a file system cannot be told from a copy.
    let (copy, rewrites) =
        (storage.contents("/snapshot").unwrap(), stepper.engine().stats().rewrites);
    storage.unplant("/snapshot");
    storage.plant("/snapshot", copy);
    stepper.advance(Duration::from_secs(60));
    assert_eq!(stepper.health().warnings().collect::<Vec<_>>(), [Warning::CheckOff]);
    assert_eq!(stepper.engine().stats().rewrites, rewrites);
    // It was a copy, which the next write shows.
    let position = stepper.record(join("b"));
    stepper.engine().request_sync();
    while stepper.engine().progress().written < position {
        stepper.step().unwrap();
    }
    assert_eq!(alive(&read(&storage.contents("/snapshot").unwrap())), ["a", "b"]);
}

#[test]
fn events_removed_by_another_program_are_not_durable() {
    let storage = SimStorage::new();
    let (tell, changes) = mpsc::channel();
    let options = Options::from(policy(|policy| policy.check_interval = Duration::from_millis(10)));
    let options =
        options.storage(storage.clone()).on_health(move |health| tell.send(health).unwrap());
    let (log, _) = options.open("/snapshot").unwrap();
    let position = log.record(join("a"));
    log.sync().wait(DEADLINE).unwrap();
    fail_next(&storage, Call::Create, Fault::error(errno::EROFS).lasting());
    storage.unplant("/snapshot");
    health_until(&changes, |health| health.stale.is_some());
    assert!(log.durable(position).wait(Duration::ZERO).is_err(), "the file is gone");
    assert!(log.sync().wait(DEADLINE).is_err(), "and no other can be made");
    storage.clear_faults();
    log.sync().wait(DEADLINE).unwrap();
    assert!(storage.contents("/snapshot").is_some());
}

#[test]
fn a_request_does_not_wait_for_the_back_off() {
    let (_dir, path) = place();
    let (log, _changes) = open(&path, Duration::from_secs(3600));
    // Rewrites fail for a while, so that the back-off grows.
    let next = path.with_extension("snapshot.rewrite");
    fs::create_dir(&next).unwrap();
    for _ in 0..8 {
        log.compact().wait(DEADLINE).unwrap_err();
    }
    fs::remove_dir(&next).unwrap();
    fs::remove_file(&path).unwrap();
    // The removal is noticed after the call.
    log.record(join("c"));
    log.sync().wait(Duration::from_secs(20)).expect("it would be 30 s to the next try");
    assert_eq!(alive(&read_at(&path)), ["a", "b", "c"]);
}
