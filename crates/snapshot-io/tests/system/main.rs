//! Tests on the operating system, also under Wine: its storage, and the snapshot as hosts use it, with its thread.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]
#![expect(clippy::print_stdout, reason = "a child reports to its parent")]

#[path = "../common/mod.rs"]
mod common;

mod blocked_host;
mod clocks;
mod close_attempts;
mod dropped;
mod endings;
mod failing_disk;
mod foreign;
mod incarnations;
#[cfg(target_os = "linux")]
mod leases;
mod life;
mod load;
mod locks;
mod logging;
#[cfg(target_os = "linux")]
mod memory;
mod missing;
mod panics;
// Links, modes and owners.
#[cfg(unix)]
mod places;
mod power_cuts;
mod promises;
mod read_only;
mod relative;
mod replacement;
mod restarts;
mod storage;

use std::path::{Path, PathBuf};
use std::time::Duration;

use snapshot_io::{Durability, Options, Recovery, Snapshotter};
use tempfile::TempDir;

/// The durability levels.
const LEVELS: [Durability; 3] =
    [Durability::Always, Durability::Interval(Duration::from_millis(20)), Durability::Os];

/// Returns an empty directory, and the path of the snapshot in it.
fn place() -> (TempDir, PathBuf) {
    test_support::watch();
    test_support::temporary("serf.snapshot")
}

fn open(path: &Path) -> (Snapshotter, Recovery) {
    Options::new().open(path).unwrap()
}
