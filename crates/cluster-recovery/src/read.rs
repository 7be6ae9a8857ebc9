//! Readers for the files in and beside a data directory.

mod bolt;
mod config;
mod directory;
mod entry;
mod hcl;
mod raft;
mod settings;
mod summary;
mod wal;
mod window;

pub use self::directory::{DirectoryError, directory};
pub use self::raft::{RaftError, raft};
pub use self::settings::{Settings, SettingsError};
