//! The operator's map, and what it has meant in an earlier recovery.

use std::collections::BTreeSet;

use cluster_recovery::{AppliedMap, Facts, Log, PeersFile, Plan, Role, host_of};
use serfsnap_files::lists::address_map::{Map, Moves};
use snapshot_format::Addr;

use super::gather::NamedAgent;
use super::journal::Journal;
use super::long_lists::LongLists;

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
}

impl Mapping {
    /// Combines the entries, and refuses to move one OLD to two addresses.
    pub(super) fn new(flags: Vec<Map>, file: Option<Moves>) -> Result<Self, String> {
        Ok(Self { moves: file.clone().unwrap_or_default().with(flags.clone())?, flags, file })
    }

    /// Returns whether the operator has named moves.
    pub(super) fn is_given(&self) -> bool {
        self.file.is_some() || !self.flags.is_empty()
    }

    /// Returns the new form of `host:port`, if it has moved. A host that moves takes all its ports along.
    pub(super) fn apply(&self, address: &str) -> Option<String> {
        self.moves.apply_with_host(Addr::new(address.as_bytes()).ok()?)
    }

    /// Returns the new address as [`apply`](Self::apply) does, but keeps the servers where this map has already put them.
    ///
    /// For example, `A=B B=C C=A` has brought s1 back from C to its address in Raft, A. It must not go on to B.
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
    pub(super) fn applied(
        &self,
        given: &[NamedAgent],
        lists: &LongLists,
        plan: &Plan,
    ) -> Option<AppliedMap> {
        let mut applied = AppliedMap::default();
        for member in plan.agents.iter().filter(|member| member.role != Role::Client) {
            let facts = &given[member.agent].facts;
            let last = facts.gossip.owner.iter().chain(&facts.details.gossip.newcomer);
            let olds = (member.address.iter().chain(&member.raft_address))
                .chain(last.map(|node| &node.address));
            let olds = olds.cloned().chain(member.id.as_deref().map(as_address));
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
        if self.is_given() {
            applied.entries.extend(self.second_moves(given, lists));
        }
        // A later recovery without a map must not make an earlier map seem new.
        let journals = given.iter().flat_map(|given| given.journal.iter().chain(&given.past));
        let mut earlier = journals.filter_map(|journal| journal.applied_map.as_ref());
        if let Some(earlier) =
            earlier.find(|it| !self.is_given() && it.addresses == applied.addresses)
        {
            // This plan may move clients back, so it claims no second moves but those of the servers.
            let news: BTreeSet<_> = earlier.entries.values().flatten().collect();
            let of_servers = std::mem::replace(&mut applied.entries, earlier.entries.clone());
            applied.entries.retain(|old, _| !news.contains(old) || of_servers.contains_key(old));
        }
        (!applied.entries.is_empty()).then_some(applied)
    }

    /// Returns both entries for each node of the gossip snapshots that the map moves, and would then move on.
    fn second_moves(
        &self,
        given: &[NamedAgent],
        lists: &LongLists,
    ) -> Vec<(String, Option<String>)> {
        let all = || given.iter().map(|given| &given.facts);
        let packed = lists.packed_nodes(all());
        let olds = all().flat_map(addresses).chain(packed.iter().map(|node| &node.address));
        let both = |old: &String| {
            let new = self.apply(old)?;
            let next = self.apply(&new).filter(|next| *next != new)?;
            Some([(old.clone(), Some(new.clone())), (new, Some(next))])
        };
        olds.filter_map(both).flatten().collect()
    }
}

/// Returns a node id in the form in which a map looks it up.
pub(super) fn as_address(id: &str) -> String {
    format!("{id}:1")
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
