//! Asks agents of Serf over their RPC, and receives their events.
//!
//! ```no_run
//! use std::time::Duration;
//! use agent_client::rpc::Client;
//!
//! let mut agent = Client::connect("127.0.0.1:7373", None, Duration::from_secs(30))?;
//! agent.subscribe()?;
//! println!("{} members", agent.members()?.len());
//! agent.join(&["10.0.0.2:7946"])?;
//! while let Some((change, members)) = agent.next_change(Duration::from_secs(5))? {
//!     println!("{change:?}: {} members", members.len());
//! }
//! # Ok::<(), agent_client::rpc::Error>(())
//! ```
//!
//! A [`Client`] blocks until an answer has arrived.
//! [`Protocol`] is a connection without its socket, for programs that wait for other things at the same time.

mod change;
mod client;
mod error;
mod frame;
mod message;
mod protocol;

pub use change::Change;
pub use client::{Client, open, open_for_key};
pub use error::Error;
pub use message::Stats;
pub use protocol::{Incoming, Protocol};
