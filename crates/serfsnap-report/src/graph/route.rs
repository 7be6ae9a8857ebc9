//! Routes arrows between boxes in rows, so that no arrow touches a box that it does not belong to.
//!
//! An arrow leads to a later row. It passes each row in between through a gap between the boxes, or outside them.
//! Positions are (along, across): rows follow each other along, and the boxes of a row are next to each other across.

use std::ops::Range;

/// Minimum distance between an arrow and a box that it passes.
const CLEAR: f64 = 6.0;
/// Minimum distance between two arrows that pass a row.
const APART: f64 = 6.0;
/// Distance between two positions that are tried for an arrow.
const STEP: f64 = 2.0;

pub(super) type At = (f64, f64);

/// A box that arrows must not touch.
#[derive(Clone, Debug)]
pub(super) struct Block {
    pub row: usize,
    pub(super) along: Range<f64>,
    pub(super) across: Range<f64>,
}

/// One end of an arrow.
#[derive(Clone, Copy, Debug)]
pub(super) struct End {
    /// The number of its box.
    pub block: usize,
    pub at: At,
    /// The position across at which the arrow crosses the border of the box.
    pub port: f64,
}

/// A path of cubic Bézier curves, each with two control points and its end.
#[derive(Clone, Debug)]
pub(super) struct Route {
    pub start: At,
    pub(super) curves: Vec<[At; 3]>,
}

/// Routes arrows one by one, and remembers them to keep a distance.
#[derive(Debug)]
pub(super) struct Router<'a> {
    blocks: &'a [Block],
    rows: Vec<Row>,
}

#[derive(Clone, Debug)]
struct Row {
    along: Range<f64>,
    /// Positions of the arrows that pass this row.
    taken: Vec<f64>,
}

impl<'a> Router<'a> {
    pub(super) fn new(blocks: &'a [Block]) -> Self {
        let rows = blocks.iter().map(|block| block.row + 1).max().unwrap_or(0);
        let row = Row { along: f64::MAX..f64::MIN, taken: Vec::new() };
        let mut rows = vec![row; rows];
        for Block { row, along, .. } in blocks {
            let row = &mut rows[*row].along;
            *row = row.start.min(along.start)..row.end.max(along.end);
        }
        Self { blocks, rows }
    }

    /// Reserves a lane in each row between two boxes, which are given by their number and position across.
    pub(super) fn lanes(&mut self, from: (usize, f64), to: (usize, f64)) -> Vec<f64> {
        let mut across = from.1;
        let rows = self.blocks[from.0].row + 1..self.blocks[to.0].row;
        rows.map(|row| {
            across = self.pass(row, across, to.1);
            across
        })
        .collect()
    }

    /// Returns the path of an arrow through its lanes.
    pub(super) fn route(&self, from: End, to: End, lanes: &[f64]) -> Route {
        let mut route = Route { start: from.at, curves: Vec::new() };
        let (first, last) = (&self.blocks[from.block], &self.blocks[to.block]);
        route.go((first.along.end, from.port));
        route.go((self.rows[first.row].along.end, from.port));
        for (row, lane) in self.rows[first.row + 1..].iter().zip(lanes) {
            route.go((row.along.start, *lane));
            route.go((row.along.end, *lane));
        }
        route.go((self.rows[last.row].along.start, to.port));
        route.go((last.along.start, to.port));
        route.go(to.at);
        route
    }

