//! Finds the agents at the address of each node, once per node instead of once per file.

use std::collections::HashMap;

use serfsnap_files::snapshot::rules::Reader;
use snapshot_format::Addr;

use crate::diagnosis::owner::node_key;
use crate::diagnosis::peers::{Dial, Dialling};
use crate::fleet::agents::Agent;
use crate::fleet::nodes::Nodes;

/// The maximum number of agents at one address that all count as contacted there, as successive machines do.
///
/// An address of more agents is a wrong advertise address, which leads to none of them. It then counts only for the agent
/// with the name of the node, because an edge to each would take quadratic time.
const MAX_SUCCESSORS: usize = 8;

/// The addresses of all agents.
pub(super) struct Places<'a> {
    nodes: &'a Nodes,
    /// The agents with an address, sorted by it and then by the keys of their names.
    sorted: Vec<u32>,
    /// The key of each name in `sorted`.
    keys: Vec<Vec<u8>>,
    /// The start and the end of each address in `sorted`.
    by_addr: HashMap<&'a [u8], (usize, usize)>,
    /// For each agent, the first agent with the same name: two files of one node are not peers.
    first: Vec<usize>,
    /// For each such first agent, the starts of the addresses of all agents with its name, sorted.
    own: Vec<Vec<usize>>,
    of_nodes: Vec<Lookup>,
}

/// The agents that are contacted at the address of a node.
#[derive(Clone, Copy)]
pub(super) struct Place {
    /// The start of the address in `sorted`.
    addr: usize,
    /// The start and the end of the agents in `sorted`.
    agents: (usize, usize),
    /// Whether one of them has the name of the node.
    pub(super) has_name: bool,
    /// Whether one of them has another name.
    pub(super) is_renamed: bool,
}

enum Lookup {
    Done(Option<Place>),
    /// Only some kinds of agents can dial the node, or only after adding a port.
    ByAgent,
}

impl<'a> Places<'a> {
    pub(super) fn new(agents: &'a [Agent], nodes: &'a Nodes, reader: Reader) -> Self {
        let mut by_name: HashMap<&[u8], usize> = HashMap::new();
        let first =
            agents.iter().enumerate().map(|(at, agent)| *by_name.entry(&agent.node).or_insert(at));
        let first: Vec<_> = first.collect();
        let entry = |(at, agent): (u32, &'a Agent)| {
            Some((agent.addr.as_deref()?, node_key(&agent.node), at))
        };
        let mut entries: Vec<_> = (0..).zip(agents).filter_map(entry).collect();
        entries.sort_unstable();
        let (mut by_addr, mut own, mut start) = (HashMap::new(), vec![Vec::new(); agents.len()], 0);
        for same in entries.chunk_by(|one, other| one.0 == other.0) {
            by_addr.insert(same[0].0, (start, start + same.len()));
            for (.., at) in same {
                own[first[*at as usize]].push(start);
            }
            start += same.len();
        }
        let (keys, sorted) = entries.into_iter().map(|(_, key, at)| (key, at)).unzip();
        let mut places = Self { nodes, sorted, keys, by_addr, first, own, of_nodes: Vec::new() };
        let look_up = |number| {
            let (name, addr) = (nodes.name(number), nodes.addr(number));
            let is_dialable = Addr::new(addr).is_ok_and(|addr| addr.is_dialable());
            if !is_dialable || (reader != Reader::Ours && name.contains(&b'/')) {
                return Lookup::ByAgent;
            }
            Lookup::Done(places.find(name, addr))
        };
        places.of_nodes = (0..nodes.len()).map(look_up).collect();
        places
    }

    /// Returns where an agent arrives that dials a node, unless no agent is there.
    pub(super) fn of(&self, number: usize, dialling: &Dialling<'_>) -> Option<Place> {
        if let Lookup::Done(place) = self.of_nodes[number] {
            return place;
        }
        let (name, addr) = (self.nodes.name(number), self.nodes.addr(number));
        let Dial::Peer(dialled) = dialling.dial(name, addr) else { return None };
        let place = self.find(name, &dialled)?;
        // An address that the agent completes is no evidence of another name.
        Some(Place { is_renamed: place.is_renamed && *dialled == *addr, ..place })
    }

    pub(super) fn agents(&self, place: Place) -> &[u32] {
        &self.sorted[place.agents.0..place.agents.1]
    }

    /// Returns whether this is the address of the agent, or of another with its name.
    pub(super) fn is_own(&self, place: Place, agent: usize) -> bool {
        self.own[self.first[agent]].binary_search(&place.addr).is_ok()
    }

    fn find(&self, name: &[u8], addr: &[u8]) -> Option<Place> {
        let (start, end) = *self.by_addr.get(addr)?;
        let (key, keys) = (node_key(name), &self.keys[start..end]);
        let named = (
            start + keys.partition_point(|other| *other < key),
            start + keys.partition_point(|other| *other <= key),
        );
        let agents = if keys.len() > MAX_SUCCESSORS { named } else { (start, end) };
        Some(Place {
            addr: start,
            agents,
            has_name: named.0 < named.1,
            is_renamed: agents != named,
        })
    }
}
