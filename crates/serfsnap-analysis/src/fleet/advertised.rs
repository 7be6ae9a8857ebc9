//! Finds agents that advertise the same address. They are misconfigured, unless one machine has replaced the other.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serfsnap_files::address;

use crate::fleet::agents::Agent;
use crate::fleet::nodes::Nodes;

/// An address that agents with different names have as their own.
pub(crate) struct Advertised<'a> {
    pub(crate) addr: &'a [u8],
    /// The different node names, sorted.
    pub(crate) nodes: Vec<&'a [u8]>,
    /// The node that has the address now, if the other file is of a machine that it has replaced. Without it, the
    /// advertise address is wrong.
    pub(crate) successor: Option<&'a [u8]>,
}

/// Returns the addresses that several nodes have as their own, sorted.
pub(crate) fn shared_addresses<'a>(agents: &'a [Agent], nodes: &Nodes) -> Vec<Advertised<'a>> {
    let mut by_addr: BTreeMap<&[u8], BTreeMap<&[u8], usize>> = BTreeMap::new();
    for (at, agent) in agents.iter().enumerate() {
        if let Some(addr) = &agent.addr {
            by_addr.entry(addr).or_default().insert(&agent.node, at);
        }
    }
    by_addr.retain(|_, same| same.len() > 1);
    if by_addr.is_empty() {
        return Vec::new();
    }
    let pair = |addr: &[u8], same: &BTreeMap<&[u8], usize>| {
        let all: Vec<_> = same.values().copied().collect();
        <[usize; 2]>::try_from(all).ok().filter(|_| !is_local(addr))
    };
    let paired = by_addr.iter().filter_map(|(addr, same)| pair(addr, same)).flatten();
    let listings = Listings::new(agents, nodes, paired);
    let advertised = by_addr.into_iter().map(|(addr, same)| {
        let successor = pair(addr, &same).and_then(|[one, other]| listings.successor(one, other));
        Advertised { addr, nodes: same.into_keys().collect(), successor }
    });
    advertised.collect()
}

/// Which agents are alive in which files, at their current addresses.
struct Listings<'a> {
    agents: &'a [Agent],
    /// The number of each agent as a node.
    numbers: Vec<Option<usize>>,
    /// For the number of each agent in question, the agents whose files have it.
    listed_by: HashMap<usize, Vec<usize>>,
}

impl<'a> Listings<'a> {
    fn new(agents: &'a [Agent], nodes: &Nodes, in_question: impl Iterator<Item = usize>) -> Self {
        let all: HashMap<_, _> = (0..nodes.len())
            .map(|number| ((nodes.name(number), nodes.addr(number)), number))
            .collect();
        let number =
            |agent: &Agent| all.get(&(agent.node.as_slice(), agent.addr.as_deref()?)).copied();
        let numbers: Vec<_> = agents.iter().map(number).collect();
        let mut wanted: Vec<_> = in_question.filter_map(|at| numbers[at]).collect();
        wanted.sort_unstable();
        let mut listed_by: HashMap<_, Vec<_>> = HashMap::new();
        for (at, agent) in agents.iter().enumerate() {
            for number in agent.alive.common(&wanted) {
                listed_by.entry(number).or_default().push(at);
            }
        }
        Self { agents, numbers, listed_by }
    }

    /// Returns which of two agents at one address has replaced the other, if the files show that.
    ///
    /// After a replacement, the cluster has removed the old name, and is in contact with the new one. Two hosts that both
    /// advertise Docker's 172.17.0.1 leave other traces: a file has both names at once, or no peer keeps either.
    fn successor(&self, one: usize, other: usize) -> Option<&'a [u8]> {
        let agents = self.agents;
        let listing = |agent: usize| {
            self.numbers[agent].and_then(|number| self.listed_by.get(&number)).into_iter().flatten()
        };
        let lists = |agent: usize, peer: usize| {
            self.numbers[peer].is_some_and(|number| agents[agent].alive.has(number))
        };
        if listing(one).any(|agent| lists(*agent, other)) {
            return None;
        }
        let is_member = |agent: usize| {
            listing(agent)
                .any(|peer| agents[*peer].addr != agents[agent].addr && lists(agent, *peer))
        };
        match (is_member(one), is_member(other)) {
            (true, false) => Some(&agents[one].node),
            (false, true) => Some(&agents[other].node),
            _ => None,
        }
    }
}

/// Returns whether every machine takes this address for its own.
fn is_local(addr: &[u8]) -> bool {
    const LOCALHOST: [IpAddr; 2] =
        [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)];
    address::ip(addr).is_some_and(|ip| ip.is_unspecified() || LOCALHOST.contains(&ip))
}
