//! The contact graph: a vertex for each agent, and an edge to each agent that it would contact when it starts.
//!
//! Tarjan's algorithm finds the strongly connected components, here without recursion.
//! The recursion in petgraph would overflow the stack for a chain of many thousand agents. petgraph also stores four
//! numbers for each edge, and a fleet can have 25 million edges; here, dense rows are bit sets.

use std::collections::VecDeque;

use crate::fleet::nodes::{Bits, Ids, IdsIter};

/// A directed graph, stored as the successors of each vertex.
#[derive(Clone, Debug)]
pub struct Graph {
    rows: Vec<Ids>,
}

/// A partition of the agents into islands, and which islands have edges to others.
#[derive(Clone, Debug)]
pub struct Islands {
    /// The sorted agents of each island, in reverse topological order: an island follows all that it can reach.
    pub members: Vec<Vec<usize>>,
    /// The island of each agent.
    pub of: Vec<usize>,
    /// Whether an edge leads from the island to another.
    pub leads_out: Vec<bool>,
    /// Whether an edge leads from another island to this one.
    pub is_known: Vec<bool>,
}

impl Graph {
    pub fn new(rows: Vec<Ids>) -> Self {
        Self { rows }
    }

    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Returns the agents that this one would contact.
    pub fn successors(&self, agent: usize) -> IdsIter<'_> {
        self.rows[agent].iter()
    }

    /// Returns the strongly connected components: agents that can all find each other.
    pub fn islands(&self) -> Islands {
        let members = Tarjan::new(self).run();
        Islands::new(self, members)
    }

    /// Returns the weakly connected components: agents that find each other if they keep trying.
    pub fn connected(&self) -> Islands {
        let mut parents: Vec<usize> = (0..self.len()).collect();
        for agent in 0..self.len() {
            for other in self.successors(agent) {
                unite(&mut parents, agent, other);
            }
        }
        let mut members: Vec<Vec<usize>> = vec![Vec::new(); self.len()];
        for agent in 0..self.len() {
            let root = root(&mut parents, agent);
            members[root].push(agent);
        }
        members.retain(|members| !members.is_empty());
        Islands::new(self, members)
    }

    /// Returns the graph with all edges reversed.
    pub(crate) fn reversed(&self) -> Self {
        /// Number of passes, each of which builds a part of the rows. A row under construction has 32 bits per edge, a
        /// finished one often a single bit.
        const PASSES: usize = 32;
        let at_once = self.len().div_ceil(PASSES).max(1);
        let mut unread: Vec<_> =
            (0..).zip(self.rows.iter().map(|row| row.iter().peekable())).collect();
        let mut rows = Vec::with_capacity(self.len());
        for first in (0..self.len()).step_by(at_once) {
            let end = self.len().min(first + at_once);
            let mut some: Vec<Vec<u32>> = vec![Vec::new(); end - first];
            for (agent, row) in &mut unread {
                while let Some(other) = row.next_if(|other| *other < end) {
                    some[other - first].push(*agent);
                }
            }
            rows.extend(some.into_iter().map(Ids::new));
        }
        Self { rows }
    }

    /// Returns a start order that gives the fewest clusters, if each agent tries its addresses only once.
    ///
    /// An agent that knows no running agent begins a cluster, and later starts never merge two clusters.
    /// So each sink gives one cluster, while agents of other islands can start after an agent that they know.
    pub fn order(&self, islands: &Islands) -> Vec<usize> {
        let reversed = self.reversed();
        let mut started = Bits::new(self.len());
        let mut order = Vec::with_capacity(self.len());
        for (island, members) in islands.members.iter().enumerate() {
            // All reachable islands have started, so an agent of this one knows a running agent unless it is a sink.
            let mut next: VecDeque<usize> = if islands.leads_out[island] {
                let knows = |agent: &usize| self.rows[*agent].first_of(&started).is_some();
                members.iter().copied().filter(knows).collect()
            } else {
                members.iter().copied().take(1).collect()
            };
            for agent in &next {
                started.add(*agent);
            }
            while let Some(agent) = next.pop_front() {
                order.push(agent);
                for other in reversed.successors(agent).filter(|other| islands.of[*other] == island)
                {
                    if started.add(other) {
                        next.push_back(other);
                    }
                }
            }
        }
        order
    }

    /// Returns the average number of clusters over all start orders.
    ///
    /// An agent that knows n others begins a cluster if it starts before all of them: with probability 1 / (n + 1).
    pub(crate) fn in_random_order(&self) -> f64 {
        #[expect(clippy::cast_precision_loss, reason = "no fleet has 2^52 agents")]
        self.rows.iter().map(|row| 1.0 / (row.len() + 1) as f64).sum()
    }
}

