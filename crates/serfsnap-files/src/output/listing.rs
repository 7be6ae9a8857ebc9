//! Rows that are printed while a file is read, in constant memory.

use std::ffi::OsStr;
use std::io::{self, Write};

use serde::Serialize;

use crate::output::format::Format;
use crate::output::json::{self, streamed};
use crate::output::stdio::{Out, Tone};
use crate::output::table::{self, Column};

/// Prints the rows of a table, of a list in a JSON object, or of JSON lines.
pub struct Listing<const N: usize> {
    pub out: Out,
    pub format: Format,
    /// The number of rows so far.
    pub rows: u64,
    columns: [Column; N],
    widths: [usize; N],
}

impl<const N: usize> Listing<N> {
    pub fn new(format: Format, columns: [Column; N], widths: [usize; N]) -> Self {
        let out = Out::new();
        let (columns, widths) = table::fit(columns, widths, out.width);
        Self { out, format, rows: 0, columns, widths }
    }

    /// Returns whether the output is a terminal, which shows the progress by its rows.
    pub const fn shows_progress(&self) -> bool {
        self.out.width.is_some()
    }

    /// Prints the titles, or the JSON object up to the rows, which have this key. The caller closes the list and the object.
    pub fn begin(&mut self, path: &OsStr, key: &str) -> io::Result<()> {
        match self.format {
            Format::Jsonl => Ok(()),
            Format::Table => self.titles(),
            Format::Json => {
                let (path, hex) = json::text(path.as_encoded_bytes());
                streamed::begin(&mut self.out)?;
                streamed::field(&mut self.out, "path", &path)?;
                if let Some(hex) = hex {
                    streamed::field(&mut self.out, "path_hex", &hex)?;
                }
                streamed::begin_list(&mut self.out, key)
            }
        }
    }

    /// Prints the titles of the table.
    pub fn titles(&mut self) -> io::Result<()> {
        let titles = self.columns.map(|column| column.title().to_owned());
        let heading = table::line(&self.columns, &self.widths, &titles);
        let heading = self.out.paint(Tone::Heading, &heading);
        writeln!(self.out, "{heading}")
    }

    /// Prints a row of the table.
    pub fn cells(&mut self, cells: &[String; N]) -> io::Result<()> {
        self.rows += 1;
        writeln!(self.out, "{}", table::line(&self.columns, &self.widths, cells))
    }

    /// Prints a row in JSON.
    pub fn object(&mut self, row: &impl Serialize) -> io::Result<()> {
        self.rows += 1;
        if self.format == Format::Jsonl {
            return json::line(&mut self.out, row);
        }
        streamed::row(&mut self.out, row, self.rows == 1)
    }
}
