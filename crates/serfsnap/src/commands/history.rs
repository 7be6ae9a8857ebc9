//! `history`: lists the changes of each node, in the order of the file.

mod flapping;
mod printer;

use std::collections::HashSet;
use std::ffi::OsString;
use std::io;

use ipnet::IpNet;
use serfsnap_analysis::state::node_status::{Change, ChangeKind, NodeStatus};
use serfsnap_analysis::state::tracker::{Event, Tracker};
use serfsnap_files::address::{self, Networks};
use serfsnap_files::failure::{Failure, Outcome};
use serfsnap_files::locate;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::format::Format;
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::snapshot::blocks::for_each_block;
use serfsnap_files::snapshot::input::Input;
use snapshot_format::{Addr, Line, Name, Trust, UnixMillis};

use crate::commands::history::flapping::Flapping;
use crate::commands::history::printer::{Printer, Row};
use crate::flags::{ReadFlags, format_parser};
use crate::missing_names::MissingNames;

/// Show the changes of each node, in the order of the file.
///
/// alive: the node joined; a number shows how often it has returned. moved: it has a new address. not-alive: it left,
/// failed or was reaped; Serf writes the same line for all three. failed: it failed; only files of this project
/// distinguish this. left: the owner of the file left its cluster.
/// Times show when the lines were written; files of Serf, Consul and Nomad have none. After a compaction, the first
/// lines show which nodes were alive at that time, and not when they joined.
/// Rows are printed while the file is read. The memory depends on the number of alive nodes, plus at most 64 MiB for
/// the names of removed nodes, to count how often they return, and as much to find names like a missing --node.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The snapshot, a data directory or an archive; `-` is standard input
    file: OsString,

    /// Only this node; may be repeated. If no node has the name, standard error lists similar names
    #[arg(long, value_name = "NAME")]
    node: Vec<OsString>,

    /// Only nodes that are or were in this network, such as `10.0.0.0/8` or `fd00::/8`; may be repeated
    #[arg(long, value_name = "NETWORK", value_parser = address::network)]
    cidr: Vec<IpNet>,

    #[command(flatten)]
    read: ReadFlags,

    /// Output format
    #[arg(long, value_parser = format_parser(), default_value = "table")]
    format: Format,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap history --node web-1 /var/lib/serf/snapshot
      Show the addresses of web-1, and how often it has returned.
  serfsnap history --cidr 10.9.0.0/16 /var/lib/serf/snapshot
      Show the nodes of a network. Values of one flag are alternatives, and different flags must all match.
  serfsnap history --format jsonl snapshot | jq -c 'select(.event == \"moved\")'

Exit codes: 0 for any readable file, 2 if the file cannot be read.";

pub(crate) fn run(args: &Args) -> Outcome {
    let file = locate::of_agent(&args.file)?.into_os_string();
    let mut input = Input::open(&file, args.read.reader)?;
    let mut printer = Printer::new(args.format);
    if printer.listing.shows_progress() {
        input.silence();
    }
    printer.listing.begin(&file, "events").map_err(Failure::output)?;
    let names = || args.node.iter().map(|name| name.as_encoded_bytes());
    let mut history = History {
        names: names().collect(),
        networks: Networks::new(&args.cidr),
        printer,
        missing_names: MissingNames::new(names()),
        flapping: Flapping::default(),
        gone: None,
        times: false,
    };
    let mut tracker = Tracker::new(args.read.rules(), input.is_regular().then_some(&file));
    for_each_block(&mut input, |block| {
        let trust = block.trust;
        block.lines.into_iter().try_for_each(|line| history.line(&mut tracker, &line, trust))
    })?;
    let missing_names = history.end().map_err(Failure::output)?;
    for sentence in missing_names.sentences() {
        print_error(&format_args!("{}: {sentence}", shown_path(&file)));
    }
    Ok(0)
}

struct History<'a> {
    /// The requested names; all if there are none.
    names: HashSet<&'a [u8]>,
    /// The requested networks; all if there are none.
    networks: Networks,
    printer: Printer,
    missing_names: MissingNames<'a>,
    flapping: Flapping,
    /// A removed node, until the next line shows whether it failed.
    gone: Option<Gone>,
    /// Whether any line has a time.
    times: bool,
}

