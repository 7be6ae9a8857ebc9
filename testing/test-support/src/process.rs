//! Starts and ends the children of tests.

use std::ffi::OsStr;
use std::io::Read;
use std::process::{Child, Command, ExitStatus, Output};
use std::thread::{self, JoinHandle};

use crate::{TIMEOUT, holds_within, wait_until, watch};

/// A process that is killed at the end of the test, even if the test fails.
#[derive(Debug)]
pub struct KillOnDrop(pub Child);

#[cfg(unix)]
impl KillOnDrop {
    /// Sends a signal.
    pub fn signal(&self, signal: crate::Signal) {
        rustix::process::kill_process(rustix::process::Pid::from_child(&self.0), signal).unwrap();
    }
}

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

/// Returns a [`command`] for the running test program, which also works for a user without access to the checkout.
pub fn this_program() -> Command {
    if cfg!(target_os = "linux") {
        return command("/proc/self/exe");
    }
    command(std::env::current_exe().unwrap())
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

/// Calls [`wait_for_exit`], and collects what the process writes to its pipes.
#[track_caller]
pub fn wait_with_output(mut child: Child) -> Output {
    let readers = [read_to_end(child.stdout.take()), read_to_end(child.stderr.take())];
    let status = wait_for_exit(&mut child);
    wait_until("the pipes are closed", || readers.iter().all(JoinHandle::is_finished));
    let [stdout, stderr] = readers.map(|reader| reader.join().unwrap());
    Output { status, stdout, stderr }
}

fn read_to_end(pipe: Option<impl Read + Send + 'static>) -> JoinHandle<Vec<u8>> {
    thread::spawn(|| {
        let mut bytes = Vec::new();
        if let Some(mut pipe) = pipe {
            pipe.read_to_end(&mut bytes).unwrap();
        }
        bytes
    })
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
