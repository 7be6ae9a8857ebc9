//! Tries every crash of every workload, with every disk that a power failure could leave.
//!
//! A workload is a function that runs on a simulated disk in virtual time. It is run once for each of its calls and
//! stopped after that call. Then every possible disk is reopened: with each subset of the unsynced operations, with the
//! last write cut at every byte, and with lost blocks missing or replaced by zeros, old bytes or garbage; also with
//! everything written, as after a crash of the process alone. The recovered state must match the accepted events as
//! `docs/DURABILITY.md` promises.

mod budget;
mod check;
mod cores;
mod cuts;
mod events;
mod explore;
mod failed_syncs;
mod incarnations;
mod reopen;
mod run;
mod workloads;
mod wrong_protocols;

use std::sync::Arc;

use run::StorageWrapper;
use snapshot_model::Model;

/// Connects the snapshot directly to its disk.
fn plain() -> StorageWrapper {
    Arc::new(|storage| Arc::new(storage))
}

/// Prints a line of figures, which `cargo xtask crash` adds up.
fn proof(figures: &str) {
    println!("proof: {figures}");
}

/// Formats a state as one line.
fn show(model: &Model) -> String {
    let alive = model
        .alive
        .iter()
        .map(|(name, addr)| format!("{}@{}", name.escape_ascii(), addr.escape_ascii()));
    let failed = model
        .failed
        .iter()
        .map(|(name, (addr, at))| format!("{}~{}~{at}", name.escape_ascii(), addr.escape_ascii()));
    let nodes = alive.chain(failed).collect::<Vec<_>>().join(", ");
    format!("[{nodes}] {}/{}/{}", model.clock, model.event_clock, model.query_clock)
}
