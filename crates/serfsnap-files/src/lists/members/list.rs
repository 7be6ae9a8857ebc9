//! Member lists, independent of their format.

use std::fmt;

use agent_client::members::{Member, Product};

/// What to do next, for all messages about other text.
pub(super) const USE: &str = "use the output of `consul members`, `nomad server members` or `serf members`, \
    or the JSON of `/v1/agent/members`";

/// The members that an agent knew at one time.
#[derive(Debug, Default)]
pub struct MemberList {
    pub members: Vec<Member>,
    pub product: Option<Product>,
    /// Whether the list is known to be complete. Otherwise a missing member may be in another part.
    pub is_whole: bool,
}

/// Why a text is not a member list, and the line that shows it.
#[derive(Debug)]
pub struct Problem {
    pub line: u64,
    pub why: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.why)
    }
}
