//! What a recovery keeps of a data directory, so that `recover --undo` can put it back.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use cluster_recovery::Action;
use serde::{Deserialize, Serialize};
use serfsnap_files::failure::Failure;
use serfsnap_files::layout;
use serfsnap_files::shell::Command;
use serfsnap_files::write::{DataDirectory, Kept};

use super::case::Case;
use super::journal::Journal;
use super::undo_loss::present_facts;

/// The maximum size of an `undo.sh` of version 0.2.0, which has one short line for each file.
const MAX_SCRIPT_BYTES: u64 = 1 << 20;

/// The part of a journal that an undo needs.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Record {
    /// The files to put back.
    pub files: Vec<Kept>,
    /// Whether the plan begins a new history, so that every server has kept its `raft`.
    pub keeps_logs: bool,
    /// The directories of the plan's other servers on this machine.
    pub neighbours: Vec<String>,
    /// Whether an undo has begun to change files.
    pub is_begun: bool,
}

impl Record {
    /// Decides what an agent keeps before these actions change it.
    pub fn new<'a>(
        case: &'a Case,
        agent: usize,
        actions: impl Iterator<Item = &'a Action>,
        directory: &DataDirectory,
    ) -> Result<Self, Failure> {
        let facts = &case.given[agent].facts;
        // Without these choices, an empty log only takes the place of one that the cluster does not need.
        let needs_old_logs = case.plan.is_any_order || case.plan.salvaged.is_some();
        let keeps_logs = case.plan.changes_snapshots
            || case.plan.steps.iter().any(|step| {
                matches!(step.action, Action::WritePeers { .. })
                    || (needs_old_logs && step.empty_log_term.is_some())
            });
        let mut others = Vec::new();
        if let Some(product) = case.plan.product.filter(|_| facts.is_server) {
            let small = layout::server_files(product);
            let names = small.iter().copied().chain(keeps_logs.then_some(layout::RAFT));
            others.extend(names.map(|name| facts.path(product, name)));
        }
        let servers = case.given.iter().map(|given| &given.facts).filter(|other| other.is_server);
        let neighbours = servers
            .filter(|other| other.host == facts.host && other.directory != facts.directory)
            .map(|other| other.directory.clone())
            .collect();
        let files = directory.to_keep(actions, &others)?;
        Ok(Self { files, keeps_logs, neighbours, is_begun: false })
    }

    /// Reads the lines `restore FILE NAME` and `keep FILE NAME` of a script that version 0.2.0 has written.
    ///
    /// That version did not keep the state of every server, so its recoveries count as having kept no logs.
    pub fn of_script(folder: &Path) -> io::Result<Self> {
        let mut script = String::new();
        File::open(folder.join("undo.sh"))?.take(MAX_SCRIPT_BYTES).read_to_string(&mut script)?;
        let kept = |line: &str| match line.split(' ').collect::<Vec<_>>()[..] {
            [verb @ ("restore" | "keep"), file, _] => {
                Some(Kept { file: file.to_owned(), existed: verb == "restore" })
            }
            _ => None,
        };
        let files: Vec<_> = script.lines().filter_map(kept).collect();
        if files.is_empty() {
            return Err(io::Error::other("neither the journal nor undo.sh lists the old files"));
        }
        Ok(Self { files, ..Self::default() })
    }
}

/// Returns the command that undoes the recovery with this folder.
pub fn undo_command(folder: &Path) -> Command {
    Command::new("serfsnap recover --yes --undo").file(folder)
}

/// Says how to go on after a recovery that [needs an undo](Journal::needs_undo), and has these folders here.
pub fn undo_advice<'a>(folders: impl IntoIterator<Item = &'a Path>) -> String {
    format!(
        "a recovery by another version of serfsnap was interrupted, and this version cannot continue it; start no \
         agent, undo it with {}, and, unless a server has started since, also on every other machine on which it has \
         run; then begin again with this version",
        undo_commands(folders)
    )
}

/// Lists the commands that undo the recoveries with these folders, for a sentence.
pub(super) fn undo_commands<'a>(folders: impl IntoIterator<Item = &'a Path>) -> String {
    let commands: Vec<_> =
        folders.into_iter().map(|it| format!("`{}`", undo_command(it))).collect();
    commands.join(" and ")
}

/// Fails if an undo has stopped halfway. Such a directory is a mix of two states, which may well look healthy.
///
/// If the server has run on that mix, the rest of the undo would lose its writes, so the directory counts as it is.
pub(super) fn refuse_if_interrupted(journal: &Journal) -> Result<(), Failure> {
    let has_run = |directory| present_facts(directory).is_ok_and(|now| journal.has_run(&now));
    if journal.is_undoing() && !journal.folder.ancestors().nth(2).is_some_and(has_run) {
        let undo = undo_command(&journal.folder);
        let why = format!("an undo was interrupted; start no agent, and run `{undo}` again");
        return Err(Failure::new(why));
    }
    Ok(())
}
