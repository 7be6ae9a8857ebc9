//! The arguments of `check`.

use std::ffi::OsString;

use crate::commands::check::printer::Shape;
use crate::flags::ReadFlags;

/// Check snapshots; exit 1 if any needs attention.
///
/// For monitoring: each file has one line with the result (ok, act or unknown) and the reasons.
/// A file needs attention if it is damaged, if it has a poisoned clock (so high that the agent would ignore all new
/// events), or if it has too few peers to contact after a crash.
/// This judges gossip only; `serfsnap doctor` says whether servers will elect a leader.
/// A torn end is normal in a live file. The file is then read again after 50 ms, and an end that is still torn is
/// reported, but counts only with --strict.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// Snapshots, data directories or archives; `-` is standard input; NODE=FILE names the node that a file belongs to
    #[arg(required = true, value_name = "FILE")]
    pub(super) files: Vec<OsString>,

    /// Minimum number of peers that the agent should be able to contact
    #[arg(long, value_name = "N", default_value_t = 1)]
    pub(super) min_peers: u64,

    /// Treat a torn end as a problem
    #[arg(long)]
    pub(super) strict: bool,

    /// Compare with the members that the agent knows, from a file; `-` is standard input
    ///
    /// Reads the output of `consul members`, `serf members` or `nomad server members`, or a list in JSON.
    /// Only alive members count, and only at their listed addresses.
    #[arg(long, value_name = "LIST")]
    pub(super) members: Option<OsString>,

    /// Minimum share of the other members that the file should have, in per cent
    ///
    /// Serf writes a member to the file when the next event arrives, so the file is never quite complete. Half of the
    /// members are enough to find the others. A file without any of them always needs attention.
    #[arg(long, value_name = "PERCENT", default_value_t = 50, requires = "members")]
    #[arg(value_parser = clap::value_parser!(u64).range(0..=100))]
    pub(super) min_share: u64,

    #[command(flatten)]
    pub(super) read: ReadFlags,

    /// Output format
    #[arg(long, value_enum, default_value_t = Shape::Table)]
    pub(super) format: Shape,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap check --min-peers 2 /var/lib/consul/serf/local.snapshot
  serfsnap check --as consul /var/lib/consul
      Check all snapshots of a data directory as unmodified Consul agents read them.
  consul members | serfsnap check --members - /var/lib/consul/serf/local.snapshot
      Check whether the agent would find its cluster again if it crashed now.
  serfsnap check --format prom /var/lib/*/serf/*.snapshot > /var/lib/node_exporter/serfsnap.prom.new;
      mv /var/lib/node_exporter/serfsnap.prom.new /var/lib/node_exporter/serfsnap.prom
  serfsnap check --format jsonl fleet/*/snapshot | jq -r 'select(.exit_code > 0).path'

Exit codes: 0 ok, 1 needs attention, 2 cannot be checked; the highest code of all files.";
