//! Incarnation numbers: their file, threads and tasks, and the ends of a snapshot. The explorer has the crashes.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use std::{fs, thread};

use snapshot_io::sim::{At, Attributes, Call, Fault, SimStorage, errno};
use snapshot_io::{Identity, IncarnationError, OnForeignCluster, OpenError, Options, Snapshotter};
use tempfile::TempDir;

use crate::common::gate::Gate;
use crate::common::{DEADLINE, FAR, incarnation_file};

/// Written by the first version that had incarnations. It must never change.
const STORED: &[u8] = include_bytes!("../data/serf.snapshot.incarnation");

const SIM_FILE: &str = "/snap.incarnation";

/// Returns a new directory with the paths of a snapshot and of its incarnation.
fn paths() -> (TempDir, PathBuf, PathBuf) {
    let dir = tempfile::tempdir().unwrap();
    let [path, file] = ["snap", "snap.incarnation"].map(|name| dir.path().join(name));
    (dir, path, file)
}

fn open(path: &Path) -> Snapshotter {
    Options::new().open(path).unwrap().0
}

fn open_on(disk: &SimStorage) -> Snapshotter {
    Options::new().storage(disk.clone()).open("/snap").unwrap().0
}

/// Returns the next incarnation, counted from `FAR`.
#[track_caller]
fn next(log: &Snapshotter) -> u64 {
    log.next_incarnation_above(FAR).wait(DEADLINE).unwrap() - FAR
}

fn unix_seconds() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}

#[track_caller]
fn refusal(log: &Snapshotter) -> IncarnationError {
    log.next_incarnation().wait(DEADLINE).unwrap_err()
}

/// Checks the number after a file with these bytes, or that the file is refused and stays as it is.
#[track_caller]
fn check(bytes: &[u8], expect: Option<u64>) {
    let disk = SimStorage::new();
    disk.plant(SIM_FILE, bytes);
    let found = match open_on(&disk).next_incarnation_above(FAR).wait(DEADLINE) {
        Err(IncarnationError::Damaged { .. }) => None,
        other => Some(other.unwrap() - FAR),
    };
    assert_eq!(found, expect, "{}", bytes.escape_ascii());
    assert_eq!(disk.contents(SIM_FILE).unwrap() == bytes, expect.is_none());
}

#[test]
fn the_format_of_the_incarnation_stays() {
    let (_dir, path, file) = paths();
    let log = open(&path);
    assert!(!file.exists(), "only a request creates the file");
    let number = (FAR + next(&log)).to_string();
    assert_eq!(fs::read_to_string(file).unwrap().replace(&number, "4711").as_bytes(), STORED);
    check(STORED, Some(1));
    check(incarnation_file(4711).as_bytes(), Some(4712));
}

#[test]
fn an_incarnation_is_never_below_the_unix_time() {
    // A new disk, and a backup that was restored.
    for file in [None, Some(STORED)] {
        let disk = SimStorage::new();
        file.inspect(|file| disk.plant(SIM_FILE, *file));
        let before = unix_seconds();
        let number = open_on(&disk).next_incarnation().wait(DEADLINE).unwrap();
        assert!((before..=unix_seconds().max(4712)).contains(&number), "{number} at {before}");
    }
}

#[test]
fn damage_never_changes_the_incarnation() {
    for len in 0..STORED.len() - 1 {
        check(&STORED[..len], None);
    }
    for bit in 0..STORED.len() * 8 {
        let mut bytes = STORED.to_vec();
        bytes[bit / 8] ^= 1 << (bit % 8);
        check(&bytes, None);
    }
    check(&[0; STORED.len()], None);
    check(&STORED.repeat(2), None);
    check(&[STORED, &[b' '; 300], b"x"].concat(), None);
    check(b"incarnation 5000 4711\n", None);
    check(b"incarnation -1 -1\n", None);
    check(b"incarnation 18446744073709551616 18446744073709551616\n", None);
    check(b"5000\n", None);
}

#[test]
fn a_line_from_any_editor_is_read() {
    check(b"incarnation 1000000000000050 1000000000000050", Some(51));
    check(b"incarnation\t1000000000000050  1000000000000050 \r\n\r\n", Some(51));
    check("\u{feff}incarnation 1000000000000050 1000000000000050\r\n".as_bytes(), Some(51));
    let utf16 = "\u{feff}incarnation 1000000000000050 1000000000000050\r\n"
        .encode_utf16()
        .flat_map(u16::to_le_bytes);
    check(&utf16.collect::<Vec<_>>(), Some(51));
}

#[test]
fn the_advice_for_a_damaged_file_works_without_a_restart() {
    let (_dir, path, file) = paths();
    fs::write(&file, "").unwrap();
    let log = open(&path);
    let message = refusal(&log).to_string();
    assert!(message.contains("snap.incarnation is damaged"), "{message}");
    fs::write(&file, message.split('`').nth(1).unwrap().replace('N', &(FAR + 900).to_string()))
        .unwrap();
    assert_eq!(next(&log), 901);
}

