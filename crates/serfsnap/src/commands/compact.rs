//! `compact`: removes replaced records from a file.

use serfsnap_files::failure::Outcome;
use serfsnap_files::output::escape::count;

use crate::edit;
use crate::edit::original::Original;
use crate::edit::plan::{Edit, Edited, Plan};
use crate::edit::target::Target;

/// Rewrite a snapshot without replaced records, and add checksums.
///
/// Without --yes, the command only shows the changes, and exits 1 if there are any.
/// Comments are kept, and so are the nodes before a `leave` line.
/// Stop the agent first: Serf, Consul and Nomad do not lock the file, and a running agent would undo the change.
/// The old file is kept as FILE.bak-TIME, a hard link, so nothing is copied.
/// The command names each lost peer that it drops, and how `revive` restores it.
/// A damaged file is refused, because a rewrite would hide the damage: run `repair` instead.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    #[command(flatten)]
    target: Target,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap compact /var/lib/serf/snapshot
      Show the changes without writing them.
  systemctl stop serf && serfsnap compact --yes /var/lib/serf/snapshot && systemctl start serf

Exit codes: 0 rewritten, or nothing to do; 1 without --yes if there are changes; 2 failed.";

pub(crate) fn run(args: &Args) -> Outcome {
    edit::run(&Compact, &args.target)
}

struct Compact;

impl Edit for Compact {
    fn edit(&self, _original: &Original) -> Result<Edited, String> {
        Ok(Edited::default())
    }

    /// Returns whether the file has unsealed lines, or more lines than a new file would have.
    fn is_needed(&self, plan: &Plan) -> bool {
        !plan.report().is_wholly_sealed() || plan.new_lines < plan.report().lines
    }

    fn heading(&self, plan: &Plan, done: bool) -> String {
        let size = |bytes, lines| format!("{} in {}", count(bytes, "byte"), count(lines, "line"));
        let old = size(plan.report().bytes, plan.report().lines);
        let new = size(plan.new_bytes, plan.new_lines);
        format!("{old} {} {new}", if done { "became" } else { "would become" })
    }

    fn nothing(&self, plan: &Plan) -> String {
        let (bytes, lines) = (plan.report().bytes, plan.report().lines);
        format!("already compact: {} in {}", count(bytes, "byte"), count(lines, "line"))
    }
}
