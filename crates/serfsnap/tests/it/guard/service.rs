//! The guard as it is deployed: as the service of a package in real systemd, and as a sidecar.
//!
//! The tests run the code blocks of docs/GUARD.md and docs/CONTAINERS.md.

mod consul;
mod nomad;
mod package;
mod sidecar;
pub(crate) mod site;
