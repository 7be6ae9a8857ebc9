//! The arguments that all editing commands share.

use std::ffi::OsString;

use serfsnap_files::output::format::Format;

use crate::flags::format_parser;

/// The arguments that all editing commands share.
#[derive(clap::Args)]
pub(crate) struct Target {
    /// The snapshot; NODE=FILE names the node that it belongs to
    pub(crate) file: OsString,

    /// Write the changes
    #[arg(long)]
    pub(crate) yes: bool,

    /// Do not check whether another process has FILE open; use this only if no other process writes to it
    #[arg(long)]
    pub(crate) assume_stopped: bool,

    /// Write the file even if it has no alive nodes left
    #[arg(long)]
    pub(crate) allow_empty: bool,

    /// Output format
    #[arg(long, value_parser = format_parser(), default_value = "table")]
    pub(crate) format: Format,
}
