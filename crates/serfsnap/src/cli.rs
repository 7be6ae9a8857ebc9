//! The command line: the list of commands, and what the flags of all of them share.

mod spelling;

use clap::builder::styling::AnsiColor;
use clap::builder::{ArgPredicate, Styles, UnknownArgumentValueParser};
use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgGroup, CommandFactory, FromArgMatches, Parser, Subcommand};
use serfsnap_guard as guard;

use crate::commands::{
    check, compact, completions, diff, doctor, dump, export, facts, fleet, follow, history, import,
    inspect, man, members, prune, readdress, record, recover, repair, report, revive, set_clock,
};

/// Read, check, record and edit the snapshot files of Serf, Consul and Nomad agents, one or a whole fleet of them.
///
/// A snapshot is a log of the alive nodes and the Lamport clocks, with which an agent finds its cluster again after a
/// restart.
/// Serf writes it to the path of `-snapshot`, Consul to `serf/local.snapshot` and `serf/remote.snapshot` in its data
/// directory, and a Nomad server to `server/serf/snapshot`.
#[derive(Parser)]
#[command(name = "serfsnap", version = env!("SERFSNAP_VERSION"), styles = STYLES, arg_required_else_help = true, after_help = EXAMPLES)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Subcommand)]
pub(crate) enum Command {
    // Bring a cluster back.
    Doctor(doctor::Args),
    Recover(recover::Args),
    Facts(facts::Args),
    // Read.
    Inspect(inspect::Args),
    Check(check::Args),
    Fleet(fleet::Args),
    Report(report::Args),
    History(history::Args),
    Diff(diff::Args),
    Dump(dump::Args),
    Follow(follow::Args),
    Export(export::Args),
    Members(members::Args),
    // Edit.
    Revive(revive::Args),
    Repair(repair::Args),
    Prune(prune::Args),
    Readdress(readdress::Args),
    SetClock(set_clock::Args),
    Compact(compact::Args),
    // Write, and generate.
    Record(record::Args),
    Guard(Box<guard::Args>),
    Import(import::Args),
    Completions(completions::Args),
    Man(man::Args),
}

const STYLES: Styles = Styles::styled()
    .header(AnsiColor::Green.on_default().bold())
    .usage(AnsiColor::Green.on_default().bold())
    .literal(AnsiColor::Cyan.on_default().bold())
    .placeholder(AnsiColor::Cyan.on_default());

const EXAMPLES: &str = "\
Examples:
  serfsnap doctor s1/ s2/ s3/
      After an outage of Consul or Nomad, show whether the servers will serve, and the smallest fix.
  serfsnap inspect /var/lib/consul/serf/local.snapshot
      Show what it contains, what is wrong with it, and which peers the agent would contact now.
  serfsnap inspect --as consul /var/lib/consul/serf/local.snapshot
      Show what an unmodified Consul agent would recover from it.
  serfsnap check --min-peers 2 /var/lib/*/serf/*.snapshot
      Print one line per file for monitoring: exit code 0 healthy, 1 needs attention, 2 not checked.
  serfsnap fleet /backup/*/serf/local.snapshot
      After an outage, show which agents find each other, and in which order to start them.
  zcat backup.gz | serfsnap dump --format jsonl - | jq .kind
      Print every line of a compressed backup.

Most commands print JSON with --json. For the options of a command, run `serfsnap help COMMAND`.

On Windows:
  Wildcards such as *.snapshot are expanded in the names of files.
  Ctrl-C, Ctrl-Break and closing the console do what signals do. There is no SIGTERM: end `record` by closing its input.
  Unix sockets are not available; use the HTTP port of an agent.
  A file that another process has open is not edited, but the message cannot name the process.";

impl Cli {
    /// Returns the command line with `--json` for every command that has `--format`.
    pub(crate) fn described() -> clap::Command {
        Self::command().mut_subcommands(with_json)
    }

    /// Parses the arguments of this process.
    pub(crate) fn read() -> Result<Self, clap::Error> {
        let mut command = Self::described();
        let arguments =
            spelling::corrected(serfsnap_files::system::arguments::all(&command), &command);
        let matches = command.try_get_matches_from_mut(&arguments).map_err(|error| {
            let first = arguments.get(1).filter(|_| error.kind() == ErrorKind::InvalidSubcommand);
            let first = first.filter(|first| command.find_subcommand(first).is_none());
            first.and_then(|first| spelling::missing_command(first, &mut command)).unwrap_or(error)
        })?;
        Self::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
    }
}

/// Adds `--json` as a short form of `--format`, or of `--to`. For commands without JSON it is an error with a hint.
fn with_json(command: clap::Command) -> clap::Command {
    let flag = Arg::new("json").long("json").action(ArgAction::SetTrue);
    let is_format = |argument: &&Arg| ["format", "to"].contains(&argument.get_id().as_str());
    let Some(format) = command.get_arguments().find(is_format) else {
        let hint = match command.get_name() {
            "facts" => "this command always prints JSON",
            "record" => "this command prints JSON only with `--ack`",
            "report" => {
                "a report is a web page; use `inspect --json` or `fleet --json` for JSON about the same files"
            }
            _ => "this command does not print JSON",
        };
        let parser = UnknownArgumentValueParser::suggest(hint);
        return command.arg(flag.value_parser(parser).hide(true));
    };
    // Commands that print an object for each line or node have only `jsonl`.
    let is_json = |value: &clap::builder::PossibleValue| value.get_name() == "json";
    let json = if format.get_possible_values().iter().any(is_json) { "json" } else { "jsonl" };
    let name = format.get_id().clone();
    let is_required = format.is_required_set();
    let help = format!("Print JSON; short for `--{name} {json}`");
    let command = command
        .mut_arg(&name, |format| {
            format.required(false).default_value_if("json", ArgPredicate::IsPresent, json)
        })
        .arg(flag.help(help));
    command.group(ArgGroup::new("output-format").args([name, "json".into()]).required(is_required))
}
