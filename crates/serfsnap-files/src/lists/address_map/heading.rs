//! Finds the titles of a table below its heading.

use super::columns::Columns;
use super::map_file::Row;
use super::title::{Title, is_wording};
use super::{Map, is_address};
use crate::address::is_mistyped_ip;
use crate::lists::cells::Separator;

/// The maximum number of rows that are searched for the titles. A heading has a few.
const MAX_ROWS: usize = 100;

/// Returns the number of the line with the titles, if only a heading is above it.
pub(super) fn line_of_titles(rows: impl Iterator<Item = (usize, Row)>) -> Option<usize> {
    let (mut sentence, mut last) = (None, None);
    for (line, row) in rows.take(MAX_ROWS) {
        let has_side = |cell: &String| Title::new(cell).side.is_some();
        let has_columns = row.separator != Some(Separator::Space);
        if Columns::are_titles(&row.cells) {
            // Words with single spaces may be a heading, such as `Moves from the old to the new site`.
            let is_table = has_columns || row.cells.iter().all(has_side);
            if is_table && Columns::titled(row.cells.clone()).is_ok() {
                return Some(line);
            }
            (sentence, last) = (Some(line), None);
        } else if may_be_move(&row) {
            break;
        } else {
            let may_be_titles = row.separator.is_some()
                && row.cells.len() > 1
                && row.cells.iter().all(|cell| is_wording(cell))
                && (sentence.is_none() || (has_columns && row.cells.iter().any(has_side)));
            last = may_be_titles.then_some(line);
        }
    }
    last.or(sentence)
}

/// Returns whether a row may be a move, even a wrong one, and so must not be skipped.
fn may_be_move(row: &Row) -> bool {
    let cells: Vec<_> = row.cells.iter().filter(|cell| !cell.is_empty()).collect();
    let words: Vec<_> = cells.iter().flat_map(|cell| cell.split(' ')).collect();
    let is_text = cells.len() == 1 || row.separator == Some(Separator::Space);
    let addresses = words.iter().filter(|word| is_address(word) || is_mistyped_ip(word.as_bytes()));
    match (addresses.count(), &cells[..]) {
        (0, [old, new, ..]) => {
            Map::new(old, new).is_ok()
                && (row.separator.is_none() || !(is_wording(old) || is_wording(new)))
        }
        (0, _) => false,
        // A heading may name a network, as in `Moves out of 10.0.1.0/24`.
        (1, _) => !(is_text && words.len() > 2 && words[..2].iter().all(|word| is_wording(word))),
        _ => true,
    }
}
