//! Reads the data directories of Consul and Nomad agents, and plans the smallest fix after which their cluster serves.
//!
//! This crate changes no file and opens no connection. It does not read gossip snapshots either: the caller adds their
//! nodes to the facts.
//!
//! The sentences of a plan are written for the operator of `serfsnap`, and name its flags: `--lost` is
//! [`Circumstances::lost`], `--map` is [`Circumstances::moved`], `--back-to` is [`Plan::back_to`], and `--config` is the
//! second argument of [`read::directory`]. Another program can make its own sentences from the other fields of [`Plan`].
//!
//! | to | use |
//! |---|---|
//! | gather the [`Facts`] of a directory | [`read::directory`] |
//! | read only Raft's data, or a configuration | [`read::raft`], [`read::Settings`] |
//! | judge a cluster | [`Plan::new`], a pure function of the facts, which gives the plan of `serfsnap` |
//! | go back to a snapshot if no log is intact | [`Plan::back_to`] |
//! | pass further [`Choices`], such as `--any-order` or `--give-up-snapshot` | [`Plan::with_empty_logs`] |
//!
//! ```
//! use std::path::Path;
//! use cluster_recovery::{Circumstances, Plan, Verdict, read};
//!
//! # let dir = tempfile::tempdir()?;
//! # std::env::set_current_dir(&dir)?;
//! let wiped = Path::new("wiped-server");
//! std::fs::create_dir_all(wiped)?;
//! let facts = read::directory(wiped, None)?;
//! let circumstances = Circumstances {
//!     lost: &[],
//!     now: 1_800_000_000,
//!     moved: &|_address| None,
//!     reach: &|_product, agents| vec![Vec::new(); agents.len()],
//! };
//! assert_eq!(Plan::new(&[("s1", &facts)], circumstances).verdict(), Verdict::Unknown);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
#![forbid(unsafe_code)]

mod details;
mod empty_log;
mod facts;
mod log;
mod plan;
pub mod read;

pub use crate::details::{
    AppliedMap, Ballot, ClientState, ConfigDetails, Details, Emptied, Entries, GossipDetails, Hole,
    KeysInRaft, Keystore, LostHeader, OutsideKeyring, Oversized, Owners, RaftDetails, ReadOnly,
    Reading, Restart, Snapshot, TermHead, UnreadConfig, Unusable, WalFaults,
};
pub use crate::empty_log::empty_log;
pub use crate::facts::{
    Config, Facts, Gossip, Keyring, Metadata, Node, PeersFile, Product, Raft, host_of,
};
pub use crate::log::{Block, Configuration, Log, Position, Server, Store};
pub use crate::plan::{
    Action, Cause, Choices, Circumstances, Contacts, Fallback, GiveUp, Kind, Member, Missing,
    MoveAnswer, Outside, Plan, Reach, Restored, Role, Side, Source, Step, Turn, Verdict,
};
