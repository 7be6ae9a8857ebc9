//! The state machine of Serf's snapshot files: what their records mean, and when to write, sync and replace a file.
//!
//! This crate makes no system calls. It has no clock and no threads, and is `no_std` with `alloc`.
//! The *host* is the program that embeds it, usually a gossip agent with snapshot-io: the host reports the events and
//! the time, and carries out the file operations.
//!
//! | to | use |
//! |---|---|
//! | keep a snapshot in an agent | [snapshot-io](https://docs.rs/snapshot-io), which makes the calls |
//! | read a snapshot | [`Replay`]: records become a [`State`], and a [`Report`] lists what was damaged |
//! | decide what to write | [`Engine`]: events in, file operations out |
//! | change a file offline | [`Document`] |
//! | find the cluster again | [`Rejoin`]: which node to contact, and when |
//! | parse single lines | [snapshot-format](snapshot_format) |
//!
//! ```
//! use snapshot_engine::{Engine, Event, LogStart, Member, Now, Outcome, Policy, State};
//!
//! let policy = Policy::default();
//! let mut engine = Engine::new(policy.clone(), State::new(&policy, 7), LogStart::Missing);
//! let now = Now::default();
//! engine.handle_event(now, Event::MemberJoin(Member::new(b"web-1", b"10.0.0.1:7946")?));
//! let position = engine.request_sync();
//! while let Some(effect) = engine.poll_effect(now) {
//!     // Carry out this file operation here, and report how it ended.
//!     engine.handle_outcome(now, effect, Outcome::Done);
//! }
//! assert!(engine.progress().durable >= position);
//! # Ok::<(), snapshot_engine::InvalidMember>(())
//! ```
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;
#[cfg(feature = "std")]
extern crate std;

mod candidates;
mod debug;
mod document;
mod engine;
mod event;
mod finding;
mod health;
mod identity;
mod nodes;
mod policy;
mod progress;
mod rejoin;
mod replay;
#[cfg(feature = "serde")]
mod serialization;
mod state;
mod time;

pub use candidates::Candidate;
pub use document::{Document, DocumentReader};
pub use engine::{Effect, Engine, LogFile, LogStart, Outcome};
pub use event::{Event, InvalidEvent, InvalidMember, Member};
pub use finding::{Finding, FindingKind};
pub use health::{Cause, Health, Warning};
pub use identity::{Identity, InvalidIdentity};
pub use policy::{Durability, Policy};
pub use progress::{Dropped, Position, Progress, Stats};
pub use rejoin::{Attempt, Membership, Next, Rejoin};
pub use replay::{FoundIdentity, MAX_FINDINGS, Mode, Replay, Report, Verdict};
/// For the rest of the line format, such as writing seals.
pub use snapshot_format as format;
pub use snapshot_format::{
    Addr, Block, Coordinate, Decoder, InvalidCoordinate, InvalidText, LamportTime, Line, Lines,
    MAX_NAME, Name, ParseError, Problem, Record, Runs, Seal, SealFault, Text, Trust, UnixMillis,
    Verbatim,
};
pub use state::{Clocks, State};
pub use time::{Instant, Now};
