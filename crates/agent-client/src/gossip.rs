//! Asks an agent of a gossip cluster for its list of members, without joining the cluster.
//!
//! ```
//! use agent_client::gossip::Client;
//!
//! # let addr = example_agent()?;
//! for member in Client::new().members(addr)? {
//!     println!("{} at {}: {}", member.name.escape_ascii(), member.addr, member.state);
//! }
//! #
//! # // Knows one member, web-1 at 10.0.0.1.
//! # fn example_agent() -> std::io::Result<std::net::SocketAddr> {
//! #     use std::io::{Read, Write};
//! #     let listener = std::net::TcpListener::bind("127.0.0.1:0")?;
//! #     let addr = listener.local_addr()?;
//! #     std::thread::spawn(move || {
//! #         let (mut stream, _) = listener.accept()?;
//! #         stream.read_to_end(&mut Vec::new())?;
//! #         stream.write_all(
//! #             b"\x06\x83\xa5Nodes\x01\xacUserStateLen\0\xa4Join\xc2\
//! #             \x87\xa4Name\xa5web-1\xa4Addr\xa4\x0a\0\0\x01\xa4Port\xcd\x1f\x0a\xa4Meta\xc0\
//! #             \xabIncarnation\x01\xa5State\0\xa3Vsn\xc0",
//! #         )
//! #     });
//! #     Ok(addr)
//! # }
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The agents of Serf, Consul and Nomad gossip with [memberlist](https://github.com/hashicorp/memberlist).
//! Two agents regularly exchange their lists of members over TCP, which memberlist calls push/pull.
//! A [`Client`] takes part in one such exchange with an empty list: the agent answers with its own list and learns nothing.
//! This needs no HTTP or RPC API and no token, only the gossip port.
//!
//! In an encrypted cluster it also needs a key:
//!
//! ```no_run
//! use std::time::Duration;
//! use agent_client::gossip::{Client, Keyring};
//!
//! let keyring = Keyring::read_file("/opt/consul/serf/local.keyring")?;
//! let client = Client::new().keyring(keyring).timeout(Duration::from_secs(3));
//! let members = client.members("10.0.0.1:8301".parse()?)?;
//! let servers = members.iter().filter(|member| member.tag("role") == Some(b"consul"));
//! println!("{} servers", servers.count());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The other side may be broken or hostile: the time and the length of its answer are limited, and so is the memory, to
//! about 100 MiB for the longest answer.
//! This module does not join clusters, send events or resolve host names.

mod answer;
mod cipher;
mod client;
mod compression;
mod connection;
mod error;
mod keyring;
mod member;
mod message;

pub use answer::Answer;
pub use client::Client;
pub use error::{Cause, Error, KeyringError};
pub use keyring::Keyring;
pub use member::{Member, ProtocolVersions, State};
