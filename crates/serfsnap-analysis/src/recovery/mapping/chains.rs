//! Asks where the agents will start if the map has a chain, such as an exchange or a shift.
//!
//! The files of servers that have followed A=B and B=A come to look like those of servers that have yet to. So a plan
//! never sees these entries. Each answer has the same moves by node id and by name, which mean the same in every run.

use std::collections::{BTreeMap, HashSet};

use cluster_recovery::{Member, MoveAnswer, Node, Plan, Question, Refusal, host_of};
use serfsnap_files::lists::address_map::{MAX_OFFERED_NODES, Map};

use super::super::arrivals::without_suffix;
use super::super::gather::NamedAgent;
use super::super::long_lists::LongLists;
use super::super::page::joined;
use super::{Mapping, as_address};

/// The maximum number of agents in the condition of an answer. Its command has all.
const MAX_PLACES: usize = 9;

/// A server that its node id can move.
struct Server<'a> {
    member: &'a Member,
    id: &'a str,
    /// Its RPC address without the chains.
    rpc: String,
    /// Its gossip address without the chains.
    gossip: Option<&'a str>,
    /// The gossip address of its last run.
    last: Option<&'a str>,
}

/// What the operator may mean by a chain.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reading {
    /// The agents move from where they last ran.
    ToCome,
    /// They have made these moves.
    Done,
    /// The servers move from their addresses in Raft, and some have run since.
    FromRaft,
}

/// The servers and other nodes that are in a chain, and that no entry names.
struct Open<'a> {
    mapping: &'a Mapping,
    servers: Vec<Server<'a>>,
    /// The address of each node, by name.
    nodes: BTreeMap<&'a str, &'a str>,
    /// The hosts that Raft has for the servers, before and after the map.
    server_hosts: HashSet<String>,
}

/// Returns the refusal if a chain has an agent or a node that no entry names. `plan` was made without the chains.
pub(in crate::recovery) fn refusal(
    given: &[NamedAgent],
    lists: &LongLists,
    mapping: &Mapping,
    plan: &Plan,
) -> Option<Refusal> {
    if !mapping.has_chains() || given.iter().any(|given| given.facts.is_running) {
        return None;
    }
    let packed = lists.packed_nodes(given.iter().map(|given| &given.facts));
    let open = Open::new(given, &packed, mapping, plan);
    let first = open.servers.first().map(|server| server.member.title.as_str());
    let first = first.or_else(|| open.nodes.keys().next().copied())?;
    let fault = format!(
        "a new address of the map is also an old one, so the files cannot show whether {first} has yet to move"
    );
    if open.nodes.len() > MAX_OFFERED_NODES {
        return Some(Refusal::new(format!(
            "{fault}; if the agents have already moved, leave out these entries, and otherwise replace them by lines \
             `NODEID=ADDRESS` for the servers and `@NAME=ADDRESS` for the other nodes in --map-file"
        )));
    }
    let text = format!(
        "{fault}; name where each will start: a server with --map NODEID=ADDRESS, and any other node with --map \
         @NAME=ADDRESS"
    );
    Some(Refusal::new(text).asking(Question::ChainedMap(open.answers(plan))))
}

impl<'a> Open<'a> {
    fn new(
        given: &'a [NamedAgent],
        packed: &'a [Node],
        mapping: &'a Mapping,
        plan: &'a Plan,
    ) -> Self {
        let mut servers: Vec<_> =
            plan.agents.iter().filter_map(|member| Server::of(member, given, plan)).collect();
        servers.sort_by_key(|server| server.member.agent);
        let pools =
            || given.iter().flat_map(|given| [&given.facts.gossip, &given.facts.wan_gossip]);
        // Its own snapshot knows best where a node has last run.
        let owners = pools().flat_map(|pool| &pool.owner);
        let mut nodes = BTreeMap::new();
        for node in owners.chain(pools().flat_map(|pool| &pool.alive)).chain(packed) {
            if mapping.is_chained(&node.address)
                && mapping.by_name(&node.name, &node.address).is_none()
                && !servers.iter().any(|server| server.is(node))
            {
                nodes.entry(node.name.as_str()).or_insert(node.address.as_str());
            }
        }
        for owner in pools().flat_map(|pool| &pool.owner) {
            nodes.entry(&owner.name).and_modify(|address| *address = &owner.address);
        }
        servers.retain(|server| {
            server.addresses().any(|address| mapping.is_chained(address))
                && mapping.apply(&as_address(server.id)).is_none()
                && mapping.by_name(&server.member.title, &server.rpc).is_none()
        });
        let in_raft = plan.agents.iter().filter_map(|member| member.raft_address.as_ref());
        let in_raft = in_raft.chain(plan.missing.iter().map(|voter| &voter.address));
        let both = in_raft.flat_map(|address| [address.clone(), mapping.once_along(address)]);
        let server_hosts = both.map(|address| host_of(&address).to_owned()).collect();
        Self { mapping, servers, nodes, server_hosts }
    }

