//! The blocks of docs/CONTAINERS.md, pasted into a shell that has a real Docker engine.
//!
//! `cargo test` leaves this program out. `cargo xtask ci docker` runs it with the static build in `SERFSNAP_PROGRAM`.
//! The tests use only the engine of this machine, make their own images, and have only networks without a way out.
#![cfg(target_os = "linux")]
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]
#![expect(clippy::print_stdout, reason = "a failed test shows the screen and the logs")]

mod engine;
mod host_name;
mod images;
mod interruptions;
mod outages;
mod precautions;
mod server;
mod sidecar;
mod stack;
mod terminal;
