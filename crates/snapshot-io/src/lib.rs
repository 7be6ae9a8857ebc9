//! Keeps a Serf snapshot on disk for a gossip agent: which nodes are alive, and how far its Lamport clocks are.
//!
//! After a crash the agent rejoins its cluster and does not handle old events again. The [`guide`] adds it to your
//! agent step by step.
//!
//! ```
//! use std::time::Duration;
//! use snapshot_io::{Event, Identity, Options};
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//! #   let dir = tempfile::tempdir()?;
//! #   std::env::set_current_dir(&dir)?;
//!     let limit = Duration::from_secs(5);
//!     let options = Options::new().identity(Identity::of_node("web-1")?.in_cluster("prod")?);
//!
//!     // Open the snapshot, and record what your gossip engine reports.
//!     let (log, _) = options.clone().open("serf.snapshot")?;
//!     log.record_alive("web-2", "10.0.0.2:7946")?;
//!     let position = log.record(Event::User(41.into()));
//!     log.durable(position).wait(limit)?; // Event 41 now survives a crash.
//!     log.close().wait(limit)?;
//!
//!     // After a restart, the agent recognises old events and rejoins its cluster.
//!     let (log, _) = options.open("serf.snapshot")?;
//!     assert!(log.is_old_event(41));
//!     let contact = log.rejoin().poll_contact().ok_or("no node is missing")?;
//!     assert_eq!(contact.addr(), "10.0.0.2:7946"); // Your engine dials this address.
//!     log.close().wait(limit)?;
//!     Ok(())
//! }
//! ```
//!
//! [`Snapshotter::record`] keeps an event in memory and returns at once. A writer thread writes the file, syncs it
//! according to [`Durability`], and compacts it when it has grown. Disk errors never reach the code that records:
//! [`Snapshotter::health`] reports them, and the log recovers as soon as the disk does. The crate also logs each problem,
//! to your subscriber of `tracing`, or else to your logger of `log`.
//!
//! In this documentation, the *host* is the program that embeds the crate. The guide calls it your *agent*.
//!
//! # For an agent
//!
//! | item | use it to |
//! |---|---|
//! | [`Options`] | open the snapshot |
//! | [`Identity`] | name the node and its cluster |
//! | [`Durability`] | choose how much a power cut can lose |
//! | [`Recovery`] | learn what the file had, such as the coordinate of the last run |
//! | [`Snapshotter`] | record events, recognise old ones, get an incarnation number, leave and close |
//! | [`Event`] | say what has happened in the cluster |
//! | [`Durable`] | wait until an event is stored, on a thread or in a task |
//! | [`Rejoiner`] | dial the missing nodes and the seeds |
//! | [`Health`] | learn whether the file keeps up |
//! | [`LamportClock`] | keep Lamport time, with the clocks that the snapshotter hands out |
//!
//! The other items below are their arguments, results and errors. A search for one of Serf's names, such as
//! `LastEventClock`, finds its counterpart.
//!
//! # For tools and tests
//!
//! The module [`tools`] reads and edits files that no agent uses, and has the interface of the file system. The module
//! `sim`, with the feature of this name, tests an agent on a simulated disk.
//!
//! # Scope
//!
//! This crate does no gossip. [snapshot-engine](snapshot_engine) decides what is written and what a file means, and
//! [snapshot-format](snapshot_format) parses and encodes its lines. You need only this crate as a dependency: it has
//! both as [`engine`] and [`format`](mod@format).
//!
//! It is tested on Linux, and in part for Windows under Wine. For macOS and FreeBSD, it is only compiled.
//! A host should ignore SIGXFSZ: otherwise a file size limit ends the process instead of returning an error.
#![forbid(unsafe_code)]

mod disk;
mod error;
/// The guide for authors of agents.
///
#[doc = include_str!("../EMBEDDING.md")]
// Its blocks are parts of programs, which `tests/it/guide` runs.
#[cfg(all(doc, not(doctest)))]
pub mod guide {}
mod incarnation;
mod open;
mod os;
mod rejoin;
mod report;
#[cfg(feature = "sim")]
pub mod sim;
mod snapshotter;
mod storage;
mod sync;
mod time;
pub mod tools;
mod wait;
mod writer;

#[doc(hidden)]
pub use disk::{NotReplaced, replace_file};
pub use error::{NotDurable, OpenError};
pub use incarnation::{IncarnationError, NextIncarnation};
pub use open::options::{OnForeignCluster, Options};
pub use open::recovery::{KeptFor, Recovery};
pub use open::size_limit::{SizeLimit, TooLarge};
pub use rejoin::candidate::OwnedCandidate;
pub use rejoin::{Contact, Rejoiner};
pub use report::metrics::MetricsPage;
pub use snapshot_engine::{
    Candidate, Cause, Clocks, Coordinate, Dropped, Durability, Event, Finding, FindingKind,
    FoundIdentity, Health, Identity, InvalidEvent, InvalidIdentity, InvalidMember, LamportTime,
    Member, Name, Policy, Position, Progress, Report, State, Stats, UnixMillis, Verdict, Warning,
};
pub use snapshot_format::{Addr, InvalidCoordinate, InvalidText, Runs, Text};
pub use snapshotter::Snapshotter;
pub use snapshotter::clock::LamportClock;
pub use snapshotter::members::Address;
pub use snapshotter::tee::tee;
#[doc(inline)]
pub use tools::{Access, Storage, StorageFile};
pub use wait::Durable;
#[doc(inline)]
pub use {snapshot_engine as engine, snapshot_format as format};
