//! Tests that the pages in `docs/` say what the tool does.

mod json;
#[cfg(target_os = "linux")]
mod messages;
pub(crate) mod runbook;
#[cfg(target_os = "linux")]
mod walk_through;
