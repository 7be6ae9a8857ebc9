//! Asks Linux whether a file is open for writing. This is a part of `serfsnap`, without a stable API.
//!
//! Neither std, rustix nor nix has the call, so this crate has the only `unsafe` block of the project. It does nothing
//! else: the caller deals with signals and users. On other systems the crate is empty.
// Only `serfsnap_files::write` changes files.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

#[cfg(target_os = "linux")]
mod read_lease;

#[cfg(target_os = "linux")]
pub use read_lease::has_writer;
