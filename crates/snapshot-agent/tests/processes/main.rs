//! Tests agents as processes: killed in any order, partitioned, moved to another address, and with broken disks and
//! files.
//!
//! At the end of each test the cluster is complete, and no user event was delivered twice. The tests run one after
//! another, because an agent without processor time looks like a failed one.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]
#![expect(clippy::print_stdout, reason = "figures are printed")]

#[path = "../../src/demo/agent.rs"]
mod agent;
#[path = "../../src/demo/cluster.rs"]
#[expect(dead_code, reason = "the demo uses some of it, the tests another part")]
mod cluster;

mod endurance;
mod files;
mod fixture;
mod many;
mod network;
mod ports;
mod soak;
