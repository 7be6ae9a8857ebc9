//! Why recording from a connection ends.

use std::io;

use agent_client::rpc::Error;
use serfsnap_files::failure::Failure;

/// Why a connection ended.
pub(super) enum End {
    Fault(Error),
    Failure(Failure),
    /// A signal arrived.
    Stopped,
}

impl From<Error> for End {
    fn from(fault: Error) -> Self {
        Self::Fault(fault)
    }
}

impl From<io::Error> for End {
    fn from(error: io::Error) -> Self {
        Self::Fault(error.into())
    }
}

/// Says what went wrong and what to do next, in terms of the command line.
pub(super) fn explain(fault: &Error) -> String {
    match fault {
        Error::Refused { command: "stream", .. } => {
            format!("{fault}; if the agent has a key, give it with --auth")
        }
        fault => fault.to_string(),
    }
}
