//! Refuses a plan after which Raft would delete a new snapshot as the oldest.
//!
//! Raft sorts its snapshots by term, then by index, then by name, and keeps two. It shortens the log even if it has just
//! deleted the new snapshot. For a `peers.json`, it writes a snapshot with the term of the last entry, and deletes the
//! whole log. So the entries must never have a lower term than the snapshot before them.
//!
//! They do if a server starts without its `raft.db`, with an empty one, or with a much older one. For example, s1 has a
//! snapshot up to entry 60 of term 51, and then writes entries 61 to 90 in term 2. A higher current term does not mend
//! that, and an empty log would discard these entries. The *way out* is a section of `docs/DELETED.md`, which needs two
//! numbers: the snapshots up to `entry` get the term 1, and later ones with a term above `term` are set aside.

use super::draft::{Agent, Draft, listed};
use super::{Side, lost};
use crate::facts::{Facts, Raft};
use crate::log::{Log, Position, Server};

const SECTION: &str = "\"Stopped servers\" in docs/DELETED.md";

/// A server whose terms have begun again.
#[derive(Clone, Copy)]
struct LowTerm<'a> {
    facts: &'a Facts,
    /// The end of the snapshot that it loads, which is of the old terms.
    snapshot: Position,
    /// Its last entry of the new terms, if it has one beyond that snapshot.
    written: Option<Position>,
}

/// Refuses servers whose terms have begun again, unless an intact log of a high enough term has all that they have.
///
/// Such a log passes its term on. This stage comes before any other compares logs, because old terms look newer.
pub(super) fn refuse_begun_again(draft: &mut Draft<'_>) -> Result<(), String> {
    let is_covered = |low: LowTerm<'_>| {
        sound_logs(draft).any(|(_, log)| {
            log.last.term >= low.snapshot.term && low.written.is_none_or(|end| has_entry(log, end))
        })
    };
    if low_servers(draft).all(|(_, low)| is_covered(low)) { Ok(()) } else { Err(refusal(draft)) }
}

/// Checks the logs that stay after the election is planned. `peers` are the servers of its `peers.json`.
pub(super) fn check_election(
    draft: &mut Draft<'_>,
    peers: Option<&[Server]>,
) -> Result<(), String> {
    // The log that would have passed its term on may have been set aside since.
    refuse_begun_again(draft)?;
    refuse_low_majority(draft, peers)?;
    if peers.is_some() { refuse_ignored_peers(draft) } else { Ok(()) }
}

/// Refuses an election that servers with a low term can hold alone, before another one has passed its term on.
fn refuse_low_majority(draft: &mut Draft<'_>, peers: Option<&[Server]>) -> Result<(), String> {
    let Some(newest) = draft.newest() else { return Ok(()) };
    let voters: Vec<_> =
        peers.unwrap_or(newest.servers()).iter().filter(|it| it.is_voter).collect();
    let holders = voters.iter().filter_map(|voter| Some(&draft.agents[draft.holder(voter)?]));
    let low = holders.filter(|agent| !agent.waits).filter_map(|agent| agent.log);
    let low = low.filter(|log| log.has_low_term() && log.snapshot == Some(log.last));
    let ends: Vec<_> = low.map(|log| log.last).collect();
    if 2 * ends.len() > voters.len() && ends.contains(&newest.last) {
        return Err(refusal(draft));
    }
    Ok(())
}

/// Refuses a `peers.json` whose snapshot Raft would not take for its newest, so that the old voters would stay.
fn refuse_ignored_peers(draft: &Draft<'_>) -> Result<(), String> {
    for agent in draft.fresh_agents() {
        let (Some(log), title) = (agent.log, agent.title()) else { continue };
        if let Some(end) = log.snapshot.filter(|end| end.term > log.last.term) {
            return Err(format!(
                "{title} needs a peers.json, but Raft would ignore it: the entries after its snapshot have an older \
                 term, as unconfirmed ones of a former leader do; add a server with a newer log; or else, if its raft.db \
                 was never deleted or replaced, move {} out of the data directory, and ask again before any start; if \
                 it was, {}",
                agent.facts.path(draft.product, "raft/raft.db"),
                way_out(title, end.index, log.last.term)
            ));
        }
        // With the same last entry, the names decide. They are compared as text, and end with the time in milliseconds.
        let Position { term, index } = log.last;
        let next_ms = draft.circumstances.now.saturating_add(1).saturating_mul(1000);
        let next = format!("raft/snapshots/{term}-{index}-{next_ms}");
        let loaded = agent.facts.details.raft.snapshot.as_ref();
        if let Some(snapshot) = loaded.filter(|it| it.at == log.last && it.folder > next) {
            return Err(format!(
                "{title} needs a peers.json, but Raft would ignore it: the time in the name of {} is ahead of the \
                 clock of this machine, so Raft would take that snapshot for newer than the one with the new voters; \
                 correct the clock, or wait until that time has passed, and ask again",
                agent.facts.path(draft.product, &snapshot.folder)
            ));
        }
    }
    Ok(())
}

