//! Finds the nodes of a server's log that may be the server itself under a new name.
//!
//! The order of the lines cannot tell such a start from the join of a peer. So this module only lists the candidates, and
//! [`owners`](super::owners) decides with the facts of all servers.

use std::collections::HashMap;

use cluster_recovery::{Facts, Log, Node, Product, host_of};
use snapshot_format::{Lines, Record};

/// What the order of the lines shows; see the fields of `GossipDetails` with these names.
pub(super) struct Order {
    arrivals: Vec<Node>,
    successors: Vec<String>,
}

/// What a log has recorded of a name.
struct Seen<'a> {
    /// The number of other names before it.
    rank: usize,
    address: &'a [u8],
    has_failed: bool,
    is_successor: bool,
}

impl Order {
    /// Reads a whole log with its supposed owner. Returns `None` if this project has sorted its nodes.
    pub(super) fn of(log: &[u8], owner: Option<&Node>) -> Option<Self> {
        let owner = owner.map(|owner| owner.name.as_bytes());
        let (mut nodes, mut last_at) = (HashMap::<_, Seen<'_>>::new(), HashMap::new());
        // A log begins with the agent itself, so each record of that name is a start. It rules out all earlier names.
        let (mut first_name, mut ruled_out) = (None, 0);
        // A start of the supposed owner rules out the names after its own.
        let mut after_owner = 0..0;
        let mut follows_event_clock = false;
        for record in Lines::new(log).filter_map(|line| line.record().ok()) {
            match record {
                Record::Alive { name, addr } => {
                    let (name, address) = (name.as_bytes(), addr.as_bytes());
                    let old = nodes.get(name);
                    let is_successor = match last_at.insert(address, name) {
                        Some(before) if before == name => old.is_some_and(|old| old.is_successor),
                        before => before.is_some(),
                    };
                    let rank = old.map_or(nodes.len(), |old| old.rank);
                    nodes.insert(name, Seen { rank, address, has_failed: false, is_successor });
                    if *first_name.get_or_insert(name) == name {
                        ruled_out = nodes.len();
                    } else if Some(name) == owner {
                        after_owner = rank + 1..nodes.len();
                    }
                }
                Record::NotAlive { name } => {
                    nodes.entry(name.as_bytes()).and_modify(|seen| seen.has_failed = true);
                }
                Record::Leave => first_name = None,
                // These lines end a compaction or an edit, whose nodes are in no useful order.
                Record::QueryClock(_) if follows_event_clock => {
                    ruled_out = nodes.len();
                    first_name = owner.filter(|name| nodes.contains_key(name)).or(first_name);
                }
                Record::Format(_) => return None,
                _ => {}
            }
            follows_event_clock = matches!(record, Record::EventClock(_));
        }
        let mut nodes: Vec<_> = nodes.into_iter().filter(|(_, seen)| !seen.has_failed).collect();
        let mut order = Self { arrivals: Vec::new(), successors: Vec::new() };
        // If the first name has returned after the supposed owner's, either may be the agent.
        let rivals = owner.zip(first_name).filter(|(owner, first)| owner != first);
        let is_ruled_out = |rank| rank < ruled_out || after_owner.contains(&rank);
        let rivals = rivals.filter(|(owner, _)| {
            nodes.iter().any(|(name, seen)| name == owner && is_ruled_out(seen.rank))
        });
        let is_first = |name| rivals.is_some_and(|(_, first)| name == first);
        nodes.sort_unstable_by_key(|(name, seen)| {
            (if is_first(*name) { ruled_out } else { seen.rank }, !is_first(*name))
        });
        for (name, seen) in nodes {
            let Some(node) = super::snapshot::node(name, seen.address) else { continue };
            if seen.is_successor && last_at[seen.address] == name {
                order.successors.push(node.name.clone());
            }
            if !is_ruled_out(seen.rank)
                || rivals.is_some_and(|(owner, first)| name == owner || name == first)
            {
                order.arrivals.push(node);
            }
        }
        Some(order)
    }

    /// Adds the servers among the nodes to the facts, which have both snapshots. `wan` is the order of Consul's WAN.
    pub(super) fn add_to(mut self, facts: &mut Facts, wan: Option<Self>) {
        let wan = wan.map(|wan| wan.arrivals).unwrap_or_default();
        let Some(servers) = Servers::of(facts, &wan) else { return };
        // The supposed owner may be a client, or a peer that the WAN lacks. Only this list shows that it is a guess.
        let owner = facts.gossip.owner.as_ref().map(|owner| &owner.name);
        let counts = |name: &String| servers.have(name) || Some(name) == owner;
        self.arrivals.retain(|node| counts(&node.name));
        self.successors.retain(counts);
        let details = &mut facts.details.gossip;
        (details.arrivals, details.successors) = (Some(self.arrivals), self.successors);
    }
}

/// Tells the servers of an agent's own datacenter from the other nodes of its snapshot.
pub(super) enum Servers<'a> {
    /// Only servers of Consul are in its WAN, as `NAME.DATACENTER`.
    InWan(Vec<&'a str>),
    /// Only servers of Nomad gossip, as `NAME.REGION`.
    OfRegion(&'a str),
}

impl<'a> Servers<'a> {
    /// Returns `None` if the files do not show that. `in_wan` are further nodes of the WAN.
    pub(super) fn of(facts: &'a Facts, in_wan: &'a [Node]) -> Option<Self> {
        if facts.product == Some(Product::Consul) {
            let nodes = facts.wan_gossip.alive.iter().chain(&facts.wan_gossip.owner).chain(in_wan);
            let mut names: Vec<_> = nodes.map(|node| without_suffix(&node.name)).collect();
            names.sort_unstable();
            return (!names.is_empty()).then_some(Self::InWan(names));
        }
        let in_raft = |node: &&Node| {
            let mut servers = facts.log().into_iter().flat_map(Log::ever_known);
            servers.any(|server| host_of(&server.address) == host_of(&node.address))
        };
        // After a compaction, the supposed owner may be a server of another region.
        let owner = facts.gossip.owner.as_ref();
        let own = owner.into_iter().chain(&facts.gossip.alive).find(in_raft).or(owner)?;
        Some(Self::OfRegion(own.name.rsplit_once('.')?.1))
    }

    pub(super) fn have(&self, name: &str) -> bool {
        match self {
            Self::InWan(names) => names.binary_search(&name).is_ok(),
            Self::OfRegion(region) => name.rsplit_once('.').is_some_and(|(_, own)| own == *region),
        }
    }
}

/// Returns a name without its datacenter or region.
pub(super) fn without_suffix(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(short, _)| short)
}
