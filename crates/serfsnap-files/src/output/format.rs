//! The formats in which commands print.

use clap::ValueEnum;

/// The format of the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Text for people
    Table,
    /// One JSON object
    Json,
    /// One JSON object per line
    Jsonl,
}
