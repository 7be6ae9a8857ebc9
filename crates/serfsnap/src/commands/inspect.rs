//! `inspect`: shows the contents and problems of a file, and the peers of its owner.

pub(crate) mod page;

use std::cell::LazyCell;
use std::ffi::OsString;
use std::io::Write;
use std::panic::resume_unwind;
use std::thread;

use agent_client::gossip::Client;
use serde::Serialize;
use serde::ser::Serializer;
use serfsnap_analysis::diagnosis::fault::{self, Fault};
use serfsnap_analysis::diagnosis::json::{OwnerRow, PeersRow};
use serfsnap_analysis::diagnosis::misread::{self, Misread};
use serfsnap_analysis::diagnosis::owner::Shared;
use serfsnap_analysis::diagnosis::peers::Dialling;
use serfsnap_analysis::diagnosis::probe::{self, Answer, Answers};
use serfsnap_analysis::diagnosis::startup::Startup;
use serfsnap_analysis::state::content::{live_bytes, sorted};
use serfsnap_files::failure::{Failure, Outcome};
use serfsnap_files::limits::allows_threads;
use serfsnap_files::locate;
use serfsnap_files::output::escape::shown_start;
use serfsnap_files::output::format::Format;
use serfsnap_files::output::json::{self, Found, Node, Place, Text};
use serfsnap_files::output::stdio::Out;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::input::Input;
use serfsnap_files::snapshot::reading::Reading;
use serfsnap_files::snapshot::rules::Rules;
use snapshot_engine::{Finding, State};
use snapshot_format::{Addr, UnixMillis};

use crate::commands::inspect::page::Page;
use crate::flags::{ProbeFlags, ReadFlags, format_parser};

/// Show the contents and problems of a snapshot, and the peers that its owner would contact.
///
/// The command writes nothing and needs no lock, so the file may be in use.
/// An agent never contacts itself, so the peers depend on the owner of the file. NODE=FILE names the owner. Otherwise,
/// it is the node in the #@node line, the node whose name or address is in the path, or the node that recorded itself
/// first in the log.
/// Of a Consul server's data directory, it shows the snapshot of the LAN.
/// A terminal shows the first 100 nodes, and a pipe gets all of them.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The snapshot, a data directory or an archive; `-` is standard input; NODE=FILE names the node that it belongs to
    file: OsString,

    #[command(flatten)]
    probe: ProbeFlags,

    #[command(flatten)]
    read: ReadFlags,

    /// Output format
    #[arg(long, value_parser = format_parser(), default_value = "table")]
    format: Format,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap inspect /var/lib/serf/web-1.snapshot
  serfsnap inspect --as consul --rejoin-after-leave /var/lib/consul/serf/local.snapshot
      Show what a Consul agent with rejoin_after_leave = true would recover.
  serfsnap inspect --probe /var/lib/consul/serf/local.snapshot
      Show which peers answer, and whether other agents have their addresses now.
  ssh web-1 cat /var/lib/serf/snapshot | serfsnap inspect --format json - | jq .candidates

Exit codes: 0 for any readable file (use `check` for a verdict), 2 if the file cannot be read.";

/// The number of nodes from which a second thread saves more time than its start takes.
const MANY_NODES: usize = 1000;

pub(crate) fn run(args: &Args) -> Outcome {
    let argument = FileArgument::new(&args.file);
    let client = args.probe.client(argument.path() == "-")?;
    let path = locate::of_agent(argument.path)?;
    let argument = FileArgument { path: &path, ..argument };
    let mut input = Input::open(argument.path(), args.read.reader)?;
    let (rules, shared) = (args.read.rules(), Shared::default());
    // Only the table shows what the other rules would recover.
    let (reading, misread, other_mode) = if args.format == Format::Table {
        let (reading, other_mode) = Reading::with_other_mode(&mut input, rules)?;
        let misread = misread::compare(&input, argument, &shared, rules, &reading, &other_mode);
        (reading, misread, Some(other_mode))
    } else {
        let (reading, misread) = misread::read_by_rules(&mut input, argument, &shared, rules)?;
        (reading, misread, None)
    };
    drop(input);
    let diagnose = || Diagnosis::new(argument, rules, &reading, misread.clone(), client.as_ref());
    let mut out = Out::new();
    if let Some(other_mode) = &other_mode {
        let Diagnosis { startup, answers, faults } = &diagnose();
        let (reading, answers) = (&reading, answers.as_ref());
        Page { argument, rules, reading, other_mode, answers, faults }
            .print(&mut out, startup)
            .map_err(Failure::output)?;
    } else {
        thread::scope(|scope| {
            // JSON has the diagnosis after the nodes, so another thread makes it while they are printed.
            let spawn = || thread::Builder::new().spawn_scoped(scope, diagnose).ok();
            let started =
                (reading.state.len() >= MANY_NODES && allows_threads()).then(spawn).flatten();
            let diagnosis = LazyCell::new(|| match started {
                Some(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
                None => diagnose(),
            });
            let answers = client.as_ref().and_then(|_| diagnosis.answers.as_ref());
            json::line(&mut out, &inspection(argument, rules, &reading, answers, &|| &diagnosis))
        })
        .map_err(Failure::output)?;
    }
    out.flush().map_err(Failure::output)?;
    Ok(0)
}

/// What a file means for its agent.
struct Diagnosis {
    startup: Startup,
    answers: Option<Answers>,
    faults: Vec<Fault>,
}

impl Diagnosis {
    fn new(
        argument: FileArgument<'_>,
        rules: Rules,
        reading: &Reading,
        misread: Option<Misread>,
        client: Option<&Client>,
    ) -> Self {
        let startup =
            Startup::new(argument, &Shared::default(), rules, reading).with_misread(misread);
        let answers = client.map(|client| probe(client, &reading.state, &startup, rules));
        let none = Answers::default();
        let known = answers.as_ref().unwrap_or(&none);
        let faults = fault::of_probed_file(argument, rules, reading, &startup, known);
        Self { startup, answers, faults }
    }
}

/// Asks at the address of each peer that the owner would contact.
fn probe(client: &Client, state: &State, startup: &Startup, rules: Rules) -> Answers {
    let dialling = Dialling::new(rules.reader, &startup.owner, &startup.pool);
    let nodes = state.alive().chain(state.failed().map(|(name, addr, _)| (name, addr)));
    let peers = nodes.filter(|(name, addr)| dialling.is_peer(*name, *addr));
    probe::probe(client, peers.map(|(_, addr)| addr))
}

/// Nodes with what answers at the address of each.
#[derive(Clone, Copy)]
struct Nodes<'a> {
    state: &'a State,
    answers: Option<&'a Answers>,
}

