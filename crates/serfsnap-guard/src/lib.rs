//! A part of `serfsnap`, without a stable API: the service that keeps an unmodified agent in its cluster.
//!
//! The rules for a join are in `cluster-guard`, which does no I/O. This crate gives them an agent and a file:
//! [`run`] waits until the agent answers, and then starts the `Runner` of that crate with a `Host`, which makes its
//! calls, and a `Journal`, which stores its results. A second thread repeats the self-check.
//!
//! | job | modules |
//! |---|---|
//! | the options and the start | `command`; `connection` and `config` find the agent's API; `forget` is `--forget` |
//! | the own agent | `agent` has its last answers; `api`, `agent_info` and `serf` hide the differences of the products; `network` notices that it has left a sidecar behind |
//! | what its API does not say | `pruned`: which nodes an operator has removed; `files`: whether it has left; `leaderless`: the members of a Nomad without a leader |
//! | other agents | `host` asks their gossip ports with `keys`, and `raft` their RPC ports; `retry_join` has more addresses |
//! | the record of the members | `store` is its file, which `journal` keeps up to date; `first_record` makes it from the agent's files |
//! | whether the guard could act | `check` finds out, `health` keeps and prints the findings, and `metrics` writes them |
#![forbid(unsafe_code)]
// Only `serfsnap_files::write` changes files.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::implicit_hasher,
    clippy::iter_without_into_iter,
    clippy::len_without_is_empty,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    clippy::new_without_default,
    clippy::return_self_not_must_use,
    clippy::should_implement_trait,
    reason = "only the other crates of the tool use these items"
)]

mod agent;
mod agent_info;
mod api;
mod check;
mod command;
mod config;
mod connection;
mod files;
mod first_record;
mod forget;
mod health;
mod host;
mod journal;
mod keys;
mod leaderless;
mod metrics;
mod network;
mod pruned;
mod raft;
mod retry_join;
mod serf;
mod store;
mod sync;

pub use command::{Options, run};
pub use connection::Connection;
pub use retry_join::parse_seed;
