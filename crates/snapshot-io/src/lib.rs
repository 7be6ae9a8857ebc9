//! Keeps a Serf snapshot on disk for a gossip agent: which nodes are alive, and how far its Lamport clocks are.
//!
//! After a crash the agent rejoins its cluster and does not handle old events again.
//!
//! ```
//! use std::time::Duration;
//! use snapshot_io::{Durability, Event, Options};
//!
//! let dir = tempfile::tempdir()?;
//! let (log, recovery) = Options::new().durability(Durability::Always).open(dir.path().join("serf.snapshot"))?;
//! assert_eq!(recovery.alive, 0);
//! log.record_alive("web-1", "10.0.0.1:7946")?;
//! let position = log.record(Event::User(42.into()));
//! log.durable(position).wait(Duration::from_secs(5))?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! [`Snapshotter::record`] keeps an event in memory and returns at once. A writer thread writes the file, syncs it
//! according to [`Durability`], and compacts it when it has grown. Disk errors never reach the code that records:
//! [`Snapshotter::health`] reports them, and the log recovers as soon as the disk does.
//!
//! | to | use |
//! |---|---|
//! | open a snapshot | [`Options`] |
//! | record events and wait until they are durable | [`Snapshotter`], [`Durable`] |
//! | contact the nodes of the last run | [`Rejoiner`] |
//! | read or edit a file offline | [`Exclusive`], [`read_document`], [`replay`] |
//! | test an agent on a simulated disk | the module `sim`, with the feature of this name |
//!
//! In the repository, `docs/EMBEDDING.md` is the guide, and `docs/LIBRARY.md` covers errors, findings, metrics and tests.
//!
//! This crate does no gossip, and runs on Unix and Windows. [snapshot-engine](snapshot_engine) decides what is written
//! and what a file means, and [snapshot-format](snapshot_format) parses and encodes its lines. You need only this crate
//! as a dependency: it has both as [`engine`] and [`format`](mod@format).
//! A host should ignore SIGXFSZ: otherwise a file size limit ends the process instead of returning an error.
#![forbid(unsafe_code)]

mod aside;
mod candidate;
mod clock;
mod disk;
mod durable;
mod error;
mod exclusive;
mod health_reporter;
mod incarnation;
mod members;
mod metrics;
mod offline;
mod open;
mod options;
mod os;
mod rejoin;
mod shared;
#[cfg(feature = "sim")]
pub mod sim;
mod snapshotter;
mod storage;
mod sync;
mod tee;
mod time;
mod utf16;
mod writer;

pub use candidate::OwnedCandidate;
pub use clock::LamportClock;
pub use durable::Durable;
pub use error::{NotDurable, OpenError};
pub use exclusive::Exclusive;
pub use incarnation::{IncarnationError, NextIncarnation};
pub use members::Address;
pub use metrics::MetricsPage;
pub use offline::{read_blocks, read_document, replay};
pub use open::Recovery;
pub use options::{OnForeignCluster, Options};
pub use os::OsStorage;
pub use rejoin::Rejoiner;
pub use snapshot_engine::{
    Candidate, Cause, Clocks, Coordinate, Document, DocumentReader, Durability, Engine, Event,
    Finding, FindingKind, FoundIdentity, Health, Identity, InvalidEvent, InvalidMember,
    LamportTime, Member, Membership, Mode, Name, Now, Outcome, Policy, Position, Progress, Replay,
    Report, State, Stats, UnixMillis, Verdict, Warning,
};
pub use snapshot_format::{
    Addr, Block, Decoder, InvalidCoordinate, InvalidText, Line, Record, Text, Trust,
};
pub use snapshotter::Snapshotter;
pub use storage::{Access, Comparison, Place, Storage, StorageFile};
pub use tee::tee;
pub use utf16::FromUtf16;
/// For agents with their own event loop, and for tools.
pub use {snapshot_engine as engine, snapshot_format as format};
