//! Draws the contacts of a fleet of any size as an adjacency matrix.
//!
//! Rows are agents and columns are the peers that they would contact, both in start order.
//! So peers to the left of the diagonal already run when the agent starts.

use maud::{Markup, html};
use serfsnap_analysis::fleet::Comparison;
use serfsnap_files::output::escape::{cut, shown};

use crate::html::tenths;

/// Maximum number of rows, limited by the pixels of a phone. In larger fleets, a row covers several agents.
const MAX_ROWS: usize = 180;
/// Maximum number of rows that leaves room for names.
const MAX_NAMED: u32 = 40;

/// Opacities for the share of contacts in a field. Even the lowest is visible, so that no single contact is lost.
const SHADES: [&str; 3] = [".4", ".7", "1"];

/// Height of the titles of rows and columns.
const TITLES: u32 = 24;

/// Draws the matrix for wide pages and for phones.
pub(crate) fn both(comparison: &Comparison) -> Markup {
    let matrix = Matrix::new(comparison);
    html! { (matrix.draw("wide", 920, 620)) (matrix.draw("narrow", 360, 352)) }
}

struct Matrix<'a> {
    comparison: &'a Comparison,
    /// Number of agents per row.
    step: usize,
    rows: usize,
    /// Number of contacts in each field.
    fields: Vec<u32>,
}

impl<'a> Matrix<'a> {
    fn new(comparison: &'a Comparison) -> Self {
        let agents = comparison.order.len();
        let step = agents.div_ceil(MAX_ROWS).max(1);
        let rows = agents.div_ceil(step);
        let mut place = vec![0; agents];
        for (at, agent) in comparison.order.iter().enumerate() {
            place[*agent] = at / step;
        }
        let mut fields = vec![0; rows * rows];
        for (agent, row) in place.iter().enumerate() {
            for other in comparison.graph.successors(agent) {
                fields[row * rows + place[other]] += 1;
            }
        }
        Self { comparison, step, rows, fields }
    }

    /// Returns one path for all fields of a colour, because thousands of elements would slow the page down.
    fn path(&self, wanted: impl Fn(usize, usize, usize) -> bool) -> String {
        let mut runs = Vec::new();
        for (row, fields) in self.fields.chunks(self.rows).enumerate() {
            let shade = |column: usize| self.shade(fields[column]);
            let is_wanted =
                |column: usize| shade(column).is_some_and(|shade| wanted(row, column, shade));
            let mut column = 0;
            while column < self.rows {
                let run = (column..self.rows).take_while(|column| is_wanted(*column)).count();
                if run > 0 {
                    runs.push(format!("M{column} {row}h{run}v1h-{run}z"));
                }
                column += run + 1;
            }
        }
        runs.concat()
    }

    /// Returns the index in [`SHADES`] for a number of contacts.
    fn shade(&self, known: u32) -> Option<usize> {
        let all = u32::try_from(self.step * self.step).unwrap_or(u32::MAX);
        (known > 0).then(|| (known.saturating_mul(3) / all).min(2) as usize)
    }

    fn draw(&self, class: &str, width: u32, side: u32) -> Markup {
        // A small matrix is only as large as its names need.
        let rows = u32::try_from(self.rows).unwrap_or(u32::MAX).max(1);
        let side = side.min(rows.saturating_mul(22));
        let unit = f64::from(side) / f64::from(rows);
        let left = f64::from(width - side) / 2.0;
        // Grid lines lead to the names; with more rows, they would cover the fields.
        let lines = (1..rows).filter(|_| rows <= MAX_NAMED);
        let lines: Vec<_> = lines.map(|at| format!("M0 {at}h{rows}M{at} 0v{rows}")).collect();
        html! {
            svg class={ "plot " (class) " matrix" } role="img" aria-label="contact matrix in start order"
                viewBox={ "0 0 " (width) " " (side + TITLES + 4) } font-size="13" {
                text x=(tenths(left)) y="14" fill="var(--muted)" { "\u{2193} agent \u{2002}\u{2192} peer that it knows" }
                g transform=(format!("translate({left:.1} {TITLES}) scale({unit:.4})")) {
                    rect width=(rows) height=(rows) fill="var(--card)" {}
                    (self.contacts())
                    g fill="none" stroke="var(--card)" {
                        path d=(lines.concat()) vector-effect="non-scaling-stroke" {}
                        path d=(format!("M0 0H{rows}V{rows}H0zL{rows} {rows}")) stroke="var(--rule)"
                            vector-effect="non-scaling-stroke" {}
                    }
                }
                @if rows <= MAX_NAMED && class == "wide" { (self.names(left - 10.0, unit)) }
            }
        }
    }

    fn contacts(&self) -> Markup {
        let retrying = self.comparison.assumptions.retrying;
        let finds = |row, column| retrying || column < row || (self.step > 1 && column == row);
        html! {
            @for (shade, opacity) in SHADES.iter().enumerate() {
                @for (found, colour) in [(true, "var(--alive)"), (false, "var(--dead)")] {
                    @let path = self.path(|row, column, of| of == shade && found == finds(row, column));
                    @if !path.is_empty() { path d=(path) fill=(colour) fill-opacity=(opacity) {} }
                }
            }
        }
    }

    fn names(&self, right: f64, unit: f64) -> Markup {
        html! {
            @for (row, agent) in (0_u32..).zip(&self.comparison.order) {
                @let middle = f64::from(TITLES) + unit * (f64::from(row) + 0.5);
                text x=(tenths(right)) y=(tenths(middle + 4.5)) text-anchor="end" fill="var(--muted)" {
                    (cut(&shown(&self.comparison.agents[*agent].name), 18))
                }
            }
        }
    }
}
