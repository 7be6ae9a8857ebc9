//! Clusters of real Consul agents on loopback: servers and clients, LAN and WAN.
//!
//! Without Consul 1.8 on the PATH each test is skipped; `.ci/run` unpacks one.

mod foreign_nodes;
mod members;
mod outages;
mod retry_join;
mod scenario;
