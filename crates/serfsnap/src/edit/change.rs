//! The changes between a file and its replacement.

use std::collections::BTreeMap;

use serfsnap_analysis::state::difference::{ClockChange, Difference, View};
use serfsnap_analysis::state::node_status::{Change, NodeStatus};
use serfsnap_files::output::escape::count;
use snapshot_engine::Document;
use snapshot_format::Name;

use crate::edit::original::Original;

/// All changes, sorted by name.
#[derive(Default)]
pub(crate) struct Changes<'a> {
    pub(crate) nodes: Vec<NodeChange<'a>>,
    pub(crate) clocks: Vec<ClockEdit>,
}

/// A node whose status changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NodeChange<'a> {
    pub(crate) seen: Seen,
    pub(crate) name: Name<'a>,
    /// The old status: alive nodes as Serf reads them, failed nodes as our reader does. `None` if the node is not in
    /// the file.
    pub(crate) was: Option<NodeStatus<'a>>,
    pub(crate) becomes: Option<NodeStatus<'a>>,
    /// Whether our reader recovers the new status from the old file. The change then comes from the repair, and not
    /// from the command.
    pub(crate) mended: bool,
}

/// A clock that changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClockEdit {
    pub(crate) seen: Seen,
    pub(crate) change: ClockChange,
}

/// The setting of `rejoin_after_leave` under which an agent sees a change. It matters only in files with a `leave`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Seen {
    Both,
    Rejoining,
    Leaving,
}

impl<'a> Changes<'a> {
    pub(crate) fn new(original: &'a Original, after: &'a Document) -> Self {
        let of = |rejoin_after_leave| {
            let ours = original.document.state(rejoin_after_leave);
            // Serf's reader ignores failed nodes, so they come from ours.
            let before = View { alive: original.serf_state(rejoin_after_leave), failed: ours };
            let Difference { nodes, clocks } =
                Difference::between(before, after.state(rejoin_after_leave));
            let nodes = nodes.into_iter().map(|Change { name, before: was, after: becomes }| {
                let mended = NodeStatus::of(ours, name) == becomes;
                (name, NodeChange { seen: Seen::Both, name, was, becomes, mended })
            });
            (nodes.collect::<BTreeMap<_, _>>(), clocks)
        };
        let (mut leaving, clocks) = of(false);
        if !after.has_left() {
            let clocks = clocks.into_iter().map(|change| ClockEdit { seen: Seen::Both, change });
            return Self { nodes: leaving.into_values().collect(), clocks: clocks.collect() };
        }
        let (rejoining, rejoining_clocks) = of(true);
        let mut nodes = Vec::new();
        for (name, change) in rejoining {
            let same = leaving.get(&name) == Some(&change);
            let seen = if same { Seen::Both } else { Seen::Rejoining };
            if same {
                leaving.remove(&name);
            }
            nodes.push(NodeChange { seen, ..change });
        }
        nodes.extend(
            leaving.into_values().map(|change| NodeChange { seen: Seen::Leaving, ..change }),
        );
        nodes.sort_by_key(|change| change.name);
        Self { nodes, clocks: merge(&clocks, &rejoining_clocks) }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.nodes.is_empty() && self.clocks.is_empty()
    }

    /// Summarises the changes in a sentence.
    pub(crate) fn heading(&self, done: bool) -> String {
        let mut names: Vec<_> = self.nodes.iter().map(|change| change.name).collect();
        names.dedup();
        let mut clocks: Vec<_> = self.clocks.iter().map(|change| change.change.clock).collect();
        clocks.sort_unstable();
        clocks.dedup();
        let parts = [(names.len(), "node"), (clocks.len(), "clock")];
        let parts = parts.into_iter().filter(|(number, _)| *number > 0);
        let parts: Vec<_> = parts.map(|(number, what)| count(number as u64, what)).collect();
        format!("{} {}", parts.join(" and "), if done { "changed" } else { "would change" })
    }
}

impl NodeChange<'_> {
    /// Returns the word for people.
    pub(crate) fn label(&self) -> &'static str {
        match self.word() {
            // No real node is lost: its line was damaged, and another line may have the node.
            "lost" => "dropped",
            word => word,
        }
    }

    /// Returns the word in JSON.
    pub(crate) fn word(&self) -> &'static str {
        use NodeStatus::{Alive, Failed};
        match (self.was, self.becomes) {
            (None, Some(_)) if self.mended => "salvaged",
            (_, None) if self.mended => "lost",
            _ if self.mended => "mended",
            (_, None) => "removed",
            (None | Some(Failed(..)), Some(Alive(_))) => "revived",
            (Some(_), Some(_)) => "moved",
            (None, Some(Failed(..))) => "added",
        }
    }
}

impl Seen {
    /// Returns the value in JSON.
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Both => "both",
            Self::Rejoining => "rejoining",
            Self::Leaving => "leaving",
        }
    }

    /// Returns the words for people.
    pub(crate) const fn words(self) -> &'static str {
        match self {
            Self::Both => "always",
            Self::Rejoining => "with rejoin_after_leave",
            Self::Leaving => "without rejoin_after_leave",
        }
    }
}

/// Combines changes that are the same under both settings.
fn merge(leaving: &[ClockChange], rejoining: &[ClockChange]) -> Vec<ClockEdit> {
    let with = |seen| move |change: &ClockChange| ClockEdit { seen, change: *change };
    let (both, only): (Vec<_>, Vec<_>) =
        rejoining.iter().partition(|change| leaving.contains(change));
    let alone = leaving.iter().filter(|change| !rejoining.contains(change));
    let both = both.into_iter().map(with(Seen::Both));
    let only = only.into_iter().map(with(Seen::Rejoining));
    both.chain(only).chain(alone.map(with(Seen::Leaving))).collect()
}
