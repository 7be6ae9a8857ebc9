//! Properties of the snapshot crates and of cluster-recovery, as functions that panic if a property is violated.
//!
//! `src/tests/corpus.rs` checks each property on the files of `corpus/<target>/` and on simple mutations of them.
//! cargo-fuzz searches for more inputs, see `README.md`.
//!
//! The function of each target describes its input format.
//! [`stretch`] and [`expand`] decode a compact notation, with which a few bytes can represent a large or sealed file.
//!
//! ```
//! use serfsnap_fuzz::{expand, replay};
//!
//! let input = b"alive: a 10.0.0.1:7946\n#@seal\n";
//! assert!(expand(input).starts_with(b"alive: a 10.0.0.1:7946\n#@seal: 23 "));
//! replay(input);
//! ```
#![forbid(unsafe_code)]

mod chunks;
mod input;
mod parse;
mod read;
mod recovery;
mod replay;
mod roundtrip;
mod sealed;
#[cfg(test)]
mod tests;

pub use chunks::decoder_chunks;
pub use input::{MAX_STRETCHED, RUN, RUN_LENGTHS, SEAL_MARK, expand, stretch};
pub use parse::parse;
pub use recovery::{raft_db, raft_wal, settings};
pub use replay::replay;
pub use roundtrip::roundtrip;
pub use sealed::sealed;

/// A property of an input; it panics if the property is violated.
pub type Property = fn(&[u8]);

/// Every target with its name, which is also the name of its corpus directory.
pub const TARGETS: [(&str, Property); 8] = [
    ("parse", parse),
    ("decoder_chunks", decoder_chunks),
    ("roundtrip", roundtrip),
    ("replay", replay),
    ("sealed", sealed),
    ("raft_db", raft_db),
    ("raft_wal", raft_wal),
    ("settings", settings),
];
