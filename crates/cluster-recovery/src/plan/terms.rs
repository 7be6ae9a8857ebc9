//! Finds the servers on which Raft would delete a new snapshot as the oldest, or load an old one in place of new entries.
//!
//! Raft sorts its snapshots by term, then by index, then by name, and keeps two. It shortens the log even if it has just
//! deleted the new snapshot. For a `peers.json`, it writes a snapshot with the term of the last entry, and deletes the
//! whole log. So the entries must never have a lower term than the snapshot before them.
//!
//! They do if a server starts without its `raft.db` or `raft/wal`, with an empty one, or with a much older one. For
//! example, s1 has a snapshot up to entry 60 of term 51, and then writes entries 61 to 90 in term 2. A higher current
//! term does not mend that, and an empty log would discard these entries. [`lowering`](super::lowering) mends it.

use super::draft::{Draft, listed};
use super::lowering::NewHistory;
use super::restart::{self, Doubt, Restarted};
use super::{Action, Kind, Question, Refusal, Side, lost};
use crate::log::{Log, Position, Server};

/// Ends the draft if terms have begun again, unless an intact log of a high enough term has all that those servers have.
///
/// Such a log passes its term on. This stage comes before any other compares logs, because old terms look newer.
pub(super) fn check_begun_again(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    let restarted = restart::all(draft, Doubt::None);
    let (low, sound) = sort_logs(draft, &restarted, Doubt::None);
    let is_covered = |(_, log): &(usize, &Log)| {
        let written = Some(log.last).filter(|last| Some(*last) != log.snapshot);
        sound.iter().any(|(_, other)| {
            log.snapshot.is_none_or(|end| other.last.term >= end.term)
                && written.is_none_or(|end| has_entry(other, end))
        })
    };
    let is_harmless = low.iter().all(is_covered)
        && !restarted.iter().any(|server| hides_writes(draft, server))
        && NewHistory::new(&restarted, &sound).rivals(draft).is_empty();
    if is_harmless { Ok(()) } else { Err(decide(draft, Doubt::Earlier)) }
}

/// Gives up the intact logs that are named as lost, if the operator has chosen the servers whose terms have begun again.
pub(super) fn give_up_other_side(draft: &mut Draft<'_>) {
    for (at, _) in draft.logs() {
        if draft.lowered.is_some() && lost::is_named(draft, &draft.agents[at]) {
            let text = format!(
                "{} is named as lost, so its writes since the split are given up",
                draft.title(at)
            );
            draft.cause(Kind::RaftData, text);
            draft.discard_log(at);
        }
    }
}

/// Plans the changes of the snapshots of the servers that keep their `raft`.
pub(super) fn change_snapshots(draft: &mut Draft<'_>) {
    let Some(lowering) = draft.lowered else { return };
    draft.cause(Kind::RaftData, lowering.cause.clone());
    draft.plan.warnings.extend(lowering.warning.clone());
    draft.plan.changes_snapshots = true;
    for (at, _) in draft.logs() {
        let Some(kept) = lowering.kept.get(&draft.agents[at].number) else { continue };
        // In this order, a server that starts halfway exits, or loads the snapshot that stays.
        for folder in &kept.moved {
            draft.move_away(at, folder);
        }
        if let Some((from, to)) = &kept.lowered {
            let (file, to) = (draft.path(at, from), draft.path(at, to));
            let text = format!("Lower the term of {file} to {}", Position::FIRST_TERM);
            draft.step(at, Action::LowerTerm { file, to }, text);
        }
    }
}

/// Checks the logs that stay after the election is planned. `peers` are the servers of its `peers.json`.
pub(super) fn check_election(
    draft: &mut Draft<'_>,
    peers: Option<&[Server]>,
) -> Result<(), Refusal> {
    // The log that would have passed its term on may have been set aside since.
    check_begun_again(draft)?;
    refuse_low_majority(draft, peers)?;
    if peers.is_some() { refuse_ignored_peers(draft) } else { Ok(()) }
}

/// Refuses an election that servers with a low term can hold alone, before another one has passed its term on.
fn refuse_low_majority(draft: &mut Draft<'_>, peers: Option<&[Server]>) -> Result<(), Refusal> {
    let Some(newest) = draft.newest() else { return Ok(()) };
    let voters: Vec<_> =
        peers.unwrap_or(newest.servers()).iter().filter(|it| it.is_voter).collect();
    let holders = voters.iter().filter_map(|voter| Some(&draft.agents[draft.holder(voter)?]));
    let low = holders.filter(|agent| !agent.waits).filter_map(|agent| agent.log);
    let low = low.filter(|log| log.has_low_term() && log.snapshot == Some(log.last));
    let ends: Vec<_> = low.map(|log| log.last).collect();
    if 2 * ends.len() > voters.len() && ends.contains(&newest.last) {
        return Err(decide(draft, Doubt::Earlier));
    }
    Ok(())
}

