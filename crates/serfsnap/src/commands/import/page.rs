//! The output of an import, as text and as JSON.

use std::io::{self, Write};

use serde::Serialize;
use serfsnap_analysis::state::content::sorted;
use serfsnap_files::output::escape::{count, shown_path};
use serfsnap_files::output::json::{self, Text};
use serfsnap_files::output::stdio::{Out, Tone};
use serfsnap_files::output::table::{Column, Table};
use snapshot_engine::{State, Verdict};

use crate::commands::import::args::Args;
use crate::commands::import::members;
use crate::commands::import::source::Import;
use crate::commands::import::target::Written;
use crate::sections::{clocks, nodes, section};

/// Prints what FILE contains, what was not imported, and what happened to OUT.
pub(super) fn print(
    out: &mut Out,
    args: &Args,
    import: &Import,
    written: Option<&Written>,
) -> io::Result<()> {
    let Import { members, end, document, .. } = import;
    let verdict = import.verdict();
    let tone = match verdict {
        Verdict::Clean => Tone::Good,
        Verdict::Torn => Tone::Notable,
        Verdict::Damaged => Tone::Bad,
    };
    let verdict = out.paint(tone, verdict.as_str());
    let (records, bytes) = (count(members.records, "record"), count(end.offset, "byte"));
    out.say(&format!("{}: {verdict}, {records} in {bytes}", shown_path(&args.file)))?;
    out.say("a snapshot of the serf crate, read without rejoin_after_leave")?;
    let state = document.state(false);
    nodes(out, state, None)?;
    clocks(out, state)?;
    if let Some(at) = members.left_at {
        let then = document.state(true);
        let alive = then.len();
        let times = then.clocks();
        section(out, "Left", &format_args!("at byte {at}; with rejoin_after_leave {alive} alive"))?;
        let (clock, event, query) = (times.clock, times.event_clock, times.query_clock);
        out.say(&format!("  clock {clock}, event-clock {event}, query-clock {query} then"))?;
    }
    findings(out, import)?;
    writeln!(out)?;
    import.notes.iter().try_for_each(|note| out.say(&format!("note: {note}")))?;
    let Some(written) = written else {
        return out.say("Nothing was written; add -o OUT to write a snapshot");
    };
    let path = args.output.as_deref().map(shown_path).unwrap_or_default();
    match written {
        Written::Created => out.say(&format!("{path} was written")),
        Written::Replaced(backup) => {
            out.say(&format!("{path} was replaced; the old file is {}", shown_path(backup)))
        }
        Written::Kept(alive) => out.say(&format!(
            "Nothing was written: {path} exists, with {}; add --yes to replace it",
            count(*alive as u64, "alive node")
        )),
    }
}

fn findings(out: &mut Out, import: &Import) -> io::Result<()> {
    let (findings, total) = (&import.members.findings, import.members.findings_total);
    if total == 0 {
        return section(out, "Findings", &"none");
    }
    if total > findings.len() as u64 {
        section(out, "Findings", &format_args!("{total}, the first {} of them", findings.len()))?;
    } else {
        section(out, "Findings", &total)?;
    }
    let columns = [Column::right("BYTE"), Column::right("LENGTH"), Column::left("KIND")];
    let mut table = Table::new([columns[0], columns[1], columns[2], Column::elastic("MEANING")]);
    for finding in findings {
        let numbers = [finding.offset, finding.len].map(|number| number.to_string());
        let [offset, len] = numbers;
        table.row([offset, len, finding.kind.to_owned(), finding.meaning.clone()]);
    }
    table.print(out)
}

/// Prints one JSON object.
pub(super) fn json(
    out: &mut Out,
    args: &Args,
    import: &Import,
    written: Option<&Written>,
) -> io::Result<()> {
    let Import { members, end, document, notes } = import;
    let output = args.output.as_ref().map(|path| path.as_os_str().as_encoded_bytes());
    let backup = match written {
        Some(Written::Replaced(backup)) => Some(backup.as_encoded_bytes()),
        _ => None,
    };
    let row = Row {
        schema: json::SCHEMA,
        path: Text::new("path", args.file.as_encoded_bytes()),
        bytes: end.offset + end.rest,
        records: members.records,
        verdict: import.verdict().as_str(),
        recovered: Recovered::from(document.state(false)),
        left_at: members.left_at,
        rejoining: members.left_at.map(|_| Recovered::from(document.state(true))),
        notes,
        findings: members.findings.iter().map(Found::from).collect(),
        findings_total: members.findings_total,
        output: Text::or_null("output", output),
        written: matches!(written, Some(Written::Created | Written::Replaced(_))),
        backup: Text::or_null("backup", backup),
    };
    json::line(out, &row)
}

#[derive(Serialize)]
struct Row<'a> {
    schema: u32,
    #[serde(flatten)]
    path: Text<'a>,
    bytes: u64,
    records: u64,
    verdict: &'static str,
    #[serde(flatten)]
    recovered: Recovered<'a>,
    left_at: Option<u64>,
    rejoining: Option<Recovered<'a>>,
    notes: &'a [String],
    findings: Vec<Found<'a>>,
    findings_total: u64,
    #[serde(flatten)]
    output: Text<'a>,
    written: bool,
    #[serde(flatten)]
    backup: Text<'a>,
}

/// What an agent recovers with one setting of `rejoin_after_leave`.
#[derive(Serialize)]
struct Recovered<'a> {
    clock: u64,
    event_clock: u64,
    query_clock: u64,
    alive: Vec<json::Node<'a>>,
}

#[derive(Serialize)]
struct Found<'a> {
    offset: u64,
    len: u64,
    kind: &'static str,
    text: &'a str,
}

impl<'a> From<&'a State> for Recovered<'a> {
    fn from(state: &'a State) -> Self {
        let clocks = state.clocks();
        let nodes = sorted(state);
        Self {
            clock: clocks.clock.0,
            event_clock: clocks.event_clock.0,
            query_clock: clocks.query_clock.0,
            alive: nodes.map(|(name, addr)| json::Node::new(name, addr, None)).collect(),
        }
    }
}

impl<'a> From<&'a members::Finding> for Found<'a> {
    fn from(finding: &'a members::Finding) -> Self {
        let members::Finding { offset, len, kind, meaning } = finding;
        Self { offset: *offset, len: *len, kind, text: meaning }
    }
}