    /// Reserves the free position in a row with the smallest detour.
    fn pass(&mut self, row: usize, from: f64, to: f64) -> f64 {
        let boxes: Vec<_> = self.blocks.iter().filter(|block| block.row == row).collect();
        let taken = &self.rows[row].taken;
        let is_free = |at: &f64| {
            let is_clear =
                |block: &&Block| *at < block.across.start - CLEAR || *at > block.across.end + CLEAR;
            boxes.iter().all(is_clear) && taken.iter().all(|taken| (taken - at).abs() >= APART)
        };
        // Changing the lane now costs more than doing it later, which keeps arrows straight.
        let detour = |at: f64| (at - from).abs() + (at - to).abs() / 2.0;
        let ways = [-1.0, 1.0].into_iter().filter_map(|side| {
            let places = std::iter::successors(Some(from), |at| Some(at + side * STEP));
            // There is always room outside all boxes and arrows.
            places.take(10_000).find(is_free)
        });
        let best = ways.min_by(|one, other| detour(*one).total_cmp(&detour(*other)));
        let best = best.unwrap_or(from);
        self.rows[row].taken.push(best);
        best
    }
}

impl Route {
    /// Adds a curve that starts and ends in the direction along, and never leaves the stretch between both points.
    fn go(&mut self, to: At) {
        let from = self.end();
        if (to.0 - from.0).abs() < 0.1 {
            return;
        }
        let middle = f64::midpoint(from.0, to.0);
        self.curves.push([(middle, from.1), (middle, to.1), to]);
    }

    fn end(&self) -> At {
        self.curves.last().map_or(self.start, |curve| curve[2])
    }

    /// Returns closely spaced points of the path.
    pub(super) fn places(&self) -> Vec<At> {
        const PARTS: u32 = 20;
        let mut from = self.start;
        let mut places = vec![from];
        for [one, two, to] in &self.curves {
            places.extend((1..=PARTS).map(|part| {
                let t = f64::from(part) / f64::from(PARTS);
                let on = |a: f64, b: f64, c: f64, d: f64| {
                    let u = 1.0 - t;
                    u * u * u * a + 3.0 * u * u * t * b + 3.0 * u * t * t * c + t * t * t * d
                };
                (on(from.0, one.0, two.0, to.0), on(from.1, one.1, two.1, to.1))
            }));
            from = *to;
        }
        places
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    /// Returns rows of boxes with these sizes.
    fn blocks(sizes: &[Vec<(f64, f64)>]) -> Vec<Block> {
        let mut along = 0.0;
        let mut blocks = Vec::new();
        for (row, sizes) in sizes.iter().enumerate() {
            let (mut across, mut deepest) = (0.0, 0.0_f64);
            for (deep, wide) in sizes {
                blocks.push(Block {
                    row,
                    along: along..along + deep,
                    across: across..across + wide,
                });
                across += wide + 18.0;
                deepest = deepest.max(*deep);
            }
            along += deepest + 18.0;
        }
        blocks
    }

    proptest! {
        #[test]
        fn no_arrow_touches_a_foreign_box(
            sizes in vec(vec((30.0..200.0, 30.0..200.0), 1..4), 2..7),
            pairs in vec((any::<prop::sample::Index>(), any::<prop::sample::Index>()), 1..40),
        ) {
            let blocks = blocks(&sizes);
            let mut router = Router::new(&blocks);
            let middle = |range: &Range<f64>| f64::midpoint(range.start, range.end);
            for (from, to) in pairs {
                let (from, to) = (from.index(blocks.len()), to.index(blocks.len()));
                if blocks[from].row >= blocks[to].row {
                    continue;
                }
                let end = |block: usize| {
                    let (along, port) = (middle(&blocks[block].along), middle(&blocks[block].across));
                    End { block, at: (along, port), port }
                };
                let (from_end, to_end) = (end(from), end(to));
                let lanes = router.lanes((from, from_end.port), (to, to_end.port));
                let route = router.route(from_end, to_end, &lanes);
                let foreign = blocks.iter().enumerate().filter(|(at, _)| ![from, to].contains(at));
                for (at, block) in foreign {
                    let inside = |place: &At| {
                        block.along.contains(&place.0) && block.across.contains(&place.1)
                    };
                    prop_assert!(!route.places().iter().any(inside), "{from} to {to} crosses {at}");
                }
            }
        }
    }
}
