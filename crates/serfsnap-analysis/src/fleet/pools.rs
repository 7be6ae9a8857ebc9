//! Groups the files of a fleet by gossip pool.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ffi::OsStr;

use serfsnap_files::address;

use crate::diagnosis::pool::Pool;
use crate::fleet::agent::Agent;
use crate::fleet::ids::{Bits, Ids};
use crate::fleet::nodes::Nodes;

/// Groups agents by pool.
///
/// A file that does not show its pool belongs to the pool with which it shares a node.
/// Consul's LAN files without a common node belong to different datacenters or segments, if the WAN names of the servers
/// or the ports differ.
pub(crate) fn group(agents: Vec<Agent>, nodes: &Nodes) -> Vec<(Pool, Vec<Agent>)> {
    let datacenters = datacenters(&agents);
    let mut pools: BTreeMap<Pool, Vec<Agent>> = BTreeMap::new();
    let mut others = Vec::new();
    for agent in agents {
        match agent.pool.clone() {
            Some(pool) => pools.entry(pool).or_default().push(agent),
            None => others.push(agent),
        }
    }
    assign(others, &mut pools, nodes);
    if let Some(lan) = pools.remove(&Pool::Lan) {
        for (pool, agents) in split(lan, &datacenters, nodes) {
            pools.entry(pool).or_default().extend(agents);
        }
    }
    pools.into_iter().collect()
}

/// Assigns files without a known pool to the pool that shares a node with them.
///
/// Without such a pool, a file without nodes goes to the only known pool, and any other file to Serf.
fn assign(others: Vec<Agent>, pools: &mut BTreeMap<Pool, Vec<Agent>>, nodes: &Nodes) {
    let known: Vec<(Pool, Bits)> = pools
        .iter()
        .map(|(pool, agents)| {
            let known = Bits::new(nodes.len());
            (pool.clone(), agents.iter().fold(known, |known, agent| with(known, &agent.alive)))
        })
        .collect();
    let mut unplaced = Vec::new();
    for agent in others {
        match known.iter().find(|(_, known)| agent.alive.first_of(known).is_some()) {
            Some((pool, _)) => pools.entry(pool.clone()).or_default().push(agent),
            None => unplaced.push(agent),
        }
    }
    let of_empty = if known.len() == 1 { known[0].0.clone() } else { Pool::Serf };
    for agent in unplaced {
        let pool = if agent.alive.len() == 0 { of_empty.clone() } else { Pool::Serf };
        pools.entry(pool).or_default().push(agent);
    }
}

fn with(mut bits: Bits, ids: &Ids) -> Bits {
    ids.iter().for_each(|id| _ = bits.add(id));
    bits
}

/// Returns the datacenter of each data directory, from the name of its server in the WAN, such as `srv1.dc1`.
fn datacenters(agents: &[Agent]) -> HashMap<Box<OsStr>, String> {
    let wan = agents.iter().filter(|agent| agent.pool == Some(Pool::Wan));
    let datacenter = |agent: &Agent| {
        let name = str::from_utf8(&agent.node).ok()?;
        let (_, datacenter) = name.rsplit_once('.')?;
        Some((agent.path.parent()?.as_os_str().into(), datacenter.to_owned()))
    };
    wan.filter_map(datacenter).collect()
}

/// Splits LAN files without common nodes into several pools, if their datacenters or otherwise their ports differ.
fn split(
    agents: Vec<Agent>,
    datacenters: &HashMap<Box<OsStr>, String>,
    nodes: &Nodes,
) -> Vec<(Pool, Vec<Agent>)> {
    let groups = connected(agents, nodes);
    let datacenter = |group: &[Agent]| {
        let of_agent = |agent: &Agent| datacenters.get(agent.path.parent()?.as_os_str());
        Some(Pool::Datacenter(group.iter().find_map(of_agent)?.clone()))
    };
    let segment = |group: &[Agent]| {
        let port = common_port(group, nodes)?;
        Some(if port == Pool::Lan.usual_port() { Pool::Lan } else { Pool::Segment(port) })
    };
    let by_datacenter: Vec<_> = groups.iter().map(|group| datacenter(group)).collect();
    let by_port: Vec<_> = groups.iter().map(|group| segment(group)).collect();
    let differ = |pools: &[Option<Pool>]| pools.iter().flatten().collect::<BTreeSet<_>>().len() > 1;
    let pools = match () {
        () if differ(&by_datacenter) => by_datacenter,
        () if differ(&by_port) => by_port,
        () => vec![None; groups.len()],
    };
    let pools = pools.into_iter().map(|pool| pool.unwrap_or(Pool::Lan));
    pools.zip(groups).collect()
}

/// Groups agents that share nodes, directly or through others.
fn connected(agents: Vec<Agent>, nodes: &Nodes) -> Vec<Vec<Agent>> {
    let mut groups: Vec<(Bits, Vec<Agent>)> = Vec::new();
    for agent in agents {
        let known = with(Bits::new(nodes.len()), &agent.alive);
        let (mut all, mut members) = (known, vec![agent]);
        let meets = |(bits, _): &mut (Bits, Vec<Agent>)| members[0].alive.first_of(bits).is_some();
        let met: Vec<_> = groups.extract_if(.., meets).collect();
        for (bits, group) in met {
            all.union(&bits);
            members.extend(group);
        }
        groups.push((all, members));
    }
    groups.into_iter().map(|(_, members)| members).collect()
}

/// Returns the port of the nodes that these agents know, if there are at least two nodes and all have this port.
fn common_port(agents: &[Agent], nodes: &Nodes) -> Option<u16> {
    let ids = agents.iter().flat_map(|agent| agent.alive.iter());
    let mut found: Option<(u16, usize)> = None;
    let mut is_one_node = true;
    for id in ids {
        let port = address::port(nodes.addr(id))?;
        let (first, node) = *found.get_or_insert((port, id));
        is_one_node &= node == id;
        if first != port {
            return None;
        }
    }
    found.filter(|_| !is_one_node).map(|(port, _)| port)
}
