//! What a data directory says about its agent, without keys or stored data.

use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

use crate::details::{ConfigDetails, Details};
use crate::log::{Log, Server};

/// The facts of one agent. They are small, and may be sent to other machines as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "each is an observation of its own")]
pub struct Facts {
    /// The name of the machine, which the caller fills in.
    pub host: String,
    /// The absolute path of the directory, which the caller fills in.
    pub directory: String,
    /// The product; `None` for an empty directory without a configuration.
    pub product: Option<Product>,
    /// Whether the directory is Nomad's `server` folder itself, and not the one above it.
    pub is_server_folder: bool,
    /// Whether the agent is a server. An empty directory counts as that of a wiped server.
    ///
    /// If the configuration says that it is none, that counts, also beside an old log.
    pub is_server: bool,
    /// Whether a process has the lock of the log.
    pub is_running: bool,
    /// The file `node-id`, as far as it looks like an id.
    pub id: Option<String>,
    /// The folder `raft`.
    pub raft: Raft,
    /// The file `raft/peers.json`.
    pub peers_file: Option<PeersFile>,
    /// Whether `raft/peers.info` exists. Without it, the agent deletes `peers.json` unread.
    pub has_peers_info: bool,
    /// The keyring of Consul's LAN, or that of Nomad.
    pub keyring: Keyring,
    /// The keyring of Consul's WAN.
    pub wan_keyring: Keyring,
    /// The names of the intact files in Nomad's `keystore`.
    pub keystore: Vec<String>,
    /// Consul's `server_metadata.json`.
    pub metadata: Option<Metadata>,
    /// The configuration, if it was at hand.
    pub config: Option<Config>,
    /// The snapshot of Consul's LAN, or that of Nomad, which the caller fills in.
    pub gossip: Gossip,
    /// The snapshot of Consul's WAN, which the caller fills in.
    pub wan_gossip: Gossip,
    /// Faults that the caller has found, and that do not keep the cluster from serving.
    pub warnings: Vec<String>,
    /// Further facts, and the edition of all.
    #[serde(default, skip_serializing_if = "is_default")]
    pub details: Details,
}

/// A program whose servers gossip with Serf and replicate with Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Product {
    /// HashiCorp Consul.
    Consul,
    /// HashiCorp Nomad.
    Nomad,
}

/// The state of the folder `raft`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Raft {
    /// There is neither an entry nor a snapshot.
    #[default]
    Empty,
    /// The data can be read.
    Log(Log),
    /// A file is damaged, for this reason.
    Damaged(String),
    /// The files have a layout that this crate does not know, for this reason.
    Unknown(String),
}

/// The content of `raft/peers.json`, which an agent applies at its next start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum PeersFile {
    /// These servers, sorted by id.
    Servers(Vec<Server>),
    /// These servers, from a plan for the present log. The operator has already named the voters that it leaves out.
    Planned(Vec<Server>),
    /// A list of addresses, for Raft protocol 2.
    OldFormat,
    /// Anything else.
    Broken,
}

/// The content of a keyring file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Keyring {
    /// There is no file, so the agent uses the key of its configuration, if there is one.
    #[default]
    Missing,
    /// The agent would refuse the file.
    Broken,
    /// The fingerprints of the keys, first that of the key which encrypts.
    Keys(Vec<String>),
}

/// The content of Consul's `server_metadata.json`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Metadata {
    /// The server last ran at this Unix time, in seconds.
    LastSeen(u64),
    /// The agent would refuse the file.
    Broken,
}

/// The settings of an agent that matter for a recovery. Those that are not set, or that are templates, are `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Config {
    /// The name in gossip, which for Nomad includes the region.
    pub name: Option<String>,
    /// Consul's `node_id`, which counts instead of the file.
    pub id: Option<String>,
    /// The address in Raft: the host of gossip, with the RPC port.
    pub rpc_address: Option<String>,
    /// The advertised gossip address.
    pub gossip_address: Option<String>,
    /// The IP addresses in `retry_join`, with ports. Names and cloud queries are left out.
    pub retry_join: Vec<String>,
    /// Whether the agent contacts the nodes that it knew before a leave.
    pub rejoin_after_leave: bool,
    /// The fingerprint of `encrypt`.
    pub key: Option<String>,
    /// Whether a server without data begins a cluster of its own.
    pub bootstraps_alone: bool,
    /// Consul's `server_rejoin_age_max`, in seconds.
    pub max_age_seconds: Option<u64>,
    /// Further settings.
    #[serde(default, skip_serializing_if = "is_default")]
    pub details: ConfigDetails,
}

