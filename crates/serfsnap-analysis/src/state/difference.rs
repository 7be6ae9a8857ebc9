//! The differences between two states.

use serfsnap_files::snapshot::clock::Clock;
use snapshot_engine::{Clocks, State};
use snapshot_format::Name;

use crate::state::node_status::{Change, NodeStatus};

/// The differences between two states.
pub struct Difference<'a> {
    /// Sorted by name.
    pub nodes: Vec<Change<'a>>,
    pub clocks: Vec<ClockChange>,
}

/// A clock with different values in the two states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockChange {
    pub clock: Clock,
    pub before: u64,
    pub after: u64,
}

/// The nodes and clocks of a file, which may come from two readers.
#[derive(Clone, Copy)]
pub struct View<'a> {
    /// Has the alive nodes and the clocks.
    pub alive: &'a State,
    /// Has the failed nodes; Serf's reader ignores them.
    pub failed: &'a State,
}

impl<'a> Difference<'a> {
    /// Compares two states.
    pub fn between(before: impl Into<View<'a>>, after: impl Into<View<'a>>) -> Self {
        let (before, after) = (before.into(), after.into());
        let gone_or_changed = before.nodes().map(|(name, status)| Change {
            name,
            before: Some(status),
            after: after.status(name),
        });
        let new = after.nodes().map(|(name, status)| Change {
            name,
            before: before.status(name),
            after: Some(status),
        });
        let new = new.filter(|change| change.before.is_none());
        let mut nodes: Vec<_> =
            gone_or_changed.chain(new).filter(|change| change.before != change.after).collect();
        nodes.sort_unstable_by_key(|change| change.name);
        Self {
            nodes,
            clocks: ClockChange::between(before.alive.clocks(), after.alive.clocks()).collect(),
        }
    }

    pub const fn is_empty(&self) -> bool {
        self.nodes.is_empty() && self.clocks.is_empty()
    }
}

impl<'a> View<'a> {
    fn status(self, name: Name<'_>) -> Option<NodeStatus<'a>> {
        let failed = || self.failed.failure_of(name).map(|(addr, at)| NodeStatus::Failed(addr, at));
        self.alive.addr_of(name).map(NodeStatus::Alive).or_else(failed)
    }

    /// Returns each node once, with its status.
    fn nodes(self) -> impl Iterator<Item = (Name<'a>, NodeStatus<'a>)> {
        let alive = self.alive.alive().map(|(name, addr)| (name, NodeStatus::Alive(addr)));
        let failed =
            self.failed.failed().map(|(name, addr, at)| (name, NodeStatus::Failed(addr, at)));
        // A node may be alive for one reader and failed for the other.
        alive.chain(failed.filter(move |(name, _)| self.alive.addr_of(*name).is_none()))
    }
}

impl<'a> From<&'a State> for View<'a> {
    fn from(state: &'a State) -> Self {
        Self { alive: state, failed: state }
    }
}

impl ClockChange {
    /// Returns the clocks that differ.
    pub fn between(before: Clocks, after: Clocks) -> impl Iterator<Item = Self> {
        let all = Clock::ALL.map(|clock| Self {
            clock,
            before: clock.time(before).0,
            after: clock.time(after).0,
        });
        all.into_iter().filter(|change| change.before != change.after)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use snapshot_engine::Policy;
    use snapshot_format::{Addr, Record};

    fn state(lines: &str) -> State {
        let mut state = State::new(&Policy::default(), 1);
        for line in lines.lines() {
            state.apply(&Record::parse(line.as_bytes()).unwrap());
        }
        state
    }

    #[test]
    fn each_kind_of_change() {
        let check = |here: &str, there: &str, expect: &[&str]| {
            let (here, there) = (state(here), state(there));
            let found: Vec<_> = Difference::between(&here, &there)
                .nodes
                .iter()
                .map(|change| {
                    let shown = |addr: Option<Addr<'_>>| addr.map(|addr| addr.to_string());
                    let addr = shown(change.addr()).unwrap_or_default();
                    let from = shown(change.moved_from()).unwrap_or_default();
                    format!("{} {} {addr} {from}", change.name, change.kind().as_str())
                })
                .collect();
            assert_eq!(found, expect);
        };
        let failed = "#@failed: a h:1 5";
        check("alive: a h:1", "alive: a h:1", &[]);
        check("", "alive: b h:1\nalive: a h:1", &["a alive h:1 ", "b alive h:1 "]);
        check("alive: a h:1", "", &["a not-alive h:1 "]);
        check("alive: a h:1", "alive: a h:2", &["a moved h:2 h:1"]);
        check("alive: a h:2", failed, &["a failed h:1 "]);
        check(failed, "alive: a h:2", &["a alive h:2 "]);
        check(failed, "", &["a not-alive h:1 "]);
        check(failed, "#@failed: a h:1 6", &["a failed h:1 "]);
    }
}
