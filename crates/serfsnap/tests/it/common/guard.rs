//! A running `serfsnap guard`.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::thread;

use rustix::process::Signal;

use crate::common::{KillOnDrop, program, serfsnap, wait_until};

/// A guard beside an agent, which is killed when the test ends.
#[derive(Debug)]
pub(crate) struct Guard {
    pub(crate) process: KillOnDrop,
    log: PathBuf,
}

impl Guard {
    /// Starts a guard that keeps its files in this directory. `agent` says how to reach the agent.
    pub(crate) fn start(directory: &Path, agent: &[&str], options: &[&str]) -> Self {
        Self::start_after(&[], directory, agent, options)
    }

    /// Starts a guard after the words of `prefix`, which let it run in a namespace.
    pub(crate) fn start_after(
        prefix: &[String],
        directory: &Path,
        agent: &[&str],
        options: &[&str],
    ) -> Self {
        let log = directory.join("guard.log");
        let output = File::options().create(true).append(true).open(&log).unwrap();
        let mut command = serfsnap();
        if let Some((program, words)) = prefix.split_first() {
            command = test_support::command(program);
            command.args(words).args(program::words());
        }
        command.arg("guard").args(agent).args(options).arg("--state").arg(state(directory));
        command.stdin(Stdio::null()).stderr(output.try_clone().unwrap()).stdout(output);
        Self { process: KillOnDrop(command.spawn().unwrap()), log }
    }

    /// Returns everything that guards of this directory have printed.
    pub(crate) fn printed(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    #[track_caller]
    pub(crate) fn wait_for(&self, text: &str) {
        wait_until(&format!("the guard prints {text:?}"), || self.printed().contains(text));
    }

    /// Requests a self-check.
    pub(crate) fn hang_up(&self) {
        self.signal(Signal::HUP);
    }

    pub(crate) fn signal(&self, signal: Signal) {
        self.process.signal(signal);
    }

    /// Ends the guard with a signal, as a service manager does.
    pub(crate) fn stop(mut self) {
        self.signal(Signal::TERM);
        wait_until("the guard ends", || self.process.0.try_wait().unwrap().is_some());
    }
}

/// Shows after a failure what the guard printed.
impl Drop for Guard {
    fn drop(&mut self) {
        if thread::panicking() {
            let printed = fs::read_to_string(&self.log).unwrap_or_default();
            println!("--- {}\n{printed}", self.log.display());
        }
    }
}

/// Returns the path of the file with the members.
pub(crate) fn state(directory: &Path) -> PathBuf {
    directory.join("guard.snapshot")
}

/// Returns the names that the record has as alive. Changes are appended, so a name can have several lines.
pub(crate) fn alive_on_record(directory: &Path) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for line in fs::read_to_string(state(directory)).unwrap_or_default().lines() {
        match line.split(' ').collect::<Vec<_>>()[..] {
            ["alive:", name, _] => _ = names.insert(name.to_owned()),
            ["not-alive:", name] => _ = names.remove(name),
            _ => {}
        }
    }
    names
}

/// Returns whether the metrics of a pool have these values.
pub(crate) fn has_metrics(text: &str, pool: &str, values: &[(&str, u64)]) -> bool {
    values.iter().all(|(name, value)| {
        text.contains(&format!("\nserfsnap_guard_{name}{{pool=\"{pool}\"}} {value}\n"))
    })
}
