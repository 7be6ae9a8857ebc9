//! Weighs the name in a server's configuration, or else that of its host, against Raft and the order of the lines.
//!
//! A host name is the weaker of the two: a host can keep an old name of its agent, and a directory can be copied to
//! another host. So a known name is accepted, ignored or disputed, and a disputed one leads to a question.

use cluster_recovery::{Node, Product, host_of};

use super::super::arrivals::without_suffix;
use super::witness::Witness;

impl<'a> Witness<'a> {
    /// Returns the namesake, if the files agree that it is this server.
    pub(super) fn named(self) -> Option<&'a Node> {
        let node = self.namesake()?;
        let is_accepted = if self.is_owner(node) {
            // The directory of s1 was copied to the host s2, and its snapshot happens to repeat s2 first.
            !(self.may_be_lone_copy() && self.may_be_absent_peer(node))
        } else {
            // If the name and Raft agree, it does not matter that the snapshot of a client repeats s1 first.
            let is_free = self.is_listed(node) || !self.is_claimed(node);
            !self.loses_to_order(node) && !self.raft_contradicts(node) && is_free
        };
        is_accepted.then_some(node)
    }

    /// Returns whether the namesake of a server that is not settled may still be right, and so cannot be ignored.
    ///
    /// For example, the facts of s1 are from the host task1, but its snapshot suggests task2, and Raft knows neither.
    pub(super) fn has_disputed_name(self) -> bool {
        let Some(namesake) = self.namesake() else { return false };
        // The name and the order agree, and only Raft has kept them from settling the owner.
        if self.is_owner(namesake) {
            return true;
        }
        // The host is still named s1, but Raft or the ends of all snapshots confirm the new name task1.
        // Only the pass for the ends leaves an owner that is also the newcomer.
        let is_owner_confirmed =
            self.is_at_raft_address() || self.details().newcomer.as_ref() == self.owner();
        // At an address that Raft lacks, the namesake may be the new name, and the owner an old one that peers still gossip.
        let is_outdated =
            is_owner_confirmed && self.raft.has_host_of(namesake) && self.loses_to_order(namesake);
        // Only s1 was given, and its facts have the name s2, as after a copy to that host.
        let is_of_peer =
            self.raft.logs <= 1 && (self.is_peer(namesake) || self.is_claimed(namesake));
        !is_outdated && !is_of_peer
    }

    /// Returns the namesake if it is a new name at the host to which the map moves this server, and no other agent.
    ///
    /// For example, s1 and s2 have exchanged their addresses, and a kill has lost the line of s2 at B. So task1 at B looks
    /// like s2, but the facts of s1 are from the host task1, and the map moves s1 to B.
    pub(super) fn named_by_map(self, host: &str) -> Option<&'a Node> {
        let node = self.namesake().filter(|node| host_of(&node.address) == host)?;
        let is_free = !self.is_claimed(node) && !self.may_be_lone_copy();
        (self.arrivals().contains(node) && is_free).then_some(node)
    }

    /// Returns the *namesake*: the server in the snapshot that has the name of the configuration or the host.
    ///
    /// A name that another agent has, too, is that of a template, or of the machine to which directories were copied.
    pub(super) fn namesake(self) -> Option<&'a Node> {
        let expected = |it: Self| it.configured_name().unwrap_or(&it.facts.host);
        let name = expected(self);
        if self.others().any(|other| expected(other) == name || other.facts.host == *name) {
            return None;
        }
        let is_nomad = self.facts.product == Some(Product::Nomad);
        let has_name =
            |node: &&Node| node.name == *name || (is_nomad && without_suffix(&node.name) == name);
        let may_be_server =
            |node: &&Node| self.arrivals().contains(node) || self.is_server(node) != Some(false);
        let nodes = self.owner().into_iter().chain(self.arrivals()).chain(&self.facts.gossip.alive);
        nodes.filter(has_name).find(may_be_server)
    }

    /// Returns whether the order of the lines speaks against the namesake, and counts for more than the name.
    fn loses_to_order(self, namesake: &Node) -> bool {
        self.owner().is_some_and(|owner| {
            self.is_before_last_start(namesake, owner) && !self.outweighs(namesake, owner)
        })
    }

    /// Returns whether a node seems to have been in the snapshot before the owner last started.
    ///
    /// For example, the snapshot has s1 and s2, and then task1 and s2 again. So s1 is an old name of the agent.
    fn is_before_last_start(self, node: &Node, owner: &Node) -> bool {
        match &self.details().arrivals {
            Some(arrivals) => !arrivals.contains(node),
            // These facts lack the order. The agent may have left Raft's address for one that Raft lacks.
            None => self.is_listed(node) && !self.raft.has_host_of(owner),
        }
    }

    /// Returns whether more than a host name speaks for the namesake, or against the owner.
    fn outweighs(self, namesake: &Node, owner: &Node) -> bool {
        // The snapshot of s1 repeats s2 first, but other facts are from the host s2.
        let is_named_peer = self.others().any(|other| {
            other.facts.is_server && other.namesake().is_some_and(|own| own.name == owner.name)
        });
        let is_configured = self.configured_name().is_some();
        match (self.is_listed(namesake), self.is_listed(owner)) {
            _ if is_named_peer => true,
            (true, false) => {
                // The snapshot of s1 repeats s2 first, at B.
                let is_elsewhere_in_raft = self.raft.has_host_of(owner);
                // It later has the failure of s2. An agent never records its own; only a recovery removes it.
                let has_failed = !self.facts.gossip.alive.contains(owner)
                    && self.details().applied_map.is_none();
                // The configuration has s1. A new name task1 would count for more, because a flag may have set it.
                let has_configured_name = is_configured && !self.has_new_name();
                is_elsewhere_in_raft || has_failed || has_configured_name
            }
            // Raft favours neither, or it favours the owner, whose address may be an old one. Only a configured name then
            // beats the order.
            _ => is_configured,
        }
    }

    /// Returns whether Raft has this server at another address than that of the namesake, and may be right.
    fn raft_contradicts(self, namesake: &Node) -> bool {
        let has_rival = self.rival().is_some();
        if self.is_listed(namesake) {
            false
        } else if self.is_peer(namesake) {
            // The facts of s1 have the name s2, at B. Only if s1 has left A can it have taken over that address.
            self.may_be_lone_copy() || has_rival
        } else if self.raft.had_peer_at(self.facts, namesake) {
            // task1 has followed s2 at B. It is s1 after an exchange, or s2 on whose host the directory of s1 is.
            self.may_be_lone_copy()
        } else {
            // The host is still named s1, which a compaction has kept at A beside task1 at D, where Raft has it now.
            let is_old =
                self.details().arrivals.as_ref().is_some_and(|new| !new.contains(namesake));
            is_old && has_rival && self.configured_name().is_none()
        }
    }

    /// Returns whether the name may be that of a peer, to whose host the only given log was copied.
    fn may_be_lone_copy(self) -> bool {
        self.configured_name().is_none() && self.raft.logs == 1
    }

    fn configured_name(self) -> Option<&'a String> {
        self.facts.config.as_ref()?.name.as_ref()
    }
}
