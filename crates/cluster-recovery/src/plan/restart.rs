//! Tells the old history of a server whose terms have begun again from its new one.
//!
//! | word | meaning |
//! |---|---|
//! | old | from before the terms began again |
//! | base | the old snapshot on which the new entries rest |
//! | writer | a server that stores new entries |
//! | whole reading | a snapshot, or none, with which a server has every write up to its last one |
//!
//! For example, s3 has old snapshots up to the entries 60 and 80, and new entries from 61 on. Its whole reading is that
//! with the first snapshot. Raft would load the second, and so replace 20 new writes with old ones.

use super::draft::{Agent, Draft};
use super::lost;
use crate::details::{Entries, Reading, Restart};
use crate::log::Position;

/// A server whose files show that its terms have begun again.
pub(super) struct Restarted<'a> {
    pub(super) at: usize,
    /// Its entries, if they are new.
    pub(super) written: Option<&'a Entries>,
    pub(super) whole: Option<&'a Reading>,
    /// Its intact snapshots that are not part of the new history, apart from being its base.
    pub(super) old: Vec<&'a Reading>,
}

/// Which doubtful entries count as new.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Doubt {
    /// Only those that the files show to be new.
    None,
    /// Also those that end before an old snapshot, unless their time shows that they are older than it.
    Earlier,
    /// Also those that look like the unconfirmed entries of a deposed leader.
    Deposed,
}

/// Returns the given servers that keep their `raft` so far, and are not named as lost.
pub(super) fn servers<'d, 'a>(
    draft: &'d Draft<'a>,
) -> impl Iterator<Item = (usize, &'d Agent<'a>)> {
    let servers = draft.agents.iter().enumerate().filter(|(_, agent)| agent.facts.is_server);
    servers.filter(|(_, agent)| !agent.is_discarded && !lost::is_named(draft, agent))
}

/// Sorts the entries and the snapshots of all such servers.
pub(super) fn all<'a>(draft: &Draft<'a>, doubt: Doubt) -> Vec<Restarted<'a>> {
    let found = servers(draft).filter(|(_, it)| doubt == Doubt::Deposed || !is_deposed(draft, it));
    let found: Vec<_> =
        found.filter_map(|(at, it)| Some((at, it.facts.details.raft.restart.as_ref()?))).collect();
    let shown: Vec<_> = found.iter().filter_map(|(_, it)| shown_as_new(it)).collect();
    let written = |restart: &'a Restart| {
        let entries = restart.entries.as_ref()?;
        let is_new = if shown.is_empty() {
            doubt != Doubt::None && !is_older(entries, restart)
        } else {
            shown_as_new(restart).is_some() || shown.iter().any(|other| other.has(entries.last))
        };
        is_new.then_some(entries)
    };
    let new: Vec<_> = found.iter().filter_map(|(_, restart)| written(restart)).collect();
    let mut all: Vec<_> = found
        .iter()
        .map(|&(at, restart)| {
            let ballot = draft.agents[at].facts.details.raft.ballot.as_ref();
            let term = ballot.map_or(u64::MAX, |ballot| ballot.term);
            Restarted::new(at, restart, written(restart), &new, term)
        })
        .collect();
    // A shortened log can begin after a later old snapshot by chance. Other logs then have new entries before its end.
    let shortened = all.iter().filter(|it| it.whole.is_none()).filter_map(|it| it.written);
    if let Some(first) = shortened.map(|entries| entries.first.index).min() {
        for server in all.iter_mut().filter(|it| it.base().is_some_and(|base| base >= first)) {
            server.whole = None;
        }
    }
    all
}

