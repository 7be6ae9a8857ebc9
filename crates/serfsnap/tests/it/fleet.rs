//! Tests of `fleet`.

mod advice;
mod outages;
mod start_order;
mod verdicts;
