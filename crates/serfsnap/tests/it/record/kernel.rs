//! Tests the recorder on a real kernel: power cuts, full disks, failing system calls, and other programs that change
//! the file.
//!
//! Most tests need root; a test that cannot run prints why and passes.
//! File systems are mounted in a namespace of the test's own, so that nothing stays mounted.

mod crash_points;
mod disk_full;
mod faults;
mod foreign_writes;
mod permissions;
mod power_cuts;
