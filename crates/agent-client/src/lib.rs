//! Talks to the agents of Serf, Consul and Nomad.
//!
//! Each module has the client for one protocol, and its own errors:
//!
//! - [`consul`] and [`nomad`] ask agents over their HTTP APIs, and let them join others.
//! - [`gossip`] asks for the members of a cluster through the port on which agents gossip.
//! - [`raft`] asks any server of Consul or Nomad for its leader and its peers.
//! - [`rpc`] asks agents of Serf over their RPC, lets them join others, and receives their events.
//!
//! [`members`] has the members of their lists, and [`http`] the options and errors of the HTTP APIs.
//!
//! This crate does not start agents or change their files.
#![forbid(unsafe_code)]

pub mod consul;
mod deadline;
mod file;
pub mod gossip;
pub mod http;
pub mod members;
pub mod nomad;
pub mod raft;
pub mod rpc;
mod secrets;
mod text;

pub use secrets::without_secrets;
