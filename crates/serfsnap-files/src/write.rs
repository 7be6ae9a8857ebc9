//! The only module that changes files. Clippy refuses the calls for it everywhere else, see `clippy.toml`.
//!
//! - [`AgentFile`] replaces a file that an agent or a guard starts from.
//! - [`Output`] writes what a command has generated, and never over a file of an agent.
//! - [`DataDirectory`] changes the files of a stopped agent for a recovery, and keeps what an undo needs.
//!
//! All follow symbolic links, and keep the owner, mode, access list and extended attributes of the old file.
//! [`Found`] says whether a guard may use a file as its record.
//! A [`Request`] asks the guard that has locked an [`AgentFile`] to change it.
#![cfg_attr(not(test), expect(clippy::disallowed_methods, reason = "this module makes the checks"))]

mod agent_file;
mod atomic;
mod data_directory;
mod existing;
mod generated;
mod holders;
mod output;
mod record_file;
mod request;
mod tree;

pub use agent_file::AgentFile;
pub use data_directory::{DataDirectory, Kept};
pub use existing::is_same;
pub use generated::Generated;
pub use holders::{appending, refuse_if_open};
pub use output::Output;
pub use record_file::{Found, Kind};
pub use request::Request;
