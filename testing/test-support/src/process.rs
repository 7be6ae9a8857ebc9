//! Starts and ends the children of tests.

use std::env;
use std::ffi::OsStr;
use std::io::Read;
use std::process::{Child, Command, ExitStatus, Output};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use crate::{REQUIRE_PROGRAMS, SKIP_LOG, holds_within, wait_until, watch};

/// The only variables that a child inherits. Others may change its output, or name a real cluster and its token.
///
/// The list has no prefixes, because the product reads variables such as `SERFSNAP_TOKEN_FILE`.
const INHERITED: &[&str] = &[
    "PATH",
    "TMPDIR",
    // What Cargo, or a tool for coverage, sets for the programs that it has built.
    "DYLD_FALLBACK_LIBRARY_PATH",
    "LD_LIBRARY_PATH",
    "LLVM_PROFILE_FILE",
    // What Windows and Wine need.
    "SYSTEMROOT",
    "TEMP",
    "TMP",
    "WINEDEBUG",
    "WINEDLLOVERRIDES",
    "WINEPREFIX",
    // The settings of the tests that run again in a child.
    "CUTS",
    "KERNEL_SEED",
    "RUST_BACKTRACE",
    "RUST_TEST_THREADS",
    "SERFSNAP_ALL_ROUNDS",
    "SERFSNAP_PROGRAM",
    "UPDATE_GOLDEN",
    REQUIRE_PROGRAMS,
    SKIP_LOG,
];

/// The locale of every child. Wine needs UTF-8 for file names that are not ASCII.
const LOCALE: &str = "C.UTF-8";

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

/// Limits the wait for the exit of a process.
///
/// The process may still have work to do, whose time depends on the machine and on the tests beside it. So this limit
/// only ends a process that hangs, and does that before the watchdog ends the test program.
const WORK: Duration = Duration::from_secs(540);

/// Returns a command whose process starts with default signal handling, and calls [`watch`].
///
/// The process has a fixed locale, and inherits only a few variables, such as `PATH` and `TMPDIR`. The caller may set others.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    watch();
    #[cfg(unix)]
    {
        static SIGNALS: std::sync::Once = std::sync::Once::new();
        SIGNALS.call_once(catch_ignored_signals);
    }
    let mut command = Command::new(program);
    command.env_clear().env("LANG", LOCALE);
    command.envs(INHERITED.iter().filter_map(|name| Some((name, env::var_os(name)?))));
    command
}

/// Returns a [`command`] for the running test program, which also works for a user without access to the checkout.
pub fn this_program() -> Command {
    if cfg!(target_os = "linux") {
        return command("/proc/self/exe");
    }
    command(env::current_exe().unwrap())
}

/// Closes the input of a process and waits until it exits. Kills it and panics after nine minutes.
#[track_caller]
pub fn wait_for_exit(child: &mut Child) -> ExitStatus {
    drop(child.stdin.take());
    let has_exited = holds_within(WORK, || child.try_wait().unwrap().is_some());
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
        let line = format!("kill -{signal} $$");
        let child = Command::new("/bin/sh").env_clear().args(["-c", &line]).status();
        if child.unwrap().success() {
            signal_hook::flag::register(signal, std::sync::Arc::default()).unwrap();
        }
    }
}
