//! Prints the rows of a history.

use std::io::{self, Write};

use serde::Serialize;
use serfsnap_files::output::escape::{count, shown};
use serfsnap_files::output::format::Format;
use serfsnap_files::output::json::{Text, streamed};
use serfsnap_files::output::listing::Listing;
use serfsnap_files::output::stdio::Tone;
use serfsnap_files::output::table::{Column, Table};
use serfsnap_files::output::time::utc;
use snapshot_format::{Addr, Name, UnixMillis};

/// A change of a node, or a leave of the owner.
pub(crate) struct Row<'a> {
    pub(crate) line: u64,
    pub(crate) offset: u64,
    pub(crate) at: Option<UnixMillis>,
    pub(crate) event: &'static str,
    /// `None` if the owner left.
    pub(crate) name: Option<Name<'a>>,
    pub(crate) addr: Option<Addr<'a>>,
    /// The previous address, if it was another one.
    pub(crate) from: Option<Addr<'a>>,
    /// How often the node has returned.
    pub(crate) back: Option<u64>,
    /// Number of nodes that a `leave` has removed.
    pub(crate) forgotten: Option<u64>,
}

impl Row<'_> {
    pub(crate) const fn left(line: u64, offset: u64, at: Option<UnixMillis>, nodes: u64) -> Self {
        let (name, addr, from, back) = (None, None, None, None);
        Self { line, offset, at, event: "left", name, addr, from, back, forgotten: Some(nodes) }
    }
}

/// A row in JSON.
#[derive(Serialize)]
struct Object<'a> {
    line: u64,
    offset: u64,
    at_ms: Option<u64>,
    event: &'static str,
    #[serde(flatten)]
    name: Option<Text<'a>>,
    #[serde(flatten)]
    addr: Option<Text<'a>>,
    #[serde(flatten)]
    from: Option<Text<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    back: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    forgotten: Option<u64>,
}

#[derive(Serialize)]
struct Flaps<'a> {
    #[serde(flatten)]
    name: Text<'a>,
    back: u64,
}

const COLUMNS: [Column; 5] = [
    Column::right("LINE"),
    Column::left("TIME"),
    Column::left("EVENT"),
    Column::elastic("NODE"),
    Column::left("ADDRESS"),
];
/// Rows are printed while the file is read, so the widths cannot depend on all rows. These fit most of them.
const WIDTHS: [usize; 5] = [6, 20, 10, 12, 21];

/// Prints rows while the file is read, in constant memory.
pub(crate) struct Printer {
    pub(crate) listing: Listing<5>,
}

impl Printer {
    pub(crate) fn new(format: Format) -> Self {
        Self { listing: Listing::new(format, COLUMNS, WIDTHS) }
    }

    pub(crate) fn row(&mut self, row: &Row<'_>) -> io::Result<()> {
        match self.listing.format {
            Format::Table => self.print(row),
            Format::Json | Format::Jsonl => self.listing.object(&event(row)),
        }
    }

    fn print(&mut self, row: &Row<'_>) -> io::Result<()> {
        let addr = match (row.addr, row.from, row.forgotten) {
            (Some(addr), Some(from), _) => format!("{addr}, was {from}"),
            (Some(addr), None, _) => addr.to_string(),
            (None, _, Some(nodes)) => format!("{} forgotten", count(nodes, "node")),
            (None, ..) => String::new(),
        };
        let event = match row.back {
            Some(back) => format!("{} ({back})", row.event),
            None => row.event.to_owned(),
        };
        let cells = [
            row.line.to_string(),
            row.at.map(utc).unwrap_or_default(),
            event,
            row.name.map_or_else(|| "the owner".to_owned(), |name| name.to_string()),
            addr,
        ];
        self.listing.cells(&cells)
    }

    pub(crate) fn end(
        &mut self,
        flapping: &[(&[u8], u64)],
        complete: bool,
        times: bool,
    ) -> io::Result<()> {
        match self.listing.format {
            Format::Jsonl => {}
            Format::Table => self.summary(flapping, complete, times)?,
            Format::Json => {
                let rows: Vec<_> = flapping
                    .iter()
                    .map(|&(name, back)| Flaps { name: Text::new("name", name), back })
                    .collect();
                let out = &mut self.listing.out;
                streamed::end_list(out)?;
                streamed::field(out, "flapping", &rows)?;
                streamed::field(out, "flapping_complete", &complete)?;
                streamed::end(out)?;
            }
        }
        self.listing.out.flush()
    }

    fn summary(
        &mut self,
        flapping: &[(&[u8], u64)],
        complete: bool,
        times: bool,
    ) -> io::Result<()> {
        let Listing { out, rows, .. } = &mut self.listing;
        if *rows > 0 && !times {
            out.say("\nNo times: files of Serf, Consul and Nomad have none")?;
        }
        let heading = out.paint(Tone::Heading, "Flapping");
        if flapping.is_empty() {
            out.say(&format!("\n{heading}: no node has returned"))?;
        } else {
            out.say(&format!("\n{heading}: nodes that returned most often"))?;
            let mut table = Table::new([Column::elastic("NODE"), Column::right("BACK")]);
            for (name, back) in flapping {
                table.row([shown(name), back.to_string()]);
            }
            table.print(out)?;
        }
        if !complete {
            out.say("  incomplete: there are too many removed nodes to count all")?;
        }
        Ok(())
    }
}

fn event<'a>(row: &Row<'a>) -> Object<'a> {
    let addr = row.addr.map_or(&b""[..], |addr| addr.as_bytes());
    Object {
        line: row.line,
        offset: row.offset,
        at_ms: row.at.map(|at| at.0),
        event: row.event,
        name: row.name.map(|name| Text::new("name", name.as_bytes())),
        addr: row.name.map(|_| Text::new("addr", addr)),
        from: row.from.map(|from| Text::new("from", from.as_bytes())),
        back: row.back,
        forgotten: row.forgotten,
    }
}
