//! Reads the data directories of Consul and Nomad agents, and plans the smallest fix after which their cluster serves.
//!
//! This crate changes no file and opens no connection.
#![forbid(unsafe_code)]

mod facts;
mod log;
mod plan;
pub mod read;

pub use crate::facts::{
    Config, Facts, Gossip, Keyring, Metadata, Node, PeersFile, Product, Raft, host_of,
};
pub use crate::log::{Block, Configuration, Log, Position, Server, Store};
pub use crate::plan::{
    Action, Cause, Circumstances, Contacts, Kind, Member, Missing, Plan, Step, Turn, Verdict,
};
