//! Tables: short ones as HTML, and long ones as data that the page can search and sort.

use maud::{Markup, html};
use serde::Serialize;
use serfsnap_files::output::escape::shown_name;

use crate::html::data;

/// Maximum number of rows in the page, because the browser must keep all in memory.
pub(crate) const MAX_ROWS: usize = 50_000;

/// Maximum number of rows in a short table; the long table has all agents.
pub(crate) const MAX_LISTED: usize = 20;

/// A long table.
#[derive(Debug, Serialize)]
pub(crate) struct Rows {
    columns: Vec<Column>,
    #[serde(rename = "rows")]
    listed: Vec<Vec<Cell>>,
    /// Number of rows, including those that are not listed.
    total: usize,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Column {
    title: &'static str,
    /// The CSS class: `name` and `addr` are monospaced, `number` is aligned right, `state` has a coloured dot.
    kind: &'static str,
}

/// A value that is shown and sorted.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Cell {
    Number(u64),
    Text(String),
}

impl Cell {
    /// Returns a cell with bytes from a file, which are escaped.
    pub(crate) fn bytes(bytes: &[u8]) -> Self {
        Self::Text(shown_name(bytes))
    }

    pub(crate) fn text(text: impl Into<String>) -> Self {
        Self::Text(text.into())
    }
}

impl Rows {
    pub(crate) fn new(columns: &[(&'static str, &'static str)]) -> Self {
        let columns = columns.iter().map(|&(title, kind)| Column { title, kind }).collect();
        Self { columns, listed: Vec::new(), total: 0 }
    }

    pub(crate) fn add(&mut self, row: impl FnOnce() -> Vec<Cell>) {
        self.total += 1;
        if self.listed.len() < MAX_ROWS {
            self.listed.push(row());
        }
    }

    /// Returns the search box, an empty table, and the data from which the script fills it.
    pub(crate) fn section(&self, what: &str) -> Markup {
        let search = format!("Search {what}");
        html! {
            div.search {
                input id="q" type="search" placeholder=(search) aria-label=(search) autocomplete="off" spellcheck="false";
                span id="found" role="status" {}
            }
            div.scroll { table id="rows" {} }
            script type="application/json" id="data" { (data(self)) }
        }
    }
}

/// Returns a short table. On a phone, the cells of a row are below each other, each with its title.
pub(crate) fn small<const N: usize>(
    titles: [&str; N],
    rows: impl Iterator<Item = [Markup; N]>,
) -> Markup {
    html! {
        div.scroll {
            table.small {
                thead { tr { @for title in titles { th { (title) } } } }
                tbody {
                    @for row in rows {
                        tr { @for (title, cell) in titles.iter().zip(row) { td data-title=(title) { div { (cell) } } } }
                    }
                }
            }
        }
    }
}

/// Returns the total number of rows if a short table does not list all.
pub(crate) fn more(total: usize) -> String {
    if total <= MAX_LISTED {
        return String::new();
    }
    format!(" The first {MAX_LISTED} of {total}.")
}