/// Says what keeps the operator from the way out, or else names its servers and its numbers.
fn refusal<'a>(draft: &mut Draft<'a>) -> String {
    let low: Vec<_> = low_servers(draft).collect();
    if let Some(why) = low.iter().find_map(|(at, low)| low.own_fork(draft, *at)) {
        return why;
    }
    let entry = last_old_entry(draft, &low);
    let written = low.iter().filter_map(|(_, low)| low.written).max();
    let end = written.unwrap_or(Position { term: Position::FIRST_TERM, index: entry });

    // With lowered snapshots, these logs would still win an election, and erase the new entries.
    let rivals = sound_logs(draft).filter(|(_, it)| it.last.term > end.term && !has_entry(it, end));
    let rivals: Vec<_> = rivals.map(|(at, _)| at).collect();
    if !rivals.is_empty() {
        return choose_side(draft, &low.iter().map(|(at, _)| *at).collect::<Vec<_>>(), &rivals);
    }
    // A snapshot beside a damaged log would look newer than the new entries, too.
    let is_old = |agent: &Agent<'a>| match low_term(draft, agent) {
        Some(_) => true,
        None => {
            agent.facts.log().is_none() && agent.stored.is_some_and(|it| it.last.term > end.term)
        }
    };
    let old = servers(draft).map(|(_, agent)| agent).filter(|agent| is_old(agent));
    format!(
        "Raft's terms have begun again, as after a deleted raft.db, so a start, a backup or a peers.json can erase \
         all writes since; {}",
        way_out(&listed(old.map(Agent::title)), entry, end.term)
    )
}

fn way_out(servers: &str, entry: u64, term: u64) -> String {
    format!(
        "on {servers}, follow {SECTION} with `entry={entry} term={term}`, and ask again with the same flags"
    )
}

/// Returns the last entry of the old terms that stays. A later one is of a history that the new entries have replaced.
fn last_old_entry(draft: &Draft<'_>, low: &[(usize, LowTerm<'_>)]) -> u64 {
    // Some servers may have taken the way out already.
    let lowered = sound_logs(draft).filter(|(_, log)| !log.terms.is_empty());
    let lowered = lowered.filter_map(|(_, log)| log.beginning().filter(|end| end.is_lowered()));
    let continued = low.iter().filter_map(|(_, low)| low.facts.details.raft.before_low_term);
    let loaded = |needs_writes: bool| {
        let counted = low.iter().filter(move |(_, low)| low.written.is_some() || !needs_writes);
        counted.map(|(_, low)| low.snapshot.index).max()
    };
    // Of several, the highest counts, so that no server loses a snapshot on which its entries rest.
    let continued = continued.max().or_else(|| lowered.map(|end| end.index).min());
    // A server with an outranked snapshot has all new writes. On another one, a later old snapshot would hide some.
    let hiding = low.iter().filter(|(_, low)| low.facts.details.raft.outranked.is_some());
    let continued = continued.or_else(|| hiding.map(|(_, low)| low.snapshot.index).min());
    continued.or_else(|| loaded(true)).or_else(|| loaded(false)).unwrap_or_default()
}

