//! Tests of `fleet`.

mod advice;
mod joins;
mod outages;
mod start_order;
mod verdicts;