/// A row that waits for the next line.
struct Gone {
    name: Vec<u8>,
    addr: Vec<u8>,
    line: u64,
    offset: u64,
    at: Option<UnixMillis>,
}

impl<'a> History<'a> {
    fn line(&mut self, tracker: &mut Tracker, line: &Line<'_>, trust: Trust) -> io::Result<()> {
        let at = match trust {
            Trust::Sealed(seal) => Some(seal.at),
            Trust::Unsealed | Trust::Damaged(_) => None,
        };
        self.times |= at.is_some();
        let event = tracker.line(line, trust).event;
        // In files of this project, a failure has two lines. The first one is for Serf.
        if let Some(gone) = self.gone.take() {
            let failed = |change: &Change<'_>| {
                change.kind() == ChangeKind::Failed && change.name.as_bytes() == gone.name
            };
            if !matches!(&event, Some(Event::Node(change)) if failed(change)) {
                self.print_gone(&gone)?;
            }
        }
        let (line, offset) = (line.number, line.offset);
        match event {
            None => Ok(()),
            Some(Event::Left { forgotten }) => {
                self.printer.row(&Row::left(line, offset, at, forgotten))
            }
            Some(Event::Node(change)) => self.change(&change, line, offset, at),
        }
    }

    fn change(
        &mut self,
        change: &Change<'_>,
        line: u64,
        offset: u64,
        at: Option<UnixMillis>,
    ) -> io::Result<()> {
        let kind = change.kind();
        let name = change.name.as_bytes();
        self.missing_names.found(name);
        let was_alive = matches!(change.before, Some(NodeStatus::Alive(_)));
        match kind {
            ChangeKind::NotAlive | ChangeKind::Failed if was_alive => self.flapping.removed(name),
            ChangeKind::Alive => self.flapping.returned(name),
            _ => {}
        }
        if !self.wanted(change) {
            return Ok(());
        }
        let addr = change.addr().map(|addr| addr.as_bytes().to_vec()).unwrap_or_default();
        if kind == ChangeKind::NotAlive {
            self.gone = Some(Gone { name: name.to_vec(), addr, line, offset, at });
            return Ok(());
        }
        let at = change.after.and_then(|after| after.failed_at()).or(at);
        let row = Row {
            line,
            offset,
            at,
            event: kind.as_str(),
            name: Some(change.name),
            addr: change.addr(),
            from: change.moved_from(),
            back: (kind == ChangeKind::Alive)
                .then(|| self.flapping.of(name))
                .filter(|back| *back > 0),
            forgotten: None,
        };
        self.printer.row(&row)
    }

    fn print_gone(&mut self, gone: &Gone) -> io::Result<()> {
        let Gone { name, addr, line, offset, at } = gone;
        let (name, addr) = (Name::new(name).ok(), Addr::new(addr).ok());
        let (line, offset, at) = (*line, *offset, *at);
        let event = ChangeKind::NotAlive.as_str();
        let row =
            Row { line, offset, at, event, name, addr, from: None, back: None, forgotten: None };
        self.printer.row(&row)
    }

    /// Prints the last row and the summary; returns the requested names.
    fn end(mut self) -> io::Result<MissingNames<'a>> {
        if let Some(gone) = self.gone.take() {
            self.print_gone(&gone)?;
        }
        let flapping = self.flapping.most(|name| self.is_named(name));
        self.printer.end(&flapping, self.flapping.is_complete(), self.times)?;
        Ok(self.missing_names)
    }

    /// Returns whether the node was requested.
    fn wanted(&self, change: &Change<'_>) -> bool {
        let addrs = || [change.before, change.after].into_iter().flatten().map(|it| it.addr());
        self.is_named(change.name.as_bytes())
            && (self.networks.is_empty() || addrs().any(|addr| self.networks.contains(addr)))
    }

    fn is_named(&self, name: &[u8]) -> bool {
        self.names.is_empty() || self.names.contains(name)
    }
}
