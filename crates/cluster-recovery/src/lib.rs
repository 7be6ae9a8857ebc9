//! Reads the data directories of Consul and Nomad agents, and plans the smallest fix after which their cluster serves.
//!
//! This crate changes no file and opens no connection.
#![forbid(unsafe_code)]

mod log;
pub mod read;

pub use crate::log::{Block, Configuration, Log, Position, Server, Store};
