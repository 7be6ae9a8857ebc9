//! Tests of the format, a module for each topic.
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]

mod decoder;
mod docs;
mod grammar;
