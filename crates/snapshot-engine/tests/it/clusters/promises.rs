//! The oracle: which nodes EMBEDDING.md promises that an agent looks for.
//!
//! It sees only the agent's starts, its member events and the time, and neither the file nor the rejoin.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{DAY, Node, Place, Settings};

/// Why the guide does not promise that an agent contacts a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Limit {
    /// The node is no seed, and has never been a member.
    NeverMet,
    /// The file did not have the node at the start, and the agent has not been alone since it met the node.
    MetInThisRun,
    /// The agent has had a peer for 24 hours without a break, and the node has been missing all that time.
    GivenUp,
    /// The agent has had a peer for `failed_retention` in this run, after the node had failed.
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
    /// The value of `with_peer` at the last call of `alone`.
    alone_at: Duration,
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
    /// Whether the file had it at the start, or the agent has been alone since it first met the node.
    is_sought: bool,
    /// Whether it has been a member since the start or the last call of `alone`, which ends its search as a seed.
    has_answered: bool,
    /// Why this run may have forgotten it, and why the file may have.
    forgotten: Option<Limit>,
    forgotten_by_file: Option<Limit>,
}

impl Promises {
    pub(super) fn start(&mut self, settings: &Settings, now: Duration) {
        let mut nodes = std::mem::take(&mut self.nodes);
        for known in nodes.values_mut() {
            let Known { place, failed_at, forgotten_by_file, .. } = *known;
            let (is_sought, forgotten) = (true, forgotten_by_file);
            *known = Known {
                place,
                failed_at,
                is_sought,
                forgotten,
                forgotten_by_file,
                ..Known::default()
            };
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
        let is_kept = |known: &&Known| known.forgotten.is_none() && !self.is_expired(known);
        let is_sought = self.nodes.get(&node).filter(is_kept).is_some_and(|known| known.is_sought);
        let member =
            Known { is_member: true, place, is_sought, has_answered: true, ..Known::default() };
        self.nodes.insert(node, member);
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
        let failures: Vec<_> = self.nodes.values().filter_map(|known| known.failed_at).collect();
        for known in self.nodes.values_mut() {
            let Some(at) = known.failed_at else { continue };
            if failures.iter().filter(|other| **other >= at).count() > self.settings.max_failed {
                known.forgotten = Some(Limit::MaxFailed);
                known.forgotten_by_file = known.forgotten;
            }
        }
    }

    pub(super) fn alone(&mut self) {
        self.alone_at = self.with_peer;
        for known in self.nodes.values_mut() {
            (known.is_sought, known.has_answered) = (true, false);
        }
    }

    /// Returns why the agent need not contact a missing node at its present address, or `None` if it must.
    pub(super) fn limit(&self, node: Node, place: Place) -> Option<Limit> {
        let known = self.nodes.get(&node);
        let is_given_up = |since: Duration| since.max(self.alone_at) + DAY <= self.with_peer;
        let is_open_seed = node < self.settings.seeds && known.is_none_or(|it| !it.has_answered);
        if is_open_seed && !is_given_up(Duration::ZERO) {
            return None;
        }
        match known {
            None if is_open_seed => Some(Limit::GivenUp),
            None => Some(Limit::NeverMet),
            Some(Known { forgotten: Some(limit), .. }) => Some(*limit),
            Some(known) if known.place != place => Some(Limit::Moved),
            Some(known) if self.is_expired(known) => Some(Limit::Retention),
            Some(known) if !known.is_sought => Some(Limit::MetInThisRun),
            Some(known) => is_given_up(known.missing_at).then_some(Limit::GivenUp),
        }
    }

    fn is_expired(&self, known: &Known) -> bool {
        known.failed_at.is_some() && known.missing_at + self.settings.retention < self.with_peer
    }
}
