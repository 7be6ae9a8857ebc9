//! Helpers for the tests of several commands.

pub(crate) mod changes;
pub(crate) mod gossip_agent;
#[cfg(target_os = "linux")]
pub(crate) mod guard;
#[cfg(target_os = "linux")]
pub(crate) mod kernel;
#[cfg(target_os = "linux")]
pub(crate) mod nobody;
pub(crate) mod offers;
pub(crate) mod operators;
pub(crate) mod program;
#[cfg(target_os = "linux")]
pub(crate) mod recorder;
#[cfg(target_os = "linux")]
pub(crate) mod serf;
#[path = "../common/mod.rs"]
mod tool;
#[cfg(target_os = "linux")]
pub(crate) mod workload;

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

use test_support::paths_in;

pub(crate) use test_support::{pause, spin_until, temporary, wait_until};

pub(crate) use self::tool::*;

/// Copies the tool to a place where other users can run it.
///
/// A separate `cp` process writes the copy. If this process did, a child forked by another test could inherit the open
/// file, and Linux does not execute files that are open for writing.
pub(crate) fn copy_program(to: &Path) {
    let copied = test_support::command("cp").arg(env!("CARGO_BIN_EXE_serfsnap")).arg(to).status();
    assert!(copied.unwrap().success());
}

/// Copies a directory with the owners, modes and times of its files.
pub(crate) fn copy_directory(from: &Path, to: &Path) {
    assert!(test_support::command("cp").arg("-a").arg(from).arg(to).status().unwrap().success());
}

/// Copies a file of the corpus for a command that refuses open files. Other tests may be reading the original.
pub(crate) fn own_copy(original: &Path) -> (tempfile::TempDir, PathBuf) {
    let (directory, path) = temporary("copy");
    fs::copy(original, &path).unwrap();
    (directory, path)
}

/// Runs the tool without input and waits for it.
pub(crate) fn run<const N: usize>(args: [&str; N]) -> Output {
    serfsnap().args(args).stdin(Stdio::null()).output().unwrap()
}

/// Starts a command with pipes for its input and its outputs.
pub(crate) fn start(command: &mut Command) -> Child {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Runs a command with this input.
pub(crate) fn run_with_input(command: &mut Command, input: &[u8]) -> Output {
    let mut child = start(command);
    let mut stdin = child.stdin.take().unwrap();
    let input = input.to_vec();
    // The command may exit before it has read everything.
    let writer = std::thread::spawn(move || drop(stdin.write_all(&input)));
    let output = test_support::wait_with_output(child);
    writer.join().unwrap();
    output
}

/// Returns all files of a directory with their contents, sorted by name.
pub(crate) fn contents(directory: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    paths_in(directory).into_iter().map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

/// Returns the tool in a directory, with arguments as for a shell. An absolute path must be quoted.
pub(crate) fn command_in(directory: impl AsRef<Path>, line: &str) -> Command {
    let mut command = serfsnap();
    command.args(shlex::split(line).unwrap()).current_dir(directory).stdin(Stdio::null());
    command
}

/// Runs a [`command_in`] a directory.
pub(crate) fn run_in(directory: impl AsRef<Path>, line: &str) -> Output {
    command_in(directory, line).output().unwrap()
}

/// Checks the exit code of a [`command_in`] a directory, and that it prints each of these pieces. Returns all it prints.
#[track_caller]
pub(crate) fn check_in(
    directory: impl AsRef<Path>,
    line: &str,
    code: i32,
    pieces: &[&str],
) -> String {
    let output = run_in(directory, line);
    let text = stdout(&output) + &stderr(&output);
    assert_eq!(output.status.code(), Some(code), "{line}: {text}");
    for piece in pieces {
        assert!(text.contains(piece), "{line}: no {piece:?} in {text}");
    }
    text
}

pub(crate) fn append(path: &Path, text: &str) {
    File::options()
        .create(true)
        .append(true)
        .open(path)
        .unwrap()
        .write_all(text.as_bytes())
        .unwrap();
}

/// Starts a process called `sleep` that has the file open for reading.
pub(crate) fn hold_open(path: &Path) -> KillOnDrop {
    let mut sleep = test_support::command("sleep");
    KillOnDrop(sleep.arg("600").stdin(File::open(path).unwrap()).spawn().unwrap())
}