/// The JSON object. The order of its keys is part of the format.
#[derive(Serialize)]
struct Inspection<'a> {
    schema: u32,
    #[serde(flatten)]
    path: Text<'a>,
    bytes: u64,
    records: u64,
    sealed: bool,
    verdict: &'static str,
    r#as: &'static str,
    rejoin_after_leave: bool,
    clock: u64,
    event_clock: u64,
    query_clock: u64,
    left: bool,
    #[serde(serialize_with = "alive")]
    alive: Nodes<'a>,
    #[serde(serialize_with = "failed")]
    failed: Nodes<'a>,
    coordinate: Option<Place>,
    #[serde(flatten)]
    cluster: Text<'a>,
    #[serde(flatten)]
    node: Text<'a>,
    live_bytes: u64,
    #[serde(flatten, serialize_with = "conclusion")]
    conclusion: (&'a Reading, &'a dyn Fn() -> &'a Diagnosis),
}

/// The last keys of the JSON object.
#[derive(Serialize)]
struct Conclusion<'a> {
    candidates: u64,
    #[serde(serialize_with = "findings")]
    findings: &'a [Finding],
    findings_total: u64,
    /// The last line, if only its newline is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_line: Option<String>,
    owner: OwnerRow<'a>,
    pool: String,
    peers: PeersRow<'a>,
    #[serde(rename = "troubles")]
    faults: &'a [Fault],
}

fn inspection<'a>(
    argument: FileArgument<'a>,
    rules: Rules,
    reading: &'a Reading,
    answers: Option<&'a Answers>,
    diagnosis: &'a dyn Fn() -> &'a Diagnosis,
) -> Inspection<'a> {
    let Reading { state, report, .. } = reading;
    let nodes = Nodes { state, answers };
    let clocks = state.clocks();
    Inspection {
        schema: json::SCHEMA,
        path: Text::new("path", argument.path().as_encoded_bytes()),
        bytes: report.bytes,
        records: report.records,
        sealed: report.is_sealed(),
        verdict: report.verdict().as_str(),
        r#as: rules.reader.as_str(),
        rejoin_after_leave: rules.rejoins(),
        clock: clocks.clock.0,
        event_clock: clocks.event_clock.0,
        query_clock: clocks.query_clock.0,
        left: report.left,
        alive: nodes,
        failed: nodes,
        coordinate: state.coordinate().map(Place::from),
        cluster: Text::or_null("cluster", report.identity.cluster.as_deref()),
        node: Text::or_null("node", report.identity.node.as_deref()),
        live_bytes: live_bytes(state),
        conclusion: (reading, diagnosis),
    }
}

fn conclusion<'a, S: Serializer>(
    &(reading, diagnosis): &(&'a Reading, &'a dyn Fn() -> &'a Diagnosis),
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let (report, Diagnosis { startup, faults, .. }) = (&reading.report, diagnosis());
    let conclusion = Conclusion {
        candidates: startup.candidates(),
        findings: &report.findings,
        findings_total: report.findings_total,
        last_line: reading.last_line.as_deref().map(shown_start),
        owner: OwnerRow::new(startup),
        pool: startup.pool.as_json(),
        peers: PeersRow::new(startup),
        faults,
    };
    conclusion.serialize(serializer)
}

fn alive<S: Serializer>(nodes: &Nodes<'_>, serializer: S) -> Result<S::Ok, S::Error> {
    let node =
        |(name, addr)| Node::new(name, addr, None).probed(nodes.answer(addr).map(Answer::row));
    serializer.collect_seq(sorted(nodes.state).map(node))
}

fn failed<S: Serializer>(nodes: &Nodes<'_>, serializer: S) -> Result<S::Ok, S::Error> {
    let node = |(name, addr, at): (_, _, UnixMillis)| {
        Node::new(name, addr, Some(at)).probed(nodes.answer(addr).map(Answer::row))
    };
    serializer.collect_seq(nodes.state.failed().map(node))
}

impl<'a> Nodes<'a> {
    fn answer(&self, addr: Addr<'_>) -> Option<&'a Answer> {
        self.answers?.of(addr.as_bytes())
    }
}

fn findings<S: Serializer>(findings: &[Finding], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(findings.iter().map(Found::from))
}