#[test]
fn the_incarnation_outlasts_the_content_of_the_snapshot() {
    let (_dir, path, _) = paths();
    let open_in = |cluster: &str| {
        let identity = Identity::new(Some(cluster.as_bytes()), None).unwrap();
        Options::new()
            .identity(identity)
            .on_foreign_cluster(OnForeignCluster::SetAside)
            .open(&path)
            .unwrap()
    };
    let (log, _) = open_in("east");
    assert_eq!(next(&log), 1);
    log.leave().wait(DEADLINE).unwrap();
    log.compact().wait(DEADLINE).unwrap();
    assert_eq!(next(&log), 2);
    log.close().wait(DEADLINE).unwrap();

    let (log, recovery) = open_in("west");
    assert_eq!((recovery.kept_aside.is_some(), next(&log)), (true, 3));
    log.close().wait(DEADLINE).unwrap();

    fs::remove_file(&path).unwrap();
    assert_eq!(next(&open(&path)), 4);
}

#[test]
fn a_running_agent_is_not_set_back_by_its_file() {
    let (_dir, path, file) = paths();
    let log = open(&path);
    assert_eq!(log.next_incarnation_above(FAR + 9).wait(DEADLINE).unwrap(), FAR + 10);
    fs::write(&file, incarnation_file(2)).unwrap();
    assert_eq!(next(&log), 11);
    fs::remove_file(&file).unwrap();
    assert_eq!(log.next_incarnation_above(3).wait(DEADLINE).unwrap(), FAR + 12);
}

#[test]
#[cfg(unix)]
fn the_incarnation_follows_the_snapshot_into_a_new_directory() {
    for is_requested_in_this_run in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let (data, path) = (dir.path().join("data"), dir.path().join("data/snap"));
        fs::create_dir(&data).unwrap();
        let open = || Options::new().check_interval(Duration::ZERO).open(&path).unwrap().0;
        let mut log = open();
        assert_eq!(next(&log), 1);
        if !is_requested_in_this_run {
            log.close().wait(DEADLINE).unwrap();
            log = open();
        }
        // The writer must be idle, because its calls fail in the moment without a directory.
        log.sync().wait(DEADLINE).unwrap();
        fs::rename(&data, dir.path().join("old")).unwrap();
        fs::create_dir(&data).unwrap();
        log.sync().wait(DEADLINE).unwrap();
        // The agent may be killed from here on.
        let file = fs::read_to_string(data.join("snap.incarnation"));
        assert_eq!(file.unwrap(), incarnation_file(1));
    }
}

#[test]
fn a_close_restores_an_incarnation_that_was_deleted_or_set_back() {
    let changes: [fn(&SimStorage); 2] =
        [|disk| disk.unplant(SIM_FILE), |disk| disk.plant(SIM_FILE, incarnation_file(2))];
    for change in changes {
        let disk = SimStorage::new();
        let log = open_on(&disk);
        assert_eq!(log.next_incarnation_above(FAR + 9).wait(DEADLINE).unwrap(), FAR + 10);
        change(&disk);
        log.close().wait(DEADLINE).unwrap();
        assert_eq!(next(&open_on(&disk)), 11);
    }
}

#[test]
fn the_incarnation_does_not_wrap_around() {
    let disk = SimStorage::new();
    let log = open_on(&disk);
    let (too_high, usual) = (log.next_incarnation_above(u64::MAX), log.next_incarnation_above(FAR));
    assert!(matches!(too_high.wait(DEADLINE), Err(IncarnationError::Exhausted)));
    assert_eq!(usual.wait(DEADLINE).unwrap(), FAR + 1);
    assert_eq!(log.next_incarnation_above(u64::MAX - 1).wait(Duration::MAX).unwrap(), u64::MAX);
    assert!(matches!(refusal(&open_on(&disk.process_crash())), IncarnationError::Exhausted));
}

#[test]
fn threads_get_different_incarnations() {
    let disk = SimStorage::new();
    let log = open_on(&disk);
    let threads = [(); 8].map(|()| {
        let log = log.clone();
        thread::spawn(move || {
            let requests = [(); 25].map(|()| log.next_incarnation_above(FAR));
            log.compact().wait(DEADLINE).unwrap();
            requests.map(|request| request.wait(DEADLINE).unwrap() - FAR)
        })
    });
    let numbers = threads.map(|thread| thread.join().unwrap());
    assert!(numbers.iter().all(|of_thread| of_thread.is_sorted()), "{numbers:?}");
    let mut all = numbers.concat();
    all.sort_unstable();
    assert_eq!(all, (1..=200).collect::<Vec<_>>());
    assert_eq!(next(&open_on(&disk.crash_image(1).storage)), 201);
}

