//! The keys of Nomad's variables, and a keyring outside the data directory.

use serde::{Deserialize, Serialize};

use crate::facts::Keyring;

/// What is known of Nomad's keys beside the intact files in [`Facts::keystore`](crate::Facts::keystore).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Keystore {
    /// Whether the folder exists. Since Nomad 1.4, a server creates it at every start.
    pub has_folder: bool,
    /// The names of the key files with which the agent would exit.
    pub damaged: Vec<String>,
    /// The name of the intact file with the newest key.
    pub newest: Option<String>,
    /// What Raft has. It is searched only if a key file is damaged, or there is none.
    pub in_raft: KeysInRaft,
}

/// What the log and the snapshots have of the keys of Nomad's variables. A later variant includes the earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum KeysInRaft {
    /// Nothing was found, or searched for.
    #[default]
    Unknown,
    /// The description of a key that only files have, as from Nomad 1.4 to 1.8.
    Names,
    /// Variables that need such a key.
    Variables,
    /// The keys themselves, as since Nomad 1.9.
    Keys,
}

/// A keyring that is not in the directory of the facts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct OutsideKeyring {
    /// Its path, unless a flag gives `data_dir`.
    pub path: Option<String>,
    /// Its content, unless the directory is a copy or the path is unknown.
    pub content: Option<Keyring>,
}
