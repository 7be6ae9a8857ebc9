//! Chooses the one snapshot that each server keeps after its terms have begun again, and lowers the term of an old one.
//!
//! The words are those of [`restart`]. A base gets the term 1, so that Raft takes every later snapshot for newer. All
//! other snapshots move away. If one of them has writes that the new history lacks, the operator must give it up.

use std::collections::BTreeMap;

use super::draft::{Agent, Draft, listed};
use super::kept::{Kept, Lowering};
use super::restart::{self, Restarted};
use super::{Fallback, GiveUp, Question, Refusal, lost};
use crate::details::{Reading, Snapshot};
use crate::log::{Log, Position, Store};

/// What the servers have of the new history.
pub(super) struct NewHistory<'r, 'a> {
    restarted: &'r [Restarted<'a>],
    /// The intact logs that need no change.
    sound: &'r [(usize, &'a Log)],
    /// The last new entry.
    pub(super) end: Option<Position>,
    /// The last entry of the old history that stays, if some server has a whole reading, or has been lowered.
    pub(super) base: Option<u64>,
}

impl<'r, 'a> NewHistory<'r, 'a> {
    pub(super) fn new(restarted: &'r [Restarted<'a>], sound: &'r [(usize, &'a Log)]) -> Self {
        let end = restarted.iter().filter_map(Restarted::last_new).max();
        // `recover` may have run on some servers already.
        let lowered = sound.iter().filter(|(_, log)| !log.terms.is_empty());
        let lowered = lowered.filter_map(|(_, log)| log.beginning().filter(|end| end.is_lowered()));
        let shown = restarted.iter().filter_map(Restarted::base).chain(lowered.map(|it| it.index));
        // Beside a new snapshot, nothing shows the base. Each writer has had it, and it ends before every new entry.
        let guessed = || {
            let firsts = restarted.iter().filter_map(|it| Some(it.written?.first.index));
            let ends = restarted.iter().filter_map(|it| Some(it.whole?.end.index));
            let limit = firsts.fold(ends.min()?, u64::min);
            let newest_old = |server: &Restarted<'_>| {
                server.old.iter().map(|it| it.end.index).filter(|end| *end < limit).max()
            };
            let writers = restarted.iter().filter(|it| it.last_new().is_some());
            Some(writers.filter_map(newest_old).min().unwrap_or_default())
        };
        Self { restarted, sound, end, base: shown.max().or_else(guessed) }
    }

    /// Returns the snapshots that have writes which the new history lacks, each with its server.
    pub(super) fn rivals(&self, draft: &Draft<'a>) -> Vec<(usize, &'a Snapshot)> {
        let Some(base) = self.base else { return Vec::new() };
        let own = self.restarted.iter().flat_map(|server| {
            server.old.iter().filter_map(|it| Some((server.at, it.details.snapshot.as_ref()?)))
        });
        let others = restart::servers(draft).filter_map(|(at, it)| Some((at, self.left_over(it)?)));
        own.chain(others).filter(|(_, snapshot)| snapshot.at.index > base).collect()
    }

    /// Returns what each server keeps, or else asks which of two histories counts.
    pub(super) fn lowering(&self, draft: &Draft<'a>) -> Result<Lowering, Refusal> {
        let rivals = self.rivals(draft);
        let newest = rivals.iter().map(|(_, snapshot)| snapshot.at.index).max();
        let goes_back = newest.is_some() && newest == draft.choices.back_to;
        let is_asked = !goes_back && newest != draft.choices.give_up_snapshot;
        if let Some(&(at, snapshot)) =
            rivals.iter().find(|it| is_asked && Some(it.1.at.index) == newest)
        {
            return Err(self.ask(draft, &rivals, at, snapshot));
        }
        let mut kept = BTreeMap::new();
        for (at, agent) in draft.agents.iter().enumerate().filter(|(_, it)| it.facts.is_server) {
            let server = self.restarted.iter().find(|server| server.at == at);
            let choice = if lost::is_named(draft, agent) {
                agent.facts.log().is_none_or(Log::has_low_term).then(|| Kept::nothing(agent.facts))
            } else if goes_back || (self.end.is_some() && self.base.is_none()) {
                Self::without_new_entries(agent, server, newest)
            } else {
                self.with_new_entries(agent, server)
            };
            kept.extend(choice.map(|choice| (agent.number, choice)));
        }
        let titles = listed(self.restarted.iter().map(|server| draft.title(server.at)));
        let cause = format!(
            "Raft's terms have begun again on {titles}, as after a deleted raft.db or raft/wal, so a start, a backup \
             or a peers.json can erase all writes since"
        );
        let warning = newest
            .filter(|_| !goes_back)
            .map(|end| format!("{} are given up", self.only_in_snapshot(draft, &rivals, end)));
        Ok(Lowering { kept, cause, warning })
    }

    /// Chooses for a server if the new history counts. `None` leaves it as it is.
    fn with_new_entries(&self, agent: &Agent<'a>, server: Option<&Restarted<'a>>) -> Option<Kept> {
        let Some(server) = server else {
            // Without new entries, a later snapshot is just the newest data, for which a later stage asks.
            let newest = self.restarted.iter().flat_map(|it| &it.old).map(|it| it.end.index).max();
            let is_needless = |it: &&Snapshot| self.base.is_some() || Some(it.at.index) <= newest;
            return self.left_over(agent).filter(is_needless).map(|_| Kept::nothing(agent.facts));
        };
        let stays = |it: &&Reading| {
            server.written.is_none() && self.base.is_none_or(|base| it.end.index <= base)
        };
        let old = server.old.iter().copied().filter(stays).max_by_key(|it| it.end.index);
        let Some(reading) = server.whole.or(old) else { return Some(Kept::nothing(agent.facts)) };
        let kept = Kept::only(agent.facts, reading);
        if server.old.contains(&reading) && !self.has_passed(reading.end.term) {
            return Some(kept.lowered());
        }
        let is_loaded = reading.details.snapshot == agent.facts.details.raft.snapshot;
        let has_rival =
            server.old.iter().any(|it| self.base.is_some_and(|base| it.end.index > base));
        (!is_loaded || has_rival).then_some(kept)
    }

    /// Chooses for a server if only old snapshots are left: that with this last entry, or else the newest.
    fn without_new_entries(
        agent: &Agent<'a>,
        server: Option<&Restarted<'a>>,
        end: Option<u64>,
    ) -> Option<Kept> {
        let Some(server) = server else {
            let own = agent.facts.details.raft.snapshot.as_ref().map(|snapshot| snapshot.at.index);
            let has_more = agent.facts.log().is_some() || (own.is_some() && own != end);
            return (end.is_some() && has_more).then(|| Kept::nothing(agent.facts));
        };
        let old = server.old.iter().filter(|it| end.is_none_or(|end| it.end.index == end));
        Some(match old.max_by_key(|it| it.end) {
            Some(reading) => Kept::only(agent.facts, reading).without_log(),
            None => Kept::nothing(agent.facts),
        })
    }

    /// Returns whether elections have raised the newest log to this term, which it then passes on to all servers.
    fn has_passed(&self, term: u64) -> bool {
        let whole = self.restarted.iter().filter_map(|it| it.whole?.log.as_ref());
        let logs = whole.chain(self.sound.iter().map(|(_, log)| *log));
        self.end.is_some() && logs.map(|log| log.last.term).max() >= Some(term)
    }

    /// Returns the old snapshot of a server that has no log, and so no sign of its own that the terms have begun again.
    fn left_over(&self, agent: &Agent<'a>) -> Option<&'a Snapshot> {
        let raft = &agent.facts.details.raft;
        let snapshot = raft.snapshot.as_ref()?;
        let mut new = self.restarted.iter().filter_map(|server| server.written);
        let is_old = snapshot.at.term > self.end.map_or(Position::FIRST_TERM, |end| end.term)
            || new.any(|it| {
                it.term_at(snapshot.at.index).is_some_and(|term| term != snapshot.at.term)
            });
        (is_old && agent.facts.log().is_none() && raft.restart.is_none()).then_some(snapshot)
    }

    /// Offers both histories. `snapshot` is the newest of the rivals, and belongs to the server `at`.
    fn ask(
        &self,
        draft: &Draft<'a>,
        rivals: &[(usize, &Snapshot)],
        at: usize,
        snapshot: &Snapshot,
    ) -> Refusal {
        let (agent, index) = (&draft.agents[at], snapshot.at.index);
        let hint = if agent.facts.details.raft.has_deposed_tail {
            "; after an ordinary change of the leader, the entries of that log were never confirmed, so the snapshot counts"
        } else {
            ""
        };
        let fallback = Fallback {
            agent: agent.number,
            folder: snapshot.folder.clone(),
            at: snapshot.at,
            time: snapshot.time,
            store: agent.facts.details.raft.store.unwrap_or(Store::Bolt),
        };
        let writes = self.only_in_snapshot(draft, rivals, index);
        let condition =
            format!("To keep the writes since the terms began again, and give up {writes}");
        let give_up = Some(GiveUp { condition, index });
        let text = format!(
            "Raft's terms have begun again, as after a deleted raft.db or raft/wal, and {} of {} has writes that the \
             entries since then do not build on; start no server, and choose which of the two counts{hint}",
            draft.path(at, &snapshot.folder),
            draft.title(at)
        );
        Refusal::new(text).asking(Question::BackTo { fallback: Box::new(fallback), give_up })
    }

    /// Describes the writes of the rivals, of which the newest ends at the entry `end`.
    fn only_in_snapshot(
        &self,
        draft: &Draft<'_>,
        rivals: &[(usize, &Snapshot)],
        end: u64,
    ) -> String {
        let mut titles: Vec<_> = rivals.iter().map(|(at, _)| draft.title(*at)).collect();
        titles.sort_unstable();
        titles.dedup();
        let first = self.base.unwrap_or_default().saturating_add(1);
        format!("the writes of entries {first} to {end} in the snapshots of {}", listed(titles))
    }
}
