//! A part of `serfsnap`, without a stable API: it says what the files of agents mean, and what to do.
//!
//! | question | module |
//! |---|---|
//! | What does one snapshot recover, and how do two differ? | [`state`] |
//! | Which nodes has its log lost? | [`departures`] |
//! | Whose is it, and what would its agent do? | [`diagnosis`] |
//! | Would many agents find each other? | [`fleet`] |
//! | Will the cluster serve, and with which fix? | [`recovery`] |
//!
//! The results are values and sentences. The commands print them.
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

pub mod departures;
pub mod diagnosis;
pub mod fleet;
pub mod parallel;
pub mod recovery;
pub mod state;
