//! Stands in for unix sockets on Windows, where the agents do not listen on them.

use std::path::PathBuf;

use ureq::Agent;
use ureq::config::Config;

use super::OptionsError;
use super::counter::Counter;

/// Refuses the address.
pub(super) fn agent(
    _config: Config,
    path: PathBuf,
    _counter: Counter,
) -> Result<Agent, OptionsError> {
    Err(OptionsError::NoUnixSockets(path))
}
