//! Whether an agent can open its files: their owners, their mount, and the database of a client.

use serde::{Deserialize, Serialize};

/// The result of comparing owners and modes with what the agent needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Owners {
    /// The files do not show it, as in an archive or on Windows.
    #[default]
    Unknown,
    /// The agent can use every file.
    Usable,
    /// The agent cannot use some files.
    Unusable {
        /// The id of the user that owns the other files.
        user: u32,
        /// The files and folders, sorted by path.
        files: Vec<Unusable>,
    },
}

/// A file or folder that lacks a permission for the agent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Unusable {
    /// The path from the data directory, which itself is `.`.
    pub path: String,
    /// Whether it is a folder.
    pub is_folder: bool,
    /// Whether it is a folder whose present files the agent can reach.
    pub only_changes_fail: bool,
    /// Whether the path has a symbolic link.
    pub is_behind_link: bool,
}

/// A folder of an agent on a read-only file system.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ReadOnly {
    /// The path from the data directory, which itself is `.`.
    pub folder: String,
    /// Whether the configuration names this directory. Otherwise it may be a copy, or another mount of the volume.
    pub is_configured: bool,
}

/// The state of the pages of [`ClientState::FILE`]. Its values are not checked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ClientState {
    /// There is no such file.
    #[default]
    Missing,
    /// The agent can open it.
    Usable,
    /// It is damaged, for this reason.
    Damaged(String),
    /// It was not read, for this reason.
    Unread(String),
}

impl ClientState {
    /// The path from Nomad's data directory.
    pub const FILE: &str = "client/state.db";
}
