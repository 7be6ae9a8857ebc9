//! Runs one to three agents as processes on loopback, and checks their settings, output and restarts.

#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]

#[path = "../../src/demo/agent.rs"]
#[expect(dead_code, reason = "these tests read the events as plain JSON")]
mod process;

mod agent;
mod contract;
mod early;
mod gossip;
mod hostile_members;
mod http;
mod keys;
mod load;
mod mistakes;
#[cfg(target_os = "linux")]
mod port;
mod restarts;
mod settings;
