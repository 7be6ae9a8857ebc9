//! Tests of the engine, a module for each topic. They are one program, because linking each alone would take longer than
//! running it.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]

mod common;

mod burst;
mod candidates;
mod check;
mod churn;
mod clones;
mod clusters;
mod damage;
mod dead_names;
mod document;
mod edited;
mod ends;
mod events;
mod failure_clock;
mod failures;
mod findings;
mod flush;
mod latency;
mod life;
mod missing;
mod pace;
mod padded_names;
mod partitions;
mod ports;
mod rejoin;
mod replay;
mod rewrite;
mod sealed_clocks;
mod seen;
mod size;
