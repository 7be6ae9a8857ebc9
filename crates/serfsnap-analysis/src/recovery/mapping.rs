//! The operator's map, and what it has meant in an earlier recovery.

pub(super) mod chains;

use std::collections::BTreeSet;

use cluster_recovery::{AppliedMap, Facts, Log, Node, PeersFile, Plan, Role, host_of};
use serfsnap_files::lists::address_map::{Chains, Map, Moves, NODE_MARK};
use snapshot_format::Addr;

use super::gather::NamedAgent;
use super::journal::Journal;

/// A function that returns the facts of an agent which a plan is to use: the present ones, or those of its journal.
pub(super) type FactsOf<'a> = &'a dyn Fn(&NamedAgent) -> &Facts;

/// The moves of a command line.
#[derive(Clone)]
pub(super) struct Mapping {
    /// The entries of `--map` and of `--map-file`.
    pub moves: Moves,
    /// The entries of `--map`.
    pub flags: Vec<Map>,
    /// The entries of `--map-file`, if that is given.
    pub(super) file: Option<Moves>,
    chains: Chains,
}

impl Mapping {
    /// Combines the entries, and refuses to move one OLD to two addresses.
    pub(super) fn new(flags: Vec<Map>, file: Option<Moves>) -> Result<Self, String> {
        let moves = file.clone().unwrap_or_default().with(flags.clone())?;
        Ok(Self { chains: Chains::with_host(&moves), moves, flags, file })
    }

    /// Returns whether the operator has named moves.
    pub(super) fn is_given(&self) -> bool {
        self.file.is_some() || !self.flags.is_empty()
    }

    /// Returns the new form of `host:port`, if it has moved. A host that moves takes all its ports along.
    ///
    /// The host may be a node id, or `@` and the name of a node. An address in a chain stays.
    pub(super) fn apply(&self, address: &str) -> Option<String> {
        if let Some((name, port)) =
            address.strip_prefix(NODE_MARK).and_then(|it| it.rsplit_once(':'))
        {
            return self.by_name(name, &format!(":{port}"));
        }
        let addr = Addr::new(address.as_bytes()).ok()?;
        self.moves.apply_with_host(addr).filter(|_| !self.chains.contain(&self.moves, addr))
    }

    /// Returns the new address of a node, if an entry has its name or its address.
    pub(super) fn apply_to(&self, node: &Node) -> Option<String> {
        self.by_name(&node.name, &node.address).or_else(|| self.apply(&node.address))
    }

    /// Returns the new address of a node that is at `address`, if an entry has its name.
    pub(super) fn by_name(&self, name: &str, address: &str) -> Option<String> {
        self.moves.apply_to_node(name.as_bytes(), address.as_bytes())
    }

    pub(super) fn has_chains(&self) -> bool {
        !self.chains.is_empty()
    }

    /// Returns whether a node at this address could move in a second run, too.
    pub(super) fn is_chained(&self, address: &str) -> bool {
        Addr::new(address.as_bytes()).is_ok_and(|addr| self.chains.contain(&self.moves, addr))
    }

    /// Returns the entries of `--map` that move nothing outside a chain.
    pub(super) fn chained_flags(&self) -> Vec<&Map> {
        self.flags.iter().filter(|map| self.chains.contain_entry(&self.moves, map)).collect()
    }

    /// Returns an address after one use of all entries, also of those in a chain.
    pub(super) fn once_along(&self, address: &str) -> String {
        let addr = Addr::new(address.as_bytes()).ok();
        addr.and_then(|addr| self.moves.apply_with_host(addr)).unwrap_or_else(|| address.to_owned())
    }

