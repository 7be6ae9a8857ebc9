//! Finds the servers whose owners only the operator can confirm.

use std::borrow::Cow;
use std::collections::BTreeSet;

use cluster_recovery::{Facts, Node, host_of};

use super::witness::{Raft, Witness};

/// The number of given logs from which a cluster serves although one server is at an unknown address.
const LOGS_TO_SPARE_ONE: usize = 3;

/// A server whose owner is not settled.
struct Open<'a> {
    server: Witness<'a>,
    is_misread: bool,
    /// The suspects after its owner that are no other agent.
    unexplained: Vec<&'a Node>,
}

/// Returns the positions of the servers whose owners are in doubt.
///
/// An unexplained name alone is no reason for doubt: s4 may have reached the gossip just before the outage, and not
/// Raft. It becomes one with any sign that servers have new names.
pub(super) fn in_doubt(raft: &Raft, all: &[Cow<'_, Facts>]) -> BTreeSet<usize> {
    let open = raft.ask(all, |server| {
        (!server.is_settled()).then(|| Open {
            server,
            is_misread: server.is_misread(),
            unexplained: server.unexplained(),
        })
    });
    let open: Vec<_> = open.into_iter().map(|(_, it)| it).collect();
    // Each snapshot has its own new name first, task1 for s1 and task2 for s2. A further server is the same in all.
    let firsts = open.iter().filter_map(|it| Some(&it.unexplained.first()?.name));
    let do_firsts_differ = firsts.collect::<BTreeSet<_>>().len() > 1;
    // The snapshots of s1 and s2 both suggest task2, so that of s3 may mislead, too.
    let is_any_misread = open.iter().any(|it| it.is_misread);
    // s1 is known to be task1 at D, which Raft lacks. Whatever has recreated it may have recreated the others.
    let is_redeployed = |it: Witness<'_>| it.has_new_name() && !it.is_at_raft_address();
    let is_any_redeployed = !raft.ask(all, |it| is_redeployed(it).then_some(())).is_empty();
    let may_be_unexplained = |Open { server, unexplained, .. }: &Open<'_>| {
        // The snapshot has task1, task2 and task3: a new name for each server of Raft.
        let has_name_for_each = unexplained.len() >= raft.size;
        // With its own new name and missing logs, the further names can be those of the servers that were not given.
        let may_be_redeployed_too =
            is_any_redeployed && (!server.has_new_name() || raft.logs >= raft.size);
        // The only survivor ends with task1. If that is itself, no other server makes up for the wrong address.
        let cannot_be_spared = server.may_have_new_name() && raft.logs < LOGS_TO_SPARE_ONE;
        let has_sign = do_firsts_differ
            || is_any_misread
            || has_name_for_each
            || may_be_redeployed_too
            || cannot_be_spared;
        has_sign && !unexplained.is_empty()
    };
    open.iter()
        .filter(|it| it.is_misread || may_be_unexplained(it))
        .map(|it| it.server.at)
        .collect()
}

impl<'a> Witness<'a> {
    /// Returns whether the owner needs no order of lines, because it is confirmed, or already marked as doubtful.
    pub(super) fn is_settled(self) -> bool {
        let is_marked = self.details().is_owner_doubtful;
        let Some(owner) = self.owner() else { return is_marked };
        // A recovery has put s1 at D, and its snapshot has the owner there.
        let planned =
            self.details().applied_map.as_ref().and_then(|it| it.addresses.get(self.id()?));
        let is_planned = planned.is_some_and(|at| host_of(at) == host_of(&owner.address));
        // The configuration has the address of s1. That cannot confirm a new name, which may follow another there.
        let configured = self.facts.config.as_ref().and_then(|it| it.gossip_address.as_ref());
        let is_configured = configured == Some(&owner.address) && !self.has_new_name();
        is_marked || is_planned || is_configured || self.named().is_some_and(|it| self.is_owner(it))
    }

    /// Returns whether other evidence contradicts an owner that is not settled, or it is only one of several new names.
    pub(super) fn is_misread(self) -> bool {
        if self.has_disputed_name() {
            return true;
        }
        match self.owner() {
            // Without its id, Raft says nothing about the server.
            _ if self.listed().is_none() => false,
            None => self.has_left_without_trace(),
            Some(owner) if self.has_new_name() => self.is_new_name_misread(owner),
            // Raft and the order agree on s1 at A.
            Some(_) if self.is_at_raft_address() => false,
            Some(owner) => self.is_shared(owner) || self.has_unmoved_rival(),
        }
    }