impl Islands {
    fn new(graph: &Graph, mut members: Vec<Vec<usize>>) -> Self {
        let mut of = vec![0; graph.len()];
        for (island, members) in members.iter_mut().enumerate() {
            members.sort_unstable();
            for agent in members {
                of[*agent] = island;
            }
        }
        let mut leads_out = vec![false; members.len()];
        let mut is_known = vec![false; members.len()];
        for agent in 0..graph.len() {
            for other in graph.successors(agent).filter(|other| of[*other] != of[agent]) {
                leads_out[of[agent]] = true;
                is_known[of[other]] = true;
            }
        }
        Self { members, of, leads_out, is_known }
    }

    pub fn len(&self) -> usize {
        self.members.len()
    }

    /// Returns the islands without an edge to another. No start order gives fewer clusters than there are sinks.
    pub(crate) fn sinks(&self) -> impl Iterator<Item = usize> {
        (0..self.len()).filter(|island| !self.leads_out[*island])
    }
}

/// Tarjan's algorithm with an explicit stack.
struct Tarjan<'a> {
    graph: &'a Graph,
    /// The position of each agent in the search order, from 1; 0 if it has not been visited.
    seen_at: Vec<usize>,
    /// The lowest position on `open` that each agent can reach.
    low: Vec<usize>,
    /// Visited agents whose island is still unknown.
    open: Vec<usize>,
    /// The path from the root of the search: each agent with its remaining edges.
    path: Vec<(usize, IdsIter<'a>)>,
    seen: usize,
    islands: Vec<Vec<usize>>,
    /// The agents whose island is known.
    closed: Bits,
}

impl<'a> Tarjan<'a> {
    fn new(graph: &'a Graph) -> Self {
        let agents = graph.len();
        Self {
            graph,
            seen_at: vec![0; agents],
            low: vec![0; agents],
            open: Vec::new(),
            path: Vec::new(),
            seen: 0,
            islands: Vec::new(),
            closed: Bits::new(agents),
        }
    }

    fn run(mut self) -> Vec<Vec<usize>> {
        for agent in 0..self.graph.len() {
            if self.seen_at[agent] == 0 {
                self.enter(agent);
                self.walk();
            }
        }
        self.islands
    }

    fn enter(&mut self, agent: usize) {
        self.seen += 1;
        self.seen_at[agent] = self.seen;
        self.low[agent] = self.seen;
        self.open.push(agent);
        self.path.push((agent, self.graph.successors(agent)));
    }

    fn walk(&mut self) {
        while let Some((agent, others)) = self.path.last_mut() {
            let agent = *agent;
            match others.next() {
                Some(other) if self.seen_at[other] == 0 => self.enter(other),
                Some(other) if !self.closed.has(other) => {
                    self.low[agent] = self.low[agent].min(self.seen_at[other]);
                }
                Some(_) => {}
                None => self.leave(agent),
            }
        }
    }

    fn leave(&mut self, agent: usize) {
        self.path.pop();
        if let Some((before, _)) = self.path.last() {
            self.low[*before] = self.low[*before].min(self.low[agent]);
        }
        if self.low[agent] < self.seen_at[agent] {
            return;
        }
        let begin = self.open.iter().rposition(|open| *open == agent).unwrap_or(0);
        let island = self.open.split_off(begin);
        for agent in &island {
            self.closed.add(*agent);
        }
        self.islands.push(island);
    }
}

/// Merges two sets of a union-find forest.
pub(crate) fn unite(parents: &mut [usize], one: usize, other: usize) {
    let (one, other) = (root(parents, one), root(parents, other));
    parents[one.max(other)] = one.min(other);
}

/// Returns the representative of a set in a union-find forest, and shortens the path to it.
pub(crate) fn root(parents: &mut [usize], mut at: usize) -> usize {
    while parents[at] != at {
        parents[at] = parents[parents[at]];
        at = parents[at];
    }
    at
}

#[cfg(test)]
mod tests;
