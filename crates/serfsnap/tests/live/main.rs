//! Tests with other programs: agents of Serf and Consul on loopback, Serf's library, and Chromium.
//!
//! They share one test program, so that some use the processor while the others wait for agents.
//! If its program is not on the PATH, a test is skipped, which is a failure only in CI.
//! The agents contact nothing outside this machine, and end with their test even if it fails or is killed.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]
#![expect(clippy::print_stdout, reason = "logs and statistics are printed")]

#[path = "../common/mod.rs"]
mod common;

mod browser;
mod cluster;
mod consul;
mod crashes;
mod edits;
mod files;
mod guard;
mod guarded;
mod guarded_halves;
mod guarded_serf;
mod nomad;
mod recording;
mod recovery;
mod rejoins;
mod runbook;
mod self_check;
mod serf_library;
#[cfg(target_os = "linux")]
mod service;
mod start_order;
mod undo;
