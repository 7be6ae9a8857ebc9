//! `recover`: carries out the plan of `doctor` on the directories of this machine.
//!
//! 1. Nothing changes before every directory is locked and has a journal and copies of the files that will change.
//! 2. The steps follow. Each can be repeated, so after a crash the journals give the same plan, and it runs again.
//! 3. The journals are marked as finished.
//!
//! If other servers have changed since a crash, that plan is gone. Its changes are then undone before the copies are made.

mod undo;

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use cluster_recovery::{Action, Facts, Server, Step};
use serde_json::json;
use serfsnap_analysis::recovery::journal::Journal;
use serfsnap_analysis::recovery::old_facts::OldFacts;
use serfsnap_analysis::recovery::undo_record::Record;
use serfsnap_analysis::recovery::{AddressWarning, Case, gather, progress, snapshot};
use serfsnap_files::failure::{CODE, Failure, Outcome, printed};
use serfsnap_files::output::format::Format;
use serfsnap_files::output::stdio::{Out, print_error};
use serfsnap_files::system::files::canonicalize;
use serfsnap_files::write::{DataDirectory, refuse_if_open};

use crate::case_flags::Arguments;
use crate::case_output::{self, json};

/// Carry out the plan of `doctor`, so that stopped Consul or Nomad agents serve again.
///
/// It mends gossip snapshots, node ids and keyrings, and writes a peers.json only if no start order is enough.
/// After a deleted raft.db or raft/wal, it lowers the term of the snapshot on which the writes since then rest.
/// With --any-order, or if the files show lost data, it empties every stale log, so that the servers may start in any order.
/// It never writes into an existing log of Raft and deletes nothing: old files go to serfsnap-recover/ in the data directory,
/// from where --undo restores them; if that would lose writes, it asks for --give-up-writes. After an interruption, run the same command again,
/// with new facts if a server has started since.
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

    /// Put back the files from before the recovery that has this folder in serfsnap-recover/
    #[arg(long, value_name = "FOLDER", conflicts_with_all = ["paths", "Flags"])]
    undo: Option<PathBuf>,

    /// Agree to lose the writes that the undo endangers; a refused --undo names them, and prints this value
    #[arg(long, value_name = "STATE", requires = "undo", conflicts_with_all = ["paths", "Flags"])]
    give_up_writes: Option<String>,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap recover --yes --map 10.0.1.0/24=10.0.2.0/24 s1/ s2/ s3/
      The servers have moved to another network.
  serfsnap recover --yes --lost s2 --lost s3 /opt/consul
      Two of three servers are gone for good.
  serfsnap recover --yes --any-order s1/ s2/ s3/
      Some servers were restored from backups, and all may start at once.
  serfsnap recover --yes s1.json s2.json s3.json
      On each machine: change the directory that one of the files describes.
  serfsnap recover --undo /opt/consul/serfsnap-recover/001-*
      Check whether this recovery can be undone; --yes undoes it.

Exit codes: 0 done, or nothing to change; 1 without --yes if there are changes; 2 refused or failed.";

pub(crate) fn run(args: &Args) -> Outcome {
    if let Some(folder) = &args.undo {
        return undo::run(folder, args);
    }
    let case = &Case::only(args.shared.cases(true)?)?;
    let is_refused = case.plan.refusal.is_some();
    if args.yes && !is_refused && case.given.iter().all(|given| given.directory.is_none()) {
        return Err(Failure::new(
            "none of these facts are from this machine; run this on each server, or add the data directory",
        ));
    }
    let writes = args.yes && !is_refused;
    let is_table = args.shared.format == Format::Table;
    if writes {
        // The result comes only after the changes, and not at all if one fails.
        for warning in AddressWarning::lines(&case.address_warnings) {
            print_error(&format_args!("warning: {warning}"));
        }
    }
    let undo = writes.then(|| carry_out(case, args.assume_stopped)).transpose()?;
    let mut out = Out::new();
    let written = match &undo {
        Some(undo) if is_table => case_output::print_result(&mut out, case, undo),
        None if is_table => case_output::print(&mut out, case),
        undo => json::print(&mut out, case, undo.as_deref()),
    };
    let has_work = !writes
        && case.plan.steps.iter().any(|step| !case.is_by_hand(step) && !case.was_finished(step));
    printed(written.and_then(|()| out.flush()), if is_refused { CODE } else { u8::from(has_work) })
}

/// A data directory of this machine that takes part in the recovery. It is locked until this value is dropped.
struct Locked<'a> {
    /// The number of its agent in the plan.
    agent: usize,
    path: &'a Path,
    directory: DataDirectory,
}