    /// Returns an answer for each reading that gives other places, the most likely one first.
    fn answers(&self, plan: &Plan) -> Vec<MoveAnswer> {
        let has_arrived = |server: &Server<'_>| {
            let listed = server.member.raft_address.as_ref();
            listed.is_some_and(|it| *it != server.rpc && self.mapping.once_along(it) == server.rpc)
        };
        let mut readings = [Reading::ToCome, Reading::Done, Reading::FromRaft];
        if matches!(plan.question(), Some(Question::Addresses(_))) {
            // The last runs are in doubt, so only Raft tells the servers apart.
            readings.reverse();
        } else if self.servers.iter().any(has_arrived) {
            readings.swap(0, 1);
        }
        let (mut answers, mut seen) = (Vec::new(), HashSet::new());
        for reading in readings {
            let (places, moves) = self.moves(reading);
            let case = match reading {
                Reading::ToCome => "If they have yet to move, and will start there",
                Reading::Done => "If they have already moved, and stay there",
                Reading::FromRaft => "If the map begins at their addresses in Raft",
            };
            if seen.insert(places.clone()) {
                answers.push(MoveAnswer::new(format!("{case}: {places}"), moves));
            }
        }
        answers
    }

    /// Returns the places of a reading in words, and its moves.
    fn moves(&self, reading: Reading) -> (String, Vec<(String, String)>) {
        let (mut places, mut moves) = (Vec::new(), Vec::new());
        for server in &self.servers {
            let title = &server.member.title;
            let listed = server.member.raft_address.as_ref();
            let rpc = match listed.filter(|listed| self.mapping.is_chained(listed)) {
                Some(listed) if reading == Reading::FromRaft => self.mapping.once_along(listed),
                _ => self.next(&server.rpc, reading == Reading::ToCome),
            };
            let (_, mut place) = Map::for_node(title, &server.rpc, &rpc);
            let old_port = if place == rpc { port_of(&server.rpc) } else { "" };
            moves.push((format!("{}{old_port}", server.id), place.clone()));
            if let Some(old) = server.gossip {
                let new = self.next(old, reading != Reading::Done);
                if port_of(&new) != port_of(old) {
                    place = format!("{}{}", host_of(&rpc), port_of(&new));
                    moves.push(Map::for_node(title, old, &place));
                }
            }
            places.push(format!("{title} at {place}"));
        }
        let mut at_servers = Vec::new();
        for (name, old) in &self.nodes {
            // Such a node is mostly a lost server, or a server under an old name, which says nothing to the operator.
            let is_at_server = self.server_hosts.contains(host_of(old));
            let moves_on =
                reading == Reading::ToCome || (reading == Reading::FromRaft && !is_at_server);
            let entry = Map::for_node(name, old, &self.next(old, moves_on));
            if is_at_server { &mut at_servers } else { &mut places }
                .push(format!("{name} at {}", entry.1));
            moves.push(entry);
        }
        if self.servers.is_empty() {
            places.append(&mut at_servers);
        }
        if places.len() > MAX_PLACES {
            let more = places.drain(MAX_PLACES - 1..).count();
            places.push(format!("{more} more"));
        }
        (joined(&places), moves)
    }

    /// Returns the address after the map, in which a chain counts only with `moves_on`.
    fn next(&self, address: &str, moves_on: bool) -> String {
        let new = if moves_on {
            Some(self.mapping.once_along(address))
        } else {
            self.mapping.apply(address)
        };
        new.unwrap_or_else(|| address.to_owned())
    }
}

impl<'a> Server<'a> {
    /// Describes a server, unless it lacks or shares its id, or no file has its address.
    fn of(member: &'a Member, given: &'a [NamedAgent], plan: &Plan) -> Option<Self> {
        let facts = &given[member.agent].facts;
        let id = member.id.as_deref().filter(|_| facts.is_server)?;
        let is_twin = |other: &Member| other.agent != member.agent && other.id == member.id;
        if plan.agents.iter().any(is_twin) {
            return None;
        }
        let last = facts.gossip.owner.as_ref().map(|owner| owner.address.as_str());
        let gossip = member.gossip_address.as_deref().or(last);
        // A plan that is refused early has not placed its agents.
        let unplaced = || {
            let listed = member.raft_address.as_deref()?;
            Some(format!("{}{}", host_of(gossip.unwrap_or(listed)), port_of(listed)))
        };
        Some(Self { member, id, rpc: member.address.clone().or_else(unplaced)?, gossip, last })
    }

    fn addresses(&self) -> impl Iterator<Item = &str> {
        [Some(self.rpc.as_str()), self.member.raft_address.as_deref(), self.gossip]
            .into_iter()
            .flatten()
    }

    /// Returns whether a node moves with this server. In Consul's WAN, one at another host has an address of its own.
    fn is(&self, node: &Node) -> bool {
        let title = self.member.title.as_str();
        let is_there = |own: &str| host_of(own) == host_of(&node.address);
        node.name == title
            || (without_suffix(&node.name) == title
                && self.addresses().chain(self.last).any(is_there))
    }
}

/// Returns the port of `host:port` with its colon.
fn port_of(address: &str) -> &str {
    &address[host_of(address).len()..]
}
