//! The formats in which commands print.

/// The format of the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Text for people
    Table,
    /// One JSON object
    Json,
    /// One JSON object per line
    Jsonl,
}
