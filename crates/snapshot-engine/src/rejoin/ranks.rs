//! Orders the candidates by the runs in which they were seen, so that replaced nodes do not delay the live ones.

use core::time::Duration;

use super::Rejoin;
use super::groups::{Group, LATEST, LastAlive};
use crate::nodes::{MAX_RANKED, Ranked};

/// The ranks count down from here, and the losses of this run count up.
pub(super) const TOP: u8 = 100;
const _: () = assert!(MAX_RANKED < TOP as usize, "each node needs a rank above 0");

/// The alive candidates that have no rank, and that no event has reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unranked {
    /// They count as the nodes that were alive last, because the host may not report the nodes that it knows.
    MayBeMembers,
    /// The host has reported an alive candidate, so the others are no members.
    AreNoMembers,
    /// They are in [`Group::Unseen`].
    Apart,
}

impl Rejoin {
    /// Takes the first nodes of a reliable ranking out of [`Group::Unseen`], and all that have returned before.
    ///
    /// The others stay at the front of that group, because the candidates are in the order of the ranking.
    pub(super) fn rank(&mut self, ranking: &[Ranked<'_>]) {
        for (place, (node, rank)) in ranking.iter().zip((1..=TOP).rev()).enumerate() {
            if let Some(&index) = self.nodes.get(node.name.as_bytes())
                && (place < LATEST || node.has_returned())
            {
                self.targets.change(index, |it| (it.rank, it.group) = (rank, Group::Latest));
            }
        }
    }

    /// Sets the unranked nodes apart once a member of this run is missing, because that one is more promising.
    pub(super) fn set_unranked_apart(&mut self) {
        if self.unranked != Unranked::AreNoMembers || self.losses == i64::from(TOP) {
            return;
        }
        self.unranked = Unranked::Apart;
        // A few of them delay no other node for long.
        if (0..self.candidates).filter(|&index| self.is_unranked(index)).nth(LATEST).is_none() {
            return;
        }
        for index in 0..self.candidates {
            if self.is_unranked(index) {
                self.targets.change(index, |target| target.group = Group::Unseen);
            }
        }
    }

    /// Handles that this node is about to become a member.
    pub(super) fn handle_return(&mut self, index: usize) {
        if self.unranked == Unranked::MayBeMembers && self.is_unranked(index) {
            self.unranked = Unranked::AreNoMembers;
        }
    }

    fn is_unranked(&self, index: usize) -> bool {
        self.targets[index].last_alive == Some(LastAlive::new(Duration::ZERO, Duration::ZERO, 0))
    }
}
