//! Finds the missing members of a cluster again, and keeps clusters apart.
//!
//! A guard runs beside an unmodified agent of Serf, Consul or Nomad. It records who is a member, and asks the agent to
//! join members that are missing and did not leave. This crate decides what to do, and the *host*, which is the program
//! that embeds it, makes the calls.
//!
//! | to | use |
//! |---|---|
//! | run a guard in threads | `Runner`, with the feature `std` |
//! | run a guard in an event loop of your own | [`Guard`]: results in, the next call out |
//! | know which nodes are to be found again | [`Record`] |
//! | check whether a node belongs to the cluster | [`rules`] |
//! | keep two leaders of Consul or Nomad apart | [`raft`], [`Guard::servers_to_ask`] |
//! | let a server return that Raft has removed | [`Guard::handle_files`], [`Guard::handle_index`] |
//! | heal a partition of any length | [`Guard::handle_leader`] |
//! | tell the operator | [`Notice`] and [`Refusal`] |
//!
//! ```
//! use cluster_guard::{Encryption, Guard, Member, Next, OwnList, Pool, Record, Run, Settings, State};
//! use snapshot_engine::{Instant, Now};
//!
//! let settings = Settings { pool: Pool::Consul, encryption: Encryption::Off, trust_names: false };
//! let once = Run { once: true, dry_run: false };
//! let mut guard = Guard::new(settings, once, Record::default(), 7, Instant::default());
//! loop {
//!     let now = Now::default();
//!     match guard.poll(now.instant) {
//!         Next::List => {
//!             // Ask the agent for its members here.
//!             let own = Member {
//!                 name: b"web-1".to_vec(),
//!                 addr: "10.0.0.1:8301".parse()?,
//!                 id: Some("5f0e".to_owned()),
//!                 is_server: true,
//!                 area: "dc1".to_owned(),
//!                 state: State::Alive,
//!             };
//!             let list = OwnList { name: own.name.clone(), members: [own].into_iter().collect() };
//!             guard.handle_list(now, Some(list));
//!         }
//!         Next::Ask { question, addr } => {
//!             println!("Ask {:?} about Raft here", guard.servers_to_ask(question));
//!             guard.handle_reports(question, Vec::new());
//!             println!("Ask {addr} for its members here");
//!             guard.handle_answer(now.instant, question, None);
//!         }
//!         Next::Join { addr } => {
//!             println!("Let the agent join {addr} here");
//!             guard.handle_join(now.instant, true);
//!         }
//!         Next::SetAside => println!("Begin a new file here"),
//!         Next::Wait(at) => println!("Wait until {at:?} or the next result"),
//!         Next::Done => break,
//!     }
//! }
//! assert_eq!(guard.poll_notice().map(|notice| notice.to_string()).as_deref(), Some("no node is missing"));
//! # Ok::<(), std::net::AddrParseError>(())
//! ```
//!
//! # When clusters can still merge
//!
//! A join needs evidence that both sides are one cluster now. Some harmful cases leave none, such as a machine that
//! was copied with its address, so only different gossip keys keep clusters apart in every case. The page `docs/GUARD.md` of the
//! project lists these cases.
//!
//! # The file
//!
//! The record is kept in a snapshot: [`Record::write_to`] writes it, and [`Record::read_from`] reads it. What a snapshot
//! has no lines for, such as node ids, is in its comments, so every tool for snapshots can inspect and edit the file.
//!
//! # Why not `Rejoin`
//!
//! [`Rejoin`](snapshot_engine::Rejoin) relies on the gossip engine to refuse the nodes of other clusters. A guard checks a
//! node itself, between the first contact and the join, and joins one node at a time.
#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;
#[cfg(feature = "std")]
extern crate std;

pub mod file;
mod guard;
mod member;
mod notice;
pub mod raft;
mod record;
mod refusal;
pub mod rules;
#[cfg(feature = "std")]
mod runner;
mod settings;

pub use guard::{Counts, Guard, Next, Question, Run};
pub use member::{Member, Members, OwnList, State};
pub use notice::Notice;
pub use record::{Changes, Files, Node, Record, Status};
pub use refusal::{Reason, Refusal};
#[cfg(feature = "std")]
pub use runner::{Agents, Handle, Journal, Runner};
pub use settings::{AgentConfig, Encryption, Pool, Settings};
