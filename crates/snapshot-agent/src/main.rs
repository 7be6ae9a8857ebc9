//! `snapshot-agent`: a gossip agent that rejoins its cluster after a crash.
//!
//! The `serf` crate does the gossip, and `snapshot-io` keeps the snapshot. Events go to stdout as lines of JSON, logs
//! to stderr, and operators use HTTP on loopback. It is tested on Linux, and for Windows under Wine.
#![forbid(unsafe_code)]

mod agent;
mod clock_announcer;
mod config;
mod credentials;
mod delivery;
mod demo;
mod engine;
mod engine_clocks;
mod event_id;
mod events;
mod exchange;
mod file;
mod http;
mod log;
mod metrics;
mod search;
mod shared;
mod snapshot;
mod system;

use std::process::ExitCode;

use crate::config::Command;

fn main() -> ExitCode {
    let command = match config::parse(std::env::args_os()) {
        Ok(command) => command,
        Err(error) => error.exit(),
    };
    match command {
        Command::Run(config) => agent::run(*config),
        Command::Demo => demo::run(),
    }
}
