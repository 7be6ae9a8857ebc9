//! The contents of a contact graph, before its layout.

use std::collections::BTreeSet;

use serfsnap_analysis::fleet::Comparison;

use crate::graph::route::At;

/// The radius of the dot of an agent.
pub(super) const DOT: f64 = 7.0;

pub(super) struct Picture<'a> {
    pub comparison: &'a Comparison,
    /// Pairs of islands between which an arrow leads.
    pub(super) arrows: BTreeSet<(usize, usize)>,
    pub(super) detail: Detail,
}

/// Whether agents are drawn, or only islands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    Agents,
    Islands,
}

/// The position of a name, and its `text-anchor` in SVG.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Label {
    pub at: At,
    pub(super) anchor: &'static str,
}

impl<'a> Picture<'a> {
    pub(super) fn new(comparison: &'a Comparison, detail: Detail) -> Self {
        let mut arrows = BTreeSet::new();
        for agent in 0..comparison.agents.len() {
            let from = comparison.islands.of[agent];
            let known =
                comparison.graph.successors(agent).map(|other| comparison.islands.of[other]);
            arrows.extend(known.filter(|to| *to != from).map(|to| (from, to)));
        }
        Self { comparison, arrows, detail }
    }

    /// Returns each pair of agents in contact once, and whether both know each other.
    pub(super) fn contacts(&self) -> impl Iterator<Item = (usize, usize, bool)> {
        let graph = &self.comparison.graph;
        let pairs =
            (0..graph.len()).flat_map(|from| graph.successors(from).map(move |to| (from, to)));
        let with_back =
            pairs.map(|(from, to)| (from, to, graph.successors(to).any(|one| one == from)));
        with_back.filter(|(from, to, back)| !back || from < to)
    }
}
