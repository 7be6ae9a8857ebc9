//! Tests that the pages in `docs/` say what the tool does.

mod json;
pub(crate) mod runbook;
