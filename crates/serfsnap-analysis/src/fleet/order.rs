//! Finds one start order for agents in several pools, such as Consul servers in the LAN and the WAN.
//!
//! In each pool, an agent should start after a peer that it knows. If no order achieves this in every pool, an extra
//! cluster forms in one of them and must be joined afterwards.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::path::Path;

use serfsnap_files::address;
use serfsnap_files::layout;

use crate::diagnosis::owner::is_same_node;
use crate::fleet::agent::Agent;
use crate::fleet::comparison::Fleet;
use crate::fleet::graph::Graph;
use crate::fleet::ids::Bits;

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
pub(crate) fn start_order(pools: &[Fleet]) -> StartOrder {
    if let [pool] = pools {
        let step = |agent: &usize| Step { places: vec![(0, *agent)] };
        return StartOrder { steps: pool.order.iter().map(step).collect(), joins: Vec::new() };
    }
    let agents = group_files(pools);
    Planner::new(pools, &agents).run()
}

/// Groups the files of each agent: they are in one data directory, or have the same name and host.
fn group_files(pools: &[Fleet]) -> Vec<Step> {
    let mut by_directory: HashMap<&Path, usize> = HashMap::new();
    let mut by_host: HashMap<&str, Vec<usize>> = HashMap::new();
    let mut steps: Vec<Step> = Vec::new();
    for (pool, fleet) in pools.iter().enumerate() {
        for agent in &fleet.order {
            let owner = &fleet.owners[*agent];
            let directory = owner.path.parent().filter(|_| is_in_data_directory(owner));
            // The ports differ between the pools.
            let host = owner.addr.as_deref().and_then(address::host);
            let is_free =
                |step: &usize| steps[*step].places.iter().all(|(other, _)| *other != pool);
            let is_same = |step: &usize| {
                let (pool, agent) = steps[*step].places[0];
                is_same_node(&pools[pool].owners[agent].node, &owner.node)
            };
            let same_directory =
                directory.and_then(|directory| by_directory.get(directory).copied());
            let same_host = || {
                let found = by_host.get(host?)?.iter().copied();
                found.into_iter().find(|step| is_free(step) && is_same(step))
            };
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
    pools: &'a [Fleet],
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
    fn new(pools: &'a [Fleet], agents: &'a [Step]) -> Self {
        let mut step_of: Vec<_> = pools.iter().map(|pool| vec![0; pool.owners.len()]).collect();
        for (step, agent) in agents.iter().enumerate() {
            for (pool, agent) in &agent.places {
                step_of[*pool][*agent] = step;
            }
        }
        Self {
            pools,
            agents,
            reversed: pools.iter().map(|pool| pool.at_start().0.reversed()).collect(),
            ready: pools.iter().map(|pool| Bits::new(pool.owners.len())).collect(),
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
        let fleet = &self.pools[pool];
        if fleet.assumptions.retrying || self.ready[pool].has(agent) {
            return true;
        }
        let (_, islands) = fleet.at_start();
        let island = islands.of[agent];
        !islands.leads_out[island] && !self.begun[pool][island]
    }

    fn start(&mut self, step: usize) {
        for &(pool, agent) in &self.agents[step].places {
            if !self.is_free(pool, agent)
                && !self.pools[pool].has_wrong_address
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
