//! Finds the paths of the arrows between islands.

use crate::graph::layout::Layout;
use crate::graph::picture::{DOT, Detail, Label, Picture};
use crate::graph::route::{At, End, Route, Router};

/// Width over which the arrows of one dot or box are distributed at its border.
const SPREAD: f64 = 18.0;

/// The start or end of an arrow: an island or, if agents are drawn, an agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Tip {
    island: usize,
    agent: Option<usize>,
}

impl Picture<'_> {
    /// Returns the arrows between islands: the first island, the second island, and the route.
    pub(super) fn links(
        &self,
        layout: &Layout,
        dots: &[(At, Label)],
    ) -> Vec<(usize, usize, Route)> {
        let of = &self.comparison.islands.of;
        let island = |island: &usize| Tip { island: *island, agent: None };
        let agent = |agent: usize| Tip { island: of[agent], agent: Some(agent) };
        let mut pairs: Vec<_> = match self.detail {
            Detail::Islands => {
                self.arrows.iter().map(|(from, to)| (island(from), island(to))).collect()
            }
            Detail::Agents => {
                let contacts = self.contacts().filter(|(from, to, _)| of[*from] != of[*to]);
                contacts.map(|(from, to, _)| (agent(from), agent(to))).collect()
            }
        };
        let blocks = layout.blocks();
        // Short arrows get the direct ways, and long ones go around them.
        pairs.sort_by_key(|(from, to)| {
            (blocks[to.island].row - blocks[from.island].row, *from, *to)
        });
        let anchor = |Tip { island, agent }: Tip| -> At {
            layout.turn(agent.map_or_else(|| layout.places[island].middle(), |agent| dots[agent].0))
        };
        let mut router = Router::new(&blocks);
        let lanes: Vec<_> = pairs
            .iter()
            .map(|(from, to)| {
                router.lanes((from.island, anchor(*from).1), (to.island, anchor(*to).1))
            })
            .collect();
        // Arrows leave and enter a box in the order of their next lanes, so that they do not cross at its border.
        let next: Vec<_> = pairs
            .iter()
            .zip(&lanes)
            .map(|((from, to), lanes)| {
                let beside = |lane: Option<&f64>, other| lane.copied().unwrap_or(anchor(other).1);
                (beside(lanes.first(), *to), beside(lanes.last(), *from))
            })
            .collect();
        let end = |at: usize, is_start: bool| {
            let end_of = |at: usize| if is_start { pairs[at].0 } else { pairs[at].1 };
            let next_of = |at: usize| if is_start { next[at].0 } else { next[at].1 };
            let own = end_of(at);
            let others = (0..pairs.len()).filter(|other| end_of(*other) == own);
            let before = |other: &usize| (next_of(*other), *other) < (next_of(at), at);
            let (before, all) = (others.clone().filter(before).count(), others.count());
            let (along, across) = anchor(own);
            let is_ring =
                own.agent.is_some() && self.comparison.islands.members[own.island].len() > 1;
            let spread = if is_ring { SPREAD / 3.0 } else { SPREAD };
            #[expect(clippy::cast_precision_loss, reason = "there are few")]
            let port = across + ((before as f64 + 0.5) / all as f64 - 0.5) * spread;
            let block = &blocks[own.island].along;
            let place = match (own.agent, is_start) {
                (Some(_), true) => (along + DOT + 3.0, across),
                (Some(_), false) => (along - DOT - 3.0, across),
                (None, true) => (block.end, port),
                (None, false) => (block.start, port),
            };
            End { block: own.island, at: place, port }
        };
        let route = |(at, lanes): (usize, &Vec<f64>)| {
            let route = router.route(end(at, true), end(at, false), lanes);
            (pairs[at].0.island, pairs[at].1.island, route)
        };
        lanes.iter().enumerate().map(route).collect()
    }
}