/// A locked directory that has a journal and copies of its old files, so that the steps may change it.
struct Begun<'a> {
    locked: Locked<'a>,
    journal: Journal,
    /// Whether this run has made the copies. Otherwise it continues an interrupted one.
    is_new: bool,
}

/// Does the steps of this machine in the three phases that the head of this file lists. Returns the folders with the
/// old files, in an order in which they can be undone.
fn carry_out(case: &Case, assume_stopped: bool) -> Result<Vec<PathBuf>, Failure> {
    let mut locked = lock_all(case, assume_stopped)?;
    for Locked { agent, path, directory } in &mut locked {
        if let Some(journal) = superseded(case, *agent) {
            undo::roll_back(journal, path, directory)?;
        }
    }
    let begun = begin_all(case, locked)?;
    apply_all(case, &begun)?;
    let mut undo = finished_folders(case);
    for one in begun {
        undo.push((one.locked.agent, finish(case, one)?));
    }
    if case.plan.is_any_order {
        let machines = case.plan.machines();
        undo.sort_by_key(|(agent, _)| machines.iter().rev().position(|other| other == agent));
    }
    Ok(undo.into_iter().map(|(_, folder)| folder).collect())
}

/// Locks the directories that have something left to do, and refuses if any agent of this machine may run.
///
/// All locks come before the first copy. For example, if s3 is in use, nothing may be left behind in s1 and s2.
fn lock_all(case: &Case, assume_stopped: bool) -> Result<Vec<Locked<'_>>, Failure> {
    let changes_files = case.plan.steps.iter().any(|step| !case.is_by_hand(step));
    let mut locked = Vec::new();
    for (agent, given) in case.given.iter().enumerate() {
        let Some(path) = &given.directory else { continue };
        if let Some(product) = case.plan.product.filter(|_| !assume_stopped && changes_files) {
            refuse_if_open(&path.join(given.facts.path(product, product.snapshot())))?;
        }
        let has_steps = actions(case, agent).next().is_some();
        let has_work = match case.earlier_journal(agent) {
            Some(journal) => journal.after.is_none(),
            // A server without a step will run with the recovered cluster, so it must take part in an undo.
            None => has_steps || (changes_files && given.facts.is_server),
        };
        if has_work {
            // An undo compares the targets of links with the path, which must therefore have none itself.
            let place = match superseded(case, agent) {
                Some(_) => canonicalize(path).map_err(|error| Failure::at(path, error))?,
                None => path.clone(),
            };
            let directory = DataDirectory::lock(&place, actions(case, agent))?;
            locked.push(Locked { agent, path, directory });
        }
    }
    Ok(locked)
}

/// Gives each directory a journal and copies of its old files, or lets it continue with those of an interrupted run.
///
/// A failure removes the copies that this run has made: no step has followed them, and they may be what fills the disk.
/// Those of an interrupted run stay, because its steps may already have changed the files.
fn begin_all<'a>(case: &Case, all: Vec<Locked<'a>>) -> Result<Vec<Begun<'a>>, Failure> {
    let mut begun = Vec::new();
    for mut locked in all {
        if let Some(journal) = case.earlier_journal(locked.agent) {
            locked.directory.resume(&journal.folder);
            begun.push(Begun { locked, journal: journal.clone(), is_new: false });
            continue;
        }
        match begin(case, locked.agent, &mut locked.directory) {
            Ok(journal) => begun.push(Begun { locked, journal, is_new: true }),
            Err(mut failure) => {
                for new in begun.iter().filter(|one| one.is_new) {
                    failure = new.locked.directory.abandon(failure);
                }
                return Err(failure);
            }
        }
    }
    Ok(begun)
}

