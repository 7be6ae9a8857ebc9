//! The oracle: which nodes EMBEDDING.md promises that an agent looks for.
//!
//! It sees only the agent's starts, its member events and the time, and neither the file nor the rejoin.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Node, Place, Settings};

/// Why the guide does not promise that an agent contacts a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Limit {
    /// The node is no seed, and has never been a member.
    NeverMet,
    /// The agent has had a peer for `failed_retention` in this run, after the node went missing.
    Retention,
    /// `max_failed` other nodes have failed since.
    MaxFailed,
    /// In an earlier run, a node joined when the failure was older than `failed_retention` by the wall clock.
    ForgottenByFile,
    /// The node has another address than when it last was a member.
    Moved,
}

#[derive(Default)]
pub(super) struct Promises {
    settings: Settings,
    now: Duration,
    /// For how long the agent has had a peer in this run.
    with_peer: Duration,
    nodes: BTreeMap<Node, Known>,
}

/// A node that has been a member.
#[derive(Default)]
struct Known {
    is_member: bool,
    place: Place,
    /// The time of its failure. A node that was a member at the agent's stop has none.
    failed_at: Option<Duration>,
    /// The value of `with_peer` when it went missing.
    missing_at: Duration,
    /// Why this run may have forgotten it, and why the file may have.
    forgotten: Option<Limit>,
    forgotten_by_file: Option<Limit>,
}

impl Promises {
    pub(super) fn start(&mut self, settings: &Settings, now: Duration) {
        let mut nodes = std::mem::take(&mut self.nodes);
        for known in nodes.values_mut() {
            let Known { place, failed_at, forgotten_by_file, .. } = *known;
            let forgotten = forgotten_by_file;
            *known = Known { place, failed_at, forgotten, forgotten_by_file, ..Known::default() };
        }
        *self = Self { settings: *settings, now, nodes, ..Self::default() };
    }

    pub(super) fn advance_to(&mut self, now: Duration) {
        if self.nodes.values().any(|known| known.is_member) {
            self.with_peer += now.saturating_sub(self.now);
        }
        self.now = now;
    }

    pub(super) fn join(&mut self, node: Node, place: Place) {
        self.nodes.insert(node, Known { is_member: true, place, ..Known::default() });
        for known in self.nodes.values_mut() {
            if known.failed_at.is_some_and(|at| at + self.settings.retention < self.now) {
                known.forgotten_by_file.get_or_insert(Limit::ForgottenByFile);
            }
        }
    }

    pub(super) fn fail(&mut self, node: Node) {
        let known = self.nodes.get_mut(&node).unwrap();
        (known.is_member, known.failed_at) = (false, Some(self.now));
        known.missing_at = self.with_peer;
        if self.nodes.len() <= self.settings.max_failed {
            return;
        }
        let failures: Vec<_> = self.nodes.values().filter_map(|known| known.failed_at).collect();
        for known in self.nodes.values_mut() {
            let Some(at) = known.failed_at else { continue };
            if failures.iter().filter(|other| **other >= at).count() > self.settings.max_failed {
                known.forgotten = Some(Limit::MaxFailed);
                known.forgotten_by_file = known.forgotten;
            }
        }
    }

    /// Returns why the agent need not contact a missing node at its present address, or `None` if it must.
    pub(super) fn limit(&self, node: Node, place: Place) -> Option<Limit> {
        match self.nodes.get(&node) {
            _ if node < self.settings.seeds => None,
            None => Some(Limit::NeverMet),
            Some(known) if known.place != place => Some(Limit::Moved),
            Some(Known { forgotten: Some(limit), .. }) => Some(*limit),
            Some(known) => self.is_expired(known).then_some(Limit::Retention),
        }
    }

    fn is_expired(&self, known: &Known) -> bool {
        known.missing_at + self.settings.retention < self.with_peer
    }
}
