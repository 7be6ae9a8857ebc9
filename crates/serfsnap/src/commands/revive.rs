//! `revive`: restores nodes that the log still has.

use std::collections::BTreeMap;

use serfsnap_analysis::departures::{How, Revival};
use serfsnap_files::failure::Outcome;
use serfsnap_files::output::escape::count;
use snapshot_engine::{Report, Verdict};
use snapshot_format::Name;

use crate::edit;
use crate::edit::original::{Needs, Original};
use crate::edit::plan::{Edit, Edited, Plan};
use crate::edit::target::Target;

/// Restore lost nodes from older lines, so that an unmodified agent contacts them.
///
/// After an outage in which nodes failed one by one, the last agents know no peers, because Serf removes every node
/// that fails. But the older lines stay in the file until the agent compacts it.
/// Every node with an older `alive` line is restored at its last address. Some nodes are only listed: those that left
/// or were removed after a failure, for example by Consul's autopilot (--with-removed restores the latter), and those
/// whose address now belongs to another node or to the agent itself.
/// In Serf's own lines, a node that left looks like one that failed: remove it again with `prune`. An address that does
/// not answer costs the agent one attempt at its start.
/// A damaged file is also repaired, as by `repair`. Do not run `repair` first, because it removes the older lines.
/// Without --yes, the command only shows the changes, and exits 1 if there are any.
/// Comments are kept, and so are the nodes before a `leave` line and the `leave` itself. The old file is kept as
/// FILE.bak-TIME, a hard link, so nothing is copied.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// Only nodes that were removed at this line or later; `serfsnap dump` and `history` show line numbers
    #[arg(long, value_name = "N", default_value_t = 1, hide_default_value = true)]
    since_line: u64,

    /// Also nodes with nothing but a #@failed line
    #[arg(long)]
    with_failed: bool,

    /// Also nodes that were removed after a failure, by autopilot or `force-leave`
    #[arg(long)]
    with_removed: bool,

    #[command(flatten)]
    target: Target,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap revive /var/lib/consul/serf/local.snapshot
      Show the nodes that would be restored.
  systemctl stop consul && serfsnap revive --yes /var/lib/consul/serf/local.snapshot && systemctl start consul
  serfsnap revive --since-line 340 --with-failed /var/lib/serf/snapshot
      Restore only the nodes of the last outage, including those that an earlier rewrite kept as failed.

Exit codes: 0 revived, or nothing to revive; 1 without --yes if there are changes; 2 failed.";

pub(crate) fn run(args: &Args) -> Outcome {
    edit::run(args, &args.target)
}

impl Edit for Args {
    const NEEDS: Needs = Needs { serf_state: true, departures: true, lowered_clock: false };

    fn takes_damage(&self, _report: &Report) -> bool {
        true
    }

    fn edit(&self, original: &Original) -> Result<Edited, String> {
        let Self { since_line, with_failed, with_removed, .. } = *self;
        let (document, omitted) = Revival { since_line, with_failed, with_removed }.apply(
            &original.document,
            &original.departures,
            &original.owner,
        );
        Ok(Edited {
            document: Some(document),
            notes: self.notes(original, &omitted),
            ..Edited::default()
        })
    }

    /// A file that is only damaged is left to `repair`.
    fn is_needed(&self, plan: &Plan) -> bool {
        plan.changes().nodes.iter().any(|change| !change.mended)
    }

    fn nothing(&self, plan: &Plan) -> String {
        let damaged = plan.report().verdict() == Verdict::Damaged;
        let condition = plan.original.join_condition;
        let condition = condition.map(|text| format!("; {text}")).unwrap_or_default();
        let next = match plan.report().left_at {
            _ if damaged => "; the file is damaged: `serfsnap repair` shows more".to_owned(),
            Some(line) if plan.report().left => format!(
                "; this agent left at line {line}: start it with rejoin_after_leave, or join it to a peer{condition}"
            ),
            _ => String::new(),
        };
        format!("nothing to revive{next}")
    }
}

impl Args {
    fn notes(&self, original: &Original, omitted: &BTreeMap<Name<'_>, String>) -> Vec<String> {
        /// The maximum number of omitted nodes that are listed by name.
        const MAX_LISTED: usize = 20;
        let listed = omitted.iter().take(MAX_LISTED);
        let mut notes: Vec<_> =
            listed.map(|(name, why)| format!("{name} is not revived: {why}")).collect();
        if omitted.len() > MAX_LISTED {
            let more = count((omitted.len() - MAX_LISTED) as u64, "more node");
            notes.push(format!("{more} not revived for similar reasons"));
        }
        let failed = original.departures.all(true);
        let failed =
            failed.filter(|(_, node)| node.how == How::Failed && node.line >= self.since_line);
        let failed = failed.count() as u64;
        if failed > 0 && !self.with_failed {
            let more = count(failed, "more node");
            notes.push(format!("--with-failed would revive {more}"));
        }
        let forgotten = original.departures.forgotten();
        if forgotten > 0 {
            let first = count(forgotten, "node");
            notes.push(format!(
                "{first} ignored: the file has too many removed nodes, and these are the oldest"
            ));
        }
        notes
    }
}