/// Does the steps in the order of the plan, not directory by directory.
///
/// For example, the stale log of s2 moves away before s1 gets its `peers.json`, in case this run is interrupted.
fn apply_all(case: &Case, begun: &[Begun<'_>]) -> Result<(), Failure> {
    for step in case.plan.steps.iter().filter(|step| case.is_here(step)) {
        // An earlier run has finished the other directories.
        let Some(Begun { locked, journal, .. }) =
            begun.iter().find(|one| one.locked.agent == step.agent)
        else {
            continue;
        };
        apply(case, step, locked.path, &journal.before, &locked.directory).map_err(|error| {
            let file = locked.path.join(step.action.file().unwrap_or_default());
            let advice = "start no agent yet: remove the cause, and run the same command again";
            Failure::at(file, error).advice(advice)
        })?;
    }
    Ok(())
}

/// Marks a journal as finished by adding the new facts, and returns its folder.
fn finish(case: &Case, begun: Begun<'_>) -> Result<PathBuf, Failure> {
    let Begun { locked, mut journal, .. } = begun;
    journal.after =
        Some(gather::directory(locked.path, None, Some(&journal.before), &case.lists)?.facts);
    locked.directory.write_journal(&journal.to_bytes(&case.lists)?)
}

/// Returns each agent of this machine for which an earlier run has finished this plan, with the folder of that run.
fn finished_folders(case: &Case) -> Vec<(usize, PathBuf)> {
    let here = (0..case.given.len()).filter(|agent| case.given[*agent].directory.is_some());
    let journals = here.filter_map(|agent| Some((agent, case.earlier_journal(agent)?)));
    let finished = journals.filter(|(_, journal)| journal.after.is_some());
    finished.map(|(agent, journal)| (agent, journal.folder.clone())).collect()
}

/// Keeps the old files of an agent, and writes its journal.
fn begin(case: &Case, agent: usize, directory: &mut DataDirectory) -> Result<Journal, Failure> {
    let record = Record::new(case, agent, actions(case, agent), directory)?;
    let files = record.files.clone();
    let peers_in = |action: &Action| match action {
        Action::WritePeers { servers, .. } => Some(servers.clone()),
        _ => None,
    };
    let any_peers = case.plan.steps.iter().find_map(|step| peers_in(&step.action));
    let member = case.plan.agents.iter().find(|member| member.agent == agent);
    let journal = Journal {
        plan: case.plan.id.clone(),
        before: case.given[agent].facts.clone(),
        old_facts: OldFacts::for_journal(case, agent),
        servers: progress::of_servers(&case.given),
        has_other_machines: Some(
            case.given.iter().any(|given| given.facts.is_server && given.directory.is_none()),
        ),
        peers: actions(case, agent).find_map(peers_in),
        peer_count: Some(any_peers.map_or(0, |peers| peers.len())),
        emptied: member.and_then(|member| member.emptied.clone()),
        server_names: case.plan.server_names.clone(),
        applied_map: case.applied_map.clone(),
        after: None,
        undo: Some(record),
        before_undo: None,
        folder: PathBuf::new(),
    };
    directory.begin(actions(case, agent), &files, &journal.to_bytes(&case.lists)?)?;
    Ok(journal)
}

/// Returns the interrupted recovery of an agent that this plan replaces.
fn superseded(case: &Case, agent: usize) -> Option<&Journal> {
    case.superseded.iter().find(|(own, _)| *own == agent).map(|(_, journal)| journal)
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
    match &case.omitted_moves.complete(&step.action, facts, &case.lists) {
        Action::MoveAway { file } => match empty_log_in(case, step.agent, file) {
            Some((name, term)) => {
                directory.exchange(file, name, &cluster_recovery::empty_log(term))
            }
            None => directory.move_away(file),
        },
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
            directory.write(file, peers_file(servers).as_bytes())
        }
        Action::LowerTerm { file, to } => {
            directory.edit_and_rename([file, to], "meta.json", |meta| lowered(meta, to))
        }
        Action::Configure | Action::Join { .. } => Ok(()),
    }
}

/// Returns the name and the term of the empty log that the plan writes into this folder of an agent.
fn empty_log_in<'a>(case: &'a Case, agent: usize, folder: &str) -> Option<(&'a str, u64)> {
    case.plan.steps.iter().filter(|step| step.agent == agent).find_map(|step| {
        let name = step.action.file()?.strip_prefix(folder)?.strip_prefix('/')?;
        Some((name, step.empty_log_term?))
    })
}

/// Returns the `meta.json` that a snapshot needs for the term 1, and for this folder.
fn lowered(meta: &[u8], folder: &str) -> io::Result<Vec<u8>> {
    let mut meta: serde_json::Map<_, _> = serde_json::from_slice(meta)?;
    meta.insert("ID".to_owned(), folder.rsplit('/').next().into());
    meta.insert("Term".to_owned(), 1.into());
    Ok(serde_json::to_vec(&meta)?)
}

/// Returns the content of a `peers.json` for Raft protocol 3.
fn peers_file(servers: &[Server]) -> String {
    let peers = servers.iter().map(|Server { id, address, is_voter }| {
        json!({ "id": id, "address": address, "non_voter": !is_voter })
    });
    format!("{:#}\n", peers.collect::<serde_json::Value>())
}
