//! Checks that an agent can open and write its files, although their content may be intact.

use super::super::draft::{Agent, Draft, listed};
use super::super::{Action, Kind, Refusal, headers, history};
use super::configuration::basis;
use crate::details::{ClientState, Oversized};
use crate::facts::{Product, Raft};
use crate::log::Store;

/// Names the faults of each agent that the operator must mend, and warns of the lesser ones.
pub(super) fn report(draft: &mut Draft<'_>) {
    for at in 0..draft.agents.len() {
        read_only(draft, at);
        client_state(draft, at);
        if draft.agents[at].facts.is_server && !draft.agents[at].facts.is_running {
            oversized(draft, at);
            wal_warnings(draft, at);
        }
    }
}

/// Refuses servers that would not open their logs, and plans a new log for those that could not add to theirs.
pub(super) fn check(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    require_same_log(draft)?;
    for agent in draft.agents.iter().filter(|agent| agent.facts.is_server) {
        // A recovery may have to copy the file, which would fill the disk.
        if let Some(found) =
            agent.facts.details.raft.oversized.as_ref().filter(|it| is_unmappable(it))
        {
            return Err(Refusal::new(format!(
                "{} of {} is too large to open or copy; {}; then run this again",
                found.file,
                agent.title(),
                how_to_cut(found)
            )));
        }
    }
    renew_closed_logs(draft)
}

/// Asks for a new log for each server that still has a closed one, as after the choice between two histories.
pub(super) fn check_kept_logs(draft: &mut Draft<'_>) {
    for at in 0..draft.agents.len() {
        if why_closed(&draft.agents[at]).is_some() {
            let text = "Run `serfsnap doctor` again before any server starts, because this one needs a new log";
            draft.step(at, Action::Configure, text.into());
        }
    }
}

/// Returns the lines of "Not checked" about these files.
pub(super) fn limits(draft: &Draft<'_>) -> Vec<String> {
    let mut lines = Vec::new();
    let has_wal = |agent: &Agent<'_>| agent.log.is_some_and(|log| log.store == Store::Wal);
    let unseen = draft.titles(|agent| has_wal(agent) && agent.config().is_none());
    if draft.product == Product::Nomad && !unseen.is_empty() {
        lines.push(format!(
            "whether raft_logstore.backend is wal on {unseen}; otherwise Nomad ignores raft/wal, and begins an empty log"
        ));
    }
    let unread = |agent: &Agent<'_>| match &agent.facts.details.client_state {
        ClientState::Unread(why) if opens_client_state(agent) => Some(why.clone()),
        _ => None,
    };
    if let Some(why) = draft.agents.iter().find_map(unread) {
        let titles = draft.titles(|agent| unread(agent).is_some());
        lines.push(format!("{} of {titles}: {why}", ClientState::FILE));
    }
    lines
}

/// A copy or a helper container often has a read-only mount on purpose, so only the configured directory is a cause.
fn read_only(draft: &mut Draft<'_>, at: usize) {
    let Some(found) = &draft.agents[at].facts.details.read_only else { return };
    let folder = if found.folder == "." { "its directory" } else { &found.folder };
    let fault = format!("{} has {folder} on a read-only file system", draft.title(at));
    if found.is_configured {
        draft.cause(Kind::Permissions, format!("{fault}, and would exit"));
        let text = "Mount the file system writable; if the kernel has remounted it after errors, repair it first";
        draft.step(at, Action::Configure, text.into());
    } else {
        let text = format!(
            "{fault}; unless that is a copy or a mount other than the agent's, it will exit"
        );
        draft.plan.warnings.push(text);
    }
}

/// The step is by hand, because a client without the file forgets its running tasks, and would start them twice.
fn client_state(draft: &mut Draft<'_>, at: usize) {
    let (agent, file) = (&draft.agents[at], ClientState::FILE);
    let ClientState::Damaged(why) = &agent.facts.details.client_state else { return };
    if opens_client_state(agent) {
        let text = format!("{} has a damaged {file}, and would exit: {why}", agent.title());
        draft.cause(Kind::Metadata, text);
        let text =
            format!("Stop the tasks that still run on this machine, and then move {file} away");
        draft.step(at, Action::Configure, text);
    }
}

fn oversized(draft: &mut Draft<'_>, at: usize) {
    let Some(found) = &draft.agents[at].facts.details.raft.oversized else { return };
    let Oversized { file, size_bytes, used_bytes, .. } = found;
    let fault = format!(
        "{file} of {} has {} GiB, although its last page ends at byte {used_bytes}",
        draft.title(at),
        size_bytes >> 30
    );
    if is_unmappable(found) {
        draft.cause(Kind::RaftData, format!("{fault}; the agent cannot map it, and would exit"));
    } else {
        draft.plan.warnings.push(format!(
            "{fault}; the agent exits if it cannot map that much, and a copy needs the space, so {}",
            how_to_cut(found)
        ));
    }
}

