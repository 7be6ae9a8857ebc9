//! Tables with aligned columns.

use std::io::{self, Write};
use std::iter;

use unicode_width::UnicodeWidthStr;

use crate::output::escape::{MAX_SHOWN, cut};
use crate::output::stdio::{Out, Tone};

/// A table whose columns are as wide as their content.
pub struct Table<const N: usize> {
    columns: [Column; N],
    rows: Vec<[String; N]>,
}

/// The title and layout of a column.
#[derive(Clone, Copy, Debug)]
pub struct Column {
    title: &'static str,
    right: bool,
    /// Whether cells are cut if the terminal is too narrow.
    shrinks: bool,
}

/// The space between two columns.
const GAP: usize = 2;
/// The width below which no column is cut.
const MIN_WIDTH: usize = 12;
/// The maximum width of a column in a pipe. A longer cell moves the rest of its row to the right.
const MAX_WIDTH: usize = 64;

impl Column {
    pub const fn left(title: &'static str) -> Self {
        Self { title, right: false, shrinks: false }
    }

    pub const fn right(title: &'static str) -> Self {
        Self { title, right: true, shrinks: false }
    }

    pub const fn title(&self) -> &'static str {
        self.title
    }

    /// Aligned to the left, and cut if the terminal is too narrow.
    pub const fn elastic(title: &'static str) -> Self {
        Self { title, right: false, shrinks: true }
    }
}

impl<const N: usize> Table<N> {
    pub const fn new(columns: [Column; N]) -> Self {
        Self { columns, rows: Vec::new() }
    }

    pub fn row(&mut self, row: [String; N]) {
        self.rows.push(row);
    }

    /// Prints the titles and all rows.
    pub fn print(&self, out: &mut Out) -> io::Result<()> {
        let titles = self.columns.map(|column| column.title.to_owned());
        let mut widths = [0; N];
        for row in self.rows.iter().chain([&titles]) {
            for (width, cell) in widths.iter_mut().zip(row) {
                *width = cell.width().max(*width);
            }
        }
        let mut columns = self.columns;
        if let Some(terminal) = out.width {
            squeeze(&mut columns, &mut widths, terminal);
        } else {
            // A pipe gets whole names, but one long name must not widen the column for all rows.
            widths = widths.map(|width| width.min(MAX_WIDTH));
            columns = columns.map(|column| Column { shrinks: false, ..column });
        }
        let heading = line(&columns, &widths, &titles);
        writeln!(out, "{}", out.paint(Tone::Heading, &heading))?;
        for row in &self.rows {
            writeln!(out, "{}", line(&columns, &widths, row))?;
        }
        Ok(())
    }
}

/// Returns the layout for rows that are printed before all rows are known.
///
/// On a terminal, no row is wider than the terminal, and the elastic column gets the spare width.
/// In a pipe, only cells beyond `MAX_SHOWN` are cut.
pub(super) fn fit<const N: usize>(
    mut columns: [Column; N],
    mut widths: [usize; N],
    terminal: Option<usize>,
) -> ([Column; N], [usize; N]) {
    let Some(terminal) = terminal else {
        return (columns.map(|column| Column { shrinks: false, ..column }), widths);
    };
    let elastic = columns.iter().position(|column| column.shrinks).unwrap_or(N - 1);
    squeeze(&mut columns, &mut widths, terminal);
    widths[elastic] += terminal.saturating_sub(widths.iter().map(|width| GAP + width).sum());
    (columns.map(|column| Column { shrinks: !column.right, ..column }), widths)
}

/// Narrows columns until they fit, the widest first. Elastic columns shrink before the others, and numbers never.
fn squeeze<const N: usize>(columns: &mut [Column; N], widths: &mut [usize; N], terminal: usize) {
    let mut over = widths.iter().map(|width| GAP + width).sum::<usize>().saturating_sub(terminal);
    for elastic in [true, false] {
        let gives = columns.map(|column| !column.right && column.shrinks == elastic);
        while over > 0 {
            let candidates = widths.iter_mut().zip(gives).enumerate();
            let candidates = candidates.filter(|(_, (width, gives))| *gives && **width > MIN_WIDTH);
            let Some((at, (width, _))) = candidates.max_by_key(|(_, (width, _))| **width) else {
                break;
            };
            *width -= 1;
            over -= 1;
            columns[at].shrinks = true;
        }
    }
}

/// Formats one row.
///
/// A cell that is too wide is cut if its column shrinks; otherwise it moves the rest of the row to the right.
/// No cell is wider than `MAX_SHOWN`.
pub(super) fn line<const N: usize>(
    columns: &[Column; N],
    widths: &[usize; N],
    cells: &[String; N],
) -> String {
    // `history` and `dump` print millions of rows, so each takes one allocation.
    let mut line = String::with_capacity(widths.iter().map(|width| GAP + width).sum());
    for ((column, &width), cell) in columns.iter().zip(widths).zip(cells) {
        let cell = cut(cell, if column.shrinks { width } else { MAX_SHOWN });
        let pad = width.saturating_sub(cell.width());
        let (before, after) = if column.right { (pad, 0) } else { (0, pad) };
        line.extend(iter::repeat_n(' ', GAP + before));
        line.push_str(&cell);
        line.extend(iter::repeat_n(' ', after));
    }
    line.truncate(line.trim_end_matches(' ').len());
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wide_characters_keep_columns_aligned() {
        let columns = [Column::left("NAME"), Column::right("N")];
        let cells = |name: &str, number: &str| [name.to_owned(), number.to_owned()];
        assert_eq!(line(&columns, &[4, 3], &cells("ab", "7")), "  ab      7");
        assert_eq!(line(&columns, &[4, 3], &cells("\u{4e2d}", "7")), "  \u{4e2d}      7");
        assert_eq!(line(&columns, &[4, 3], &cells("abcdef", "7")), "  abcdef    7");
    }

    #[test]
    fn a_narrow_terminal_cuts_elastic_columns() {
        let mut table = Table::new([Column::elastic("NAME"), Column::left("ADDRESS")]);
        table.row(["n".repeat(300), "10.0.0.1:7946".to_owned()]);
        let mut widths = [300, 13];
        squeeze(&mut table.columns, &mut widths, 80);
        assert_eq!(widths, [63, 13]);
        let row = line(&table.columns, &widths, &table.rows[0]);
        assert_eq!(row.width(), 80);
        assert!(row.ends_with("\u{2026}  10.0.0.1:7946"));
    }

    #[test]
    fn other_text_is_cut_if_necessary_but_never_numbers() {
        let mut columns = [Column::right("N"), Column::left("TEXT"), Column::elastic("NAME")];
        let mut widths = [10, 50, 40];
        squeeze(&mut columns, &mut widths, 60);
        assert_eq!(widths, [10, 32, 12]);
        let row = line(&columns, &widths, &["7".into(), "t".repeat(50), "n".repeat(40)]);
        assert_eq!(row.width(), 60);
    }

    #[test]
    fn rows_printed_one_by_one_fill_the_terminal() {
        let columns = [Column::right("N"), Column::elastic("NAME"), Column::left("TEXT")];
        let check = |widths, terminal, expect: [usize; 3]| {
            let (columns, widths) = fit(columns, widths, Some(terminal));
            assert_eq!(widths, expect);
            let cells = ["7".into(), "n".repeat(300), "t".repeat(300)];
            assert_eq!(line(&columns, &widths, &cells).width(), terminal);
        };
        check([4, 20, 10], 80, [4, 60, 10]);
        check([4, 20, 30], 50, [4, 12, 28]);
    }
}