/// Refuses a `peers.json` whose snapshot Raft would not take for its newest, so that the old voters would stay.
fn refuse_ignored_peers(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    let is_below = |log: &Log| log.snapshot.is_some_and(|end| end.term > log.last.term);
    if draft.fresh_agents().filter_map(|agent| agent.log).any(is_below) {
        return Err(decide(draft, Doubt::Deposed));
    }
    for agent in draft.fresh_agents() {
        let (Some(log), title) = (agent.log, agent.title()) else { continue };
        // With the same last entry, the names decide. They are compared as text, and end with the time in milliseconds.
        let Position { term, index } = log.last;
        let next_ms = draft.circumstances.now.saturating_add(1).saturating_mul(1000);
        let next = format!("raft/snapshots/{term}-{index}-{next_ms}");
        let loaded = agent.facts.details.raft.snapshot.as_ref();
        if let Some(snapshot) = loaded.filter(|it| it.at == log.last && it.folder > next) {
            return Err(Refusal::new(format!(
                "{title} needs a peers.json, but Raft would ignore it: the time in the name of {} is ahead of the \
                 clock of this machine, so Raft would take that snapshot for newer than the one with the new voters; \
                 correct the clock, or wait until that time has passed, and ask again",
                agent.facts.path(draft.product, &snapshot.folder)
            )));
        }
    }
    Ok(())
}

/// Asks the operator, or else leaves in the draft what each server keeps. Returns the refusal that ends this draft.
fn decide(draft: &mut Draft<'_>, doubt: Doubt) -> Refusal {
    let restarted = restart::all(draft, doubt);
    let (low, sound) = sort_logs(draft, &restarted, doubt);
    let history = NewHistory::new(&restarted, &sound);
    let base = Position { term: Position::FIRST_TERM, index: history.base.unwrap_or_default() };
    let end = history.end.unwrap_or(base);
    // With lowered snapshots, these logs would still win an election, and erase the new entries.
    let rivals = sound.iter().filter(|(_, it)| it.last.term > end.term && !has_entry(it, end));
    let rivals: Vec<_> = rivals.map(|(at, _)| *at).collect();
    let begun = restarted.iter().map(|server| server.at).chain(low.iter().map(|(at, _)| *at));
    let mut begun: Vec<_> = begun.filter(|at| !rivals.contains(at)).collect();
    begun.sort_unstable();
    begun.dedup();
    if !rivals.is_empty() {
        return choose_side(draft, &begun, &rivals);
    }
    match history.lowering(draft) {
        Ok(lowering) => draft.lowering = Some(lowering),
        Err(refusal) => return refusal,
    }
    Refusal::new(format!(
        "Raft's terms have begun again on {}, and no change of the snapshots mends that; name those servers with \
         --lost, or restore a backup into a new cluster",
        listed(begun.iter().map(|at| draft.title(*at)))
    ))
}

/// Asks whether the servers with the low terms keep their data, or their rivals.
fn choose_side(draft: &Draft<'_>, low: &[usize], rivals: &[usize]) -> Refusal {
    let side = |keep: &[usize], gone: &[usize]| Side {
        keep: keep.iter().map(|at| draft.agents[*at].number).collect(),
        lost: gone.iter().map(|at| lost::word_for_agent(draft, *at)).collect(),
        back_to: None,
    };
    let sides = vec![side(low, rivals), side(rivals, low)];
    let [low, rivals] = [low, rivals].map(|side| listed(side.iter().map(|at| draft.title(*at))));
    let text = format!(
        "the sides differ: Raft's terms have begun again on {low}, as after a deleted raft.db or raft/wal, but not on \
         {rivals}; start no server, choose the side whose data counts, and add --lost for each server of the other: \
         the writes since the deletion are on the first side"
    );
    Refusal::new(text).asking(Question::Side(sides))
}

/// Returns whether the snapshot that a server would load leaves out new writes that the server has.
fn hides_writes(draft: &Draft<'_>, server: &Restarted<'_>) -> bool {
    let facts = draft.agents[server.at].facts;
    match server.whole {
        Some(whole) => whole.details.snapshot != facts.details.raft.snapshot,
        None => server.written.is_some() && facts.log().is_some(),
    }
}

/// Servers, each with its intact log.
type Logs<'a> = Vec<(usize, &'a Log)>;

/// Returns the intact logs that cannot go on as they are, and the others.
fn sort_logs<'a>(
    draft: &Draft<'a>,
    restarted: &[Restarted<'a>],
    doubt: Doubt,
) -> (Logs<'a>, Logs<'a>) {
    let logs = restart::servers(draft).filter_map(|(at, agent)| Some((at, agent.facts.log()?)));
    logs.partition(|(at, log)| {
        let is_deposed = doubt != Doubt::Deposed && restart::is_deposed(draft, &draft.agents[*at]);
        (log.has_low_term() && !is_deposed)
            || restarted.iter().any(|server| server.at == *at && hides_writes(draft, server))
    })
}

fn has_entry(log: &Log, entry: Position) -> bool {
    log.term_at(entry.index) == Some(entry.term)
}