/// Returns whether the last entries of a server are those of a deposed leader, which the next one replaces.
///
/// A server with a later old snapshot can look deposed. But then another server has begun again with the same term.
/// A flag that names the snapshot answers a question about these entries, so they count then, too.
pub(super) fn is_deposed(draft: &Draft<'_>, agent: &Agent<'_>) -> bool {
    let term = |agent: &Agent<'_>| {
        shown_as_new(agent.facts.details.raft.restart.as_ref()?).map(|entries| entries.last.term)
    };
    let looks_deposed = |agent: &Agent<'_>| agent.facts.details.raft.has_deposed_tail;
    let shares_term =
        |other| !looks_deposed(other) && term(other).is_some_and(|it| Some(it) == term(agent));
    let end = agent.facts.details.raft.snapshot.as_ref().map(|snapshot| snapshot.at.index);
    looks_deposed(agent)
        && !draft.agents.iter().any(shares_term)
        && ![draft.choices.back_to, draft.choices.give_up_snapshot].contains(&end)
}

impl<'a> Restarted<'a> {
    /// `new` has the new entries of all servers, and `term` is the current term of this one.
    fn new(
        at: usize,
        restart: &'a Restart,
        written: Option<&'a Entries>,
        new: &[&Entries],
        term: u64,
    ) -> Self {
        let intact = || restart.readings.iter().filter(|it| it.details.snapshot.is_some());
        let is_continued = |it: &Reading| written.is_some_and(|own| own.follow(it.end));
        let continued = intact().find(|it| is_continued(it) && it.log.is_some());
        let is_new = |it: &&Reading| {
            let is_outranked =
                |old: &Reading| old.end.term > it.end.term && old.end.index < it.end.index;
            // The leader has sent the base after this snapshot was made, so an equal term is a coincidence.
            let is_before_base = continued.is_some_and(|base| {
                base.end.index < it.end.index && it.time_ms.is_some() && it.time_ms < base.time_ms
            });
            let fits = new.iter().any(|entries| entries.has(it.end))
                || (is_continued(it)
                    && !it.end.is_lowered()
                    && written.is_some_and(|own| it.end.term <= own.first.term));
            // For example, a `peers.json` has put entries 61 to 90 into this snapshot. The server has then loaded the
            // old one, and has written other entries from 61 on.
            let is_replaced = written.is_some_and(|own| {
                own.terms
                    .iter()
                    .any(|first| first.term > it.end.term && first.index <= it.end.index)
            });
            !is_replaced
                && (restart.readings.iter().any(is_outranked)
                    || (fits && it.end.term <= term && !is_before_base))
        };
        let (made_since, old): (Vec<_>, Vec<_>) = intact().partition(is_new);
        let alone = restart.readings.iter().find(|it| it.folder.is_none() && it.log.is_some());
        let whole = made_since.into_iter().max_by_key(|it| it.end.index);
        Self {
            at,
            written,
            whole: whole.or(continued).or(alone.filter(|_| written.is_some())),
            old,
        }
    }

    /// Returns the last entry of its base, if its log begins directly after that.
    pub(super) fn base(&self) -> Option<u64> {
        self.whole.filter(|whole| self.old.contains(whole)).map(|whole| whole.end.index)
    }

    /// Returns its last new entry, which a snapshot may have in place of the log.
    pub(super) fn last_new(&self) -> Option<Position> {
        let snapshot = self.whole.filter(|_| self.base().is_none()).map(|whole| whole.end);
        let entry = self.written.map(|entries| entries.last);
        [snapshot, entry].into_iter().flatten().max_by_key(|end| end.index)
    }
}

/// Returns the entries if they contradict a snapshot, or follow one whose term was lowered for them.
fn shown_as_new(restart: &Restart) -> Option<&Entries> {
    let entries = restart.entries.as_ref()?;
    let shows =
        |end: Position| entries.contradict(end) || (end.is_lowered() && entries.follow(end));
    restart.readings.iter().any(|it| shows(it.end)).then_some(entries)
}

/// Returns whether the times show that entries are older than a snapshot, as those of a log that was put back are.
fn is_older(entries: &Entries, restart: &Restart) -> bool {
    let made_ms = restart.readings.iter().max_by_key(|it| it.end).and_then(|it| it.time_ms);
    entries.last_time.zip(made_ms).is_some_and(|(written, made_ms)| written < made_ms / 1000)
}
