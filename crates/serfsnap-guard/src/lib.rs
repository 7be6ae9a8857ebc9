//! A part of `serfsnap`, without a stable API: the service that keeps an unmodified agent in its cluster.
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
mod pruned;
mod raft;
mod retry_join;
mod serf;
mod store;
mod sync;

pub use command::{Args, run};
