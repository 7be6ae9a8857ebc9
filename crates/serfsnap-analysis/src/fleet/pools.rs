//! Groups the files of a fleet by gossip pool, and finds one start order for all pools.
//!
//! An agent can be in several pools, as a Consul server is in the LAN and the WAN. In each, it should start after a
//! peer that it knows. If no order achieves this in every pool, an extra cluster forms in one of them and must be
//! joined afterwards.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap, HashMap};
use std::ffi::OsStr;
use std::path::Path;

use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::self_records::LogOwner;
use serfsnap_files::{address, layout};

use crate::diagnosis::owner::node_key;
use crate::diagnosis::pool::Pool;
use crate::diagnosis::raft_data::data_directory;
use crate::fleet::agents::Agent;
use crate::fleet::comparison::Comparison;
use crate::fleet::graph::{Graph, root, unite};
use crate::fleet::nodes::{Bits, Ids, Nodes};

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
    let in_pool =
        |pool: Pool| agents.iter().filter(move |agent| agent.pool.as_ref() == Some(&pool));
    let entry = |agent: &Agent, name: &[u8]| {
        Some((agent.path.parent()?.as_os_str().into(), area_in(name)?))
    };
    let mut found: HashMap<_, _> =
        in_pool(Pool::Wan).filter_map(|agent| entry(agent, &agent.node)).collect();
    // A pattern such as `*/serf/local.snapshot` leaves out the files of the WAN.
    let beside = |agent: &Agent| {
        agent.path.parent().filter(|folder| !found.contains_key(folder.as_os_str()))?;
        let file = data_directory(&agent.path)?.join(layout::WAN_SNAPSHOT);
        entry(agent, &LogOwner::read(FileArgument { node: None, path: &file })?.name)
    };
    let others: Vec<_> = in_pool(Pool::Lan).filter_map(beside).collect();
    found.extend(others);
    found
}

/// Returns the datacenter or region of an agent, if its pool or its name shows it.
pub(crate) fn area(pool: &Pool, agent: &Agent) -> Option<String> {
    match pool {
        Pool::Datacenter(name) => Some(name.clone()),
        Pool::Wan | Pool::Nomad => area_in(&agent.node),
        _ => None,
    }
}

fn area_in(name: &[u8]) -> Option<String> {
    Some(str::from_utf8(name).ok()?.rsplit_once('.')?.1.to_owned())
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
    let mut parents: Vec<usize> = (0..agents.len()).collect();
    let mut first_with_node = vec![None; nodes.len()];
    for (at, agent) in agents.iter().enumerate() {
        for node in agent.alive.iter() {
            let other = *first_with_node[node].get_or_insert(at);
            unite(&mut parents, at, other);
        }
    }
    let mut groups: BTreeMap<usize, Vec<Agent>> = BTreeMap::new();
    for (at, agent) in agents.into_iter().enumerate() {
        groups.entry(root(&mut parents, at)).or_default().push(agent);
    }
    groups.into_values().collect()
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

/// The order in which to start all agents.
#[derive(Debug, Default)]
pub struct StartOrder {
    pub steps: Vec<Step>,
    /// Joins that are needed once all agents run, because no order suits all pools.
    pub joins: Vec<Join>,
}

/// An agent, as its numbers in all pools that it belongs to: pairs of a pool and an agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    pub places: Vec<(usize, usize)>,
}

/// An agent that begins an extra cluster in a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Join {
    pub pool: usize,
    pub agent: usize,
    /// An agent that started before it.
    pub to: usize,
}

/// Returns the start order for the agents of all pools.
pub(crate) fn start_order(pools: &[Comparison]) -> StartOrder {
    if let [pool] = pools {
        let step = |agent: &usize| Step { places: vec![(0, *agent)] };
        return StartOrder { steps: pool.order.iter().map(step).collect(), joins: Vec::new() };
    }
    let agents = group_files(pools);
    Planner::new(pools, &agents).run()
}

