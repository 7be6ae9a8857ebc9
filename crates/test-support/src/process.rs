//! Starts and ends the children of tests.

use std::ffi::OsStr;
use std::process::{Child, Command, ExitStatus};

use crate::{TIMEOUT, holds_within, watch};

/// A process that is killed at the end of the test, even if the test fails.
#[derive(Debug)]
pub struct KillOnDrop(pub Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns a command whose process starts with default signal handling, and calls [`watch`].
pub fn command(program: impl AsRef<OsStr>) -> Command {
    watch();
    #[cfg(unix)]
    {
        static SIGNALS: std::sync::Once = std::sync::Once::new();
        SIGNALS.call_once(catch_ignored_signals);
    }
    Command::new(program)
}

/// Closes the input of a process and waits until it exits. Kills it and panics after [`TIMEOUT`].
#[track_caller]
pub fn wait_for_exit(child: &mut Child) -> ExitStatus {
    drop(child.stdin.take());
    let has_exited = holds_within(TIMEOUT, || child.try_wait().unwrap().is_some());
    if !has_exited {
        child.kill().unwrap();
    }
    let status = child.wait().unwrap();
    assert!(has_exited, "timed out: process {} exits", child.id());
    status
}

/// Gives each ignored signal a handler without effect.
///
/// `nohup` and a shell's `&` ignore signals, and children inherit that. They do not inherit handlers.
#[cfg(unix)]
fn catch_ignored_signals() {
    use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

    for signal in [SIGHUP, SIGINT, SIGTERM] {
        // Asking the system needs unsafe code, so a child tries the signal on itself.
        let child = Command::new("/bin/sh").args(["-c", &format!("kill -{signal} $$")]).status();
        if child.unwrap().success() {
            signal_hook::flag::register(signal, std::sync::Arc::default()).unwrap();
        }
    }
}
