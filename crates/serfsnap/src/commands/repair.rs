//! `repair`: salvages the contents of a damaged file.

use serfsnap_analysis::diagnosis::startup::verdict;
use serfsnap_files::failure::Outcome;
use snapshot_engine::Report;

use crate::edit;
use crate::edit::original::{Needs, Original};
use crate::edit::plan::{Edit, Edited, Plan};
use crate::edit::target::Target;

/// Repair a damaged snapshot: rewrite it with all that our reader recovers.
///
/// The command shows every finding, and what an unmodified agent will recover differently after the repair: nodes that
/// are salvaged from damaged lines, phantom nodes and undialable addresses that are removed, and invalid clocks that
/// are ignored. All other nodes are kept. Typing mistakes are corrected, and UTF-16 becomes UTF-8.
/// A torn end is removed, because Serf would append its next line to it. A last line that only lacks its newline is
/// kept if the rest of the file shows that it is complete.
/// Without --yes, the command only shows the changes, and exits 1 if there are any.
/// Stop the agent first: Serf, Consul and Nomad do not lock the file, and a running agent would undo the change.
/// The old file is kept as FILE.bak-TIME, a hard link, so nothing is copied.
/// Replaced records are not kept: the command names each lost peer that it drops, and how `revive` restores it.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    #[command(flatten)]
    target: Target,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap repair /var/lib/serf/snapshot
      Show the damage, and the result of the repair.
  systemctl stop serf && serfsnap repair --yes /var/lib/serf/snapshot && systemctl start serf

Exit codes: 0 repaired, or nothing to repair; 1 without --yes if there are changes; 2 failed.";

pub(crate) fn run(args: &Args) -> Outcome {
    edit::run(&Repair, &args.target)
}

struct Repair;

impl Edit for Repair {
    const NEEDS: Needs = Needs { serf_state: true, lowered_clock: true };
    const KEEPS_LAST_LINE: bool = true;

    fn takes_damage(&self, _report: &Report) -> bool {
        true
    }

    fn edit(&self, _original: &Original) -> Result<Edited, String> {
        Ok(Edited::default())
    }

    /// Lines after the last seal are no damage, because agents write them.
    fn is_needed(&self, plan: &Plan) -> bool {
        plan.is_damaged() || plan.report().torn.is_some()
    }

    fn heading(&self, plan: &Plan, done: bool) -> String {
        let done = if done { "repaired" } else { "would be repaired" };
        format!("{}; {done}", verdict(plan.report()))
    }

    fn nothing(&self, _plan: &Plan) -> String {
        "nothing to repair".to_owned()
    }
}
