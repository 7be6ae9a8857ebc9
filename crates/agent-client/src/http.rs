//! Requests to the HTTP APIs of agents: their options and errors.
//!
//! [`consul::Client`](crate::consul::Client) and [`nomad::Client`](crate::nomad::Client) send them.
//! They contact only the agent of their [`Options`]: they use no proxy and follow no redirect.
//! A token or a password goes to another host without TLS only if the address begins with `http://`.
//! An answer has a time limit and a maximum length.
//! The files with tokens, certificates and keys may change while a client is in use.

mod address;
mod client;
mod counter;
mod error;
mod options;
mod raft;
mod resolver;
mod stats;
mod tls;
mod token;
#[cfg_attr(windows, path = "http/no_unix.rs")]
mod unix;

pub(crate) use client::{Client, Product, percent_encode};
pub use error::{Cause, Error, OptionsError};
pub use options::Options;
pub(crate) use options::Variables;
pub use raft::RaftServer;
pub use stats::{Counts, Gossip, Raft};
pub(crate) use stats::{is_encrypted, reachable, texts};
pub(crate) use tls::{Tls, explain};
