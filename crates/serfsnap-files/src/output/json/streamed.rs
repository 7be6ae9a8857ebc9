//! Prints a JSON object in parts, so that the rows of its list appear while the input is read.
//!
//! The formatter of `serde_json` writes all punctuation.

use std::io::{self, Write};

use serde::Serialize;
use serde_json::ser::Formatter;

use super::{SCHEMA, TerminalSafe, piece};

/// Opens the object, and prints its field `schema`.
pub fn begin(out: &mut impl Write) -> io::Result<()> {
    TerminalSafe.begin_object(out)?;
    key(out, "schema", true)?;
    piece(out, &SCHEMA)
}

/// Prints a further field of the object.
pub fn field(out: &mut impl Write, name: &str, value: &impl Serialize) -> io::Result<()> {
    key(out, name, false)?;
    piece(out, value)
}

/// Opens a field that has a list.
pub fn begin_list(out: &mut impl Write, name: &str) -> io::Result<()> {
    key(out, name, false)?;
    TerminalSafe.begin_array(out)
}

/// Prints a row of the open list.
pub fn row(out: &mut impl Write, row: &impl Serialize, is_first: bool) -> io::Result<()> {
    TerminalSafe.begin_array_value(out, is_first)?;
    piece(out, row)
}

/// Closes the list.
pub fn end_list(out: &mut impl Write) -> io::Result<()> {
    TerminalSafe.end_array(out)
}

/// Closes the object, and ends its line.
pub fn end(out: &mut impl Write) -> io::Result<()> {
    TerminalSafe.end_object(out)?;
    writeln!(out)
}

fn key(out: &mut impl Write, name: &str, is_first: bool) -> io::Result<()> {
    TerminalSafe.begin_object_key(out, is_first)?;
    piece(out, &name)?;
    TerminalSafe.begin_object_value(out)
}
