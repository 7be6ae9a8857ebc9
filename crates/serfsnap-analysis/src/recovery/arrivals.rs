//! Finds the nodes of a server's gossip snapshot that may be the server itself under a new name.
//!
//! The order of the lines cannot tell such a start from the join of a peer. So this module only lists the candidates, and
//! [`owners`](super::owners) decides with the facts of all servers. The examples list the `alive` lines of s1.

use std::collections::HashMap;
use std::ops::Range;

use cluster_recovery::{Facts, Log, Node, Product, host_of};
use snapshot_format::{Lines, Record};

/// What the order of the lines shows; see the fields of `GossipDetails` with these names.
pub(super) struct Order {
    arrivals: Vec<Node>,
    successors: Vec<String>,
}

/// What the lines of a snapshot have shown so far.
#[derive(Default)]
struct Scan<'a> {
    /// The name of the supposed owner.
    owner: Option<&'a [u8]>,
    nodes: HashMap<&'a [u8], Seen<'a>>,
    /// The name that was recorded last at each address.
    last_at: HashMap<&'a [u8], &'a [u8]>,
    /// The name with which the snapshot begins. That is the agent itself, so each record of this name is a start.
    first_name: Option<&'a [u8]>,
    /// The number of names that the last such start or compaction rules out. In `s1, s2, s1`, s2 is no new name of s1.
    ruled_out: usize,
    /// The ranks that a start of the supposed owner rules out. In `s1, task1, s4, task1`, s4 is no new name of task1.
    after_owner: Range<usize>,
}

/// What a snapshot has recorded of a name.
struct Seen<'a> {
    /// The number of other names before it.
    rank: usize,
    address: &'a [u8],
    has_failed: bool,
    is_successor: bool,
}

impl Order {
    /// Reads a whole snapshot with its supposed owner. Returns `None` for this project's format, which sorts the nodes.
    pub(super) fn of(snapshot: &[u8], owner: Option<&Node>) -> Option<Self> {
        let mut scan = Scan { owner: owner.map(|own| own.name.as_bytes()), ..Scan::default() };
        let mut follows_event_clock = false;
        for record in Lines::new(snapshot).filter_map(|line| line.record().ok()) {
            match record {
                Record::Alive { name, addr } => scan.alive(name.as_bytes(), addr.as_bytes()),
                Record::NotAlive { name } => {
                    scan.nodes.entry(name.as_bytes()).and_modify(|seen| seen.has_failed = true);
                }
                // The next node is the agent again, under any name.
                Record::Leave => scan.first_name = None,
                Record::QueryClock(_) if follows_event_clock => scan.end_of_compaction(),
                Record::Format(_) => return None,
                _ => {}
            }
            follows_event_clock = matches!(record, Record::EventClock(_));
        }
        Some(scan.finish())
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

impl<'a> Scan<'a> {
    fn alive(&mut self, name: &'a [u8], address: &'a [u8]) {
        let old = self.nodes.get(name);
        // In `s1 at A, task1 at A, task1 at A`, task1 has taken the address over, also after its second line.
        let is_successor = match self.last_at.insert(address, name) {
            Some(before) if before == name => old.is_some_and(|old| old.is_successor),
            before => before.is_some(),
        };
        let rank = old.map_or(self.nodes.len(), |old| old.rank);
        self.nodes.insert(name, Seen { rank, address, has_failed: false, is_successor });
        if *self.first_name.get_or_insert(name) == name {
            self.ruled_out = self.nodes.len();
        } else if Some(name) == self.owner {
            self.after_owner = rank + 1..self.nodes.len();
        }
    }

    /// Notes the clock lines that end a compaction or an edit, whose nodes are in no useful order.
    ///
    /// In `s2, s1, s3`, the clocks, and `s1`, the supposed owner s1 stands in for the first name, which is lost.
    fn end_of_compaction(&mut self) {
        self.ruled_out = self.nodes.len();
        self.first_name =
            self.owner.filter(|name| self.nodes.contains_key(name)).or(self.first_name);
    }

    fn is_ruled_out(&self, seen: &Seen<'_>) -> bool {
        seen.rank < self.ruled_out || self.after_owner.contains(&seen.rank)
    }

    /// Returns the supposed owner and the first name, if that has returned after the owner's, so that either may be right.
    ///
    /// In `s1, s2, task1, s2, s1`, the agent has taken its old name again, or has learned of that name from a peer.
    fn alternatives(&self) -> Option<[&'a [u8]; 2]> {
        let (owner, first) = self.owner.zip(self.first_name)?;
        let seen = self.nodes.get(owner)?;
        (owner != first && !seen.has_failed && self.is_ruled_out(seen)).then_some([owner, first])
    }

    fn finish(self) -> Order {
        let alternatives = self.alternatives();
        let mut nodes: Vec<_> = self.nodes.iter().filter(|(_, seen)| !seen.has_failed).collect();
        // In the example of `alternatives`, s1 comes after task1, at the place of its return.
        nodes.sort_unstable_by_key(|(name, seen)| {
            let has_returned = alternatives.is_some_and(|[_, first]| **name == first);
            (if has_returned { self.ruled_out } else { seen.rank }, !has_returned)
        });
        let mut order = Order { arrivals: Vec::new(), successors: Vec::new() };
        for (name, seen) in nodes {
            let Some(node) = super::snapshot::node(name, seen.address) else { continue };
            if seen.is_successor && self.last_at[seen.address] == *name {
                order.successors.push(node.name.clone());
            }
            if !self.is_ruled_out(seen) || alternatives.is_some_and(|both| both.contains(name)) {
                order.arrivals.push(node);
            }
        }
        order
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
