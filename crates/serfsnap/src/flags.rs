//! The flags that several commands share. The other crates of the tool get plain values.

use std::ffi::OsString;

use agent_client::gossip::Client;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use serfsnap_analysis::fleet::Assumptions;
use serfsnap_files::failure::Failure;
use serfsnap_files::gossip::{keyring, labelled};
use serfsnap_files::output::format::Format;
use serfsnap_files::snapshot::rules::{Reader, Rules};

/// The rules by which a file is read.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct ReadFlags {
    /// Read the file as this agent would
    #[arg(long = "as", value_parser = one_of(READERS), default_value = "ours", value_name = "READER")]
    pub(crate) reader: Reader,

    /// Whether the agent rejoins its cluster after a leave (default: false; true for the nodes that `inspect --as nomad --json` lists)
    #[arg(
        long,
        value_name = "BOOL",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "true"
    )]
    rejoin_after_leave: Option<bool>,
}

impl ReadFlags {
    pub(crate) const fn rules(self) -> Rules {
        Rules { reader: self.reader, rejoin_after_leave: self.rejoin_after_leave }
    }
}

/// How the agents rejoin: which nodes they contact, and how often.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct RejoinFlags {
    /// Assume that agents keep trying to join, as those of this project do
    #[arg(long)]
    retrying: bool,

    /// Assume that agents also contact failed nodes, as those of this project do
    #[arg(long)]
    with_failed: bool,
}

impl RejoinFlags {
    pub(crate) const fn assumptions(self, rules: Rules) -> Assumptions {
        Assumptions { rules, retrying: self.retrying, with_failed: self.with_failed }
    }
}

/// How to talk to the agents of a cluster.
#[derive(clap::Args)]
pub(crate) struct GossipFlags {
    /// The keyring of an encrypted cluster: a JSON array of keys, or one key; `-` is standard input
    ///
    /// Consul keeps it in `serf/local.keyring` of its data directory, and for the WAN in `serf/remote.keyring`.
    /// Nomad keeps it in `server/serf.keyring`, and Serf in the file of `-keyring-file`.
    #[arg(long, value_name = "FILE")]
    keyring: Option<OsString>,

    /// The label of the cluster's gossip, if it has one
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    label: String,
}

impl GossipFlags {
    pub(crate) fn client(&self) -> Result<Client, Failure> {
        let client = labelled(&self.label)?;
        Ok(match &self.keyring {
            Some(path) => client.keyring(keyring(path)?),
            None => client,
        })
    }

    /// Returns whether the keyring comes from standard input.
    fn reads_stdin(&self) -> bool {
        self.keyring.as_ref().is_some_and(|path| path == "-")
    }
}

/// `--probe` and its options.
#[derive(clap::Args)]
#[command(mut_arg("keyring", |keyring| keyring.requires("probe")))]
#[command(mut_arg("label", |label| label.requires("probe")))]
pub(crate) struct ProbeFlags {
    /// Ask at the address of each peer which agent answers, 64 at a time, for at most 5 seconds each
    ///
    /// The agents are not joined.
    #[arg(long)]
    probe: bool,

    #[command(flatten)]
    access: GossipFlags,
}

impl ProbeFlags {
    /// Returns the client for the questions, or `None` without `--probe`.
    pub(crate) fn client(&self, reads_stdin: bool) -> Result<Option<Client>, Failure> {
        if reads_stdin && self.access.reads_stdin() {
            return Err(Failure::new(
                "the snapshot and the keyring are both `-`, but there is only one standard input; name the keyring",
            ));
        }
        self.probe.then(|| self.access.client()).transpose()
    }
}

/// The values of a flag, each with its name and its help.
type Choices<T> = &'static [(T, &'static str, &'static str)];

const READERS: Choices<Reader> = &[
    (
        Reader::Ours,
        "ours",
        "An agent that uses snapshot-io: recovers more from damaged files, ignores wrong clocks, knows failed nodes",
    ),
    (Reader::Serf, "serf", "A Serf agent, including its errors with damaged files"),
    (Reader::Consul, "consul", "A Consul agent, which reads like Serf"),
    (Reader::Nomad, "nomad", "A Nomad server, which reads like Serf"),
];

/// Returns the parser of `--format`.
pub(crate) fn format_parser() -> impl TypedValueParser<Value = Format> {
    one_of(&[
        (Format::Table, "table", "Text for people"),
        (Format::Json, "json", "One JSON object"),
        (Format::Jsonl, "jsonl", "One JSON object per line"),
    ])
}

fn one_of<T: Copy + Send + Sync>(choices: Choices<T>) -> impl TypedValueParser<Value = T> {
    let names = choices.iter().map(|(_, name, help)| PossibleValue::new(name).help(help));
    PossibleValuesParser::new(names).try_map(move |given| {
        let chosen = choices.iter().find(|(_, name, _)| *name == given);
        chosen.map(|(value, ..)| *value).ok_or("there is no such value")
    })
}