/// What an agent recovers from a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Gossip {
    /// The name and address with which the agent last recorded itself, if the log shows them.
    pub owner: Option<Node>,
    /// The nodes that the agent would contact, sorted by name.
    pub alive: Vec<Node>,
    /// Nodes at the addresses of servers that the log has since removed.
    pub former: Vec<Node>,
    /// The caller's key for the alive nodes, while it keeps a long list elsewhere to save memory.
    ///
    /// Equal lists need equal keys. The key is not stored, and a plan sees only `alive`.
    #[serde(skip)]
    pub alive_key: Option<usize>,
}

/// A member of a gossip pool.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Node {
    /// The node name.
    pub name: String,
    /// The host and the gossip port.
    pub address: String,
}

impl Facts {
    /// Returns the log, if it can be read.
    #[must_use]
    pub const fn log(&self) -> Option<&Log> {
        match &self.raft {
            Raft::Log(log) => Some(log),
            _ => None,
        }
    }

    /// Returns whether the facts are of [`Details::EDITION`]. Others can be read, but give no plan.
    #[must_use]
    pub const fn is_current(&self) -> bool {
        self.details.edition == Details::EDITION
    }

    /// Returns whether both describe the same files, in the same edition.
    ///
    /// What a recovery has noted of names and addresses is no difference. Neither is a read-only mount that the
    /// configuration does not name, such as that of a helper container, nor are the paths of the same settings.
    #[must_use]
    pub fn matches(&self, other: &Self) -> bool {
        self == other || self.comparable() == other.comparable()
    }

    /// Returns the facts without the details that [`matches`](Self::matches) ignores.
    pub(crate) fn comparable(&self) -> Self {
        let mut facts = self.clone();
        facts.details.gossip.applied_map = None;
        facts.details.gossip.server_names.clear();
        facts.details.config_files.read.clear();
        facts.details.config_files.arguments.clear();
        facts.details.read_only.take_if(|found| !found.is_configured);
        facts
    }

    /// Returns the path of one of the agent's files, such as `node-id`, from the directory.
    #[must_use]
    pub fn path(&self, product: Product, file: &str) -> String {
        let is_nested = product == Product::Nomad && !self.is_server_folder;
        format!("{}{file}", if is_nested { "server/" } else { "" })
    }
}

impl Product {
    /// Consul's snapshot of the WAN.
    pub const WAN_SNAPSHOT: &str = "serf/remote.snapshot";
    pub(crate) const WAN_KEYRING: &str = "serf/remote.keyring";
    pub(crate) const WAN_PORT: &str = "8302";

    /// Returns the name for people.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.choose("Consul", "Nomad")
    }

    /// Returns the snapshot of the pool through which servers find each other; see [`Facts::path`].
    #[must_use]
    pub const fn snapshot(self) -> &'static str {
        self.choose("serf/local.snapshot", "serf/snapshot")
    }

    /// Returns the datacenter of Consul or the region of Nomad for an agent that sets none.
    #[must_use]
    pub const fn default_datacenter(self) -> &'static str {
        self.choose("dc1", "global")
    }

    pub(crate) const fn keyring(self) -> &'static str {
        self.choose("serf/local.keyring", "serf.keyring")
    }

    pub(crate) const fn gossip_port(self) -> &'static str {
        self.choose("8301", "4648")
    }

    pub(crate) const fn rpc_port(self) -> &'static str {
        self.choose("8300", "4647")
    }

    pub(crate) const fn choose<T: Copy>(self, consul: T, nomad: T) -> T {
        match self {
            Self::Consul => consul,
            Self::Nomad => nomad,
        }
    }
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Returns the host of `host:port`.
#[must_use]
pub fn host_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

/// Returns `address` with the host of `other`.
pub(crate) fn at_host_of(address: &str, other: &str) -> String {
    format!("{}{}", host_of(other), &address[host_of(address).len()..])
}

/// Returns a node name without its datacenter or region.
pub(crate) fn without_suffix(name: &str) -> &str {
    name.rsplit_once('.').map_or(name, |(short, _)| short)
}

/// Returns whether an agent accepts the text as its id.
pub(crate) fn is_id(text: &str) -> bool {
    let is_digit = |byte: u8| byte == b'-' || byte.is_ascii_hexdigit();
    text.split('-').map(str::len).eq([8, 4, 4, 4, 12]) && text.bytes().all(is_digit)
}

/// Returns the id in the name of one of Nomad's key files, such as `ID.aead.nks.json`.
pub(crate) fn key_id(file: &str) -> &str {
    file.split_once('.').map_or(file, |(id, _)| id)
}

/// Returns the first 32 bits of a SHA-256, enough to tell keys or plans apart and too few to find a key.
pub(crate) fn short_hash(bytes: &[u8]) -> String {
    let first = digest(&SHA256, bytes).as_ref().first_chunk().copied().unwrap_or_default();
    format!("{:08x}", u32::from_be_bytes(first))
}
