//! The line format of Serf's snapshot files: parse, encode, split, seal and salvage.
//!
//! A snapshot is the append-only text log in which HashiCorp Serf, Consul and Nomad agents record which nodes are alive,
//! and how far their Lamport clocks are.
//!
//! ```
//! use snapshot_format::{Lines, Record};
//!
//! let file = b"alive: web-1 10.0.0.1:7946\nclock: 7\nevent-clock: 1";
//! let mut lines = Lines::new(file);
//! for line in &mut lines {
//!     match line.record() {
//!         Ok(Record::Alive { name, addr }) => println!("{name} is at {addr}"),
//!         Ok(record) => println!("{record}"),
//!         Err(error) => println!("line {}: {error}", line.number),
//!     }
//! }
//! // The last line has no newline, so it is torn and does not count.
//! assert_eq!(lines.remainder(), b"event-clock: 1");
//! ```
//!
//! | to | use |
//! |---|---|
//! | parse a file in memory | [`Lines`] |
//! | parse a file in memory and check its seals | [`Blocks`] |
//! | parse a file in pieces and check its seals | [`Decoder`] |
//! | pass blocks to another thread | [`BlockCopies`] |
//! | write lines and seals | [`Record::encode`], [`seal_batch`], [`Sealer`] |
//! | recover records from damaged lines | [`salvage()`] |
//! | correct lines that were typed by hand | [`intended`] |
//!
//! | feature | adds |
//! |---|---|
//! | `std` | faster searches and checksums, and conversions of errors to `io::Error` |
//! | `serde` | `Serialize` and `Deserialize` for records and their parts, which borrow from the input as `&str` does |
//!
//! In this crate, a *host* is the part of an address before its port: an IP address or a host name.
//!
//! This crate needs `alloc` but not `std`, and does no I/O.
//! [snapshot-engine](https://docs.rs/snapshot-engine) decides what the lines mean together, and
//! [snapshot-io](https://docs.rs/snapshot-io) reads and writes the files.
//! In the repository, `docs/FORMAT.md` specifies the format.
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;
#[cfg(feature = "std")]
extern crate std;

mod addr;
mod blocks;
mod checksum;
mod common_lines;
mod coordinate;
mod copies;
mod debug;
mod decoder;
mod error;
#[doc(hidden)]
pub mod formatting;
mod grammar;
#[cfg(feature = "std")]
mod io_error;
mod lines;
mod record;
mod salvage;
mod seal;
#[cfg(feature = "serde")]
#[doc(hidden)]
pub mod serialization;
mod text;
mod time;
mod typos;

pub use blocks::Blocks;
#[doc(hidden)]
pub use common_lines::{CommonLine, CommonLines, LineSorter};
pub use coordinate::{Coordinate, DIMENSIONS, InvalidCoordinate};
pub use copies::BlockCopies;
pub use decoder::{Block, Decoder, Trust};
pub use error::{ParseError, Problem};
#[cfg(all(debug_assertions, feature = "std"))]
#[doc(hidden)]
pub use grammar::PARSED_LINES;
pub use lines::{Line, Lines, MAX_LINE};
#[doc(hidden)]
pub use record::KEYWORDS;
pub use record::{FORMAT, MAX_NAME, Record, Runs};
pub use salvage::salvage;
pub use seal::{MAX_BATCH, MAX_SEAL_LINE, Seal, SealFault, Sealer, seal_batch};
pub use text::{Addr, InvalidText, Name, Text, Verbatim};
pub use time::{LamportTime, UnixMillis};
pub use typos::intended;
#[doc(hidden)]
pub use typos::{LineEnd, may_be_mistyped};
