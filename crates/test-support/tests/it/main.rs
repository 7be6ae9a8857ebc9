//! Checks that the helpers can fail a test, and only when they should.
#![cfg(unix)]
#![forbid(unsafe_code)]

mod clusters;