    /// Returns whether the owner may be a peer that was not given, under whatever name it has now.
    ///
    /// For example, s2 is renamed to task2 at B. Then s1 starts as task1, and its snapshot suggests the new name task2.
    /// If s1 and s2 had exchanged their addresses, that would be right.
    pub(super) fn may_be_absent_peer(self, owner: &Node) -> bool {
        // s1 has kept its name, and was recorded at B after s2, as in an exchange.
        let has_clearly_moved = !self.has_new_name() && self.is_successor(owner);
        let is_peer_given = self.others().any(|other| other.is_listed(owner));
        self.raft.had_peer_at(self.facts, owner)
            && !self.is_listed(owner)
            && !has_clearly_moved
            && !is_peer_given
            && self.rival().is_some()
    }

    /// Returns whether a snapshot without an owner has no node at Raft's address, but a stranger.
    ///
    /// For example, s1 has moved from A to D, and has compacted its snapshot before a leader could correct Raft.
    fn has_left_without_trace(self) -> bool {
        // The edit of a recovery has no line for a server without a name.
        let is_edited = self.details().applied_map.is_some();
        let has_listed_node = self.facts.gossip.alive.iter().any(|node| self.is_listed(node));
        !is_edited && !has_listed_node && self.may_be_stranger()
    }

    /// Returns whether the owner is another server's, too.
    ///
    /// For example, the snapshots of s1 and s2 both suggest task2. Or that of s2 suggests nothing, and task2 is at B.
    fn is_shared(self, owner: &Node) -> bool {
        let has_it = |other: Self| match other.owner() {
            Some(own) => own == owner,
            None => other.is_listed(owner) && other.facts.gossip.alive.contains(owner),
        };
        // A directory without a log may be a copy of another, and then has its owner.
        self.facts.log().is_some() && self.others().any(has_it)
    }

    /// Returns whether the node at Raft's address has not taken that address over, and so is probably this server.
    ///
    /// For example, the compacted snapshot of s1 repeats s2 first, and still has s1 at A. Only facts with the order of
    /// the lines show which node has taken an address over.
    fn has_unmoved_rival(self) -> bool {
        self.details().arrivals.is_some() && self.rival().is_some_and(|it| !self.is_successor(it))
    }

    /// Returns whether an owner that is a new name is misread. A server records its own new name before those of its peers.
    fn is_new_name_misread(self, owner: &'a Node) -> bool {
        let listed_suspect = self.listed_suspect();
        let later = self.suspects().split_off(listed_suspect.map_or(0, |at| at + 1));
        let first = later.first().copied();
        if self.is_at_raft_address() {
            // The snapshot of s1 has task1 at D, and then task2 at A. So s1 has left A, and a peer has come there.
            let has_left_first =
                self.is_successor(owner) && first.is_some_and(|it| !self.raft.has_host_of(it));
            // The snapshots of s1 and s2 both suggest the new name task1, and neither is more reliable.
            let is_contested = self.is_shared(owner) && !self.is_claimed(owner);
            return has_left_first || is_contested;
        }
        // task1 is the first new name. Once a leader has corrected Raft, a name at one of its addresses may be a peer.
        let is_first =
            first == Some(owner) && (listed_suspect.is_none() || !self.raft.has_host_of(owner));
        // All servers were given, and only this one has task1. A peer would be in its own snapshot, too.
        let lacks_it =
            |other: Self| !other.facts.is_server || !other.facts.gossip.alive.contains(owner);
        let is_only_here = later.contains(&owner)
            && self.raft.logs >= self.raft.size
            && self.others().all(lacks_it);
        !(is_first || is_only_here) || self.is_shared(owner) || self.may_be_absent_peer(owner)
    }

    /// Returns whether the snapshot shows no owner, or ends with a node that no other snapshot has.
    fn may_have_new_name(self) -> bool {
        self.owner().is_none() || self.details().doubtful_name.is_some()
    }

    /// Returns the suspects after the owner that are no other agent.
    ///
    /// For example, the snapshot of s1 has task2 and task3, and only task2 is the owner of another snapshot.
    fn unexplained(self) -> Vec<&'a Node> {
        let mut suspects = self.suspects();
        let own = suspects.iter().position(|node| self.is_owner(node));
        suspects.drain(..own.or_else(|| self.listed_suspect()).map_or(0, |at| at + 1));
        let explains =
            |other: Self, node| other.is_owner(node) && (other.is_settled() || !other.is_misread());
        suspects.retain(|node| !self.others().any(|other| explains(other, node)));
        suspects
    }
}
