//! Tests of `guard`.

mod clusters;
mod consul;
mod halves;
pub(crate) mod joins;
mod left_behind;
mod outages;
mod record;
mod removals;
mod secrets;
mod self_check;
mod serf;
pub(crate) mod service;
