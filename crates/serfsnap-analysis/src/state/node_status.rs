//! The status of a node, and how it changes.

use std::fmt;

use serde::Serialize;
use serfsnap_files::output::json::Text;
use snapshot_engine::State;
use snapshot_format::{Addr, Name, UnixMillis};

/// The status of a node in a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeStatus<'a> {
    Alive(Addr<'a>),
    /// Last address, and the time of the failure.
    Failed(Addr<'a>, UnixMillis),
}

/// The kind of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    Alive,
    Moved,
    NotAlive,
    Failed,
}

/// A node with a different status in two states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Change<'a> {
    pub name: Name<'a>,
    pub before: Option<NodeStatus<'a>>,
    pub after: Option<NodeStatus<'a>>,
}

impl<'a> NodeStatus<'a> {
    pub fn of(state: &'a State, name: Name<'_>) -> Option<Self> {
        let failed = || state.failure_of(name).map(|(addr, at)| Self::Failed(addr, at));
        state.addr_of(name).map(Self::Alive).or_else(failed)
    }

    pub const fn addr(&self) -> Addr<'a> {
        match *self {
            Self::Alive(addr) | Self::Failed(addr, _) => addr,
        }
    }

    pub const fn failed_at(&self) -> Option<UnixMillis> {
        match *self {
            Self::Alive(_) => None,
            Self::Failed(_, at) => Some(at),
        }
    }

    pub const fn word(&self) -> &'static str {
        match self {
            Self::Alive(_) => "alive",
            Self::Failed(..) => "failed",
        }
    }
}

impl fmt::Display for NodeStatus<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.word(), self.addr())
    }
}

impl ChangeKind {
    /// The word in tables and in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Moved => "moved",
            Self::NotAlive => "not-alive",
            Self::Failed => "failed",
        }
    }
}

impl<'a> Change<'a> {
    pub fn kind(&self) -> ChangeKind {
        match (self.before, self.after) {
            (_, None) => ChangeKind::NotAlive,
            (_, Some(NodeStatus::Failed(..))) => ChangeKind::Failed,
            (Some(NodeStatus::Alive(_)), Some(NodeStatus::Alive(_))) => ChangeKind::Moved,
            (_, Some(NodeStatus::Alive(_))) => ChangeKind::Alive,
        }
    }

    /// Returns the current address, or the last one if the node is gone.
    pub fn addr(&self) -> Option<Addr<'a>> {
        self.after.or(self.before).map(|status| status.addr())
    }

    /// Returns the previous address if the node is alive at another one now.
    pub fn moved_from(&self) -> Option<Addr<'a>> {
        let before = self.before?.addr();
        (self.after?.addr() != before && self.kind() == ChangeKind::Moved).then_some(before)
    }
}

/// A status in JSON.
#[derive(Serialize)]
pub struct NodeStatusRow<'a> {
    status: &'static str,
    #[serde(flatten)]
    addr: Text<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    failed_at_ms: Option<u64>,
}

impl<'a> From<NodeStatus<'a>> for NodeStatusRow<'a> {
    fn from(status: NodeStatus<'a>) -> Self {
        let addr = Text::new("addr", status.addr().as_bytes());
        let failed_at_ms = status.failed_at().map(|at| at.0);
        Self { status: status.word(), addr, failed_at_ms }
    }
}
