//! Tests the recorder and the edits on a real kernel: power cuts, full disks, failing system calls, and other programs
//! that change the file.
//!
//! Most tests need root; a test that cannot run prints why and passes.
//! File systems are mounted in a namespace of the test's own, so that nothing stays mounted.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]
#![expect(clippy::print_stdout, reason = "statistics are printed")]

#[path = "../common/mod.rs"]
mod common;

mod crash_points;
mod disk_full;
mod edits;
mod environment;
mod faults;
mod foreign_writes;
mod permissions;
mod power_cuts;
mod recovery;
mod replacing;
