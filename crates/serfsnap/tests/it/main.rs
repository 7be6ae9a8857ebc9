//! The tests of the tool, with a module for each command.
//!
//! A new test goes into the module of its command, or into `general` if it is about several. Below a command, `kernel`
//! has the tests that need root or strace, and `serf` those with real agents of Serf. Output that is only compared
//! goes into a session in `tests/cmd`, which `golden` runs. A helper for several modules goes into `common`.
//!
//! They are one program, because Cargo runs one at a time: here some tests compute while others wait for agents.
//! A test whose program is not on the PATH is skipped, which is a failure only in CI.
//! The agents contact nothing outside this machine, and end with their test even if it fails or is killed.
//!
//! Most tests need Linux: `/proc`, addresses in 127/8, GNU programs, or the search for open files before an edit.
//! The others need Unix. `cargo xtask windows` tests the program for Windows from Linux.
#![forbid(unsafe_code)]
#![cfg_attr(unix, expect(clippy::unwrap_used, reason = "a panic is how a test fails"))]
#![cfg_attr(
    target_os = "linux",
    expect(clippy::print_stdout, reason = "logs and figures are printed")
)]
#![cfg_attr(
    all(unix, not(target_os = "linux")),
    expect(dead_code, unused_imports, reason = "the tests for Linux use them")
)]

#[cfg(unix)]
mod common;

#[cfg(unix)]
mod check;
#[cfg(unix)]
mod docs;
#[cfg(target_os = "linux")]
mod edits;
#[cfg(unix)]
mod export;
#[cfg(unix)]
mod fleet;
#[cfg(target_os = "linux")]
mod follow;
#[cfg(unix)]
mod general;
#[cfg(target_os = "linux")]
mod golden;
#[cfg(target_os = "linux")]
mod guard;
#[cfg(target_os = "linux")]
mod import;
#[cfg(target_os = "linux")]
mod members;
#[cfg(target_os = "linux")]
mod record;
#[cfg(unix)]
mod recover;
#[cfg(target_os = "linux")]
mod report;

/// Tells the user of the tests that are not compiled here.
#[cfg(not(target_os = "linux"))]
#[test]
fn most_tests_of_the_tool() {
    test_support::skip("Linux");
}
