//! Tests of `compact`, `repair`, `prune`, `readdress`, `revive` and `set-clock`.

mod chains;
mod kernel;
mod lists;
mod lost_peers;
mod reported_changes;
mod serf;
mod serf_library;
