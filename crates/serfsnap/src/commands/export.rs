//! `export`: writes the nodes for other programs.

mod join;

use std::ffi::OsString;
use std::io::{self, Write};
use std::path::PathBuf;

use clap::ValueEnum;
use serde::Serialize;
use serfsnap_analysis::diagnosis::owner::Shared;
use serfsnap_analysis::diagnosis::peers::Dialling;
use serfsnap_analysis::diagnosis::startup::Startup;
use serfsnap_analysis::state::content::sorted;
use serfsnap_analysis::state::node_status::NodeStatus;
use serfsnap_files::address::host_and_port;
use serfsnap_files::failure::Outcome;
use serfsnap_files::locate;
use serfsnap_files::output::cell::{cell, without_formula};
use serfsnap_files::output::json;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::reading::Reading;
use serfsnap_files::snapshot::typos::unknown_port;
use serfsnap_files::write::{Generated, Output};
use snapshot_engine::State;
use snapshot_format::Name;

use crate::flags::ReadFlags;

/// Write the nodes of a snapshot for other programs.
///
/// jsonl and csv have one node per line, alive nodes first: its name, its address as a whole and in parts, its status,
/// and whether the agent of this file would contact it.
/// retry-join is a configuration file for this agent, so that it keeps trying to contact its peers: `retry_join` for
/// Serf and Consul, `retry_join_wan` for Consul's WAN, and a `server_join` block for a Nomad server.
/// The agent itself is not in the list, because it would join itself and stop trying. NODE=FILE names the node that the
/// file belongs to.
/// In CSV, control characters are escaped, and text that a spreadsheet would run as a formula gets a `'` before it. If
/// `name` then differs from the real name, `name_hex` has the real bytes in hexadecimal.
/// OUT is replaced in one step, so other programs never read an incomplete file.
/// A file of an agent is refused as OUT. Any other file that changes is kept as OUT.bak-TIME, unless it is an export in jsonl or csv.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The snapshot, a data directory or an archive; `-` is standard input; NODE=FILE names the node that it belongs to
    file: OsString,

    /// Output format
    #[arg(long, value_enum, value_name = "FORM")]
    to: Form,

    /// File to write; `-` is standard output
    #[arg(short, long, value_name = "OUT", default_value = "-")]
    output: PathBuf,

    #[command(flatten)]
    read: ReadFlags,
}

/// The format of an export.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Form {
    /// One JSON object per line, for jq, `DuckDB` or Spark
    Jsonl,
    /// Comma-separated values with a line of titles (RFC 4180)
    Csv,
    /// A JSON file for the configuration directory of the agent
    RetryJoin,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap export --to csv -o nodes.csv /var/lib/serf/snapshot
  serfsnap export --to jsonl snapshot | duckdb -c \"select host, count(*) from read_json('/dev/stdin') group by host\"
  serfsnap export --to retry-join -o /etc/consul.d/retry.json /var/lib/consul/serf/local.snapshot
      An agent that has lost its cluster tries these peers until it has joined; remove the file afterwards.

Exit codes: 0 written, 2 if FILE cannot be read or OUT cannot be written.";

pub(crate) fn run(args: &Args) -> Outcome {
    let argument = FileArgument::new(&args.file);
    let destination = Output::new(&args.output, Generated::Export)?;
    destination.refuse_input(argument.path)?;
    let path = locate::of_agent(argument.path)?;
    destination.refuse_input(&path)?;
    let argument = FileArgument { path: &path, ..argument };
    let mut input = Input::open(argument.path(), args.read.reader)?;
    let reading = Reading::new(&mut input, args.read.rules())?;
    if let (Form::RetryJoin, Some((name, host))) = (args.to, &reading.without_port) {
        return Err(unknown_port(argument.path(), (name, host)));
    }
    let startup = Startup::new(argument, &Shared::default(), args.read.rules(), &reading);
    let dialling = Dialling::new(args.read.reader, &startup.owner, &startup.pool);
    let state = &reading.state;
    destination.write(|mut out| match args.to {
        Form::Jsonl => nodes(state).try_for_each(|(name, status)| {
            json::line(&mut out, &Object::new(name, status, &dialling))
        }),
        Form::Csv => csv(out, state, &dialling),
        Form::RetryJoin => join::write(out, argument, state, &startup, dialling),
    })?;
    Ok(0)
}

/// Returns the alive nodes and then the failed ones, each sorted by name.
fn nodes(state: &State) -> impl Iterator<Item = (Name<'_>, NodeStatus<'_>)> {
    let alive = sorted(state).map(|(name, addr)| (name, NodeStatus::Alive(addr)));
    alive.chain(state.failed().map(|(name, addr, at)| (name, NodeStatus::Failed(addr, at))))
}

/// A node in JSON. Except for the hexadecimal ones, every line has the same keys.
#[derive(Serialize)]
struct Object<'a> {
    #[serde(flatten)]
    node: json::Node<'a>,
    host: Option<String>,
    port: Option<u16>,
    status: &'static str,
    failed_at_ms: Option<u64>,
    /// Whether the agent of the file would contact it.
    peer: bool,
}

impl<'a> Object<'a> {
    fn new(name: Name<'a>, status: NodeStatus<'a>, dialling: &Dialling<'_>) -> Self {
        let addr = status.addr();
        let peer = dialling.is_peer(name, addr);
        let (host, port) = host_and_port(addr).unzip();
        Self {
            node: json::Node::new(name, addr, None),
            host: host.map(str::to_owned),
            port,
            status: status.word(),
            failed_at_ms: status.failed_at().map(|at| at.0),
            peer,
        }
    }
}

fn csv(out: &mut dyn Write, state: &State, dialling: &Dialling<'_>) -> io::Result<()> {
    const TITLES: [&str; 9] =
        ["name", "name_hex", "addr", "addr_hex", "host", "port", "status", "failed_at_ms", "peer"];
    let mut csv = csv::Writer::from_writer(out);
    let mut record = |cells: [&str; 9]| csv.write_record(cells).map_err(of_csv);
    record(TITLES)?;
    for (name, status) in nodes(state) {
        let addr = status.addr();
        let (host, port) = host_and_port(addr).unzip();
        let peer = if dialling.is_peer(name, addr) { "true" } else { "false" };
        let (name, name_hex) = cell(name.as_bytes());
        let (addr, addr_hex) = cell(addr.as_bytes());
        let port = port.map(|port| port.to_string()).unwrap_or_default();
        let failed_at = status.failed_at().map(|at| at.0.to_string()).unwrap_or_default();
        let (host, status) = (without_formula(host.unwrap_or_default()), status.word());
        record([&name, &name_hex, &addr, &addr_hex, &host, &port, status, &failed_at, peer])?;
    }
    csv.flush()
}

/// Returns the original I/O error, so that a closed pipe is recognised.
fn of_csv(error: csv::Error) -> io::Error {
    let sentence = error.to_string();
    match error.into_kind() {
        csv::ErrorKind::Io(error) => error,
        _ => io::Error::other(sentence),
    }
}
