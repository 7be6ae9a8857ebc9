//! Explores every interleaving of the writer thread with the threads that record and wait.
//!
//! Run it with `RUSTFLAGS="--cfg loom" cargo test -p snapshot-io --test model --release`. Other builds have no test.
//! `LOOM_MAX_PREEMPTIONS` sets the maximum number of preemptions.
//!
//! Waits have no time limit under the model. A lost wake-up, or a thread that is still waiting after a close, therefore
//! blocks all threads, which the model checker reports. It checks that
//!
//! - every wait for a position ends, on a thread or as a future, and the event is as durable as promised;
//! - a wait for an event that a leave or a close of another clone has dropped fails with that cause;
//! - a failed attempt ends the waits, and the next attempt counts;
//! - a leave is acknowledged only when it is durable;
//! - a close ends and closes the files, and so does dropping the last handle, in any order;
//! - a wait covers the member clock.
//!
//! Time passes only if a model advances it.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]
#![expect(clippy::print_stdout, reason = "the figures are what the proof is read by")]

#[cfg(loom)]
mod clocks;
#[cfg(loom)]
mod handoff;
