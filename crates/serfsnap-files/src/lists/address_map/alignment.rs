//! Finds empty cells in columns that are aligned with spaces, where only the positions show them.

use std::ops::Range;

/// The number of spaces that can be an empty cell: the shortest IP address, with a space on each side.
const MIN_EMPTY_WIDTH: usize = " 1.1.1.1 ".len();

/// The characters that each cell of a row takes.
#[derive(Default)]
pub(super) struct Positions(Vec<Range<usize>>);

impl Positions {
    pub(super) fn new(row: &str, cells: &[String]) -> Self {
        let (mut rest, mut end) = (row, 0);
        let position = |cell: &String| {
            let (before, after) = rest.split_once(cell.as_str())?;
            let start = end + before.chars().count();
            (rest, end) = (after, start + cell.chars().count());
            Some(start..end)
        };
        Self(cells.iter().map_while(position).collect())
    }

    /// Returns whether each of the first `count` cells begins or ends with its own title.
    pub(super) fn are_below(&self, titles: &Self, count: usize) -> bool {
        let pairs = self.0.iter().zip(&titles.0).take(count);
        pairs.filter(|(cell, title)| are_aligned(cell, title)).count() == count
    }

    /// Returns the first of `count` columns whose cell is not below its title, and has room for an empty cell before it.
    pub(super) fn first_empty(&self, titles: &Self, count: usize) -> Option<usize> {
        let mut blank_from = 0;
        self.0.iter().zip(&titles.0).take(count).enumerate().position(|(at, (cell, title))| {
            let blank = std::mem::replace(&mut blank_from, cell.end)..cell.start;
            let later = &titles.0[at + 1..];
            let is_below_later = blank.start <= title.start
                && title.end < blank.end
                && later.iter().any(|later| overlap(cell, later));
            // The titles need not be aligned with the rows.
            let has_room =
                blank.len() >= MIN_EMPTY_WIDTH && !later.is_empty() && !overlap(cell, title);
            is_below_later || has_room
        })
    }
}

fn are_aligned(cell: &Range<usize>, title: &Range<usize>) -> bool {
    cell.start == title.start || cell.end == title.end
}

fn overlap(cell: &Range<usize>, title: &Range<usize>) -> bool {
    cell.start < title.end && title.start < cell.end
}
