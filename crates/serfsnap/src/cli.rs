//! The command line: the list of commands, and what the flags of all of them share.

pub(crate) mod help;
mod spelling;
#[cfg(windows)]
mod wildcards;

use std::env;
use std::ffi::OsStr;

use clap::builder::styling::AnsiColor;
use clap::builder::{ArgPredicate, Styles, UnknownArgumentValueParser};
use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgGroup, ArgMatches, CommandFactory, FromArgMatches, Parser};
use serfsnap_files::failure::Outcome;
use serfsnap_files::snapshot::size;

use crate::commands::{
    check, compact, completions, diff, doctor, dump, export, facts, fleet, follow, guard, history,
    import, inspect, man, members, prune, readdress, record, recover, repair, report, revive,
    set_clock,
};

/// Bring Consul and Nomad back after an outage, and check or edit the gossip snapshots of Serf, Consul and Nomad.
///
/// A gossip snapshot is a log of the alive nodes and the Lamport clocks, with which an agent finds its cluster again after a
/// restart.
/// Serf writes it to the path of `-snapshot`, Consul to `serf/local.snapshot` and `serf/remote.snapshot` in its data
/// directory, and a Nomad server to `server/serf/snapshot`.
#[derive(Parser)]
#[command(name = "serfsnap", version = env!("SERFSNAP_VERSION"), styles = STYLES, arg_required_else_help = true, after_help = EXAMPLES)]
pub(crate) struct Cli {}

/// A command: its name, what adds its flags and help, and what runs it.
struct Entry {
    name: &'static str,
    describe: fn(clap::Command) -> clap::Command,
    run: fn(&ArgMatches) -> Result<Outcome, clap::Error>,
}

/// Makes the entry of a module that has the type `Args` and the function `run`, which may take one more argument.
macro_rules! entry {
    ($name:literal, $module:ident $(, $more:expr)?) => {
        Entry {
            name: $name,
            describe: <$module::Args as clap::Args>::augment_args,
            run: |flags| Ok($module::run(&$module::Args::from_arg_matches(flags)? $(, $more)?)),
        }
    };
}

/// The commands, by what a user wants to do.
const GROUPS: &[(&str, &[Entry])] = &[
    (
        "Bring back Consul or Nomad",
        &[entry!("doctor", doctor), entry!("recover", recover), entry!("facts", facts)],
    ),
    (
        "Find a start order, prevent a split, be alerted",
        &[entry!("fleet", fleet), entry!("guard", guard), entry!("check", check)],
    ),
    (
        "Look into a file",
        &[
            entry!("inspect", inspect),
            entry!("history", history),
            entry!("diff", diff),
            entry!("dump", dump),
            entry!("follow", follow),
            entry!("report", report),
            entry!("export", export),
        ],
    ),
    (
        "Change one file",
        &[
            entry!("revive", revive),
            entry!("repair", repair),
            entry!("prune", prune),
            entry!("readdress", readdress),
            entry!("set-clock", set_clock),
            entry!("compact", compact),
        ],
    ),
    ("Ask a running agent", &[entry!("members", members)]),
    ("Write a file", &[entry!("record", record), entry!("import", import)]),
    (
        "Set up a shell",
        &[
            entry!("completions", completions, Cli::described()),
            entry!("man", man, Cli::described()),
        ],
    ),
];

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
    /// Returns the command line with all commands.
    pub(crate) fn described() -> clap::Command {
        Self::with(entries())
    }

    fn with(entries: impl Iterator<Item = &'static Entry>) -> clap::Command {
        let described = |entry: &Entry| {
            with_size_flag(with_json((entry.describe)(clap::Command::new(entry.name))))
        };
        Self::command().subcommand_required(true).subcommands(entries.map(described))
    }

    /// Parses the arguments of this process, and runs their command.
    pub(crate) fn run() -> Result<Outcome, clap::Error> {
        // To describe all commands would take longer than most of them need for their work.
        let named = env::args_os().nth(1).and_then(|name| find(&name));
        let described =
            || named.map_or_else(Self::described, |entry| Self::with([entry].into_iter()));
        let mut command = described();
        #[cfg(windows)]
        let arguments = wildcards::arguments(&command);
        #[cfg(not(windows))]
        let arguments = env::args_os().collect();
        let arguments = spelling::corrected(arguments, &command);
        let matches = command.try_get_matches_from_mut(&arguments).map_err(|error| {
            if help::is_help(&error) {
                return help::laid_out(described(), &arguments, error);
            }
            let first = arguments.get(1).filter(|_| error.kind() == ErrorKind::InvalidSubcommand);
            let first = first.filter(|first| command.find_subcommand(first).is_none());
            first.and_then(|first| spelling::missing_command(first, &mut command)).unwrap_or(error)
        })?;
        let chosen =
            matches.subcommand().and_then(|(name, flags)| Some((find(name.as_ref())?, flags)));
        let Some((entry, flags)) = chosen else {
            return Err(command.error(ErrorKind::MissingSubcommand, "a command is required"));
        };
        if matches!(flags.try_get_one(size::FLAG), Ok(Some(&true))) {
            size::lift();
        }
        (entry.run)(flags).map_err(|error| error.format(&mut command))
    }
}

fn entries() -> impl Iterator<Item = &'static Entry> {
    GROUPS.iter().flat_map(|(_, entries)| *entries)
}

fn find(name: &OsStr) -> Option<&'static Entry> {
    entries().find(|entry| entry.name == name)
}

/// Adds the flag that lifts the limit of a snapshot's size to each command that reads snapshots.
fn with_size_flag(command: clap::Command) -> clap::Command {
    if ["members", "completions", "man"].contains(&command.get_name()) {
        return command;
    }
    let flag = Arg::new(size::FLAG).long(size::FLAG).action(ArgAction::SetTrue);
    command.arg(
        flag.help("Read snapshots of more than 1 GiB or 4 million nodes").hide_short_help(true),
    )
}

/// Adds `--json` as a short form of `--format`, or of `--to`. For commands without JSON it is an error with a hint.
fn with_json(command: clap::Command) -> clap::Command {
    let flag = Arg::new("json").long("json").action(ArgAction::SetTrue);
    let is_format = |argument: &&Arg| ["format", "to"].contains(&argument.get_id().as_str());
    let Some(format) = command.get_arguments().find(is_format) else {
        let hint = match command.get_name() {
            "facts" => return command.arg(flag.help("Print JSON, as this command always does")),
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
