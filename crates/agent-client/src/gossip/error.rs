//! Errors of asking an agent and of reading keys.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

/// An agent did not return its members.
///
/// Its text is one sentence with the address, the cause and what to check.
#[derive(Debug, thiserror::Error)]
#[error("{addr}: {cause}")]
#[non_exhaustive]
pub struct Error {
    /// The address that was asked.
    pub addr: SocketAddr,
    /// What went wrong.
    pub cause: Cause,
}

/// Why an agent did not return its members.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Cause {
    /// No program listens at the address.
    #[error("connection refused: check that the agent runs and that this is its gossip port")]
    Refused,
    /// The time limit was reached before the answer was complete.
    #[error(
        "no complete answer within {0:?}: check that the host is up and no firewall blocks TCP to this port"
    )]
    TimedOut(Duration),
    /// A call to the operating system failed, for example because there is no route to the host.
    #[error("connection failed: {0}")]
    Io(io::Error),
    /// The connection was closed without an answer.
    ///
    /// Agents do this if the label is wrong, missing or not expected, and if 128 others ask at the same time.
    /// Programs with another protocol may do it, too.
    #[error(
        "connection closed without an answer: the label is wrong, or this is not a gossip port"
    )]
    NoAnswer,
    /// The answer does not begin like one of memberlist.
    #[error(
        "not a gossip port: the answer is in another protocol; \
         the usual ports are 7946 for Serf, 8301 for Consul and 4648 for Nomad"
    )]
    NotGossip,
    /// The answer is encrypted, and the client has no keys.
    #[error("gossip is encrypted, but no key was given: use the keyring of the agent")]
    KeyNeeded,
    /// The answer is encrypted with a key that the client does not have.
    #[error("no key fits: gossip is encrypted with another one; use the keyring of the agent")]
    WrongKey,
    /// The client has keys, but the answer is not encrypted.
    ///
    /// It was not read, because anyone on the network could have forged it.
    #[error("gossip is not encrypted, but a key was given: to accept that, ask without a key")]
    NotEncrypted,
    /// The agent replied with an error. This is its text, at most 300 bytes.
    #[error("the agent replied with an error: {0:?}")]
    Rejected(String),
    /// The answer is incomplete, exceeds a limit or violates the protocol.
    #[error("malformed answer: {0}")]
    Malformed(&'static str),
    /// The label has more than 255 bytes. No connection was made.
    #[error("the label has more than 255 bytes")]
    LabelTooLong,
    /// The operating system returned no random numbers for the encryption. No request was sent.
    #[error("cannot encrypt the request: the operating system returned no random numbers")]
    NoRandomNumbers,
}

/// Why a keyring cannot be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum KeyringError {
    /// The file cannot be read.
    #[error("cannot read the keyring: {0}")]
    Io(io::Error),
    /// The file is longer than 64 KiB, or it begins like a JSON array and is not one of strings.
    #[error("not a keyring: expected a JSON array of base64 keys, or one key, within 64 KiB")]
    NotAKeyring,
    /// There are no keys.
    #[error("the keyring has no keys")]
    Empty,
    /// A key is not base64, or AES does not allow its length.
    #[error("key {number} is not 16, 24 or 32 bytes in base64")]
    InvalidKey {
        /// The position of the key, from 1.
        number: usize,
    },
    /// An error in a file.
    #[error("{}: {error}", path.display())]
    WithPath {
        /// The file.
        path: PathBuf,
        /// What is wrong with it. This is never another `WithPath`.
        error: Box<KeyringError>,
    },
}
