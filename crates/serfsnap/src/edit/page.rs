//! Prints a plan for people.

use std::ffi::OsStr;
use std::io::{self, Write};

use serfsnap_analysis::state::difference::ClockChange;
use serfsnap_analysis::state::node_status::NodeStatus;
use serfsnap_files::output::escape::{count, shown_path};
use serfsnap_files::output::stdio::{Out, Tone};
use serfsnap_files::output::table::{Column, Table};
use serfsnap_files::output::time::utc;
use serfsnap_files::shell::Command;
use serfsnap_files::snapshot::rules::REJOIN_SETTINGS;
use snapshot_engine::{State, Verdict};

use crate::edit::change::{Changes, ClockEdit, NodeChange, Seen};
use crate::edit::plan::{Edit, Plan};
use crate::sections::findings;

/// Prints what an edit would change, or has changed if there is a backup.
pub(crate) fn print(
    out: &mut Out,
    edit: &impl Edit,
    plan: &Plan,
    path: &OsStr,
    backup: Option<&OsStr>,
) -> io::Result<()> {
    let dump = Command::new("serfsnap dump").file(path);
    let path = shown_path(path);
    if !edit.is_needed(plan) {
        out.say(&format!("{path}: {}", edit.nothing(plan)))?;
        return notes(out, plan);
    }
    let heading = edit.heading(plan, backup.is_some());
    let heading = out.paint(Tone::Heading, &format!("{path}: {heading}"));
    out.say(&heading)?;
    let changes = plan.changes();
    nodes_changed(out, &changes)?;
    clocks_changed(out, &changes.clocks)?;
    nodes(out, plan, &changes)?;
    lines(out, plan, &changes)?;
    notes(out, plan)?;
    if plan.report().verdict() == Verdict::Damaged {
        findings(out, plan.report())?;
        if plan.report().findings_total > plan.report().findings.len() as u64 {
            out.say(&format!("  `{dump}` shows all of them, line by line"))?;
        }
        writeln!(out)?;
    }
    match backup {
        Some(backup) => out.say(&format!("The old file is kept as {}", shown_path(backup))),
        None => out.say("Nothing was written; use --yes to write the changes"),
    }
}

fn nodes_changed(out: &mut Out, changes: &Changes<'_>) -> io::Result<()> {
    if changes.nodes.is_empty() {
        return Ok(());
    }
    let columns = [Column::elastic("NODE"), Column::left("CHANGE")];
    let rest = [Column::elastic("WAS"), Column::elastic("BECOMES")];
    let cells = |change: &NodeChange<'_>| {
        let [was, becomes] = [change.was, change.becomes].map(status);
        [change.name.to_string(), change.label().to_owned(), was, becomes]
    };
    if changes.nodes.iter().all(|change| change.seen == Seen::Both) {
        let mut table = Table::new([columns[0], columns[1], rest[0], rest[1]]);
        changes.nodes.iter().for_each(|change| table.row(cells(change)));
        return table.print(out);
    }
    let mut table =
        Table::new([columns[0], columns[1], rest[0], rest[1], Column::left("SEEN BY AN AGENT")]);
    for change in &changes.nodes {
        let [name, word, was, becomes] = cells(change);
        table.row([name, word, was, becomes, change.seen.words().to_owned()]);
    }
    table.print(out)
}

fn status(status: Option<NodeStatus<'_>>) -> String {
    match status {
        None => "not in the file".to_owned(),
        Some(NodeStatus::Alive(addr)) if addr.as_bytes().is_empty() => {
            "alive without an address".to_owned()
        }
        Some(NodeStatus::Alive(addr)) => format!("alive at {addr}"),
        Some(NodeStatus::Failed(addr, at)) => format!("failed {} at {addr}", utc(at)),
    }
}

fn clocks_changed(out: &mut Out, clocks: &[ClockEdit]) -> io::Result<()> {
    for ClockEdit { seen, change } in clocks {
        let ClockChange { clock, before, after } = change;
        let when = match seen {
            Seen::Both => String::new(),
            seen => format!(", {}", seen.words()),
        };
        out.say(&format!("  {clock}  {before} becomes {after}{when}"))?;
    }
    Ok(())
}

/// Prints the number of nodes before and after the edit.
fn nodes(out: &mut Out, plan: &Plan, changes: &Changes<'_>) -> io::Result<()> {
    let count = |rejoin_after_leave| node_count(plan, rejoin_after_leave, changes.nodes.is_empty());
    let [leaving, rejoining] = REJOIN_SETTINGS.map(count);
    out.say(&format!("  nodes    {leaving}"))?;
    if leaving != rejoining {
        out.say(&format!("           with rejoin_after_leave {rejoining}"))?;
    }
    Ok(())
}

fn node_count(plan: &Plan, rejoin_after_leave: bool, none_differs: bool) -> String {
    let (serf, ours) = (
        plan.original.serf_state(rejoin_after_leave),
        plan.original.document.state(rejoin_after_leave),
    );
    let after = plan.document().state(rejoin_after_leave);
    let words = |alive: &State, failed: &State| {
        format!("{} alive, {} failed", alive.len(), failed.failed_len())
    };
    let (before, now) = (words(serf, ours), words(after, after));
    if none_differs {
        return format!("{now}; unchanged");
    }
    let kept = plan.kept(rejoin_after_leave);
    format!("{now}; before {before}; {kept} unchanged")
}

/// Prints what changes besides nodes and clocks.
fn lines(out: &mut Out, plan: &Plan, changes: &Changes<'_>) -> io::Result<()> {
    let report = plan.report();
    let gone = report.lines.saturating_sub(plan.new_lines);
    if gone > 0 {
        let only = changes.is_empty() && report.verdict() != Verdict::Damaged;
        let why = if only { ": replaced records" } else { ", including replaced records" };
        out.say(&format!("  lines    {gone} fewer{why}"))?;
    }
    let torn = plan.torn_bytes();
    if torn > 0 {
        out.say(&format!("  torn end {} of an unfinished line", count(torn, "byte")))?;
    }
    let comments = plan.document().dropped_comments();
    if comments > 0 {
        out.say(&format!("  comments {comments} removed because of their length"))?;
    }
    if !report.is_wholly_sealed() {
        out.say("  seals    checksums added")?;
    }
    Ok(())
}

fn notes(out: &mut Out, plan: &Plan) -> io::Result<()> {
    plan.notes().iter().try_for_each(|note| out.say(&format!("  note     {note}")))
}
