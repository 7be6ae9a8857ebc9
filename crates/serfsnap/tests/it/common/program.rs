//! The program under test.
//!
//! The variable `SERFSNAP_PROGRAM` has the absolute path of another one. A `serfsnap.exe` runs under Wine, which tests
//! the Windows program with the shell and the signals of Unix.

use std::path::Path;

use tempfile::TempDir;

pub(crate) use super::words;

/// Returns the beginning of the command line, for a shell.
pub(crate) fn command_line() -> String {
    words().iter().map(test_support::quoted).collect::<Vec<_>>().join(" ")
}

/// Returns whether the Windows program is tested.
pub(crate) fn is_windows() -> bool {
    words()[0] == "wine"
}

/// Returns whether a test needs a Unix program and must be skipped, and prints that.
pub(crate) fn lacks(what: &str) -> bool {
    if is_windows() {
        test_support::skip(format!("a program for Unix, for {what}"));
    }
    is_windows()
}

/// Returns whether a command of a session cannot run with the Windows program: it names a file that Windows does not
/// allow, or shows which process has a file open.
pub(crate) fn needs_unix(command: &str) -> bool {
    const PARTS: [&str; 3] = [r#"'a "b\c'"#, r"'name\033[31m'", "s/$$/PID/"];
    PARTS.iter().any(|part| command.contains(part)) && lacks("some names and messages")
}

/// Returns whether two outputs are equal. On Windows, `\` and `/` are the same in paths, and JSON doubles the first.
pub(crate) fn is_same(one: &str, other: &str) -> bool {
    let paths = |text: &str| text.replace(r"\\", "/").replace('\\', "/");
    // Suggested commands have double quotes there, and one `del` for each file.
    let commands = [("/\"", "'"), ("\"", "'"), (" && del ", " "), ("  del ", "  rm ")];
    let unix = |text| commands.iter().fold(paths(text), |text, (from, to)| text.replace(from, to));
    // `doctor` checks no owners there, and says so.
    let lines = |text| {
        let text = unix(text);
        let kept = text.split_inclusive('\n').filter(|line| !line.ends_with("may use the files\n"));
        kept.collect::<String>()
    };
    one == other || is_windows() && lines(one) == lines(other)
}

/// Creates a directory for the `PATH` in which the program is called `serfsnap`.
pub(crate) fn directory() -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    // Another process writes it: if this one did, a child of another test could inherit the open file, and Linux does
    // not execute files that are open for writing.
    let script =
        r#"printf '#!/bin/sh\nexec %s "$@"\n' "$1" > "$0/serfsnap" && chmod +x "$0/serfsnap""#;
    let mut shell = test_support::command("sh");
    shell.args(["-c", script]).arg(directory.path()).arg(command_line());
    assert!(shell.status().unwrap().success());
    directory
}

/// Replaces what the Windows program rightly prints in another way than the Unix program: absolute paths in the directory
/// of the test, and messages of the system.
pub(crate) fn as_on_unix(output: &str, directory: &Path) -> String {
    const MESSAGES: [(&str, &str); 4] = [
        ("File not found. (os error 2)", "No such file or directory (os error 2)"),
        ("Path not found. (os error 3)", "No such file or directory (os error 2)"),
        ("Disk full. (os error 112)", "No space left on device (os error 28)"),
        ("Access denied. (os error 5)", "Permission denied (os error 13)"),
    ];
    if !is_windows() {
        return output.to_owned();
    }
    // Wine shows the root of Unix as a drive.
    let directory = format!("Z:{}/", directory.display()).replace('/', "\\");
    let output = output.replace(&directory, "").replace(&directory.replace('\\', "\\\\"), "");
    MESSAGES.iter().fold(output, |output, (windows, unix)| output.replace(windows, unix))
}
