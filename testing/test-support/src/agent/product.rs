//! The configurations of Consul and Nomad.

use serde_json::{Value, json};

use super::Release;

/// A program whose servers gossip with Serf and replicate with Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Product {
    /// Consul 1.8, whose output the runbook shows.
    Consul,
    /// Nomad 1.6.3, or 1.11.3 in a [`Cluster::current_nomad`](crate::Cluster::current_nomad).
    Nomad,
}

impl Product {
    /// Returns the name of the program, without a version.
    pub fn program(self) -> &'static str {
        self.choose("consul", "nomad")
    }

    /// Returns whether the right version is installed; if not, calls [`skip_missing`](crate::skip_missing).
    #[must_use]
    #[track_caller]
    pub fn can_run(self) -> bool {
        Release::usual(self).can_run()
    }

    /// Returns the value for this product.
    pub fn choose<T>(self, consul: T, nomad: T) -> T {
        match self {
            Self::Consul => consul,
            Self::Nomad => nomad,
        }
    }

    /// Returns the settings for the name, the address and the role of an agent.
    pub(super) fn identity(self, name: &str, addr: &str, servers: Option<usize>) -> Value {
        match self {
            Self::Consul => json!({
                "node_name": name,
                "bind_addr": addr,
                "client_addr": addr,
                "ports": { "dns": -1 },
                "disable_host_node_id": true,
                "server": servers.is_some(),
                "bootstrap_expect": servers.unwrap_or(0),
            }),
            Self::Nomad => json!({
                "name": name,
                "bind_addr": addr,
                "advertise": { "http": addr, "rpc": addr, "serf": addr },
                "server": {
                    "enabled": true,
                    "bootstrap_expect": servers.expect("Nomad runs only as a server"),
                    "num_schedulers": 1,
                },
            }),
        }
    }

    /// Returns the settings that keep every version from contacting anything but its cluster.
    pub(super) fn isolation(self) -> Value {
        match self {
            Self::Consul => json!({ "disable_update_check": true }),
            Self::Nomad => json!({
                "disable_update_check": true,
                // A client probes the metadata services of clouds.
                "client": { "enabled": false },
                "consul": {
                    // Even with its integrations off, a server connects to Consul, by default to that of this machine.
                    "address": "unix:///dev/null",
                    "auto_advertise": false,
                    "server_auto_join": false,
                    "client_auto_join": false,
                },
            }),
        }
    }

    /// Returns the settings of a cluster: short times, and a leave at SIGTERM but not at SIGINT.
    pub(crate) fn cluster_settings(self) -> Value {
        // A failure is noticed in about 3 seconds. With less, a busy machine causes false ones.
        let gossip = json!({
            "gossip_interval": "100ms",
            "probe_interval": "500ms",
            "probe_timeout": "250ms",
            "suspicion_mult": 4,
        });
        match self {
            Self::Consul => json!({
                "leave_on_terminate": true,
                "skip_leave_on_interrupt": true,
                "autopilot": { "server_stabilization_time": "1s" },
                "performance": { "raft_multiplier": 1, "leave_drain_time": "1s", "rpc_hold_timeout": "1s" },
                "retry_interval": "1s",
                "retry_interval_wan": "1s",
                "gossip_lan": gossip,
                "gossip_wan": gossip,
            }),
            // Its Raft is at its fastest by default. Its gossip has no settings, and is slow to notice a failure.
            Self::Nomad => json!({
                "leave_on_terminate": true,
                "autopilot": { "server_stabilization_time": "1s" },
            }),
        }
    }
}

/// A gossip pool of Consul. Nomad has only one, which both values name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pool {
    /// All agents of a datacenter.
    Lan,
    /// The servers of all datacenters.
    Wan,
}

impl Pool {
    /// Returns the path of the snapshot in Consul's data directory.
    pub fn file(self) -> &'static str {
        match self {
            Self::Lan => "serf/local.snapshot",
            Self::Wan => "serf/remote.snapshot",
        }
    }
}
