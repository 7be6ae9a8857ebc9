//! The arguments of `import`.

use std::ffi::OsString;
use std::path::PathBuf;

use serfsnap_files::output::format::Format;

use crate::flags::format_parser;

/// Convert a binary snapshot of the `serf` crate for Rust.
///
/// Without -o, the command only shows what FILE contains. OUT gets checksums, is durable when the command ends, and can
/// be read by Serf, too.
///
/// Stop the agent first: events that it records after the import are not in OUT.
///
/// If FILE is torn, as after a full disk or a power cut, all records before the torn one are imported. The `serf` crate
/// itself does not start from such a file. FILE does not contain failed nodes, so OUT has none. If a node has several
/// addresses, OUT gets the last one, and a note names the node.
///
/// FILE is not changed, and OUT gets its owner and mode. An existing OUT is replaced only with --yes, and kept as
/// OUT.bak-TIME. A file that is not a snapshot is never replaced.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The binary snapshot; `-` is standard input
    pub(super) file: OsString,

    /// The snapshot to write
    #[arg(short, long, value_name = "OUT")]
    pub(super) output: Option<PathBuf>,

    /// The node that owns the file, so that the agent does not contact itself
    #[arg(long, value_name = "NAME")]
    pub(super) node: Option<OsString>,

    /// The cluster of the file
    #[arg(long, value_name = "ID")]
    pub(super) cluster: Option<OsString>,

    /// Replace OUT if it exists
    #[arg(long, requires = "output")]
    pub(super) yes: bool,

    /// Do not check whether a process has FILE or OUT open; use it only if no agent writes to them
    #[arg(long, requires = "output")]
    pub(super) assume_stopped: bool,

    /// The format of the output
    #[arg(long, value_parser = format_parser(), default_value = "table")]
    pub(super) format: Format,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap import /var/lib/agent/serf.bin
      Show what it contains, and write nothing.
  serfsnap import /var/lib/agent/serf.bin -o /var/lib/agent/snapshot --node web-1
      Convert it for an agent that uses snapshot-io.
  serfsnap import serf.bin -o serf.snapshot --format json | jq .findings
      List the records that were not imported, with their byte offsets.

Exit codes: 0 imported, or shown without -o; 1 OUT exists and --yes is missing; 2 failed.";
