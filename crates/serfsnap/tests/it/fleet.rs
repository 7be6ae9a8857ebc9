//! Tests of `fleet`.

mod outages;
mod start_order;
mod verdicts;
