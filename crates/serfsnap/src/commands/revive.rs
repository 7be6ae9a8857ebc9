//! `revive`: restores nodes that the log still has.

use std::collections::{BTreeMap, HashSet};
use std::ffi::OsString;

use serfsnap_analysis::departures::{Chosen, How, Omission, Revival};
use serfsnap_files::failure::Outcome;
use serfsnap_files::output::escape::{count, shown};
use serfsnap_files::shell::Command;
use serfsnap_files::snapshot::rules::REJOIN_SETTINGS;
use snapshot_engine::{Report, Verdict};
use snapshot_format::{Addr, Name};

use crate::edit;
use crate::edit::lost_peers::LostPeer;
use crate::edit::original::{Needs, Original};
use crate::edit::plan::{Edit, Edited, Plan};
use crate::edit::target::Target;

/// Restore lost nodes from older lines, so that an unmodified agent contacts them.
///
/// After an outage in which nodes failed one by one, the last agents know no peers, because Serf removes every node
/// that fails. But the older lines stay in the file until the agent compacts it.
/// Nodes that are known to have failed are restored at their last address, and so are the nodes that you name.
/// In Serf's own lines, a node that left on purpose looks like one that failed. If it runs in another cluster by now,
/// restoring it merges the two clusters. So for each such node, the command prints a command that names it.
/// It only lists the nodes that were removed after a failure, for example by Consul's autopilot (see --with-removed),
/// and those whose address now belongs to another node or to the agent itself.
/// An address that does not answer costs the agent one attempt at its start.
/// A damaged file is also repaired, as by `repair`. Every edit drops the older lines, and names their lost peers.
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

    /// Also these nodes, which still belong to the cluster; with its address, a node needs no older line in FILE
    #[arg(value_name = "NAME[=ADDR]")]
    nodes: Vec<OsString>,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap revive /var/lib/consul/serf/local.snapshot
      Show the nodes that would be restored.
  serfsnap revive --yes /var/lib/consul/serf/local.snapshot web-1 web-2
      Restore two nodes that have not left the cluster, while the agent is stopped.
  serfsnap revive --since-line 340 --with-failed /var/lib/serf/snapshot
      Restore only the nodes of the last outage, including those that an earlier rewrite kept as failed.

Exit codes: 0 revived, or nothing to revive; 1 without --yes if there are changes; 2 failed.";

pub(crate) fn run(args: &Args) -> Outcome {
    edit::run(args, &args.target)
}

impl Edit for Args {
    const NEEDS: Needs = Needs { serf_state: true, lowered_clock: false };

    fn takes_damage(&self, _report: &Report) -> bool {
        true
    }

    fn edit(&self, original: &Original) -> Result<Edited, String> {
        let Self { since_line, with_failed, with_removed, .. } = *self;
        let chosen = self.nodes.iter().map(|node| chosen(node.as_encoded_bytes(), original));
        let chosen = chosen.collect::<Result<Vec<_>, _>>()?;
        let revival = Revival { since_line, with_failed, with_removed, chosen: &chosen };
        let (document, mut omitted) =
            revival.apply(&original.document, &original.departures, &original.owner);
        let grows = |it| document.state(it).len() > original.document.state(it).len();
        let adds_nodes = REJOIN_SETTINGS.into_iter().any(grows);
        if adds_nodes {
            // The plan names these peers. After this edit, a flag such as --with-removed no longer finds them.
            let dropped = LostPeer::dropped(original, &document);
            let dropped: HashSet<_> = dropped.iter().map(|peer| &peer.name[..]).collect();
            omitted.retain(|name, _| !dropped.contains(name.as_bytes()));
        }
        let mut notes = self.notes(original, &omitted);
        // A plan that adds nodes has the condition anyway.
        if !adds_nodes && omitted.values().any(|why| matches!(why, Omission::MayHaveLeft(_))) {
            notes.extend(original.join_condition.map(str::to_owned));
        }
        Ok(Edited { document: Some(document), notes, ..Edited::default() })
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
    fn notes(
        &self,
        original: &Original,
        omitted: &BTreeMap<Name<'_>, Omission<'_>>,
    ) -> Vec<String> {
        /// The maximum number of omitted nodes that are listed by name.
        const MAX_LISTED: usize = 20;
        let listed = omitted.iter().take(MAX_LISTED);
        let mut notes: Vec<_> = listed.map(|(name, why)| self.note(*name, why)).collect();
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

    fn note(&self, name: Name<'_>, omission: &Omission<'_>) -> String {
        let addr = match omission {
            Omission::MayHaveLeft(addr) => addr,
            Omission::Other(why) => return format!("{name} is not revived: {why}"),
        };
        // The first edit removes the older lines, so the command has these flags and the address.
        let flags = [("with-failed", self.with_failed), ("with-removed", self.with_removed)];
        let flags = flags.into_iter().filter_map(|(flag, is_set)| is_set.then_some(flag));
        let mut command = flags.fold(Command::new("serfsnap revive --yes"), Command::flag);
        if self.since_line > 1 {
            command = command.number("since-line", Some(self.since_line));
        }
        let node = [name.as_bytes(), b"=", addr.as_bytes()].concat();
        let next = match command.file(&self.target.file).address(&node).exact() {
            Some(command) => format!("run `{command}`"),
            None => "name it after the file".to_owned(),
        };
        format!(
            "{name} is not revived: it may have left on purpose; if it still belongs to this cluster, {next}"
        )
    }
}

/// Parses `NAME` or `NAME=ADDR`. Without an address, the file must have the node.
fn chosen<'a>(text: &'a [u8], original: &Original) -> Result<Chosen<'a>, String> {
    let Original { document, departures, .. } = original;
    let has = |name: &Name<'_>| {
        document.state(true).addr_of(*name).is_some()
            || departures.all(true).any(|(removed, _)| removed == *name)
    };
    if let Some(name) = Name::new(text).ok().filter(has) {
        return Ok(Chosen { name, addr: None });
    }
    let mut parts = text.rsplitn(2, |byte| *byte == b'=');
    let addr = parts.next().and_then(|addr| Addr::new(addr).ok()).filter(Addr::is_dialable);
    let name = parts.next().and_then(|name| Name::new(name).ok());
    let (Some(name), Some(_)) = (name, addr) else {
        return Err(format!(
            "no line has the node {}; check the name, or add its address, as in web-1=10.0.0.1:8301",
            shown(text)
        ));
    };
    Ok(Chosen { name, addr })
}
