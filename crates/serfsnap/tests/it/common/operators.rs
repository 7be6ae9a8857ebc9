//! Checks the output for snapshots of unmodified Serf, Consul and Nomad agents, in situations that operators reported.
//!
//! Sentences may be reworded; these tests check facts, verdicts, exit codes and commands.

use std::path::Path;

use serde_json::Value;

/// Runs the tool in the directory of the files; spaces separate the arguments.
pub(crate) fn serfsnap(arguments: &str) -> (i32, String) {
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/operators/files");
    let mut command = test_support::command(env!("CARGO_BIN_EXE_serfsnap"));
    let output = command.args(arguments.split(' ')).current_dir(files).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap() + &String::from_utf8_lossy(&output.stderr);
    (output.status.code().unwrap(), text)
}

/// Checks the exit code and some values of the JSON output: one `/pointer = value` per line.
#[track_caller]
pub(crate) fn check(arguments: &str, exit_code: i32, facts: &str) {
    let (code, text) = serfsnap(&format!("{arguments} --format json"));
    let json: Value = text.lines().next().and_then(|line| serde_json::from_str(line).ok()).unwrap();
    assert_eq!(code, exit_code, "{arguments}: {json}");
    for fact in facts.lines().map(str::trim).filter(|fact| !fact.is_empty()) {
        let (pointer, value) = fact.split_once(" = ").unwrap();
        let value: Value = serde_json::from_str(value).unwrap();
        assert_eq!(json.pointer(pointer), Some(&value), "{arguments}: {pointer} of {json}");
    }
}

/// Checks the exit code, and that the text output contains all of these pieces.
#[track_caller]
pub(crate) fn check_text(arguments: &str, exit_code: i32, pieces: &[&str]) {
    let (code, text) = serfsnap(arguments);
    assert_eq!(code, exit_code, "{arguments}: {text}");
    for piece in pieces {
        assert!(text.contains(piece), "{arguments}: no {piece:?} in {text}");
    }
}