    /// Returns the new address as [`apply`](Self::apply) does, but keeps the servers where this map has already put them.
    ///
    /// For example, s1 and s2 last ran at each other's addresses, B and A, and `B=C A=D` has put s1 at C. Raft still has
    /// s1 at A, but it must not go on to D.
    pub(super) fn once<'a>(
        &'a self,
        given: &[NamedAgent],
        facts: FactsOf<'_>,
    ) -> impl Fn(&str) -> Option<String> + use<'a> {
        let servers = given.iter().map(facts).filter(|facts| facts.is_server);
        let mut all = servers.filter_map(|facts| facts.details.gossip.applied_map.as_ref());
        let mut kept = all.find(|applied| self.is(applied)).cloned().unwrap_or_default().addresses;
        // For a server that has run since, the operator may mean a second move.
        for NamedAgent { facts, past, .. } in given {
            let is_done = |past: &Journal| past.applied_map.as_ref().is_some_and(|it| self.is(it));
            if past.as_ref().is_some_and(|past| is_done(past) && !past.has_left(facts)) {
                kept.retain(|id, _| Some(id) != facts.id.as_ref());
            }
        }
        move |address| kept.get(host_of(address)).cloned().or_else(|| self.apply(address))
    }

    /// Returns whether a recovery of servers has had this map. One of clients alone keeps too few entries to show that.
    pub(super) fn is(&self, applied: &AppliedMap) -> bool {
        !applied.names.is_empty()
            && applied.entries.values().any(Option::is_some)
            && applied.entries.iter().all(|(old, new)| self.apply(old) == *new)
    }

    /// Returns what a plan with this map, which may be empty, does to the servers. It is for the journal.
    pub(super) fn applied(&self, given: &[NamedAgent], plan: &Plan) -> Option<AppliedMap> {
        let mut applied = AppliedMap::default();
        for member in plan.agents.iter().filter(|member| member.role != Role::Client) {
            let facts = &given[member.agent].facts;
            let last = facts.gossip.owner.iter().chain(&facts.details.gossip.newcomer);
            let olds = (member.address.iter().chain(&member.raft_address))
                .chain(last.map(|node| &node.address));
            let olds = olds.cloned().chain(member.id.as_deref().map(as_address));
            let olds = olds.chain([name_as_address(&member.title)]);
            applied.entries.extend(olds.map(|old| (old.clone(), self.apply(&old))));
            applied.names.extend(member.id.clone().map(|id| (id, member.title.clone())));
            applied.addresses.extend(member.id.clone().zip(member.address.clone()));
        }
        // The edits may remove the last address that a flag matches, and it must still count as used.
        let mut unseen: BTreeSet<_> = self.flags.iter().map(Map::old).collect();
        for address in given.iter().flat_map(|given| addresses(&given.facts)) {
            let found = Addr::new(address.as_bytes()).ok().and_then(|addr| self.moves.find(addr));
            if found.is_some_and(|(old, _)| unseen.remove(&old)) {
                applied.entries.insert(address.clone(), self.apply(address));
            }
        }
        for map in &self.flags {
            if let Map::Node(name, ..) = map {
                let key = name_as_address(name);
                applied.entries.insert(key.clone(), self.apply(&key));
            }
        }
        // A later recovery without a map must not make an earlier map seem new.
        let journals = given.iter().flat_map(|given| given.journal.iter().chain(&given.past));
        let mut earlier = journals.filter_map(|journal| journal.applied_map.as_ref());
        if let Some(earlier) =
            earlier.find(|it| !self.is_given() && it.addresses == applied.addresses)
        {
            applied.entries.clone_from(&earlier.entries);
        }
        (!applied.entries.is_empty()).then_some(applied)
    }
}

/// Returns a node id in the form in which a map looks it up.
pub(super) fn as_address(id: &str) -> String {
    format!("{id}:1")
}

/// Returns the name of a node in the form in which [`Mapping::apply`] looks it up.
fn name_as_address(name: &str) -> String {
    format!("{NODE_MARK}{name}:1")
}

/// Returns the names of the nodes that the files of an agent have, or had before a recovery.
pub(super) fn names(facts: &Facts) -> impl Iterator<Item = &str> {
    let pools = [&facts.gossip, &facts.wan_gossip].into_iter();
    let nodes = pools.flat_map(|gossip| gossip.alive.iter().chain(&gossip.owner));
    let configured = facts.config.iter().filter_map(|config| config.name.as_deref());
    let applied = facts.details.gossip.applied_map.iter().flat_map(|it| it.entries.keys());
    let applied = applied.filter_map(|key| host_of(key).strip_prefix(NODE_MARK));
    nodes.map(|node| node.name.as_str()).chain(configured).chain(applied)
}

/// Returns every address that the files of an agent have for it or for others.
pub(super) fn addresses(facts: &Facts) -> impl Iterator<Item = &String> {
    let planned = match &facts.peers_file {
        Some(PeersFile::Planned(servers)) => servers.as_slice(),
        _ => &[],
    };
    let salvaged = facts.details.raft.snapshot.iter().flat_map(|snapshot| &snapshot.servers);
    let servers = facts.log().into_iter().flat_map(Log::ever_known).chain(planned).chain(salvaged);
    let pools = [&facts.gossip, &facts.wan_gossip].into_iter();
    let nodes = pools.flat_map(|gossip| gossip.alive.iter().chain(&gossip.owner));
    let applied =
        facts.details.gossip.applied_map.iter().flat_map(|applied| applied.entries.keys());
    servers.map(|server| &server.address).chain(nodes.map(|node| &node.address)).chain(applied)
}
