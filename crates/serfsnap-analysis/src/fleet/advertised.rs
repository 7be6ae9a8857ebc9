//! Finds addresses that several agents advertise as their own.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use serfsnap_files::address;

use crate::fleet::agent::Agent;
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

/// Returns the addresses that several nodes have as their own.
pub(crate) fn shared_addresses<'a>(agents: &'a [Agent], nodes: &Nodes) -> Vec<Advertised<'a>> {
    let mut by_addr: BTreeMap<&[u8], BTreeMap<&[u8], &Agent>> = BTreeMap::new();
    for agent in agents {
        if let Some(addr) = &agent.addr {
            by_addr.entry(addr).or_default().insert(&agent.node, agent);
        }
    }
    by_addr.retain(|_, same| same.len() > 1);
    if by_addr.is_empty() {
        return Vec::new();
    }
    let numbers: Numbers<'_> =
        (0..nodes.len()).map(|number| ((nodes.name(number), nodes.addr(number)), number)).collect();
    let advertised = by_addr.into_iter().map(|(addr, same)| {
        let successor = match same.values().collect::<Vec<_>>()[..] {
            [one, other] if !is_local(addr) => successor(agents, &numbers, one, other),
            _ => None,
        };
        Advertised { addr, nodes: same.into_keys().collect(), successor }
    });
    advertised.collect()
}

/// The number of each node, by its name and address.
type Numbers<'a> = HashMap<(&'a [u8], &'a [u8]), usize>;

/// Returns which of two agents at one address has replaced the other, if the files show that.
///
/// After a replacement, the cluster has removed the old name, and is in contact with the new one. Two hosts that both
/// advertise Docker's 172.17.0.1 leave other traces: a file has both names at once, or no peer keeps either.
fn successor<'a>(
    agents: &[Agent],
    numbers: &Numbers<'_>,
    one: &'a Agent,
    other: &'a Agent,
) -> Option<&'a [u8]> {
    if agents.iter().any(|agent| has_alive(agent, one, numbers) && has_alive(agent, other, numbers))
    {
        return None;
    }
    let is_member = |agent: &Agent| {
        let mut elsewhere = agents.iter().filter(|peer| peer.addr != agent.addr);
        elsewhere.any(|peer| has_alive(peer, agent, numbers) && has_alive(agent, peer, numbers))
    };
    match (is_member(one), is_member(other)) {
        (true, false) => Some(&one.node),
        (false, true) => Some(&other.node),
        _ => None,
    }
}

/// Returns whether a peer is alive in the file of an agent, at its current address.
fn has_alive(agent: &Agent, peer: &Agent, numbers: &Numbers<'_>) -> bool {
    let number =
        peer.addr.as_deref().and_then(|addr| numbers.get(&(peer.node.as_slice(), addr)).copied());
    number.is_some_and(|number| agent.alive.has(number))
}

/// Returns whether every machine takes this address for its own.
fn is_local(addr: &[u8]) -> bool {
    const LOCALHOST: [IpAddr; 2] =
        [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)];
    address::ip(addr).is_some_and(|ip| ip.is_unspecified() || LOCALHOST.contains(&ip))
}
