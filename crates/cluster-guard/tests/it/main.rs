//! Tests of the guard. They are one program, so that some compute while others wait.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]

mod common;

mod file;
mod guard;
mod load;
mod manual;
mod raft;
mod readme;
mod record;
mod rules;
mod runner;
mod simulation;
