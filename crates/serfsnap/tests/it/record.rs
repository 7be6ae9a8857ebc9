//! Tests of `record`.

mod events;
mod kernel;
mod kills;
mod member_lists;
mod rpc;
mod serf;
mod serf_kills;
