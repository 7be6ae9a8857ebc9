//! A server at a new address, which may run on a copy of the disk of a server that is down.
//!
//! A disk snapshot keeps all files, their times and the record of the guard, so only the address shows the copy.

use super::{Join, Reports, has};
use crate::{Member, Reason};

impl Join<'_> {
    /// Returns whether the agent is a server that the servers there have never listed at its present address.
    pub(super) fn may_be_copy(&self) -> bool {
        self.has_new_address
            && self.there.has_servers()
            && self.own().is_some_and(|own| own.is_server && !has(self.there, own))
    }

    /// Refuses such a server, unless the other servers of its datacenter have its new address as a Raft peer.
    ///
    /// An operator has then recovered the cluster with that address. Other datacenters cannot confirm a move.
    pub(super) fn check_address(&self, reports: &Reports<'_>) -> Option<Reason> {
        let own = self.own().filter(|_| self.may_be_copy())?;
        let has_as_peer = |server: &Member| match (reports.view(own), reports.view(server)) {
            (Ok(ours), Ok(theirs)) => theirs.peers.contains(&ours.own),
            _ => false,
        };
        let mut colleagues =
            self.there.servers().filter(|server| server.area == own.area).peekable();
        let is_confirmed = colleagues.peek().is_some() && colleagues.all(has_as_peer);
        (!is_confirmed).then_some(Reason::NewAddress)
    }
}
