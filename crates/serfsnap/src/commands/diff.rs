//! `diff`: compares the nodes and clocks of two files.

use std::ffi::OsString;
use std::io::{self, Write};

use serde::Serialize;
use serfsnap_analysis::state::difference::{ClockChange, Difference};
use serfsnap_analysis::state::node_status::{Change, ChangeKind, NodeStatus, NodeStatusRow};
use serfsnap_files::failure::{Failure, Outcome, printed};
use serfsnap_files::locate;
use serfsnap_files::output::escape::{count, shown_path};
use serfsnap_files::output::format::Format;
use serfsnap_files::output::json::{self, Text};
use serfsnap_files::output::stdio::{Out, Tone};
use serfsnap_files::output::table::{Column, Table};
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::reading::Reading;

use crate::flags::{ReadFlags, format_parser};

/// Show the nodes and clocks in which two snapshots differ.
///
/// Only the recovered state is compared: the order of lines, replaced records, seals and comments do not matter.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The first snapshot, usually the older one; one of the two may be `-` for standard input
    a: OsString,

    /// The second snapshot; each may also be a data directory or an archive
    b: OsString,

    #[command(flatten)]
    read: ReadFlags,

    /// Output format
    #[arg(long, value_parser = format_parser(), default_value = "table")]
    format: Format,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap diff snapshot.bak-20260105T031500Z snapshot
      Show what an edit, or the agent since then, has changed.
  ssh web-2 cat /var/lib/serf/snapshot | serfsnap diff /var/lib/serf/snapshot -
      Compare what two nodes know about the cluster.
  serfsnap diff --as consul old.snapshot new.snapshot
      Check whether unmodified agents would recover the same from both.

Exit codes: 0 equal, 1 different, 2 a file cannot be read.";

pub(crate) fn run(args: &Args) -> Outcome {
    if args.a == "-" && args.b == "-" {
        return Err(Failure::new(
            "both files are `-`, but there is only one standard input; name one",
        ));
    }
    let read = |argument| {
        let path = locate::of_agent(argument)?.into_os_string();
        let reading = Reading::new(&mut Input::open(&path, args.read.reader)?, args.read.rules())?;
        Ok::<_, Failure>((path, reading.state))
    };
    let ((path_a, a), (path_b, b)) = (read(&args.a)?, read(&args.b)?);
    let report = Report { args, paths: [path_a, path_b], difference: Difference::between(&a, &b) };
    let mut out = Out::new();
    let written = match args.format {
        Format::Table => report.print(&mut out),
        Format::Json => json::line(&mut out, &report.object()),
        Format::Jsonl => report.lines(&mut out),
    };
    printed(written.and_then(|()| out.flush()), u8::from(!report.difference.is_empty()))
}

struct Report<'a> {
    args: &'a Args,
    /// The files that were read, which may be inside the archives that the arguments name.
    paths: [OsString; 2],
    difference: Difference<'a>,
}

/// The differences as a JSON object.
#[derive(Serialize)]
struct Object<'a> {
    schema: u32,
    #[serde(flatten)]
    a: Text<'a>,
    #[serde(flatten)]
    b: Text<'a>,
    r#as: &'static str,
    rejoin_after_leave: bool,
    same: bool,
    nodes: Vec<NodeRow<'a>>,
    clocks: Vec<ClockRow>,
}

/// A node in JSON; its status is null if a file does not have the node.
#[derive(Serialize)]
struct NodeRow<'a> {
    #[serde(flatten)]
    name: Text<'a>,
    change: &'static str,
    a: Option<NodeStatusRow<'a>>,
    b: Option<NodeStatusRow<'a>>,
}

#[derive(Serialize)]
struct ClockRow {
    clock: &'static str,
    a: u64,
    b: u64,
}

impl Report<'_> {
    fn print(&self, out: &mut Out) -> io::Result<()> {
        let paths = format!("{} and {}", shown_path(&self.paths[0]), shown_path(&self.paths[1]));
        if self.difference.is_empty() {
            let same = out.paint(Tone::Good, "the same");
            return out.say(&format!("{paths}: {same}"));
        }
        let (nodes, clocks) =
            (self.difference.nodes.len() as u64, self.difference.clocks.len() as u64);
        let parts =
            [(nodes, "node"), (clocks, "clock")].into_iter().filter(|(number, _)| *number > 0);
        let parts: Vec<_> = parts.map(|(number, of)| count(number, of)).collect();
        let verb = if nodes + clocks == 1 { "differs" } else { "differ" };
        let differ = format!("{} {verb}", parts.join(" and "));
        out.say(&format!("{paths}: {}", out.paint(Tone::Notable, &differ)))?;
        if nodes > 0 {
            let columns = [
                Column::elastic("NODE"),
                Column::left("CHANGE"),
                Column::left("IN A"),
                Column::left("IN B"),
            ];
            let mut table = Table::new(columns);
            for change in &self.difference.nodes {
                let shown = |it: Option<NodeStatus<'_>>| {
                    it.map_or_else(|| "-".to_owned(), |it| it.to_string())
                };
                let name = change.name.to_string();
                table.row([
                    name,
                    word(change).to_owned(),
                    shown(change.before),
                    shown(change.after),
                ]);
            }
            writeln!(out)?;
            table.print(out)?;
        }
        if clocks > 0 {
            let columns = [Column::left("CLOCK"), Column::right("IN A"), Column::right("IN B")];
            let mut table = Table::new(columns);
            for ClockChange { clock, before, after } in &self.difference.clocks {
                table.row([clock.to_string(), before.to_string(), after.to_string()]);
            }
            writeln!(out)?;
            table.print(out)?;
        }
        Ok(())
    }

    fn object(&self) -> Object<'_> {
        Object {
            schema: json::SCHEMA,
            a: Text::new("a", self.paths[0].as_encoded_bytes()),
            b: Text::new("b", self.paths[1].as_encoded_bytes()),
            r#as: self.args.read.reader.as_str(),
            rejoin_after_leave: self.args.read.rules().rejoins(),
            same: self.difference.is_empty(),
            nodes: self.difference.nodes.iter().map(node_row).collect(),
            clocks: self.difference.clocks.iter().map(clock_row).collect(),
        }
    }

    fn lines(&self, out: &mut Out) -> io::Result<()> {
        self.difference.nodes.iter().try_for_each(|change| json::line(out, &node_row(change)))?;
        self.difference.clocks.iter().try_for_each(|clock| json::line(out, &clock_row(clock)))
    }
}

/// Returns the change of the node from A to B.
fn word(change: &Change<'_>) -> &'static str {
    match (change.before, change.after, change.kind()) {
        (None, ..) => "only in B",
        (_, None, _) => "only in A",
        (Some(NodeStatus::Failed(..)), _, ChangeKind::Failed) => "failed again",
        (_, _, kind) => kind.as_str(),
    }
}

fn node_row<'a>(change: &Change<'a>) -> NodeRow<'a> {
    NodeRow {
        name: Text::new("name", change.name.as_bytes()),
        change: match word(change) {
            "only in A" => "only-in-a",
            "only in B" => "only-in-b",
            "failed again" => "failed-again",
            word => word,
        },
        a: change.before.map(NodeStatusRow::from),
        b: change.after.map(NodeStatusRow::from),
    }
}

const fn clock_row(change: &ClockChange) -> ClockRow {
    ClockRow { clock: change.clock.as_str(), a: change.before, b: change.after }
}
