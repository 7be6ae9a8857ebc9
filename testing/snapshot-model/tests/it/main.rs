//! Tests of the oracle, a module for each topic.
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]

mod common;
mod hardened;
mod judged;
mod sealed;
