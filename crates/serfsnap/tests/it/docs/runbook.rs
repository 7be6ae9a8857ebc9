//! Runs every command of the runbook, and compares its output with `runbook/transcripts.md`.
//!
//! A code block of the kind `console NAME` belongs to the test NAME.
//! The test creates the situation of the entry, and then runs its code blocks in order.
//! `UPDATE_GOLDEN=1 cargo test -p serfsnap --test it runbook` updates the outputs in the page.
//! Without `serf` on the PATH the tests with real agents print that they were skipped and pass.

mod code_blocks;
mod consul;
mod damage;
mod files;
mod foreign_nodes;
mod host;
mod members;
mod nomad;
mod partitions;
pub(crate) mod raft_host;
pub(crate) mod scenario;
