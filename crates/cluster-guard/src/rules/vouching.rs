//! Whether a cluster with new servers is ours, or another one to which some of our nodes have moved.

use alloc::vec::Vec;

use super::Sides;
use super::identity::was_member;
use crate::{Member, Node, Pool, State};

impl Sides<'_> {
    /// Returns whether known servers vouch for the servers of an area there. [`check`](super::check) lists the cases.
    pub(super) fn is_vouched(self, area: &str) -> bool {
        let is_colleague = |node: &&Node| match self.pool {
            Pool::Consul => true,
            Pool::ConsulWan | Pool::Nomad => node.is_in(area),
            Pool::Serf => false,
        };
        // A server that left or was removed is free to join any cluster, so it proves nothing.
        let mut servers: Vec<_> =
            self.record.servers().filter(|node| node.is_expected()).filter(is_colleague).collect();
        // A renamed server is on record twice while the agent lists its old name.
        servers.sort_by_key(|node| &node.id);
        servers.dedup_by(|one, other| one.id.is_some() && one.id == other.id);
        if !servers.iter().any(|node| self.runs_there(node)) {
            return false;
        }
        let found = servers.iter().filter(|node| self.has_id_of(node)).count();
        let has_no_new =
            || self.there.servers().all(|server| was_member(self.pool, self.record, server));
        is_majority(found, servers.len())
            || found == servers.len() && has_no_new()
            || self.explains_all(&servers)
            || self.pool == Pool::Consul && self.has_our_clients()
    }

    /// Returns whether a server of the record is an alive server there.
    pub(crate) fn runs_there(self, node: &Node) -> bool {
        self.there.servers().any(|server| is_same(server, node))
    }

    /// Returns whether the answer has the id of a node, in any state.
    fn has_id_of(self, node: &Node) -> bool {
        self.there.named(&node.name).is_some_and(|member| is_same(member, node))
            || node.is_server && self.runs_there(node)
    }

    fn has_our_clients(self) -> bool {
        let clients = || self.record.nodes().filter(|node| !node.is_server && node.is_expected());
        let own = self.record.node(&self.list.name);
        own.is_some_and(|own| !own.is_server && self.has_id_of(own))
            || is_majority(clients().filter(|node| self.has_id_of(node)).count(), clients().count())
    }

    /// Returns whether the answer shows what became of each server. Clusters can have the same names, and take over each
    /// other's addresses, so a majority of such signs is not enough.
    fn explains_all(self, servers: &[&Node]) -> bool {
        let remembers_agent = self.there.named(&self.list.name).is_some_and(|own| own.id.is_none());
        let is_replaced = |node: &Node| {
            self.there.named(&node.name).is_some_and(|member| match member.state {
                State::Alive => member.is_server && member.addr == node.addr,
                State::Left => member.id.is_none() && remembers_agent,
                State::Leaving | State::Failed => false,
            })
        };
        (servers.len() > 1 || remembers_agent)
            && servers.iter().all(|node| self.has_id_of(node) || is_replaced(node))
    }
}

/// Returns whether these are more than half, and more than one node that may have moved.
const fn is_majority(found: usize, all: usize) -> bool {
    found > 1 && 2 * found > all
}

fn is_same(member: &Member, node: &Node) -> bool {
    node.id.as_ref().is_some_and(|id| !id.is_empty()) && member.id == node.id
}
