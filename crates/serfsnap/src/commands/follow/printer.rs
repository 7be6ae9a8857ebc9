//! Prints the changes that `follow` finds.

use std::ffi::OsString;
use std::io::{self, Write};

use clap::ValueEnum;
use serde::Serialize;
use serfsnap_analysis::state::difference::ClockChange;
use serfsnap_analysis::state::node_status::{Change, ChangeKind};
use serfsnap_analysis::state::tracker::{Event, Step};
use serfsnap_files::output::escape::{count, shown_path, shown_start};
use serfsnap_files::output::format::Format;
use serfsnap_files::output::json::Text;
use serfsnap_files::output::listing::Listing;
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::output::table::Column;
use serfsnap_files::output::time::utc;
use snapshot_engine::{Clocks, State, UnixMillis};

/// Output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Shape {
    /// Text for people
    Table,
    /// One JSON object per line
    #[value(alias = "json")]
    Jsonl,
}

const COLUMNS: [Column; 4] =
    [Column::left("TIME"), Column::left("EVENT"), Column::elastic("NODE"), Column::left("WHAT")];
/// The rows are not known in advance, so the widths cannot depend on them. These fit most rows.
const WIDTHS: [usize; 4] = ["seen YYYY-MM-DDThh:mm:ssZ".len(), 11, 16, 21];

/// Prints rows while the file is read.
pub(crate) struct Printer {
    listing: Listing<4>,
    path: OsString,
    /// When the file was polled; `None` during the first read, because its changes are older.
    pub(crate) seen: Option<UnixMillis>,
}

/// A row in JSON, with the time of the poll.
#[derive(Serialize)]
struct Seen<'a> {
    #[serde(flatten)]
    event: &'a Object<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    seen_at_ms: Option<u64>,
}

/// A row in JSON.
#[derive(Serialize, Default)]
struct Object<'a> {
    event: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    at_ms: Option<u64>,
    #[serde(flatten)]
    name: Option<Text<'a>>,
    #[serde(flatten)]
    addr: Option<Text<'a>>,
    #[serde(flatten)]
    from: Option<Text<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    clock: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    before: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    alive: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    failed: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    forgotten: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<String>,
}

/// A row for people.
struct Row {
    at: Option<UnixMillis>,
    node: String,
    what: String,
}

impl Printer {
    pub(crate) fn new(shape: Shape, path: OsString) -> Self {
        let format = if shape == Shape::Table { Format::Table } else { Format::Jsonl };
        Self { listing: Listing::new(format, COLUMNS, WIDTHS), path, seen: None }
    }

    /// Prints the number of nodes at the start.
    pub(crate) fn following(&mut self, state: &State) -> io::Result<()> {
        let (alive, failed) = (state.len() as u64, state.failed_len() as u64);
        if self.listing.format == Format::Table {
            let path = shown_path(&self.path);
            writeln!(
                self.listing.out,
                "{path}: {alive} alive, {failed} failed; waiting for changes"
            )?;
            return self.listing.titles();
        }
        let (alive, failed) = (Some(alive), Some(failed));
        self.event(&Object { event: "following", alive, failed, ..Object::default() })
    }

    /// Prints the result of a line.
    pub(crate) fn step(&mut self, step: &Step<'_>, at: Option<UnixMillis>) -> io::Result<()> {
        if let Some(finding) = &step.finding {
            let text = shown_start(&finding.excerpt);
            let (line, kind) = (finding.line, finding.kind.as_str());
            let what = format!("line {line}: {kind}: {text}");
            let row = Row { at, node: String::new(), what };
            let event = Object {
                event: "finding",
                at_ms: at.map(|at| at.0),
                line: Some(line),
                kind: Some(kind),
                text: Some(text),
                ..Object::default()
            };
            self.row(&event, &row)?;
        }
        match step.event {
            None => Ok(()),
            Some(Event::Node(change)) => self.change(&change, at),
            Some(Event::Left { forgotten }) => {
                let what = format!("{} forgotten", count(forgotten, "node"));
                let row = Row { at, node: "the owner".to_owned(), what };
                let (at_ms, forgotten) = (at.map(|at| at.0), Some(forgotten));
                self.row(&Object { event: "left", at_ms, forgotten, ..Object::default() }, &row)
            }
        }
    }

    pub(crate) fn change(&mut self, change: &Change<'_>, at: Option<UnixMillis>) -> io::Result<()> {
        let at = change.after.and_then(|after| after.failed_at()).or(at);
        let from = change.moved_from();
        let event = Object {
            event: change.kind().as_str(),
            at_ms: at.map(|at| at.0),
            name: Some(Text::new("name", change.name.as_bytes())),
            addr: change.addr().map(|addr| Text::new("addr", addr.as_bytes())),
            from: from.map(|from| Text::new("from", from.as_bytes())),
            ..Object::default()
        };
        let what = match (change.kind(), change.addr(), from) {
            (_, Some(addr), Some(from)) => format!("to {addr} from {from}"),
            (ChangeKind::Alive, Some(addr), _) => format!("at {addr}"),
            (_, Some(addr), _) => format!("was at {addr}"),
            _ => String::new(),
        };
        self.row(&event, &Row { at, node: change.name.to_string(), what })
    }

    /// Prints the clocks that have changed.
    pub(crate) fn clocks(&mut self, before: Clocks, after: Clocks) -> io::Result<()> {
        ClockChange::between(before, after).try_for_each(|change| self.clock(change))
    }

    fn clock(&mut self, change: ClockChange) -> io::Result<()> {
        let (clock, before, value) = (change.clock.as_str(), change.before, change.after);
        let what = format!("{value}, was {before}");
        let row = Row { at: None, node: String::new(), what };
        if self.listing.format == Format::Table {
            return self.print(clock, &row);
        }
        let (clock, value, before) = (Some(clock), Some(value), Some(before));
        self.event(&Object { event: "clock", clock, value, before, ..Object::default() })
    }

    /// Reports that the file was compacted, truncated or replaced.
    pub(crate) fn rewritten(&mut self, before: u64, bytes: u64) -> io::Result<()> {
        let what = format!("{bytes} bytes, was {before}");
        let row = Row { at: None, node: String::new(), what };
        let (bytes, before) = (Some(bytes), Some(before));
        self.row(&Object { event: "rewritten", bytes, before, ..Object::default() }, &row)
    }

    /// Reports on standard error that there is no file.
    pub(crate) fn gone(&self) {
        let path = shown_path(&self.path);
        print_error(&format_args!("{path}: the file was removed; waiting for a new one"));
    }

    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.listing.out.flush()
    }

    fn row(&mut self, event: &Object<'_>, row: &Row) -> io::Result<()> {
        if self.listing.format == Format::Table {
            return self.print(event.event, row);
        }
        self.event(event)
    }

    fn print(&mut self, event: &str, row: &Row) -> io::Result<()> {
        let seen = || self.seen.map(|seen| format!("seen {}", utc(seen)));
        let at = row.at.map(utc).or_else(seen).unwrap_or_default();
        let cells = [at, event.to_owned(), row.node.clone(), row.what.clone()];
        self.listing.cells(&cells)
    }

    fn event(&mut self, event: &Object<'_>) -> io::Result<()> {
        let seen_at_ms = self.seen.map(|seen| seen.0);
        self.listing.object(&Seen { event, seen_at_ms })
    }
}
