//! What answers at an address that accepts a connection.

use std::net::{SocketAddr, TcpStream};

use agent_client::gossip::{Cause, Client, Member};

/// The longest name that a snapshot can have. Longer ones are not kept, because a probe can have many answers.
const MAX_NAME_BYTES: usize = 16 * 1024;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// An agent with this name, and the node ID that agents of Consul and Nomad have.
    Agent { name: Vec<u8>, id: Option<Vec<u8>> },
    /// An agent whose own list does not show which member it is.
    Unnamed,
    /// An agent that encrypts its gossip, and no keyring was given.
    KeyNeeded,
    /// An agent that encrypts its gossip with another key or label.
    WrongKey,
    /// An agent that does not encrypt its gossip, although a keyring was given. Its answer may be forged.
    NotEncrypted,
    /// A program with another protocol.
    NotAgent,
    /// The connection was closed without an answer. Agents do this if the label is wrong.
    Closed,
    /// No complete answer arrived in time.
    Silent,
}

impl Reply {
    /// Asks over an open connection.
    pub fn new(client: &Client, addr: SocketAddr, connection: TcpStream) -> Self {
        match client.identify(addr, connection) {
            Ok(Some(member)) if member.name.len() <= MAX_NAME_BYTES => Self::named(member),
            Ok(_) => Self::Unnamed,
            Err(error) => Self::without_list(&error.cause),
        }
    }

    fn named(member: Member) -> Self {
        let id = member.tag("id").map(<[u8]>::to_vec);
        Self::Agent { name: member.name, id }
    }

    fn without_list(cause: &Cause) -> Self {
        match cause {
            Cause::KeyNeeded => Self::KeyNeeded,
            Cause::WrongKey => Self::WrongKey,
            Cause::NotEncrypted => Self::NotEncrypted,
            Cause::Rejected(_) => Self::Unnamed,
            Cause::NotGossip | Cause::Malformed(_) => Self::NotAgent,
            Cause::NoAnswer => Self::Closed,
            _ => Self::Silent,
        }
    }

    /// Returns the word for programs.
    pub const fn as_str(&self) -> &'static str {
        match self {
            Self::Agent { .. } | Self::Unnamed => "agent",
            Self::KeyNeeded => "key-needed",
            Self::WrongKey => "wrong-key",
            Self::NotEncrypted => "not-encrypted",
            Self::NotAgent => "not-an-agent",
            Self::Closed => "closed",
            Self::Silent => "silent",
        }
    }

    pub const fn is_agent(&self) -> bool {
        !matches!(self, Self::NotAgent | Self::Closed | Self::Silent)
    }
}
