//! Helpers for several test files: running the tool, temporary recorders, and waiting for conditions.
#![allow(dead_code, unused_imports, unreachable_pub, reason = "each test file uses some of it")]

pub mod changes;
pub mod gossip_agent;
pub mod program;
pub mod recorder;
pub mod rpc_recorder;
pub mod workload;

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

pub use test_support::{KillOnDrop, pause, spin_until, wait_until};

pub fn serfsnap() -> Command {
    let mut command = program::command();
    command.env_remove("NO_COLOR");
    command
}

/// Copies the tool to a place where other users can run it.
///
/// A separate `cp` process writes the copy. If this process did, a child forked by another test could inherit the open
/// file, and Linux does not execute files that are open for writing.
pub fn copy_program(to: &Path) {
    let copied = test_support::command("cp").arg(env!("CARGO_BIN_EXE_serfsnap")).arg(to).status();
    assert!(copied.unwrap().success());
}

/// Runs the tool without input and waits for it.
pub fn run<const N: usize>(args: [&str; N]) -> Output {
    serfsnap().args(args).stdin(Stdio::null()).output().unwrap()
}

/// Starts a command with pipes for its input and its outputs.
pub fn start(command: &mut Command) -> Child {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Runs a command with this input.
pub fn run_with_input(command: &mut Command, input: &[u8]) -> Output {
    let mut child = start(command);
    let mut stdin = child.stdin.take().unwrap();
    let input = input.to_vec();
    // The command may exit before it has read everything.
    let writer = std::thread::spawn(move || drop(stdin.write_all(&input)));
    let output = test_support::wait_with_output(child);
    writer.join().unwrap();
    output
}

pub fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

pub fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

#[track_caller]
pub fn assert_code(output: &Output, code: i32) {
    let (printed, errors) = (stdout(output), stderr(output));
    assert_eq!(output.status.code(), Some(code), "{printed}\n{errors}");
}

pub fn corpus(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../corpus").join(name)
}

/// Returns the output of `inspect`, or `None` if the file cannot be read.
pub fn inspect(path: &Path, options: &[&str]) -> Option<serde_json::Value> {
    let mut command = serfsnap();
    command.args(["inspect", "--format", "json"]).args(options).arg(path);
    let output = command.stdin(Stdio::null()).output().unwrap();
    output.status.success().then(|| serde_json::from_slice(&output.stdout).unwrap())
}

/// Returns the `alive` or `failed` nodes of an inspected file as `NAME ADDRESS`.
pub fn nodes(object: &serde_json::Value, of: &str) -> Vec<String> {
    let text = |node: &serde_json::Value, key: &str| node[key].as_str().unwrap().to_owned();
    let nodes = object[of].as_array().unwrap().iter();
    nodes.map(|node| format!("{} {}", text(node, "name"), text(node, "addr"))).collect()
}

/// Returns all files of a directory with their contents, sorted by name.
pub fn contents(directory: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let entries = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut contents: Vec<_> =
        entries.map(|path| (path.clone(), fs::read(path).unwrap())).collect();
    contents.sort();
    contents
}
