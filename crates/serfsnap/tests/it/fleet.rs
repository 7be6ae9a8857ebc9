//! Tests of `fleet`.

mod advice;
#[cfg(target_os = "linux")]
mod joins;
mod outages;
#[cfg(target_os = "linux")]
mod start_order;
mod verdicts;
