//! Checks the output for snapshots of unmodified Serf, Consul and Nomad agents, in situations that operators reported.
//!
//! Sentences may be reworded; these tests check facts, verdicts, exit codes and commands.

use serde_json::Value;

use super::{check_in, run_in, stderr, stdout};

/// The directory of the files, in which the tool runs.
pub(crate) const FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/operators/files");

/// Returns the exit code and all that the tool prints; spaces separate the arguments.
pub(crate) fn serfsnap(arguments: &str) -> (i32, String) {
    let output = run_in(FILES, arguments);
    (output.status.code().unwrap(), stdout(&output) + &stderr(&output))
}

/// Checks the exit code and some values of the JSON output: one `/pointer = value` per line.
#[track_caller]
pub(crate) fn check(arguments: &str, exit_code: i32, facts: &str) {
    let text = check_in(FILES, &format!("{arguments} --format json"), exit_code, &[]);
    let json: Value = text.lines().next().and_then(|line| serde_json::from_str(line).ok()).unwrap();
    for fact in facts.lines().map(str::trim).filter(|fact| !fact.is_empty()) {
        let (pointer, value) = fact.split_once(" = ").unwrap();
        let value: Value = serde_json::from_str(value).unwrap();
        assert_eq!(json.pointer(pointer), Some(&value), "{arguments}: {pointer} of {json}");
    }
}

/// Checks the exit code, and that the text output contains all of these pieces.
#[track_caller]
pub(crate) fn check_text(arguments: &str, exit_code: i32, pieces: &[&str]) {
    check_in(FILES, arguments, exit_code, pieces);
}
