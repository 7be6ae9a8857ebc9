//! Tests of the recorder, a module for each topic. They are one program, because linking each alone would take longer than
//! running it.
//!
//! Apart are `system`, which also runs under Wine; `faults`, which counts log lines;
//! and `model`, which needs loom.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]
#![expect(clippy::print_stdout, reason = "skips and figures are printed")]

#[path = "../common/mod.rs"]
#[expect(dead_code, reason = "other programs use the rest")]
mod common;

mod appending;
mod bad_input;
mod concurrency;
mod conventions;
mod edited_by_hand;
mod examples;
mod explorer;
mod failed_nodes;
mod garbage;
mod guide;
mod identity;
mod in_memory;
mod kept;
mod machine;
mod members;
mod never;
mod old_events;
mod one_dependency;
mod refused;
mod rejoin;
mod released;
mod returns;
mod serfs_faults;
mod serialization;
mod size_limit;