fn wal_warnings(draft: &mut Draft<'_>, at: usize) {
    let (faults, title) = (&draft.agents[at].facts.details.raft.wal, draft.title(at));
    if let Some((first, last)) = faults.covered_damage {
        draft.plan.warnings.push(format!(
            "{title} has damage in entries {first} to {last} of raft/wal; it starts, because its snapshot has them, \
             but as the leader it could send them to a server that is behind: once the others serve and are up to \
             date, stop it and move its folder raft away"
        ));
    }
    if let Some(file) = &faults.missing_tail {
        draft.plan.warnings.push(format!(
            "{title} lacks raft/wal/{file}, the file for its newest entries; a crash can leave that without harm, \
             but if it was deleted or left out of a copy, put it back, or treat the server as restored from a backup"
        ));
    }
}

/// Refuses if a server would not open the log that was read.
fn require_same_log(draft: &Draft<'_>) -> Result<(), Refusal> {
    let servers = draft.agents.iter().filter(|agent| agent.facts.is_server);
    let (agents, faults): (Vec<_>, Vec<_>) = servers
        .filter_map(|agent| {
            Some((agent, format!("{} {}", agent.title(), other_log(agent, draft.product)?)))
        })
        .unzip();
    if faults.is_empty() {
        return Ok(());
    }
    Err(Refusal::new(format!(
        "{}; name the right directory, or correct the configuration; {}",
        listed(faults),
        basis(agents)
    )))
}

/// Says why a server would not open the log that was read.
///
/// With `boltdb`, which is Nomad's default, it ignores `raft/wal` and begins an empty log. With `wal`, Consul still uses
/// an existing `raft.db`, but Nomad exits.
fn other_log(agent: &Agent<'_>, product: Product) -> Option<&'static str> {
    let (config, facts) = (agent.config()?, agent.facts);
    if config.details.outside_keyring.is_some()
        && !facts.is_server_folder
        && facts.raft == Raft::Empty
    {
        return Some("keeps its Raft data in server.data_dir");
    }
    let is_nomad = product == Product::Nomad;
    match (config.details.store, facts.log()?.store) {
        (Some(Store::Bolt), Store::Wal) => {
            Some("has its log in raft/wal, but its raft_logstore.backend is boltdb")
        }
        (None, Store::Wal) if is_nomad => Some(
            "has its log in raft/wal, but would begin an empty raft.db, because the last block raft_logstore lacks \
             `backend = \"wal\"`",
        ),
        (Some(Store::Wal), Store::Bolt) if is_nomad => {
            Some("has its log in raft/raft.db, but its raft_logstore.backend is wal")
        }
        _ => None,
    }
}

/// Sets aside each log to which raft-wal would refuse to append, if another server has all its entries.
///
/// Otherwise the entries must stay. An agent that applies a `peers.json` puts them into a snapshot and begins a new log.
fn renew_closed_logs(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    let (mut closed, mut usable) = (Vec::new(), Vec::new());
    for (at, log) in draft.logs() {
        let Some(why) = why_closed(&draft.agents[at]) else {
            usable.push(log);
            continue;
        };
        let title = draft.title(at);
        let text =
            format!("{title} cannot add entries to raft/wal, because {why}, and needs a new log");
        draft.cause(Kind::RaftData, text);
        closed.push((at, log));
    }
    let Some(&(newest, log)) = closed.iter().max_by_key(|(_, log)| log.last) else { return Ok(()) };
    // The end of a log shows that it has the entries of another only if both are of one history. A later stage asks
    // which side counts.
    if history::is_forked(draft) {
        return Ok(());
    }
    if usable.iter().all(|other| other.last < log.last) {
        headers::require_consent(draft)?;
        let title = draft.title(newest);
        return Err(Refusal::new(format!(
            "{title} needs a new log, but no other log here has its entry {}; add any other server, and if none has \
             that entry, move raft away on all others, give {title} a raft/peers.json that lists only itself, with \
             which it keeps its entries in a snapshot, and start the others after a write has succeeded",
            log.last.index
        )));
    }
    for (at, _) in closed {
        draft.discard_log(at);
    }
    Ok(())
}

/// Says why raft-wal would refuse to append to the log with which a server starts.
fn why_closed(agent: &Agent<'_>) -> Option<&'static str> {
    let faults = &agent.facts.details.raft.wal;
    if agent.log.is_none() || agent.facts.is_running {
        None
    } else if faults.is_tail_sealed {
        Some("it stopped between two segments")
    } else {
        faults.ends_before_snapshot.then_some("that log ends before its snapshot")
    }
}

/// Returns whether an agent may be a client of Nomad with this file. A flag can give it that role.
fn opens_client_state(agent: &Agent<'_>) -> bool {
    agent.facts.details.client_state != ClientState::Missing
        && agent.config().is_none_or(|config| !config.details.ignores_client_state)
}

const fn is_unmappable(found: &Oversized) -> bool {
    found.size_bytes >= Oversized::UNMAPPABLE_BYTES
}

/// The name in the facts may come from another machine, so the commands have a fixed one.
fn how_to_cut(found: &Oversized) -> String {
    let name = if found.file.ends_with("raft.db") { "raft.db" } else { "wal-meta.db" };
    let Some(head) = found.head else { return "run `serfsnap facts` again".to_owned() };
    let used = found.used_bytes;
    format!(
        "keep the output of `head -c {used} {name}` as a backup, and cut the file with `{} && truncate -s {used} \
         {name}`, which does nothing once the file has changed",
        head.check(name)
    )
}
