//! Runs `serfsnap record --serf-rpc` and collects its messages.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};

use rustix::process::{Pid, Signal, kill_process};

use super::{KillOnDrop, serfsnap, wait_until};

/// A running recorder, which is killed when the test ends.
#[derive(Debug)]
pub(crate) struct RpcRecorder {
    child: KillOnDrop,
    stderr: Arc<Mutex<String>>,
    reader: Option<JoinHandle<()>>,
}

impl RpcRecorder {
    pub(crate) fn start(path: &Path, addr: &str, options: &[&str]) -> Self {
        Self::with_key(path, addr, options, None)
    }

    /// Passes the authentication key in the environment.
    pub(crate) fn with_key(path: &Path, addr: &str, options: &[&str], key: Option<&str>) -> Self {
        let mut command = serfsnap();
        command.arg("record").args(["--serf-rpc", addr]).args(options).arg(path);
        command.env_remove("SERF_RPC_AUTH").envs(key.map(|key| ("SERF_RPC_AUTH", key)));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let pipe = child.stderr.take().unwrap();
        let stderr = Arc::new(Mutex::new(String::new()));
        let lines = Arc::clone(&stderr);
        let reader = thread::spawn(move || {
            for line in BufReader::new(pipe).lines() {
                lines.lock().unwrap().push_str(&(line.unwrap() + "\n"));
            }
        });
        Self { child: KillOnDrop(child), stderr, reader: Some(reader) }
    }

    pub(crate) fn id(&self) -> u32 {
        self.child.0.id()
    }

    pub(crate) fn stderr(&self) -> String {
        self.stderr.lock().unwrap().clone()
    }

    #[track_caller]
    pub(crate) fn wait_for_message(&self, what: &str) {
        wait_until(&format!("the recorder prints {what:?}"), || self.stderr().contains(what));
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child.0), signal).unwrap();
    }

    /// Stops the recorder with SIGTERM, and returns its exit code and messages.
    #[track_caller]
    pub(crate) fn stop(self) -> (Option<i32>, String) {
        self.signal(Signal::TERM);
        self.wait_for_exit()
    }

    /// Waits until the recorder exits, and returns its exit code and messages.
    #[track_caller]
    pub(crate) fn wait_for_exit(mut self) -> (Option<i32>, String) {
        let mut status = None;
        wait_until("the recorder exits", || {
            status = self.child.0.try_wait().unwrap();
            status.is_some()
        });
        self.reader.take().unwrap().join().unwrap();
        (status.unwrap().code(), self.stderr())
    }
}
