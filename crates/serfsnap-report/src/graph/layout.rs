//! Places islands in rows, each island in a later row than the islands that know it.

use crate::graph::picture::{Detail, Picture};
use crate::graph::route::{At, Block};

const GAP: f64 = 44.0;
const BETWEEN: f64 = 18.0;

/// A rectangle in the picture.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Place {
    pub x: f64,
    pub(super) y: f64,
    pub width: f64,
    pub height: f64,
}

impl Place {
    pub(super) const fn middle(self) -> (f64, f64) {
        (self.x + self.width / 2.0, self.y + self.height / 2.0)
    }
}

/// The positions of all islands, and the size of the picture.
pub(super) struct Layout {
    /// The rectangle of each island.
    pub places: Vec<Place>,
    /// The islands of each row, and the length of the row.
    pub rows: Vec<(Vec<usize>, f64)>,
    pub width: f64,
    pub height: f64,
    /// Whether rows follow each other from left to right, as on a wide page, instead of downwards.
    pub(super) across: bool,
}

impl Picture<'_> {
    /// Places the islands.
    pub(super) fn layout(&self, across: bool) -> Layout {
        // Maximum length of a row; longer bands are split into several rows.
        let limit = if across { 560.0 } else { 344.0 };
        let levels = self.levels();
        let last = levels.iter().copied().max().unwrap_or(0);
        let mut bands: Vec<Vec<usize>> = vec![Vec::new(); last + 1];
        for (island, level) in levels.into_iter().enumerate() {
            bands[last - level].push(island);
        }
        let mut places = vec![Place::default(); self.comparison.islands.len()];
        let mut along = 4.0;
        let mut rows: Vec<(Vec<usize>, f64)> = Vec::new();
        for band in bands {
            let (mut used, mut thick, mut row) = (0.0, 0.0_f64, Vec::new());
            for island in band {
                let (width, height) = self.size(island, across);
                let (deep, long) = if across { (width, height) } else { (height, width) };
                if used > 0.0 && used + long > limit {
                    self.put(&mut places, &row, along, across);
                    rows.push((std::mem::take(&mut row), used - BETWEEN));
                    along += thick + BETWEEN;
                    (used, thick) = (0.0, 0.0);
                }
                row.push(island);
                used += long + BETWEEN;
                thick = thick.max(deep);
            }
            self.put(&mut places, &row, along, across);
            rows.push((row, used - BETWEEN));
            along += thick + GAP;
        }
        let most = rows.iter().map(|(_, used)| *used).fold(0.0, f64::max);
        centre(&mut places, &rows, most, across);
        let (along, most) = (along - GAP + 4.0, most + 8.0);
        if !across {
            return Layout { places, rows, width: most.max(360.0), height: along, across };
        }
        // A short chain is centred.
        let shift = ((920.0 - along) / 2.0).max(0.0);
        for place in &mut places {
            place.x += shift;
        }
        Layout { places, rows, width: along.max(920.0), height: most, across }
    }

    /// Places the islands of a row next to each other, starting at the edge.
    fn put(&self, places: &mut [Place], row: &[usize], along: f64, across: bool) {
        let mut used = 4.0;
        for island in row {
            let (width, height) = self.size(*island, across);
            let (x, y) = if across { (along, used) } else { (used, along) };
            places[*island] = Place { x, y, width, height };
            used += BETWEEN + if across { height } else { width };
        }
    }

    /// Returns the length of the longest path from each island to a sink.
    fn levels(&self) -> Vec<usize> {
        let mut levels = vec![0; self.comparison.islands.len()];
        // Islands are in reverse topological order, so the levels of all successors are already known.
        for island in 0..levels.len() {
            let next = self.arrows.range((island, 0)..(island + 1, 0));
            levels[island] = next.map(|(_, to)| levels[*to] + 1).max().unwrap_or(0);
        }
        levels
    }

    fn size(&self, island: usize, across: bool) -> (f64, f64) {
        if self.detail == Detail::Islands {
            return (156.0, 52.0);
        }
        let agents = self.comparison.islands.members[island].len();
        if agents == 1 && !across {
            return (150.0, 40.0);
        }
        let ring = ring(agents);
        let labels = if agents > 1 { 76.0 } else { 62.0 };
        (2.0 * ring + 108.0, 2.0 * ring + labels)
    }
}

impl Layout {
    /// Converts a point from (x, y) to the (along, across) of routes, and back.
    pub(super) const fn turn(&self, (x, y): At) -> At {
        if self.across { (x, y) } else { (y, x) }
    }

    /// Returns the islands as obstacles for the router.
    pub(super) fn blocks(&self) -> Vec<Block> {
        let mut blocks =
            vec![Block { row: 0, along: 0.0..0.0, across: 0.0..0.0 }; self.places.len()];
        for (row, (islands, _)) in self.rows.iter().enumerate() {
            for island in islands {
                let Place { x, y, width, height } = self.places[*island];
                let (start, end) = (self.turn((x, y)), self.turn((x + width, y + height)));
                blocks[*island] = Block { row, along: start.0..end.0, across: start.1..end.1 };
            }
        }
        blocks
    }
}

/// Centres each row in the picture.
fn centre(places: &mut [Place], rows: &[(Vec<usize>, f64)], most: f64, across: bool) {
    let most = if across { most } else { most.max(352.0) };
    for (row, used) in rows {
        for at in row {
            let shift = (most - used) / 2.0;
            if across {
                places[*at].y += shift;
            } else {
                places[*at].x += shift;
            }
        }
    }
}

/// Returns the radius of a ring of agents.
pub(super) fn ring(agents: usize) -> f64 {
    #[expect(clippy::cast_precision_loss, reason = "there are few")]
    let agents = agents as f64;
    if agents < 2.0 { 0.0 } else { (agents * 84.0 / std::f64::consts::TAU).max(38.0) }
}
