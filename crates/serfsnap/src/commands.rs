//! One module for each command: its flags, its help and its `run`.
//!
//! No command imports another. What several need is beside this module, or in the other crates of the tool.

pub(crate) mod check;
pub(crate) mod compact;
pub(crate) mod completions;
pub(crate) mod diff;
pub(crate) mod doctor;
pub(crate) mod dump;
pub(crate) mod export;
pub(crate) mod facts;
pub(crate) mod fleet;
pub(crate) mod follow;
pub(crate) mod guard;
pub(crate) mod history;
pub(crate) mod import;
pub(crate) mod inspect;
pub(crate) mod man;
pub(crate) mod members;
pub(crate) mod prune;
pub(crate) mod readdress;
pub(crate) mod record;
pub(crate) mod recover;
pub(crate) mod repair;
pub(crate) mod report;
pub(crate) mod revive;
pub(crate) mod set_clock;
