//! Benchmarks: generated snapshot files, and the hot paths that process them.
//!
//! `cargo xtask bench` runs the program of this crate, which compares the snapshot crates with the real Serf library and
//! writes `docs/PERFORMANCE.md`. No released crate depends on this one.
//!
//! ```
//! let file = snapshot_bench::Names { bytes: 25 }.alive(10);
//! assert_eq!(snapshot_format::Lines::new(&file).filter(|line| line.record().is_ok()).count(), 10);
//! ```
#![forbid(unsafe_code)]

mod hot;
mod workload;

pub use hot::{HOT_PATHS, HotPath, churn, counted, member_event, parse_all};
pub use workload::{Churn, Names};
