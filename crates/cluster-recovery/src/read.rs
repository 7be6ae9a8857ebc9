//! Readers for the files in and beside a data directory.

mod ballot;
mod batches;
pub(crate) mod bolt;
mod config;
mod databases;
mod directory;
mod entry;
mod files;
mod hcl;
mod hole;
mod key_search;
mod keystore;
mod owners;
mod peers;
mod raft;
mod raft_db;
mod raft_files;
mod setting_files;
mod setting_types;
mod setting_values;
mod settings;
mod snapshots;
mod summary;
mod wal;
mod window;

pub use self::directory::{DirectoryError, directory, directory_in};
pub use self::files::{Content, Disk, FileKind, Files, Ownership};
pub use self::raft::{RaftError, raft, raft_db_bytes, wal_bytes};
pub use self::settings::{Settings, SettingsError};
