//! Why a connection to an agent ends.

use std::fmt;
use std::io;
use std::time::Duration;

/// The maximum size of a value in bytes: enough for the list of a hundred thousand members with their tags.
pub(super) const MAX_VALUE: usize = 32 * 1024 * 1024;

/// Why a connection failed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// Permanent: a new connection would be refused, too.
    Refused {
        /// The command that the agent refused, such as `handshake` or `auth`.
        command: &'static str,
        /// Its reason.
        error: String,
    },
    /// The agent could not join any of the others. The connection can still be used.
    NotJoined(String),
    /// More than 100,000 changes of members arrived during other requests.
    TooManyEvents,
    /// The bytes are not Serf's protocol.
    Garbled(String),
    /// An answer has more than 32 MiB.
    TooLong,
    /// No answer arrived within this time.
    Silent(Duration),
    /// The agent has closed the connection.
    Closed,
    /// An error of the operating system.
    Io(String),
    /// Permanent: the key would go to another host, and the address does not allow that. Nothing was sent.
    PlainText,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused { command: "stream", error } => {
                write!(f, "it refuses to send events: {error}")
            }
            Self::Refused { command: command @ ("handshake" | "auth"), error } => {
                write!(f, "it refuses the {command}: {error}")
            }
            Self::Refused { command, error } => {
                write!(f, "it refuses `{command}`: {error}; give the RPC key of the agent")
            }
            Self::NotJoined(error) => {
                write!(
                    f,
                    "it could not join: {error}; check the address and that the agent there runs"
                )
            }
            Self::TooManyEvents => f.write_str("too many events are waiting to be read"),
            Self::Garbled(what) => write!(f, "this is not Serf's RPC: {what}"),
            Self::TooLong => write!(f, "an answer is longer than {MAX_VALUE} bytes"),
            Self::Silent(patience) => write!(f, "no answer for {} s", patience.as_secs()),
            Self::Closed => f.write_str("it has closed the connection"),
            Self::Io(error) => f.write_str(error),
            Self::PlainText => f.write_str(
                "the RPC key was not sent, because it would go to another host without encryption: use a tunnel, or \
                 begin the address with tcp:// if the network is trusted",
            ),
        }
    }
}

impl std::error::Error for Error {}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::Io(error.to_string())
    }
}
