//! Members as agents list them, and the JSON of such lists.
//!
//! ```
//! use agent_client::members::{Status, parse_json};
//!
//! let json = br#"[{"Name": "web-1", "Addr": "10.0.0.1", "Port": 8301, "Status": 1, "Tags": {"dc": "dc1"}}]"#;
//! let list = parse_json(json)?;
//! assert_eq!(list.members[0].status, Status::Alive);
//! assert_eq!(list.members[0].tags.get("dc"), Some("dc1"));
//! # Ok::<(), agent_client::members::ParseError>(())
//! ```
//!
//! This module does not read tables, which the agents' tools print for people.

mod address;
mod error;
mod json;
mod member;
mod stream;

pub use address::host_port;
pub use error::ParseError;
pub use json::parse_json;
pub use member::{List, Member, Product, Status, Tags};
pub(crate) use stream::read_json;
