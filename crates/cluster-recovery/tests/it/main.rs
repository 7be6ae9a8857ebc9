//! Tests of the plan, and of the readers of Raft directories and configurations.
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

#[cfg(target_os = "linux")]
mod agents;
mod asked;
mod damage;
mod details;
mod free_pages;
mod headers;
#[cfg(unix)]
mod limits;
mod oracle;
mod orders;
mod plans;
mod raft_db;
mod settings;
#[cfg(target_os = "linux")]
mod startup;
#[cfg(unix)]
mod startup_plans;
#[cfg(target_os = "linux")]
mod validators;
#[cfg(target_os = "linux")]
mod vault;
mod wal;
