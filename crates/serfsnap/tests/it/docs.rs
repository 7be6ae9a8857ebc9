//! Tests that the pages in `docs/` say what the tool does.

#[cfg(target_os = "linux")]
mod instructions;
mod json;
#[cfg(target_os = "linux")]
mod messages;
#[cfg(target_os = "linux")]
pub(crate) mod runbook;
#[cfg(target_os = "linux")]
mod walk_through;
