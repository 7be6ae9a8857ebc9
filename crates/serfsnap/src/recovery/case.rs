//! The arguments that `doctor` and `recover` share, and the plan for them.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use cluster_recovery::{Action, Circumstances, Facts, Log, Member, Plan, Step, Verdict};
use snapshot_format::Addr;

use super::gather::{Given, directories_and_files, gather};
use super::journal::Journal;
use super::long_lists::packed_nodes;
use super::places::Configs;
use super::view::{self, Unseen};
use crate::diagnosis::raft_data::data_directory;
use crate::edit::readdress::{self, Map, Moves};
use crate::failure::{CODE, Failure};
use crate::fleet;
use crate::output::escape::shown_path;
use crate::output::format::Format;
use crate::output::time::now;
use crate::read::archive;
use crate::shell::Command;

/// The arguments that `doctor` and `recover` share.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Data directories, or files with the output of `serfsnap facts` (default: the agent of this machine)
    #[arg(value_name = "DIR")]
    paths: Vec<OsString>,

    /// Old and new address, host or network, as for `readdress`; may be repeated
    #[arg(long, value_name = "OLD=NEW", value_parser = with_text)]
    map: Vec<(String, Map)>,

    /// Read old and new addresses from a file, as `readdress` does
    #[arg(long, value_name = "FILE")]
    map_file: Option<OsString>,

    /// A server whose Raft data is gone for good: its node name, id, address or directory; may be repeated
    #[arg(long, value_name = "SERVER", value_delimiter = ',')]
    lost: Vec<String>,

    /// An agent's configuration, a file or a folder; it belongs to DIR, or to its `data_dir`; may be repeated
    #[arg(long, value_name = "[DIR=]PATH")]
    config: Vec<OsString>,

    /// Output format
    #[arg(long, value_enum, default_value_t = Format::Table)]
    pub(super) format: Format,
}

/// The agents of one cluster, and the plan for them.
pub(crate) struct Case {
    pub(super) given: Vec<Given>,
    pub(super) plan: Plan,
    /// Whether a recovery has begun this plan, so that the journals have the facts from which it was made.
    pub(super) is_begun: bool,
    /// What the edits of the plan leave out in a large fleet.
    pub(super) unseen: Unseen,
    /// The command that carries out the plan.
    pub(super) recover: Command,
    /// The command that shows it.
    pub(super) doctor: Command,
}

impl Arguments {
    /// Makes a plan; without paths, one for each agent of this machine. `continues` is for `recover`.
    pub(super) fn cases(&self, continues: bool) -> Result<Vec<Case>, Failure> {
        let (directories, _) = directories_and_files(&self.paths, continues)?;
        let directories: Vec<_> = directories.iter().map(PathBuf::as_path).collect();
        let configs = Configs::new(&self.config, &directories)?;
        let maps: Vec<_> = self.map.iter().map(|(_, map)| map.clone()).collect();
        let moves = readdress::moves(&maps, self.map_file.as_deref(), true)?;
        // A leader removes a server whose address in Raft differs from the one in gossip.
        if let Some(name) = moves.first_new_name() {
            return Err(Failure::told(format!(
                "the new address `{name}` is no IP address, which Raft needs; correct the map"
            )));
        }
        let groups = if self.paths.is_empty() {
            let found = configs.directories(!self.config.is_empty())?;
            found.into_iter().map(|path| vec![PathBuf::into_os_string(path)]).collect()
        } else {
            vec![self.paths.clone()]
        };
        let case = |paths: &Vec<OsString>| {
            let given = gather(paths, &configs, continues)?;
            let (plan, unseen, is_begun) = plan(&given, &moves, &self.lost, continues);
            let (doctor, recover) =
                (self.command("serfsnap doctor", paths), self.recover_command(paths));
            Ok(Case { given, plan, is_begun, unseen, recover, doctor })
        };
        groups.iter().map(case).collect()
    }

    /// Returns the command that carries out the plan. It needs the real directories in place of an archive.
    fn recover_command(&self, paths: &[OsString]) -> Command {
        const WORDS: &str = "serfsnap recover --yes";
        if paths.iter().any(|path| archive::on(Path::new(path)).is_some()) {
            return self.command(WORDS, &[]).directories();
        }
        self.command(WORDS, paths)
    }

    fn command(&self, words: &'static str, paths: &[OsString]) -> Command {
        let maps = self.map.iter().map(|(text, _)| ("map", text.as_bytes()));
        let file = self.map_file.iter().map(|path| ("map-file", path.as_encoded_bytes()));
        let lost = self.lost.iter().map(|word| ("lost", word.as_bytes()));
        let configs = self.config.iter().map(|path| ("config", path.as_encoded_bytes()));
        let options = maps.chain(file).chain(lost).chain(configs);
        let command =
            options.fold(Command::new(words), |command, (name, value)| command.option(name, value));
        paths.iter().fold(command, Command::file)
    }
}

