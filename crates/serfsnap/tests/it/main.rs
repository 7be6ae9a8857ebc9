//! Tests of the tool, a module for each topic. They are one program, because linking each alone would take longer than
//! running it.
#![forbid(unsafe_code)]
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]
#![allow(clippy::print_stdout, reason = "skips and figures are printed")]

#[path = "../common/mod.rs"]
mod common;

mod archives;
mod command_line;
mod doctor_gossip;
mod edits;
mod exports;
mod follow;
mod golden;
mod gossip;
mod guard;
mod guard_record;
mod guard_removals;
mod import;
mod kills;
mod large_inputs;
mod limits;
mod lists;
mod members;
mod mistyped;
mod outages;
mod overwriting;
mod poisoned_clocks;
mod probe;
mod prom;
mod reading;
mod record;
mod rpc;
mod spellings;
mod suggestions;
mod terminal;
mod writing;
