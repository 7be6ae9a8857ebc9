//! A part of `serfsnap`, without a stable API: it finds, reads and writes files, and prints.
//!
//! | to | use |
//! |---|---|
//! | find the files that an argument names | [`locate`], which chooses from a [`walk`] through the [`tree`] of disks and [`archive`]s, by the [`layout`] of agents |
//! | read them | [`snapshot`], [`lists`], within [`limits`] |
//! | change them | [`mod@write`], and nothing else |
//! | print | [`output`], and [`shell`] for commands to paste |
//! | fail | [`failure`] |
//! | use what differs between Unix and Windows | [`system`] |
#![forbid(unsafe_code)]
// Only `write` changes files.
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

pub mod address;
pub mod archive;
pub mod failure;
pub mod gossip;
pub mod hash_seed;
pub mod layout;
pub mod limits;
pub mod lists;
pub mod locate;
pub mod output;
pub mod shell;
pub mod snapshot;
pub mod system;
pub mod tree;
pub mod walk;
pub mod write;