impl Case {
    /// Judges the servers whose snapshots or directories are among the paths; `None` if there is none.
    pub(crate) fn around<'a>(
        paths: impl Iterator<Item = &'a Path>,
    ) -> Option<Result<Self, Failure>> {
        let directory = |path: &Path| data_directory(path).unwrap_or_else(|| path.to_owned());
        let has_raft = |path: &Path| {
            archive::can_be_named(path)
                && ["raft", "server/raft"]
                    .iter()
                    .any(|raft| archive::has_directory(&path.join(raft)))
        };
        let is_wiped =
            |path: &Path| fs::read_dir(path).is_ok_and(|mut entries| entries.next().is_none());
        let found: BTreeSet<_> =
            paths.map(directory).filter(|path| has_raft(path) || is_wiped(path)).collect();
        if !found.iter().any(|path| has_raft(path)) {
            return None;
        }
        let arguments = Arguments {
            paths: found.into_iter().map(OsString::from).collect(),
            map: Vec::new(),
            map_file: None,
            lost: Vec::new(),
            config: Vec::new(),
            format: Format::Table,
        };
        arguments.cases(false).map(|mut cases| cases.pop()).transpose()
    }

    pub(crate) fn exit_code(&self) -> u8 {
        match self.plan.verdict() {
            Verdict::Serves | Verdict::Starts => 0,
            Verdict::Steps => 1,
            _ => CODE,
        }
    }

    /// Returns whether `recover` cannot do a step on any machine. Keys never leave a machine through this tool.
    pub(super) fn is_by_hand(&self, step: &Step) -> bool {
        match step.action {
            Action::Copy { from, .. } => {
                [from, step.agent].iter().any(|agent| self.given[*agent].directory.is_none())
            }
            _ => step.action.file().is_none(),
        }
    }

    /// Returns whether `recover` does a step on this machine.
    pub(super) fn is_here(&self, step: &Step) -> bool {
        self.given[step.agent].directory.is_some() && !self.is_by_hand(step)
    }

    pub(super) fn label(&self, member: &Member) -> &str {
        &self.given[member.agent].label
    }
}

impl Given {
    /// Returns the journal of the directory if it is one of this plan.
    pub(super) fn journal_of(&self, plan: &str) -> Option<&Journal> {
        self.journal.as_ref().filter(|journal| journal.plan == plan)
    }
}

/// Returns the plan, and whether it is one that a recovery has begun. Only with `continues` may that be a finished one.
fn plan(given: &[Given], moves: &Moves, lost: &[String], continues: bool) -> (Plan, Unseen, bool) {
    let new_address = |address: &str| moves.apply(Addr::new(address.as_bytes()).ok()?);
    let circumstances =
        Circumstances { lost, now: now().0 / 1000, moved: &new_address, reach: &fleet::reach };
    let plan_for = |facts: &dyn Fn(&Given) -> &Facts| {
        let agents: Vec<_> =
            given.iter().map(|given| (given.label.as_str(), facts(given))).collect();
        view::plan(&agents, &new_address, |agents| Plan::new(agents, circumstances))
    };
    let journals = || given.iter().filter_map(|given| given.journal.as_ref());
    let unfinished = journals().find(|journal| journal.after.is_none());
    // Folders are numbered, so the last name is that of the newest recovery.
    let newest = journals().max_by_key(|journal| journal.folder.file_name());
    let begun = unfinished.or(newest.filter(|_| continues)).and_then(|begun| {
        let plan = plan_for(&|given| {
            given.journal_of(&begun.plan).map_or(&given.facts, |journal| &journal.before)
        });
        (plan.0.id == begun.plan).then_some(plan)
    });
    let is_begun = begun.is_some();
    let (mut plan, unseen) = begun.unwrap_or_else(|| plan_for(&|given| &given.facts));
    if let Some(journal) = unfinished.filter(|_| !is_begun) {
        plan.steps.clear();
        plan.refusal = Some(format!(
            "an earlier recovery was interrupted; run it again with the same arguments, or undo it with undo.sh in {}",
            shown_path(journal.folder.as_os_str())
        ));
    }
    if let Some(unused) = unused(moves, given, &plan) {
        plan.warnings.push(format!("no address in the files matches {unused} of the map"));
    }
    (plan, unseen, is_begun)
}

/// Returns an entry of the map that applies to nothing, and so may be misspelt. After a recovery, that is normal.
fn unused(moves: &Moves, given: &[Given], plan: &Plan) -> Option<String> {
    let facts = given.iter().map(|given| &given.facts);
    let servers = facts
        .clone()
        .filter_map(Facts::log)
        .flat_map(Log::ever_known)
        .map(|server| &server.address);
    let packed = packed_nodes(facts.clone());
    let nodes = facts
        .flat_map(|facts| [&facts.gossip, &facts.wan_gossip])
        .flat_map(|gossip| gossip.alive.iter().chain(&gossip.owner));
    let addresses = servers.chain(nodes.chain(&packed).map(|node| &node.address));
    let mut unused =
        moves.unused(addresses.filter_map(|address| Addr::new(address.as_bytes()).ok()));
    let is_recovered = given.iter().any(|given| given.journal.is_some());
    unused.next().filter(|_| !is_recovered && plan.product.is_some()).map(|old| old.to_string())
}

/// Parses an entry of the map, and keeps its text for the suggested command.
fn with_text(text: &str) -> Result<(String, Map), String> {
    Ok((text.to_owned(), text.parse()?))
}
