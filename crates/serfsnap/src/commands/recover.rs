//! `recover`: carries out the plan of `doctor` on the directories of this machine.
//!
//! 1. Nothing changes before every directory is locked and has a journal and copies of the files that will change.
//! 2. The steps follow. Each can be repeated, so after a crash the journals give the same plan, and it runs again.
//! 3. The journals are marked as finished.

mod undo;

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use cluster_recovery::{Action, Facts, Server, Step};
use serde_json::json;
use serfsnap_analysis::recovery::case::{Arguments, Case};
use serfsnap_analysis::recovery::journal::Journal;
use serfsnap_analysis::recovery::undo_record::Record;
use serfsnap_analysis::recovery::{gather, snapshot};
use serfsnap_files::failure::{CODE, Failure, Outcome, printed};
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::format::Format;
use serfsnap_files::output::stdio::Out;
use serfsnap_files::write::{DataDirectory, refuse_if_open};

use crate::case_output::{self, json};

/// Carry out the plan of `doctor`, so that stopped Consul or Nomad agents serve again.
///
/// It mends gossip snapshots, node ids and keyrings, and writes a peers.json only if no start order is enough.
/// It never writes into Raft's log and deletes nothing: old files go to serfsnap-recover/ in the data directory,
/// with a script undo.sh. After an interruption, run the same command again.
/// For servers on several machines, copy the output of `serfsnap facts` of all of them to each, and run the same
/// command on each before you start any. Facts that no longer match the directory are refused.
/// Without --yes, the command only shows the plan, and exits 1 if it would change a file.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    #[command(flatten)]
    shared: Arguments,

    /// Write the changes
    #[arg(long)]
    yes: bool,

    /// Do not check whether another process has a snapshot open; the lock of Raft's log still counts
    #[arg(long)]
    assume_stopped: bool,

    /// Put back the files from before the recovery that has this folder in serfsnap-recover/, as its undo.sh does
    #[arg(long, value_name = "FOLDER", conflicts_with_all = ["Arguments", "json"])]
    undo: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap recover --yes --map 10.0.1.0/24=10.0.2.0/24 s1/ s2/ s3/
      The servers have moved to another network.
  serfsnap recover --yes --lost s2 --lost s3 /opt/consul
      Two of three servers are gone for good.
  serfsnap recover --yes s1.json s2.json s3.json
      On each machine: change the directory that one of the files describes.
  serfsnap recover --undo /opt/consul/serfsnap-recover/001-*
      Check whether this recovery can be undone; --yes undoes it.

Exit codes: 0 done, or nothing to change; 1 without --yes if there are changes; 2 refused or failed.";

pub(crate) fn run(args: &Args) -> Outcome {
    if let Some(folder) = &args.undo {
        return undo::run(folder, args.yes, args.assume_stopped);
    }
    let cases = args.shared.cases(true)?;
    let [case] = cases.as_slice() else {
        let found: Vec<_> =
            cases.iter().flat_map(|case| &case.given).map(|given| given.label.as_str()).collect();
        return Err(Failure::told(format!(
            "this machine has several agents; name {}",
            found.join(" or ")
        )));
    };
    let is_refused = case.plan.refusal.is_some();
    if args.yes && !is_refused && case.given.iter().all(|given| given.directory.is_none()) {
        return Err(Failure::told(
            "none of these facts is of this machine; run this on each server, or add the data directory",
        ));
    }
    let writes = args.yes && !is_refused;
    let is_table = args.shared.format == Format::Table;
    let mut out = Out::new();
    // A closed pipe must not stop a recovery halfway, so this error waits.
    let shown = if is_table {
        case_output::print(&mut out, case, !writes).and_then(|()| out.flush())
    } else {
        Ok(())
    };
    let undo = writes.then(|| carry_out(case, args.assume_stopped)).transpose()?;
    let written = shown.and_then(|()| match &undo {
        Some(undo) if is_table => case_output::print_rest(&mut out, case, undo),
        None if is_table => Ok(()),
        undo => json::print(&mut out, case, undo.as_deref()),
    });
    let is_finished = |step: &Step| {
        let journal = case.given[step.agent].journal_of(&case.plan.id);
        journal.is_some_and(|journal| journal.after.is_some())
    };
    let has_work =
        !writes && case.plan.steps.iter().any(|step| !case.is_by_hand(step) && !is_finished(step));
    printed(written.and_then(|()| out.flush()), if is_refused { CODE } else { u8::from(has_work) })
}

