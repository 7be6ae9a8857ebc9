//! The hints for a pool, and the start order that holds once they are applied.

use crate::fleet::agent::Agent;
use crate::fleet::comparison::Assumptions;
use crate::fleet::findings::Finding;
use crate::fleet::graph::{Graph, Islands};
use crate::fleet::hints::{Hint, hints};
use crate::fleet::ids::Ids;

/// The hints for a pool, and how to start its agents.
pub(crate) struct HintsAndOrder {
    pub hints: Vec<Hint>,
    pub order: Vec<usize>,
    /// The contacts after the hints, if the order relies on them.
    pub(crate) fixed: Option<(Graph, Islands)>,
}

/// The contacts between the agents of a pool.
#[derive(Clone, Copy)]
pub(crate) struct Situation<'a> {
    pub agents: &'a [Agent],
    pub graph: &'a Graph,
    pub islands: &'a Islands,
    /// The contacts with `rejoin_after_leave` and with repaired files, unless they are the same.
    pub(crate) unblocked: Option<&'a Graph>,
    pub(crate) assumptions: Assumptions,
}

impl Situation<'_> {
    /// Returns the hints and the start order.
    ///
    /// Files of several clusters get no joins, and agents with a wrong advertise address no hints at all.
    pub(crate) fn hints_and_order(
        &self,
        is_mixed: bool,
        has_wrong_address: bool,
        findings: &mut Vec<Finding>,
    ) -> HintsAndOrder {
        if has_wrong_address {
            return self.without_hints();
        }
        if !is_mixed && self.islands.sinks().count() > 1 {
            return self.for_split(findings);
        }
        let mut hints = hints(self.agents, self.graph, self.islands, self.assumptions, findings);
        hints.retain(|hint| !is_mixed || hint.revive.is_some());
        hints.retain(|hint| !self.follows_from_repair(hint));
        HintsAndOrder { hints, ..self.without_hints() }
    }

    /// Returns whether the repair of a misread file, which is the fix of a fault, gives the agent this peer anyway.
    fn follows_from_repair(&self, hint: &Hint) -> bool {
        self.agents[hint.agent].dialled.is_some()
            && self
                .unblocked
                .is_some_and(|graph| graph.successors(hint.agent).any(|peer| peer == hint.of))
    }

    /// Returns the start order for the files as they are, and no hints.
    fn without_hints(&self) -> HintsAndOrder {
        HintsAndOrder {
            hints: Vec::new(),
            order: self.order(self.graph, self.islands),
            fixed: None,
        }
    }

    /// Returns the hints for a split, and the start order that gives one cluster with them.
    fn for_split(&self, findings: &mut Vec<Finding>) -> HintsAndOrder {
        let unblocked = self.unblocked.unwrap_or(self.graph);
        let islands = self.islands_of(unblocked);
        let mut hints = if islands.sinks().count() > 1 {
            hints(self.agents, unblocked, &islands, self.assumptions, findings)
        } else {
            Vec::new()
        };
        // A join by hand follows the start, so only edits of files change the order.
        let edits: Vec<_> = hints.iter().filter(|hint| hint.revive.is_some()).collect();
        if edits.is_empty() && self.unblocked.is_none() {
            return HintsAndOrder { hints, ..self.without_hints() };
        }
        let graph = with_edges(unblocked, &edits);
        let islands = self.islands_of(&graph);
        let order = self.order(&graph, &islands);
        hints.extend(self.of_agents_that_left(unblocked, &order));
        hints.sort_by_key(|hint| hint.agent);
        HintsAndOrder { hints, order, fixed: Some((graph, islands)) }
    }

    /// Returns a hint for each agent that left and still knows a peer. It names the peer that starts first.
    fn of_agents_that_left(&self, unblocked: &Graph, order: &[usize]) -> Vec<Hint> {
        let mut step = vec![0; order.len()];
        for (number, agent) in order.iter().enumerate() {
            step[*agent] = number;
        }
        let left = (0..self.agents.len()).filter(|agent| self.agents[*agent].left_at.is_some());
        let hint = |agent: usize| {
            let of = unblocked.successors(agent).min_by_key(|other| step[*other])?;
            Some(Hint { agent, of, revive: None })
        };
        left.filter_map(hint).collect()
    }

    fn islands_of(&self, graph: &Graph) -> Islands {
        if self.assumptions.retrying { graph.connected() } else { graph.islands() }
    }

    fn order(&self, graph: &Graph, islands: &Islands) -> Vec<usize> {
        if self.assumptions.retrying { islands.members.concat() } else { graph.order(islands) }
    }
}

/// Returns the graph with the edges of these hints, which are sorted by agent.
fn with_edges(graph: &Graph, hints: &[&Hint]) -> Graph {
    let row = |agent: usize| {
        let own = &hints[hints.partition_point(|hint| hint.agent < agent)..];
        let added = own.iter().take_while(|hint| hint.agent == agent).map(|hint| hint.of);
        let all = graph.successors(agent).chain(added);
        Ids::new(all.filter_map(|other| u32::try_from(other).ok()).collect())
    };
    Graph::new((0..graph.len()).map(row).collect())
}
