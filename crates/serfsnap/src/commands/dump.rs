//! `dump`: prints every line of a file.

pub(crate) mod fields;

use std::ffi::OsString;
use std::io::{self, Write};

use serde::Serialize;
use serfsnap_files::failure::{Failure, Outcome};
use serfsnap_files::hash_seed::random_seed;
use serfsnap_files::locate;
use serfsnap_files::output::format::Format;
use serfsnap_files::output::json::streamed;
use serfsnap_files::output::listing::Listing;
use serfsnap_files::output::table::Column;
use serfsnap_files::snapshot::blocks::for_each_block;
use serfsnap_files::snapshot::input::Input;
use snapshot_engine::{Finding, Replay};
use snapshot_format::{Line, Trust};

use crate::commands::dump::fields::{Fields, Parts, body};
use crate::flags::{ReadFlags, format_parser};

/// Print every line: number, byte offset, kind, fields, seal state, finding.
///
/// The seal state shows whether a checksum confirms the line. The finding is a problem that the chosen reader reports.
/// A torn end (bytes without a newline) is the last row, with the kind `torn`.
/// Only the first bytes of lines above 1 MiB are shown.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The snapshot, a data directory or an archive; `-` is standard input
    file: OsString,

    #[command(flatten)]
    read: ReadFlags,

    /// Output format
    #[arg(long, value_parser = format_parser(), default_value = "table")]
    format: Format,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap dump /var/lib/serf/snapshot | less
  serfsnap dump --format jsonl snapshot | jq -c 'select(.finding)'
      Show the lines with findings.
  serfsnap dump --format jsonl snapshot | jq -c 'select(.kind == \"alive\" and .name == \"web-1\")'
      Show the addresses of a node, in order.

Exit codes: 0 for any readable file, 2 if the file cannot be read.";

pub(crate) fn run(args: &Args) -> Outcome {
    let file = locate::of_agent(&args.file)?.into_os_string();
    let mut input = Input::open(&file, args.read.reader)?;
    let mut listing = Listing::new(args.format, COLUMNS, WIDTHS);
    if listing.shows_progress() {
        input.silence();
    }
    listing.begin(&file, "lines").map_err(Failure::output)?;
    let mut replay =
        Replay::new(args.read.reader.mode(), &args.read.rules().policy(), random_seed());
    let decoder = for_each_block(&mut input, |block| {
        let trust = block.trust;
        block.lines.into_iter().try_for_each(|line| {
            let finding = replay.line(&line, trust);
            let parts = Parts::new(line.bytes, line.record());
            print_row(&mut listing, &line, parts, seal_state(trust), finding.as_ref())
        })
    })?;
    if let Some(line) = decoder.torn() {
        print_row(&mut listing, &line, Parts::torn(line.bytes), seal_state(Trust::Unsealed), None)
            .map_err(Failure::output)?;
    }
    end(&mut listing).map_err(Failure::output)?;
    Ok(0)
}

/// A line in JSON. The order of its keys is part of the format.
#[derive(Serialize)]
struct Row<'a> {
    line: u64,
    offset: u64,
    len: u64,
    kind: &'static str,
    #[serde(flatten)]
    fields: Fields<'a>,
    seal: &'static str,
    finding: Option<&'static str>,
}

const COLUMNS: [Column; 6] = [
    Column::right("LINE"),
    Column::right("BYTE"),
    Column::left("KIND"),
    Column::elastic("FIELDS"),
    Column::left("SEAL"),
    Column::left("FINDING"),
];
/// Rows are printed while the file is read, so the widths cannot depend on all rows. These fit most of them.
const WIDTHS: [usize; 6] = [6, 8, 11, 36, 8, "unknown-extension".len()];

fn print_row(
    listing: &mut Listing<6>,
    line: &Line<'_>,
    parts: Parts<'_>,
    seal: &'static str,
    finding: Option<&Finding>,
) -> io::Result<()> {
    let Line { number, offset, len, bytes } = *line;
    let Parts { kind, fields } = parts;
    let finding = finding.map(|finding| finding.kind.as_str());
    if listing.format == Format::Table {
        let (number, offset) = (number.to_string(), offset.to_string());
        let finding = finding.unwrap_or_default().to_owned();
        let cells = [number, offset, kind.to_owned(), body(kind, bytes), seal.to_owned(), finding];
        return listing.cells(&cells);
    }
    listing.object(&Row { line: number, offset, len, kind, fields, seal, finding })
}

fn end(listing: &mut Listing<6>) -> io::Result<()> {
    if listing.format == Format::Json {
        streamed::end_list(&mut listing.out)?;
        streamed::end(&mut listing.out)?;
    }
    listing.out.flush()
}

const fn seal_state(trust: Trust) -> &'static str {
    match trust {
        Trust::Sealed(_) => "sealed",
        Trust::Unsealed => "unsealed",
        Trust::Damaged(_) => "damaged",
    }
}