/// Does the steps of this machine, and returns the folders with the old files.
fn carry_out(case: &Case, assume_stopped: bool) -> Result<Vec<PathBuf>, Failure> {
    let changes_files = case.plan.steps.iter().any(|step| !case.is_by_hand(step));
    let mut locked = Vec::new();
    let mut undo = Vec::new();
    for (agent, given) in case.given.iter().enumerate() {
        let Some(path) = &given.directory else { continue };
        if let Some(product) = case.plan.product.filter(|_| !assume_stopped && changes_files) {
            refuse_if_open(&path.join(given.facts.path(product, product.snapshot())))?;
        }
        // A server without a step will run with the recovered cluster, so it must take part in an undo.
        let takes_part =
            actions(case, agent).next().is_some() || changes_files && given.facts.is_server;
        match given.journal_of(&case.plan.id).filter(|_| case.is_begun) {
            Some(journal) if journal.after.is_some() => undo.push(journal.folder.clone()),
            None if !takes_part => {}
            journal => {
                let directory = DataDirectory::lock(path, actions(case, agent))?;
                locked.push((agent, path, journal, directory));
            }
        }
    }
    let (mut begun, mut new) = (Vec::<(_, _, _, DataDirectory)>::new(), Vec::<usize>::new());
    for (agent, path, journal, mut directory) in locked {
        let journal = if let Some(journal) = journal {
            directory.resume(&journal.folder);
            journal.clone()
        } else {
            // No step has followed the copies that this run has made, and they may be what fills the disk.
            let journal = begin(case, agent, &mut directory)
                .map_err(|cause| new.iter().fold(cause, |cause, at| begun[*at].3.abandon(cause)))?;
            new.push(begun.len());
            journal
        };
        begun.push((agent, path, journal, directory));
    }
    for step in case.plan.steps.iter().filter(|step| case.is_here(step)) {
        let Some((_, path, journal, directory)) =
            begun.iter().find(|(agent, ..)| *agent == step.agent)
        else {
            continue;
        };
        apply(case, step, path, &journal.before, directory).map_err(|error| {
            let file = path.join(step.action.file().unwrap_or_default());
            Failure::told(format!(
                "{}: {error}; start no agent yet: remove the cause, and run the same command again",
                shown_path(file.as_os_str())
            ))
        })?;
    }
    for (_, path, mut journal, directory) in begun {
        journal.after = Some(gather::directory(path, None, Some(&journal.before))?.facts);
        undo.push(directory.write_journal(&journal.to_bytes()?)?);
    }
    Ok(undo)
}

/// Keeps the old files of an agent, and writes its journal.
fn begin(case: &Case, agent: usize, directory: &mut DataDirectory) -> Result<Journal, Failure> {
    let record = Record::new(case, agent, actions(case, agent), directory)?;
    let files = record.files.clone();
    let peers = actions(case, agent).find_map(|action| match action {
        Action::WritePeers { servers, .. } => Some(servers.clone()),
        _ => None,
    });
    let journal = Journal {
        plan: case.plan.id.clone(),
        before: case.given[agent].facts.clone(),
        peers,
        after: None,
        undo: Some(record),
        folder: PathBuf::new(),
    };
    directory.begin(actions(case, agent), &files, &journal.to_bytes()?)?;
    Ok(journal)
}

/// Returns the changes that this run makes to an agent.
fn actions(case: &Case, agent: usize) -> impl Iterator<Item = &Action> {
    let own = case.plan.steps.iter().filter(move |step| step.agent == agent && case.is_here(step));
    own.map(|step| &step.action)
}

fn apply(
    case: &Case,
    step: &Step,
    path: &Path,
    facts: &Facts,
    directory: &DataDirectory,
) -> io::Result<()> {
    match &case.unseen.complete(&step.action, facts) {
        Action::MoveAway { file } => directory.move_away(file),
        Action::SetId { file, id } => directory.write(file, id.as_bytes()),
        Action::Copy { file, from, source } => {
            let from = case.given[*from].directory.as_deref().ok_or(io::ErrorKind::NotFound)?;
            directory.write(file, &fs::read(from.join(source))?)
        }
        Action::Create { file } => match step.empty_log_term {
            Some(term) => directory.write(file, &cluster_recovery::empty_log(term)),
            None => directory.write(file, b"With this file, the agent applies peers.json.\n"),
        },
        Action::EditSnapshot { file, owner, set, remove } => directory
            .write(file, &snapshot::edited(&path.join(file), facts, owner.as_ref(), set, remove)?),
        Action::WritePeers { file, servers } => {
            let peer = |server: &Server| json!({ "id": server.id, "address": server.address, "non_voter": !server.is_voter });
            directory.write(
                file,
                format!("{:#}\n", servers.iter().map(peer).collect::<serde_json::Value>())
                    .as_bytes(),
            )
        }
        Action::Configure | Action::Join { .. } => Ok(()),
    }
}