/// Asks whether the servers with the low terms keep their data, or their rivals.
fn choose_side(draft: &mut Draft<'_>, low: &[usize], rivals: &[usize]) -> String {
    let side = |keep: &[usize], gone: &[usize]| Side {
        keep: keep.iter().map(|at| draft.agents[*at].number).collect(),
        lost: gone.iter().map(|at| lost::word_for_agent(draft, *at)).collect(),
        back_to: None,
    };
    draft.plan.sides = vec![side(low, rivals), side(rivals, low)];
    let [low, rivals] = [low, rivals].map(|side| listed(side.iter().map(|at| draft.title(*at))));
    format!(
        "the sides differ: Raft's terms have begun again on {low}, as after a deleted raft.db, but not on {rivals}; \
         start no server, choose the side whose data counts, and add --lost for each server of the other; {SECTION} \
         explains this"
    )
}

/// Returns the given servers that keep their `raft` so far, and are not named as lost.
fn servers<'d, 'a>(draft: &'d Draft<'a>) -> impl Iterator<Item = (usize, &'d Agent<'a>)> {
    let servers = draft.agents.iter().enumerate().filter(|(_, agent)| agent.facts.is_server);
    servers.filter(|(_, agent)| !agent.is_discarded && !lost::is_named(draft, agent))
}

fn low_servers<'a>(draft: &Draft<'a>) -> impl Iterator<Item = (usize, LowTerm<'a>)> {
    servers(draft).filter_map(|(at, agent)| Some((at, low_term(draft, agent)?)))
}

/// Returns the intact logs of the servers whose terms have not begun again, or have been lowered.
fn sound_logs<'a>(draft: &Draft<'a>) -> impl Iterator<Item = (usize, &'a Log)> {
    let sound = servers(draft).filter(|(_, agent)| low_term(draft, agent).is_none());
    sound.filter_map(|(at, agent)| Some((at, agent.facts.log()?)))
}

/// Returns the low term of a server, unless its entries are those of a deposed leader, which the next one replaces.
///
/// A server with a later old snapshot can look deposed. But then another server has begun again with the same term.
fn low_term<'a>(draft: &Draft<'a>, agent: &Agent<'a>) -> Option<LowTerm<'a>> {
    let written_term = |agent: &Agent<'_>| Some(LowTerm::of(agent.facts)?.written?.term);
    let looks_deposed = |agent: &Agent<'_>| agent.facts.details.raft.has_deposed_tail;
    let shares_term = |other| !looks_deposed(other) && written_term(other) == written_term(agent);
    LowTerm::of(agent.facts)
        .filter(|_| !looks_deposed(agent) || draft.agents.iter().any(shares_term))
}

fn has_entry(log: &Log, entry: Position) -> bool {
    log.term_at(entry.index) == Some(entry.term)
}

impl<'a> LowTerm<'a> {
    fn of(facts: &'a Facts) -> Option<Self> {
        let raft = &facts.details.raft;
        let snapshot =
            facts.log().map_or(raft.snapshot.as_ref().map(|it| it.at), |it| it.snapshot)?;
        let (is_low, written) = match &facts.raft {
            Raft::Log(log) if log.last != snapshot => (log.has_low_term(), Some(log.last)),
            Raft::Log(log) => (log.has_low_term() || raft.outranked.is_some(), raft.outranked),
            // A log that continues an outranked snapshot seems to lack entries.
            Raft::Damaged(_) => (raft.outranked.is_some(), raft.outranked),
            Raft::Empty | Raft::Unknown(_) => return None,
        };
        is_low.then_some(Self { facts, snapshot, written })
    }

    /// Describes an outranked snapshot that the log does not continue, but that would be loaded after the way out.
    ///
    /// For example, a `peers.json` has moved entries 61 to 90 into that snapshot. The server has then loaded the old
    /// one, and has written other entries from 61 on.
    fn own_fork(self, draft: &Draft<'_>, at: usize) -> Option<String> {
        let (log, Position { term, index }) =
            self.facts.log().zip(self.facts.details.raft.outranked)?;
        log.terms.iter().any(|first| first.term > term && first.index <= index).then(|| {
            format!(
                "{} has two histories after entry {}, as after a deleted raft.db and a peers.json: the earlier writes \
                 are in {}, and the later ones in the log; move the one that you give up out of the data directory, \
                 and ask again before any start",
                draft.title(at),
                self.snapshot.index,
                draft.path(at, &format!("raft/snapshots/{term}-{index}-*"))
            )
        })
    }
}
