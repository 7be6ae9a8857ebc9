//! Reads the data directories of Consul and Nomad agents, and plans the smallest fix after which their cluster serves.
//!
//! This crate changes no file and opens no connection. It does not read gossip snapshots either: the caller adds their
//! nodes to the facts.
//!
//! The sentences of a plan are written for the operator of `serfsnap`, and name its flags: `--lost` is
//! [`Circumstances::lost`], `--map` is [`Circumstances::moved`], `--back-to` is [`Plan::back_to`], and `--config` is the
//! second argument of [`read::directory`]. Another program can make its own sentences from the [`Question`] of a refusal.
//!
//! `serfsnap` refuses more than [`Plan::new`] does, and its plan can differ. Before the plan, it corrects the name and
//! the address of each server by comparing all gossip snapshots. After it, it checks the addresses of the machines, and
//! the journals of earlier recoveries. So "will serve" rests here on the facts alone, as the caller has given them.
//!
//! | to | use |
//! |---|---|
//! | gather the [`Facts`] of a directory | [`read::directory`] |
//! | read only Raft's data, or a configuration | [`read::raft`], [`read::Settings`] |
//! | judge a cluster | [`Plan::new`], a pure function of the facts |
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
    AppliedMap, Ballot, ClientState, ConfigDetails, ConfigFiles, Details, Emptied, Entries,
    GossipDetails, Head, Hole, KeysInRaft, Keystore, LostHeader, OutsideKeyring, Oversized, Owners,
    RaftDetails, ReadOnly, Reading, Restart, Snapshot, TermHead, UnreadConfig, Unusable, WalFaults,
};
pub use crate::empty_log::empty_log;
pub use crate::facts::{
    Config, Facts, Gossip, Keyring, Metadata, Node, PeersFile, Product, Raft, host_of,
};
pub use crate::log::{Block, Configuration, Log, Position, Server, Store};
pub use crate::plan::{
    Action, Cause, Choices, Circumstances, Contacts, Fallback, GiveUp, Kind, Member, Missing,
    MoveAnswer, Outside, Plan, Question, Reach, Refusal, Restored, Role, Side, Source, Step, Turn,
    Verdict,
};
