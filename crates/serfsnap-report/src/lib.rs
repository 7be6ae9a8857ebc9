//! A part of `serfsnap`, without a stable API: the web page about a snapshot or a fleet.
//!
//! [`file_page`] and [`fleet_page`] each make a whole page, which may begin with the [`verdict`] of `doctor`.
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

mod axis;
pub mod file_page;
pub mod fleet_page;
mod graph;
mod html;
mod logs;
mod matrix;
mod order;
mod page;
mod plots;
mod samples;
mod tables;
mod timeline;
pub mod verdict;

pub use self::page::Report;

#[cfg(test)]
mod tests;
