//! Splits the rows of a table into cells.

use std::collections::HashMap;
use std::io::{Cursor, SeekFrom};

use csv::{ByteRecord, Position, Reader, ReaderBuilder, Terminator};

/// The separators of CSV, and that of Markdown.
pub(crate) const DELIMITERS: &[u8] = b",;\t|";

/// What is between the cells of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Separator {
    Delimiter(u8),
    /// Two or more spaces, as programs align their tables.
    Gap,
    Space,
}

impl Separator {
    /// Returns the first delimiter outside of quotes, or else the kind of spaces.
    pub(crate) fn of(row: &[u8]) -> Self {
        let row = row.trim_ascii();
        let mut outside = row.split(|byte| *byte == b'"').step_by(2).flatten();
        match outside.find(|byte| DELIMITERS.contains(byte)) {
            Some(delimiter) => Self::Delimiter(*delimiter),
            None if row.windows(2).any(|pair| pair == b"  ") => Self::Gap,
            None => Self::Space,
        }
    }
}

/// A CSV parser for each delimiter. They are kept, because building one takes much longer than parsing a row.
#[derive(Default)]
pub(crate) struct Cells(HashMap<u8, Reader<Cursor<Vec<u8>>>>);

impl Cells {
    /// Returns the cells of a row without the quotes of CSV.
    pub(crate) fn split(&mut self, row: &[u8], at: Separator) -> Result<Vec<Vec<u8>>, String> {
        let mut cells = match at {
            Separator::Delimiter(delimiter) => return self.parse(row, delimiter),
            Separator::Space => self.parse(row, b' ')?,
            Separator::Gap => {
                let mut start = 0;
                let ends = memchr::memmem::find_iter(row, b"  ").chain([row.len()]);
                ends.map(|end| row[std::mem::replace(&mut start, end)..end].trim_ascii().to_vec())
                    .collect()
            }
        };
        cells.retain(|cell| !cell.is_empty());
        Ok(cells)
    }

    fn parse(&mut self, row: &[u8], delimiter: u8) -> Result<Vec<Vec<u8>>, String> {
        let reader = self.0.entry(delimiter).or_insert_with(|| {
            let mut builder = ReaderBuilder::new();
            // No row has a CR, so each is read to its end.
            builder.has_headers(false).flexible(true).terminator(Terminator::Any(b'\r'));
            builder.delimiter(delimiter).from_reader(Cursor::default())
        });
        row.clone_into(reader.get_mut().get_mut());
        let mut cells = ByteRecord::new();
        let rewound = reader.seek_raw(SeekFrom::Start(0), Position::new());
        rewound
            .and_then(|()| reader.read_byte_record(&mut cells))
            .map_err(|error| error.to_string())?;
        Ok(cells.iter().map(<[u8]>::to_vec).collect())
    }
}

/// Returns whether a row has only separators, rules or fences a table, or is the line in which Excel names the separator.
pub(crate) fn is_layout(row: &str) -> bool {
    let has_only = |marks: &str| row.chars().all(|character| marks.contains(character));
    has_only(",;\t \"")
        || row.strip_prefix("```").is_some_and(|format| format.chars().all(char::is_alphabetic))
        || (row.contains("--") && has_only("-+|: \t"))
        || row.strip_prefix("sep=").is_some_and(|separator| separator.len() <= 1)
}
