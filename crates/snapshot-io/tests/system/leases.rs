//! Another program has a lease on a file, as a file server or `serfsnap` takes one.

use std::io::{self, BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use snapshot_io::tools::OsStorage;
use snapshot_io::{Options, Snapshotter, Storage as _};
use tempfile::TempDir;
use test_support::{KillOnDrop, has_programs, wait_until};

use crate::common::{DEADLINE, alive, join, read_at};
use crate::{open, place};

/// What the holder does on SIGIO, with which the kernel asks for the lease. By default, that signal ends it.
const YIELDS: &str = "DEFAULT";
const HANGS: &str = "IGNORE";

#[test]
fn open_waits_for_a_lease_and_then_appends() {
    for kind in [libc::F_RDLCK, libc::F_WRLCK] {
        let (_dir, path) = snapshot();
        let Some(_holder) = lease(&path, kind, YIELDS) else { return };
        let mut log = None;
        // On a busy machine, the holder may need more than a second.
        wait_until("the holder yields", || {
            log = try_open(&path);
            log.is_some()
        });
        let log = log.unwrap();
        log.durable(log.record(join("b"))).wait(DEADLINE).unwrap();
        assert_eq!(alive(&read_at(&path)), ["a", "b"]);
        assert_eq!(log.stats().rewrites, 0, "the log is not stale");
    }
}

#[test]
fn open_fails_if_the_lease_does_not_end() {
    let (_dir, path) = snapshot();
    let Some(_holder) = lease(&path, libc::F_RDLCK, HANGS) else { return };
    assert!(try_open(&path).is_none());
}

/// The writer tries to take a missing lock before each write.
#[test]
fn the_lock_does_not_wait_for_a_lease() {
    let (_dir, path) = snapshot();
    let lock = path.with_extension("snapshot.lock");
    let Some(_holder) = lease(&lock, libc::F_RDLCK, YIELDS) else { return };
    assert_eq!(OsStorage.lock(&lock, &path, 0o644).unwrap_err().kind(), io::ErrorKind::WouldBlock);
}

/// Returns a closed snapshot with the node `a`.
fn snapshot() -> (TempDir, PathBuf) {
    let (dir, path) = place();
    let (log, _) = open(&path);
    log.record(join("a"));
    log.close().wait(DEADLINE).unwrap();
    (dir, path)
}

/// Opens a snapshot. Returns `None` if it has waited for a lease in vain.
fn try_open(path: &Path) -> Option<Snapshotter> {
    let start = Instant::now();
    let error = match Options::new().open(path) {
        Ok((log, _)) => return Some(log),
        Err(error) => io::Error::from(error),
    };
    assert_eq!(error.kind(), io::ErrorKind::WouldBlock, "{error}");
    // A slow machine only lengthens the wait.
    assert!(start.elapsed() >= Duration::from_secs(1), "it has not waited: {error}");
    None
}

/// Starts a program that holds a lease. It is written in Perl, because Rust needs unsafe code for that call.
fn lease(path: &Path, kind: i32, on_request: &str) -> Option<KillOnDrop> {
    if !has_programs(&["perl"]) {
        return None;
    }
    // A child of a parallel test may briefly inherit the open file, which prevents a lease.
    let script = format!(
        r#"alarm 60; $SIG{{IO}} = "{on_request}"; open(my $file, "<", $ARGV[0]) or die $!;
        until (fcntl($file, {}, {kind})) {{ $! == {} or die $! }}
        syswrite(STDOUT, "leased\n"); <STDIN>"#,
        libc::F_SETLEASE,
        libc::EAGAIN,
    );
    let mut perl = test_support::command("perl");
    perl.args(["-e", &script]).arg(path).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut holder = KillOnDrop(perl.spawn().unwrap());
    let said = BufReader::new(holder.0.stdout.take().unwrap()).lines().next();
    assert_eq!(said.transpose().unwrap().as_deref(), Some("leased"));
    Some(holder)
}
