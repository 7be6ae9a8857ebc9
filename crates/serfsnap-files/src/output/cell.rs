//! Cells of CSV that stay text in a terminal and in a spreadsheet.

use crate::output::escape::shown;
use crate::output::json;

/// Returns bytes as text without control characters and formulas, and in hexadecimal if the text differs.
pub fn cell(bytes: &[u8]) -> (String, String) {
    let text = without_formula(&shown(bytes));
    let hex = if text.as_bytes() == bytes { String::new() } else { json::hex(bytes) };
    (text, hex)
}

/// Restores the real bytes in a cell of a row, if it and the next one were written by [`cell`].
///
/// Text that was edited after the export no longer fits its hexadecimal, and stays as it is.
pub(crate) fn restored(mut row: Vec<Vec<u8>>, column: usize) -> Vec<Vec<u8>> {
    let byte = |digits| u8::from_str_radix(str::from_utf8(digits).ok()?, 16).ok();
    if let Some([text, hex, ..]) = row.get_mut(column..)
        && let Some(bytes) = hex.chunks(2).map(byte).collect::<Option<Vec<_>>>()
        && cell(&bytes).0.as_bytes() == text.as_slice()
    {
        *text = bytes;
    }
    row
}

/// Writes an apostrophe before each sign that would begin a formula in a spreadsheet.
///
/// In many countries, spreadsheets split lines at semicolons, so a cell can also begin after one.
pub fn without_formula(text: &str) -> String {
    // East Asian versions also accept the full-width signs.
    const SIGNS: [char; 8] = ['=', '+', '-', '@', '\u{ff1d}', '\u{ff0b}', '\u{ff0d}', '\u{ff20}'];
    let mut safe = String::with_capacity(text.len());
    for cell in text.split_inclusive(';') {
        if cell
            .trim_start_matches(|first: char| first.is_whitespace() || first == '"')
            .starts_with(SIGNS)
        {
            safe.push('\'');
        }
        safe.push_str(cell);
    }
    safe
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_have_the_exact_bytes_as_text_or_in_hexadecimal() {
        let check = |bytes: &[u8], text: &str, hex: &str| {
            assert_eq!(cell(bytes), (text.to_owned(), hex.to_owned()));
            assert_eq!(restored(vec![text.into(), hex.into()], 0)[0], bytes);
            assert_eq!(restored(vec!["edited".into(), hex.into()], 0)[0], b"edited");
        };
        check("web-\u{e4}".as_bytes(), "web-\u{e4}", "");
        check(b"=a", "'=a", "3d61");
        check(b"a\xff", "a\\xff", "61ff");
        check(b"a\x1b", "a\\u{1b}", "611b");
        check(b"a\\u{1b}", "a\\u{1b}", "");
    }
}
