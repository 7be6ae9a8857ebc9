//! A deadline for the waits that cannot have their own: reading a pipe, joining a thread, `Command::output`.

use std::io::{self, Write};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

/// Longer than any test takes on a busy machine, so that waits with a deadline and a better message fail first.
const LIMIT: Duration = Duration::from_secs(600);
/// The exit code of a test program with a failed test.
const FAILED: i32 = 101;

/// Fails the test program unless this thread ends or calls this function again within ten minutes.
///
/// [`command`](crate::command) and [`wait_until`](crate::wait_until) call it.
pub fn watch() {
    watch_for(LIMIT);
}

/// Fails the test program unless this thread ends or sets another limit in time.
pub fn watch_for(limit: Duration) {
    thread_local!(static LIMITS: Sender<Duration> = start());
    LIMITS.with(|limits| limits.send(limit).unwrap());
}

/// Starts the watchdog of this thread, which ends when the sender is dropped.
fn start() -> Sender<Duration> {
    let test = thread::current().name().unwrap_or("a thread of a test").to_owned();
    let (sender, limits) = mpsc::channel();
    thread::spawn(move || {
        let mut limit = LIMIT;
        loop {
            match limits.recv_timeout(limit) {
                Ok(next) => limit = next,
                Err(RecvTimeoutError::Disconnected) => return,
                Err(RecvTimeoutError::Timeout) => break,
            }
        }
        // The harness would capture the text of `eprintln!` and never show it.
        let _ = writeln!(io::stderr(), "timed out: {test} has been blocked for {limit:?}");
        #[cfg(target_os = "linux")]
        kill_descendants("self");
        std::process::exit(FAILED);
    });
    sender
}

/// Kills what a process has started, because an exit runs no destructors.
#[cfg(target_os = "linux")]
fn kill_descendants(process: &str) {
    use rustix::process::{Pid, Signal, kill_process};
    use std::fs;

    for task in fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten() {
        let children = fs::read_to_string(task.path().join("children")).unwrap_or_default();
        for child in children.split_whitespace() {
            kill_descendants(child);
            if let Some(child) = child.parse().ok().and_then(Pid::from_raw) {
                // It may have exited meanwhile.
                let _ = kill_process(child, Signal::KILL);
            }
        }
    }
}
