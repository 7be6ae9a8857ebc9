//! The agent to follow, and the log for its events.

use std::time::Duration;

use serfsnap_files::failure::Failure;

use crate::commands::record::member::Recorder;

/// An agent to follow.
#[derive(Debug)]
pub(crate) struct Agent {
    pub(super) addr: String,
    pub(super) key: Option<String>,
    pub(super) timing: Timing,
}

/// Records the events of an agent.
pub(crate) trait Log: Recorder {
    /// Reports what could not be recorded. If `repeats` is true, the same message is reported only once.
    fn note(&mut self, place: &str, repeats: bool, outcome: Result<(), String>);
    /// Closes the log after a leave and opens it again.
    fn begin_again(&mut self) -> Result<(), Failure>;
}

/// Intervals and time limits.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timing {
    /// Interval between requests for the clocks; Serf writes them to its file as often.
    pub(super) clocks: Duration,
    /// Interval between requests for the member list. Events arrive earlier, but the agent drops them if the client is
    /// too slow, and reports only the last of several changes within a few seconds, or none.
    pub(super) members: Duration,
    /// Time limit for an answer.
    pub(super) answer: Duration,
    /// Delay before the first reconnection; it doubles up to `longest_wait`.
    pub(super) wait: Duration,
    pub(super) longest_wait: Duration,
}

impl Agent {
    pub(crate) fn new(addr: String, key: Option<String>) -> Self {
        Self { addr, key, timing: Timing::default() }
    }
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            clocks: Duration::from_millis(500),
            members: Duration::from_secs(30),
            answer: Duration::from_secs(30),
            wait: Duration::from_millis(100),
            longest_wait: Duration::from_secs(10),
        }
    }
}

/// Checks that the text is HOST:PORT.
pub(crate) fn addr(text: &str) -> Result<String, String> {
    // Unlike an agent, the resolver of the system also accepts IPv6 without brackets, such as `::1:7373`.
    let parts = text.rsplit_once(':').filter(|_| !text.contains(['@', '?']));
    let valid = parts.is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok());
    if valid { Ok(text.to_owned()) } else { Err("host:port, such as 127.0.0.1:7373".to_owned()) }
}
