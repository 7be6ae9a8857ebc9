//! The tests of the tool, with a module for each command.
//!
//! A new test goes into the module of its command, or into `general` if it is about several. Below a command, `kernel`
//! has the tests that need root or strace, and `serf` those with real agents of Serf. Output that is only compared
//! goes into a session in `tests/cmd`, which `golden` runs. A helper for several modules goes into `common`.
//!
//! They are one program, because Cargo runs one at a time: here some tests compute while others wait for agents.
//! A test whose program is not on the PATH is skipped, which is a failure only in CI.
//! The agents contact nothing outside this machine, and end with their test even if it fails or is killed.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]
#![expect(clippy::print_stdout, reason = "skips, logs and figures are printed")]

mod common;

mod check;
mod docs;
mod edits;
mod export;
mod fleet;
mod follow;
mod general;
mod golden;
mod guard;
mod import;
mod members;
mod record;
mod recover;
mod report;
