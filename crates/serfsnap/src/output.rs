//! Output: tables, JSON, escaped names and progress bars.

pub(crate) mod cell;
pub(crate) mod escape;
pub(crate) mod format;
pub(crate) mod json;
pub(crate) mod progress;
pub(crate) mod stdio;
pub(crate) mod table;
pub(crate) mod time;
