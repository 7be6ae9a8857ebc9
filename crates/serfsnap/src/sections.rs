//! The sections that several commands print about a snapshot: its nodes, clocks and findings.

use std::fmt::Display;
use std::io;

use serfsnap_analysis::diagnosis::probe::Answers;
use serfsnap_analysis::state::content::sorted;
use serfsnap_files::output::escape::{meaning, shown_start};
use serfsnap_files::output::stdio::{Out, Tone};
use serfsnap_files::output::table::{Column, Table};
use serfsnap_files::output::time::utc;
use snapshot_engine::{Report, State};
use snapshot_format::{Addr, Name};

/// The maximum number of alive nodes, and of failed ones, on a terminal. More would scroll everything else away.
const MAX_ON_TERMINAL: usize = 100;

/// Prints the nodes: all of them in a pipe, the first ones on a terminal.
pub(crate) fn nodes(out: &mut Out, state: &State, answers: Option<&Answers>) -> io::Result<()> {
    let (alive, failed) = (state.len(), state.failed_len());
    section(out, "Nodes", &format_args!("{alive} alive, {failed} failed"))?;
    let answer = |name: Name<'_>, addr: Addr<'_>| {
        let answer = answers.and_then(|answers| answers.of(addr.as_bytes()));
        answer.map(|answer| answer.describe(name.as_bytes())).unwrap_or_default()
    };
    // Without results, the column is empty and needs no title.
    let title = if answers.is_some() { "PROBE" } else { "" };
    let listed = if out.width.is_some() { MAX_ON_TERMINAL } else { usize::MAX };
    if alive > 0 {
        let columns = [Column::elastic("NAME"), Column::left("ADDRESS"), Column::left(title)];
        let mut table = Table::new(columns);
        for (name, addr) in sorted(state).take(listed) {
            table.row([name.to_string(), addr.to_string(), answer(name, addr)]);
        }
        table.print(out)?;
        more(out, alive.saturating_sub(listed))?;
    }
    if failed > 0 {
        let columns = [
            Column::elastic("FAILED"),
            Column::left("LAST ADDRESS"),
            Column::left("FAILED AT"),
            Column::left(title),
        ];
        let mut table = Table::new(columns);
        for (name, addr, at) in state.failed().take(listed) {
            table.row([name.to_string(), addr.to_string(), utc(at), answer(name, addr)]);
        }
        table.print(out)?;
        more(out, failed.saturating_sub(listed))?;
    }
    Ok(())
}

/// Reports how many rows a terminal did not show.
fn more(out: &mut Out, rows: usize) -> io::Result<()> {
    if rows == 0 {
        return Ok(());
    }
    out.say(&format!("  {rows} more; a pipe gets all of them, as in `| less`"))
}

pub(crate) fn clocks(out: &mut Out, state: &State) -> io::Result<()> {
    let clocks = state.clocks();
    let (clock, event, query) = (clocks.clock, clocks.event_clock, clocks.query_clock);
    section(
        out,
        "Clocks",
        &format_args!("clock {clock}, event-clock {event}, query-clock {query}"),
    )?;
    let Some(coordinate) = state.coordinate() else { return Ok(()) };
    out.say(&format!(
        "  coordinate with error {} and height {} s",
        coordinate.error(),
        coordinate.height()
    ))
}

pub(crate) fn findings(out: &mut Out, report: &Report) -> io::Result<()> {
    let (total, listed) = (report.findings_total, report.findings.len());
    if total == 0 {
        return section(out, "Findings", &"none");
    }
    if total > listed as u64 {
        section(out, "Findings", &format_args!("{total}, the first {listed} of them"))?;
    } else {
        section(out, "Findings", &total)?;
    }
    let columns = [
        Column::right("LINE"),
        Column::right("BYTE"),
        Column::right("LENGTH"),
        Column::left("KIND"),
        Column::left("MEANING"),
        Column::elastic("TEXT"),
    ];
    let mut table = Table::new(columns);
    for finding in &report.findings {
        table.row([
            finding.line.to_string(),
            finding.offset.to_string(),
            finding.len.to_string(),
            finding.kind.to_string(),
            meaning(finding).into_owned(),
            shown_start(&finding.excerpt),
        ]);
    }
    table.print(out)
}

pub(crate) fn section(out: &mut Out, title: &str, text: &dyn Display) -> io::Result<()> {
    let title = out.paint(Tone::Heading, title);
    out.say(&format!("\n{title}: {text}"))
}
