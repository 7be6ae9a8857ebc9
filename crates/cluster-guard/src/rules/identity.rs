//! Which entries are the same node, and which members identify a cluster.

use core::net::SocketAddr;

use crate::{Member, Members, Node, Pool, Record, Status};

/// What makes two entries the same node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Identity<'a> {
    Id(&'a str),
    NameAndAddr(&'a [u8], SocketAddr),
}

impl<'a> Identity<'a> {
    /// Returns `None` if the id is unknown. Such a node is the same as no other.
    pub(super) fn of(pool: Pool, member: &'a Member) -> Option<Self> {
        Self::new(pool, member.id.as_deref(), &member.name, member.addr)
    }

    pub(super) fn of_node(pool: Pool, node: &'a Node) -> Option<Self> {
        Self::new(pool, node.id.as_deref(), &node.name, node.addr)
    }

    fn new(pool: Pool, id: Option<&'a str>, name: &'a [u8], addr: SocketAddr) -> Option<Self> {
        match pool {
            Pool::Serf => Some(Self::NameAndAddr(name, addr)),
            Pool::Consul | Pool::ConsulWan | Pool::Nomad => {
                id.filter(|id| !id.is_empty()).map(Self::Id)
            }
        }
    }
}

/// Returns whether only the servers identify this cluster, because clients come and go. Without an alive server, and in
/// Serf, all members do.
pub(super) fn servers_decide(pool: Pool, members: &Members) -> bool {
    pool != Pool::Serf && members.has_servers()
}

/// Returns the alive members that identify a cluster.
pub(super) fn anchors(pool: Pool, members: &Members) -> impl Iterator<Item = &Member> {
    let servers_decide = servers_decide(pool, members);
    let servers = servers_decide.then(|| members.servers()).into_iter().flatten();
    servers.chain((!servers_decide).then(|| members.alive()).into_iter().flatten())
}

/// Returns whether a member of any cluster was one of ours, and was not found in another cluster.
pub(super) fn was_member(pool: Pool, record: &Record, member: &Member) -> bool {
    let is_ours = |node: &Node| node.status != Status::Gone;
    // The snapshot of an agent has no ids.
    let lacks_id =
        |node: &Node| Identity::of_node(pool, node).is_none() && node.addr == member.addr;
    record.node(&member.name).is_some_and(|node| is_ours(node) && lacks_id(node))
        || recorded(pool, record, member).is_some_and(is_ours)
}

/// Returns the node of the record that has the identity of a member.
pub(super) fn recorded<'a>(pool: Pool, record: &'a Record, member: &Member) -> Option<&'a Node> {
    let identity = Identity::of(pool, member)?;
    let is_same = |node: &&Node| Identity::of_node(pool, node) == Some(identity);
    // Nearly every member has its old name.
    record.node(&member.name).filter(is_same).or_else(|| match pool {
        Pool::Serf => None,
        _ if member.is_server => record.servers().find(is_same),
        _ => record.nodes().find(is_same),
    })
}
