//! Runs a test again in its own process, for things that a process has only once: working directory, user, peak memory.

use std::env;
use std::process::{Command, Output};

/// Set in the child process.
const CHILD: &str = "SNAPSHOT_IO_TEST_CHILD";

/// Returns the argument of the child, or `None` in the parent.
pub fn given() -> Option<String> {
    env::var(CHILD).ok()
}

/// Returns a command that runs only this test of this binary, as a child.
pub fn command(test: &str, given: &str) -> Command {
    let mut child = test_support::this_program();
    child.args(["--exact", test, "--nocapture"]).env(CHILD, given);
    child
}

/// Runs the test as a child and fails if it fails.
pub fn run(test: &str, given: &str) {
    passed(&command(test, given).output().unwrap());
}

/// Returns the output of the child, which must have run one test successfully.
pub fn passed(output: &Output) -> String {
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    let complained = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && said.contains("1 passed"), "{said}\n{complained}");
    said
}

/// Returns the peak memory of this process in bytes.
#[cfg(target_os = "linux")]
pub fn peak_memory() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    line.split_whitespace().next().unwrap().parse::<u64>().unwrap() * 1024
}