#[tokio::test]
async fn a_task_awaits_the_incarnation_without_blocking_its_thread() {
    let gate = Gate::default();
    let (log, _) = Options::new().storage(gate.before(SimStorage::new())).open("/snap").unwrap();
    gate.shut();
    let task = tokio::spawn(log.next_incarnation_above(FAR));
    // The task polls its request before this one continues.
    tokio::task::yield_now().await;
    assert!(!task.is_finished());
    gate.open();
    assert_eq!(tokio::time::timeout(DEADLINE, task).await.unwrap().unwrap().unwrap(), FAR + 1);
}

#[test]
fn a_hanging_disk_collects_no_dropped_requests() {
    let (gate, disk) = (Gate::default(), SimStorage::new());
    let (log, _) = Options::new().storage(gate.before(disk)).open("/snap").unwrap();
    log.sync().wait(DEADLINE).unwrap();
    gate.shut();
    let first = log.next_incarnation_above(FAR);
    gate.wait_for_caller();
    for _ in 0..1000 {
        let waited = log.next_incarnation().wait(Duration::ZERO);
        assert!(matches!(waited, Err(IncarnationError::TimedOut)));
    }
    let last = log.next_incarnation();
    gate.open();
    assert_eq!(first.wait(DEADLINE).unwrap(), FAR + 1);
    assert!(
        (FAR + 2..FAR + 20).contains(&last.wait(DEADLINE).unwrap()),
        "each kept request takes a number"
    );
}

#[test]
fn the_lock_is_held_until_the_incarnation_is_stored() {
    let (gate, disk) = (Gate::default(), SimStorage::new());
    let (log, _) = Options::new().storage(gate.before(disk.clone())).open("/snap").unwrap();
    log.sync().wait(DEADLINE).unwrap();
    gate.shut();
    let request = log.next_incarnation_above(FAR);
    gate.wait_for_caller();
    let closed = log.clone().close();
    assert!(closed.wait(Duration::from_millis(50)).unwrap_err().is_timeout());
    let second = Options::new().storage(disk.clone()).open("/snap");
    assert!(matches!(second, Err(OpenError::Locked { .. })));
    gate.open();
    closed.wait(DEADLINE).unwrap();
    assert_eq!(request.wait(DEADLINE).unwrap(), FAR + 1);

    let calls = disk.calls();
    assert!(matches!(refusal(&log), IncarnationError::Closed));
    assert_eq!(disk.calls(), calls);
    assert_eq!(next(&open_on(&disk)), 2);
}

#[test]
fn only_the_holder_of_the_lock_gets_incarnations() {
    let disk = SimStorage::new();
    let first = open_on(&disk);
    assert_eq!(next(&first), 1);
    disk.unplant("/snap.lock");
    let other = snapshot_io::Storage::lock(&disk, "/snap.lock".as_ref(), "/snap".as_ref(), 0o644);
    assert!(matches!(other, Ok(Some(_))));
    assert!(matches!(refusal(&first), IncarnationError::Locked { .. }));
    drop(other);
    assert_eq!(next(&first), 2);
}

#[test]
fn a_file_system_without_locks_has_incarnations() {
    let disk = SimStorage::new();
    disk.fail(At::Nth(Call::Lock, 1), Fault::error(errno::ENOLCK).lasting());
    assert_eq!(next(&open_on(&disk)), 1);
}

#[test]
fn a_snapshot_without_a_disk_has_no_incarnations() {
    let log = Snapshotter::in_memory();
    assert!(matches!(refusal(&log), IncarnationError::InMemory));
    assert_eq!(io::Error::from(refusal(&log)).kind(), ErrorKind::Unsupported);
}

#[test]
fn the_file_is_beside_the_real_snapshot_and_has_its_rights() {
    let disk = SimStorage::new();
    // Some file systems of Windows do not replace an open file.
    disk.keep_open_files(true);
    disk.create_dir("/data");
    disk.plant_link("/data/real", "/snap");
    let log = open_on(&disk);
    let rights = Attributes { uid: 7, gid: 8, mode: 0o640 };
    disk.set_attributes("/data/real", rights);
    assert_eq!([next(&log), next(&log)], [1, 2]);
    assert_eq!(disk.attributes("/data/real.incarnation"), Some(rights));
}

#[test]
fn a_dangling_link_is_no_missing_file() {
    let disk = SimStorage::new();
    disk.plant_link("/elsewhere", SIM_FILE);
    let message = refusal(&open_on(&disk)).to_string();
    assert!(message.contains("cannot read") && message.contains("symbolic link"), "{message}");
}

/// The request races with the first sync of the writer, so the test has many starts.
#[test]
fn a_request_that_fails_before_its_rename_leaves_the_log_good() {
    for _ in 0..100 {
        let disk = SimStorage::new();
        drop(open_on(&disk));
        crate::common::fail_next(&disk, Call::Create, Fault::error(errno::ENOSPC).lasting());
        let log = open_on(&disk);
        log.next_incarnation().wait(DEADLINE).unwrap_err();
        log.durable(log.record(crate::common::join("a"))).wait(DEADLINE).unwrap();
    }
}
