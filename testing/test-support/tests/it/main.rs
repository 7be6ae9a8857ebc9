//! Checks that the helpers can fail a test, and only when they should.
#![cfg(target_os = "linux")]
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]

mod clusters;
mod comparison;
mod processes;
mod transcripts;
