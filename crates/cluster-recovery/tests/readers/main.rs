//! Tests of the readers of Raft directories and of configurations.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

#[cfg(unix)]
mod agents;
mod damage;
mod details;
mod free_pages;
mod oracle;
mod raft_db;
mod settings;
#[cfg(unix)]
mod startup;
#[cfg(unix)]
mod startup_plans;
mod wal;
