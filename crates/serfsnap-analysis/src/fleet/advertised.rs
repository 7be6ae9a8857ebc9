//! Finds addresses that several agents advertise as their own.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use crate::fleet::agent::Agent;

/// An address that cannot be right for all agents that advertise it.
pub(crate) struct Advertised<'a> {
    pub addr: &'a [u8],
    /// The different node names, sorted.
    pub nodes: Vec<&'a [u8]>,
}

/// Returns the addresses that come from a wrong configuration.
///
/// Two agents at a usual address are not enough, because one file may be of a machine that was replaced.
pub(crate) fn wrong(agents: &[Agent]) -> Vec<Advertised<'_>> {
    let mut by_addr: BTreeMap<&[u8], Vec<&[u8]>> = BTreeMap::new();
    for agent in agents {
        if let Some(addr) = &agent.addr {
            by_addr.entry(addr).or_default().push(&agent.node);
        }
    }
    let advertised = by_addr.into_iter().filter_map(|(addr, mut nodes)| {
        nodes.sort_unstable();
        nodes.dedup();
        let is_wrong = nodes.len() > 2 || nodes.len() == 2 && is_local(addr);
        is_wrong.then_some(Advertised { addr, nodes })
    });
    advertised.collect()
}

/// Returns whether every machine takes this address for its own.
fn is_local(addr: &[u8]) -> bool {
    const LOCALHOST: [IpAddr; 2] =
        [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)];
    let addr = str::from_utf8(addr).ok().and_then(|addr| addr.parse::<SocketAddr>().ok());
    addr.is_some_and(|addr| addr.ip().is_unspecified() || LOCALHOST.contains(&addr.ip()))
}
