//! The details among the facts of an agent, with one module for each subject.
//!
//! Stored facts may lack any of them, so each has a default. Such facts are of an older edition, and give no plan.

mod config;
mod file_access;
mod gossip;
mod keys;
mod raft;

use serde::{Deserialize, Serialize};

pub use self::config::{ConfigDetails, ConfigFiles, UnreadConfig};
pub use self::file_access::{ClientState, Owners, ReadOnly, Unusable};
pub use self::gossip::{AppliedMap, GossipDetails};
pub use self::keys::{KeysInRaft, Keystore, OutsideKeyring};
pub use self::raft::{
    Ballot, Emptied, Entries, Head, Hole, LostHeader, Oversized, RaftDetails, Reading, Restart,
    Snapshot, TermHead, WalFaults,
};
use crate::facts::is_default;

/// Further facts of an agent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Details {
    /// Whether these facts were gathered at all.
    pub is_gathered: bool,
    /// Which details were gathered. A plan needs [`Self::EDITION`].
    pub edition: u32,
    /// What the folder `raft` has beside the summary of its log.
    pub raft: RaftDetails,
    /// What the gossip snapshots have beside their nodes, which the caller fills in.
    pub gossip: GossipDetails,
    /// Whether the user of the agent may use its files.
    pub owners: Owners,
    /// The state of the keys of Nomad's variables.
    pub keystore: Keystore,
    /// The state of the database of a Nomad client, also of one that is a server too.
    pub client_state: ClientState,
    /// A folder on a read-only file system, which the caller fills in.
    pub read_only: Option<ReadOnly>,
    /// A configuration that was found but not read, which the caller fills in.
    pub unread_config: Option<UnreadConfig>,
    /// The files of the configuration, which the caller fills in.
    #[serde(skip_serializing_if = "is_default")]
    pub config_files: ConfigFiles,
}

impl Details {
    /// The edition of the details that this version gathers.
    ///
    /// A release raises it if a verdict needs a detail that the previous release did not gather.
    pub const EDITION: u32 = 3;
}
