//! What the tests of several crates share: real agents of Serf, Consul and Nomad, transcripts, waits and skips.
//!
//! Agents listen on loopback or in a network of the test, contact only each other, and end with the thread that started them.
//! They exist only on Linux, where all of 127.0.0.0/8 is loopback, and so do transcripts, which use GNU programs.
//! A function that cannot do its work panics, which fails the test.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, clippy::missing_panics_doc, reason = "a panic is how a test fails")]
#![expect(clippy::print_stdout, reason = "skips and logs are part of a test's output")]
#![expect(clippy::must_use_candidate, reason = "tests make many calls only for their effect")]

#[cfg(target_os = "linux")]
mod agent;
#[cfg(target_os = "linux")]
mod cluster;
mod contained;
#[cfg(target_os = "linux")]
mod daemon;
mod files;
pub mod fleet;
#[cfg(target_os = "linux")]
mod halves;
#[cfg(target_os = "linux")]
mod hosts;
pub mod http;
#[cfg(feature = "ledger")]
pub mod ledger;
mod loopback;
#[cfg(target_os = "linux")]
mod machine;
pub mod manual;
#[cfg(target_os = "linux")]
mod namespace;
mod parallel;
#[cfg(feature = "ledger")]
pub mod partitions;
mod process;
pub mod raft_db;
mod random;
#[cfg(target_os = "linux")]
pub mod serf;
pub mod serf_crate;
mod settings;
mod skip;
#[cfg(feature = "ledger")]
pub mod snapshots;
#[cfg(target_os = "linux")]
pub mod transcript;
mod turn;
mod wait;
mod watchdog;

pub use contained::contained;
pub use files::{names_in, paths_in, paths_with, quoted, temporary, unhex, write_file};
pub use loopback::{closed_port, listen, listener};
pub use parallel::in_parallel;
pub use process::{KillOnDrop, command, this_program, wait_for_exit, wait_with_output};
pub use random::Rng;
#[cfg(unix)]
pub use rustix::process::Signal;
pub use settings::{is_tried, number, rounds, seed, test_name};
pub use skip::{
    REQUIRE_PROGRAMS, SKIP_LOG, find_program, has_programs, refused, skip, skip_like_child,
    skip_missing,
};
pub use turn::Turn;
pub use wait::{TIMEOUT, holds_within, pause, spin_until, wait_until};
pub use watchdog::{watch, watch_for};
#[cfg(target_os = "linux")]
pub use {
    agent::{Agent, Pool, Product, Release},
    cluster::{Cluster, OLD_KEYS, assert_serves, gossip_key, serves, token, write_old_keys},
    daemon::{Daemon, print_logs, print_logs_on_failure},
    halves::Halves,
    hosts::unused_host,
    machine::Machine,
    namespace::Namespace,
};
