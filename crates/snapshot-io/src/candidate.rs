//! A rejoin candidate that outlives the lock on the state.

use snapshot_engine::UnixMillis;

/// A node to contact after a restart, with owned strings.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OwnedCandidate {
    /// The name, which need not be UTF-8.
    pub name: Vec<u8>,
    /// The last address as `host:port`.
    pub addr: String,
    /// When the node failed, or `None` if it was alive. Failed nodes are a last resort.
    pub failed: Option<UnixMillis>,
}
