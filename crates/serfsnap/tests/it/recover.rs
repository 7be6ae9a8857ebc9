//! Tests of `facts`, `doctor` and `recover`.

mod check_after;
#[cfg(target_os = "linux")]
mod client;
#[cfg(target_os = "linux")]
pub(crate) mod containers;
#[cfg(target_os = "linux")]
mod copies;
#[cfg(target_os = "linux")]
mod facts_age;
#[cfg(target_os = "linux")]
mod first_start;
mod gossip;
#[cfg(target_os = "linux")]
mod kernel;
#[cfg(target_os = "linux")]
mod lone_server;
#[cfg(target_os = "linux")]
mod low_term;
#[cfg(target_os = "linux")]
mod machine;
#[cfg(target_os = "linux")]
mod machine_addresses;
mod many_servers;
#[cfg(target_os = "linux")]
mod moved_clients;
mod offers;
mod old_facts;
#[cfg(target_os = "linux")]
pub(crate) mod outages;
mod own_cluster;
#[cfg(target_os = "linux")]
mod peer_first;
mod renamed;
#[cfg(target_os = "linux")]
mod server_folder;
#[cfg(target_os = "linux")]
mod settings;
#[cfg(target_os = "linux")]
mod small_clusters;
mod stored_plans;
#[cfg(target_os = "linux")]
mod undo;
#[cfg(target_os = "linux")]
mod undo_consent;
