//! Only one writer per file, in one process and in several.

#[cfg(unix)]
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::Stdio;
#[cfg(unix)]
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

#[cfg(unix)]
use snapshot_io::Health;
use snapshot_io::{OpenError, Options, Storage as _, Warning};

use crate::common::{DEADLINE, alive, join, read_at};
use crate::common::{child, simulated};
#[cfg(unix)]
use crate::common::{health_until, policy};
use crate::{open, place};

#[test]
fn a_second_open_in_the_same_process_fails() {
    let (dir, path) = place();
    let (log, recovery) = open(&path);
    let link = link_to(&path);
    for other in [&path, &link, &dir.path().join(".").join("serf.snapshot")] {
        let result =
            thread::scope(|scope| scope.spawn(|| Options::new().open(other)).join().unwrap());
        let Err(OpenError::Locked { path: locked }) = result else { panic!("{result:?}") };
        assert_eq!(locked, recovery.path);
    }
    log.record(join("a"));
    log.close().wait(DEADLINE).unwrap();
    let (log, _) = open(&link);
    log.record(join("b"));
    drop(log);
    assert_eq!(alive(&read_at(&path)), ["a", "b"]);
}

/// Returns another name for the file. On Windows, links need a privilege.
fn link_to(path: &Path) -> PathBuf {
    #[cfg(unix)]
    {
        let link = path.with_extension("link");
        std::os::unix::fs::symlink(path, &link).unwrap();
        link
    }
    #[cfg(windows)]
    path.to_owned()
}

#[test]
fn a_second_open_in_another_process_fails() {
    if let Some(path) = child::given() {
        let result = Options::new().open(path);
        assert!(matches!(result, Err(OpenError::Locked { .. })), "{result:?}");
        return;
    }
    let (_dir, path) = place();
    let (log, _) = open(&path);
    child::run("locks::a_second_open_in_another_process_fails", path.to_str().unwrap());
    // The child has not released our lock.
    assert!(matches!(Options::new().open(&path), Err(OpenError::Locked { .. })));
    log.record(join("a"));
    log.close().wait(DEADLINE).unwrap();
    assert_eq!(alive(&read_at(&path)), ["a"]);
}

#[test]
fn a_killed_process_leaves_its_file_unlocked_and_complete() {
    if let Some(path) = child::given() {
        return record_and_idle(&path);
    }
    let (_dir, path) = place();
    for round in 0..3 {
        let test = "locks::a_killed_process_leaves_its_file_unlocked_and_complete";
        let mut child = child::command(test, path.to_str().unwrap());
        let mut child = child.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut said = BufReader::new(child.stdout.take().unwrap()).lines();
        assert!(said.any(|line| line.unwrap().ends_with("idle")), "the child ended");
        assert!(matches!(Options::new().open(&path), Err(OpenError::Locked { .. })));
        child.kill().unwrap();
        test_support::wait_for_exit(&mut child);
        let (log, recovery) = open(&path);
        assert_eq!(recovery.alive, 10 + round, "{:?}", recovery.report);
        log.record(join(&format!("between-{round}")));
        log.close().wait(DEADLINE).unwrap();
    }
}

/// Records ten nodes, which only the scheduled flush writes to the file, and waits to be killed.
fn record_and_idle(path: &str) {
    let (log, _) = Options::new().open(path).unwrap();
    let mut position = log.progress().accepted;
    for number in 0..10 {
        position = log.record(join(&format!("node-{number}")));
    }
    test_support::wait_until("the scheduled write", || log.progress().written >= position);
    println!("idle");
    std::io::stdout().flush().unwrap();
    // The pipe stays open until the parent has finished.
    let _ = std::io::stdin().read_line(&mut String::new());
}

#[test]
#[cfg(unix)]
fn the_lock_is_taken_again_in_a_new_directory() {
    let (dir, _) = place();
    let sub = dir.path().join("serf");
    let path = sub.join("serf.snapshot");
    fs::create_dir(&sub).unwrap();
    let (tell, changes) = mpsc::channel();
    let options = Options::from(policy(|policy| policy.check_interval = Duration::from_millis(10)));
    let (log, _) = options.on_health(move |health| tell.send(health).unwrap()).open(&path).unwrap();
    log.record(join("a"));
    log.sync().wait(DEADLINE).unwrap();
    fs::remove_dir_all(&sub).unwrap();
    fs::create_dir(&sub).unwrap();
    health_until(&changes, Health::is_good);
    assert!(matches!(Options::new().open(&path), Err(OpenError::Locked { .. })));
    assert_eq!(alive(&read_at(&path)), ["a"]);
}

#[test]
fn a_lock_that_another_process_has_taken_is_a_warning() {
    let (storage, mut stepper) = simulated(Options::new());
    stepper.record(join("a"));
    stepper.advance(Duration::from_secs(1));
    let lock = Path::new("/snapshot.lock");
    storage.unplant(lock);
    let other = storage.lock(lock, lock, 0o644).unwrap().expect("the new file is not locked");
    stepper.advance(Duration::from_secs(5));
    assert_eq!(stepper.health().warnings().collect::<Vec<_>>(), [Warning::Unlocked]);
    drop(other);
    stepper.advance(Duration::from_secs(5));
    assert!(stepper.health().is_good());
    assert!(storage.lock(lock, lock, 0o644).unwrap().is_none(), "it is ours again");
}
