//! The flags that `doctor`, `recover` and `report` share.

use std::ffi::OsString;

use serfsnap_analysis::recovery::case::{Case, Options};
use serfsnap_files::failure::Failure;
use serfsnap_files::lists::address_map::Map;
use serfsnap_files::output::format::Format;

use crate::flags::format_parser;

/// The arguments that `doctor` and `recover` share.
#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Data directories, files with the output of `serfsnap facts`, or folders or archives of either (default: the agent of this machine)
    #[arg(value_name = "DIR")]
    paths: Vec<OsString>,

    #[command(flatten)]
    flags: Flags,

    /// Output format
    #[arg(long, value_parser = format_parser(), default_value = "table")]
    pub(crate) format: Format,
}

/// What the operator knows beyond the files. `report` takes these flags, too.
#[derive(Clone, clap::Args)]
pub(crate) struct Flags {
    /// Old and new address, host or network, such as 10.0.1.0/24=10.0.2.0/24; OLD can also be the node id of a server, or @NAME for any node; may be repeated
    #[arg(long, value_name = "OLD=NEW", value_parser = with_text)]
    map: Vec<(String, Map)>,

    /// Read old and new addresses from a file, as `readdress` does
    #[arg(long, value_name = "FILE")]
    map_file: Option<OsString>,

    /// A server whose Raft data is gone for good: its node name, id, address or directory; may be repeated
    #[arg(long, value_name = "SERVER", value_delimiter = ',')]
    lost: Vec<String>,

    /// Agree to lose all writes after this entry of Raft, if no given log has them; `doctor` names it
    #[arg(long, value_name = "ENTRY")]
    back_to: Option<u64>,

    /// Agree to lose the writes that only the Raft snapshots up to this entry have, after a deleted log; `doctor` names it
    #[arg(long, value_name = "ENTRY")]
    give_up_snapshot: Option<u64>,

    /// Empty every stale, damaged or missing log of Raft, so that the servers may start in any order
    #[arg(long)]
    any_order: bool,

    /// An agent's configuration, a file or a folder; it belongs to DIR, or to its `data_dir`; may be repeated
    #[arg(long, value_name = "[DIR=]PATH")]
    config: Vec<OsString>,
}

impl Arguments {
    /// Makes a plan; without paths, one for each agent of this machine. `continues` is for `recover`.
    pub(crate) fn cases(&self, continues: bool) -> Result<Vec<Case>, Failure> {
        self.flags.cases(&self.paths, continues)
    }
}

impl Flags {
    pub(crate) fn are_given(&self) -> bool {
        let Self { map, map_file, lost, back_to, give_up_snapshot, any_order, config } = self;
        map.len() + lost.len() + config.len() > 0
            || map_file.is_some()
            || back_to.is_some()
            || give_up_snapshot.is_some()
            || *any_order
    }

    /// Makes the plans for these paths, as [`Arguments::cases`] does.
    pub(crate) fn cases(&self, paths: &[OsString], continues: bool) -> Result<Vec<Case>, Failure> {
        let Self { map, map_file, lost, back_to, give_up_snapshot, any_order, config } =
            self.clone();
        Options { map, map_file, lost, back_to, give_up_snapshot, any_order, config }
            .cases(paths, continues)
    }
}

/// Parses an entry of the map, and keeps its text for the suggested command.
fn with_text(text: &str) -> Result<(String, Map), String> {
    Ok((text.to_owned(), text.parse()?))
}
