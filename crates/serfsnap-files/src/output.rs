//! Output: tables, JSON, escaped names and progress bars.

pub mod cell;
pub mod escape;
pub mod format;
pub mod json;
pub mod listing;
pub mod progress;
pub mod stdio;
pub mod table;
pub mod time;
pub mod wrap;