/// Groups the files of each agent: they are in one data directory, or have the same name and host.
fn group_files(pools: &[Comparison]) -> Vec<Step> {
    let mut by_directory: HashMap<&Path, usize> = HashMap::new();
    let mut by_host: HashMap<(&str, Vec<u8>), Vec<usize>> = HashMap::new();
    let mut steps: Vec<Step> = Vec::new();
    for (pool, comparison) in pools.iter().enumerate() {
        for agent in &comparison.order {
            let owner = &comparison.agents[*agent];
            let directory = owner.path.parent().filter(|_| is_in_data_directory(owner));
            // The ports differ between the pools.
            let host = owner.addr.as_deref().and_then(address::host);
            let host = host.map(|host| (host, node_key(&owner.node)));
            let is_free =
                |step: &usize| steps[*step].places.iter().all(|(other, _)| *other != pool);
            let same_directory =
                directory.and_then(|directory| by_directory.get(directory).copied());
            let same_host = || by_host.get(host.as_ref()?)?.iter().copied().find(is_free);
            let step = same_directory.filter(is_free).or_else(same_host).unwrap_or_else(|| {
                steps.push(Step { places: Vec::new() });
                steps.len() - 1
            });
            steps[step].places.push((pool, *agent));
            directory.and_then(|directory| by_directory.insert(directory, step));
            if let Some(host) = host {
                by_host.entry(host).or_default().push(step);
            }
        }
    }
    steps
}

/// Returns whether the directory belongs to this agent alone, unlike a directory with copies from several agents.
fn is_in_data_directory(agent: &Agent) -> bool {
    layout::is_consuls(&agent.path)
}

/// Builds the order greedily: it prefers agents that begin no extra cluster.
struct Planner<'a> {
    pools: &'a [Comparison],
    agents: &'a [Step],
    /// For each pool, the reversed graph.
    reversed: Vec<Graph>,
    /// For each pool, the agents that know a started peer.
    ready: Vec<Bits>,
    /// For each pool and island, whether an agent has started.
    begun: Vec<Vec<bool>>,
    /// For each pool, the first agent that started.
    first: Vec<Option<usize>>,
    /// For each pool, the step of each agent.
    step_of: Vec<Vec<usize>>,
    started: Vec<bool>,
    /// Steps that may have become free, the first in the pools' own orders first.
    next: BinaryHeap<Reverse<usize>>,
    start_order: StartOrder,
}

impl<'a> Planner<'a> {
    fn new(pools: &'a [Comparison], agents: &'a [Step]) -> Self {
        let mut step_of: Vec<_> = pools.iter().map(|pool| vec![0; pool.agents.len()]).collect();
        for (step, agent) in agents.iter().enumerate() {
            for (pool, agent) in &agent.places {
                step_of[*pool][*agent] = step;
            }
        }
        Self {
            pools,
            agents,
            reversed: pools.iter().map(|pool| pool.at_start().0.reversed()).collect(),
            ready: pools.iter().map(|pool| Bits::new(pool.agents.len())).collect(),
            begun: pools.iter().map(|pool| vec![false; pool.at_start().1.len()]).collect(),
            first: vec![None; pools.len()],
            step_of,
            started: vec![false; agents.len()],
            next: (0..agents.len()).map(Reverse).collect(),
            start_order: StartOrder::default(),
        }
    }

    fn run(mut self) -> StartOrder {
        while self.start_order.steps.len() < self.agents.len() {
            let free = self.next_free();
            let cheapest = || {
                let left = (0..self.agents.len()).filter(|step| !self.started[*step]);
                left.min_by_key(|step| (self.cost(*step), *step))
            };
            let Some(step) = free.or_else(cheapest) else { break };
            self.start(step);
        }
        self.start_order
    }

    fn next_free(&mut self) -> Option<usize> {
        while let Some(Reverse(step)) = self.next.pop() {
            if !self.started[step] && self.cost(step) == 0 {
                return Some(step);
            }
        }
        None
    }

    /// Returns the number of pools in which this step would begin an extra cluster.
    fn cost(&self, step: usize) -> usize {
        let places = &self.agents[step].places;
        places.iter().filter(|(pool, agent)| !self.is_free(*pool, *agent)).count()
    }

    fn is_free(&self, pool: usize, agent: usize) -> bool {
        let comparison = &self.pools[pool];
        if comparison.assumptions.retrying || self.ready[pool].has(agent) {
            return true;
        }
        let (_, islands) = comparison.at_start();
        let island = islands.of[agent];
        !islands.leads_out[island] && !self.begun[pool][island]
    }

    fn start(&mut self, step: usize) {
        for &(pool, agent) in &self.agents[step].places {
            if !self.is_free(pool, agent)
                && self.pools[pool].obstacle.is_none()
                && !self.pools[pool].is_mixed
                && let Some(to) = self.first[pool]
            {
                self.start_order.joins.push(Join { pool, agent, to });
            }
            self.first[pool].get_or_insert(agent);
            self.begun[pool][self.pools[pool].at_start().1.of[agent]] = true;
            for other in self.reversed[pool].successors(agent) {
                if self.ready[pool].add(other) {
                    self.next.push(Reverse(self.step_of[pool][other]));
                }
            }
        }
        self.started[step] = true;
        self.start_order.steps.push(self.agents[step].clone());
    }
}
