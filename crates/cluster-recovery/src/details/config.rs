//! What the configuration of an agent sets, or why it was not read.

use serde::{Deserialize, Serialize};

use super::OutsideKeyring;
use crate::log::Store;

/// Further settings of an agent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "each is a setting of its own")]
pub struct ConfigDetails {
    /// Consul's `datacenter` or Nomad's `region`, if it is set.
    pub datacenter: Option<String>,
    /// The store that `raft_logstore.backend` names.
    pub store: Option<Store>,
    /// Consul's `disable_keyring_file`: only `encrypt` or a flag gives the key.
    pub ignores_keyrings: bool,
    /// Whether Consul's WAN is switched off.
    pub has_no_wan: bool,
    /// Nomad's keyring, if `server.data_dir` separates the other files from it.
    pub outside_keyring: Option<OutsideKeyring>,
    /// The name of the first file that the agent refuses, the line and the cause.
    pub refused: Option<String>,
    /// A file of Consul's data directory that is among those of the configuration.
    pub state_file: Option<String>,
    /// Whether `retry_join` has names or cloud queries, which are not resolved.
    pub has_named_seeds: bool,
    /// The places in [`Config::retry_join`](crate::Config::retry_join) that have the agent's own gossip port in place
    /// of the default one.
    pub seeds_at_own_port: Vec<usize>,
    /// Whether Nomad does not open `client/state.db`, because it is no client or has a `client.state_dir`.
    pub ignores_client_state: bool,
    /// What the agent joins beside [`Config::retry_join`](crate::Config::retry_join): names, the WAN, and the servers
    /// of a Nomad client. A cloud query can have secrets, so only a description stands for it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub other_seeds: Vec<String>,
    /// The number of servers for which the first election waits: 1 with `bootstrap`, and 0 if neither that nor
    /// `bootstrap_expect` is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bootstrap_expect: Option<u64>,
    /// The entries of `start_join`, of which one must answer, or the agent exits.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub start_join: Vec<String>,
    /// The settings that Nomad 2.1 knows only in the block `server_join`, and that are outside of it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub removed_settings: Vec<String>,
}

/// The files from which a configuration was read, and how certain it is that the agent loads them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ConfigFiles {
    /// The absolute paths of the files, in the order in which they were read.
    pub read: Vec<String>,
    /// The absolute paths of the files and folders that the operator has named. Without any, the files are a guess.
    pub arguments: Vec<String>,
    /// The path, line and fault of each other file on the machine that is faulty, and that the agent may load.
    pub left_out: Vec<String>,
    /// The files of another configuration for the same directory, which sets another datacenter or region.
    pub rival: Vec<String>,
    /// Whether the files have no setting, or are a guess and set neither `data_dir` nor the agent's role, as services do not.
    ///
    /// The agent's own settings are then in flags or other files, so a missing setting does not mean its default.
    pub is_fragment: bool,
}

impl ConfigFiles {
    /// Returns whether the operator must say which files the agent loads.
    #[must_use]
    pub const fn is_in_doubt(&self) -> bool {
        !self.left_out.is_empty() || !self.rival.is_empty()
    }
}

/// A configuration of an agent that has a syntax error, or that cannot be read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct UnreadConfig {
    /// The file, the line if there is one, and the cause.
    pub fault: String,
    /// Whether the agent of the directory loads the file and would exit. Otherwise it may.
    pub is_fatal: bool,
}
