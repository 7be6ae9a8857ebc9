//! Tests of `facts`, `doctor` and `recover`.

mod client;
#[cfg(target_os = "linux")]
pub(crate) mod containers;
mod copies;
mod gossip;
mod kernel;
mod machine;
mod old_facts;
pub(crate) mod outages;
mod peer_first;
mod stored_plans;
mod undo;
