//! Decides whether the logs are of one history, and lets the operator choose a side if they may not.
//!
//! Raft guarantees that a term has one leader, so two logs with the same term at an index are equal up to it. A
//! `peers.json` or a restored backup breaks that: two groups can then each elect a leader of the same term. Each
//! function below looks for one trace of that.

use super::draft::{Agent, Draft};
use super::{Kind, Question, Refusal, Side, copies, election, lost};
use crate::details::{RaftDetails, TermHead};
use crate::log::{Log, Position, Server};

/// The log of a server, with the checksums that belong to it.
#[derive(Clone, Copy)]
struct History<'a> {
    log: &'a Log,
    details: &'a RaftDetails,
}

/// Refuses logs that may have forked, unless the operator has given up one side. `named` are the lost agents.
pub(super) fn settle(draft: &mut Draft<'_>, named: &[usize]) -> Result<(), Refusal> {
    // An intact log is given up only to choose a side. A server whose terms have begun again is a side of its own.
    let is_forked = is_forked(draft);
    for &at in named {
        let title = draft.title(at);
        if is_forked || draft.agents[at].log.is_some_and(Log::has_low_term) {
            let text =
                format!("{title} is named as lost, so its writes since the split are given up");
            draft.cause(Kind::RaftData, text);
            draft.discard_log(at);
        } else if !draft.agents[at].is_salvaged() {
            return Err(Refusal::new(format!(
                "{title} is named by --lost, but its log is intact and may have writes that no other has; leave out \
                 --lost, or, if its facts are outdated, leave out their file"
            )));
        }
    }
    if let Some((pair, what)) = first_conflict(draft) {
        let mut sides = Vec::from(pair.map(|tip| side(draft, tip)));
        // A log that neither side keeps is a further history.
        for at in newest_first(draft) {
            if !sides.iter().any(|side| side.keep.contains(&draft.agents[at].number)) {
                sides.push(side(draft, at));
            }
        }
        return Err(Refusal::new(format!(
            "{what}; do not start or join the sides: check the paths, or choose the side whose data counts, and \
             name each server of another side with --lost"
        )).asking(Question::Side(sides)));
    }
    if draft.newest().is_none() && !named.is_empty() {
        return Err(Refusal::new("--lost names every server; keep the side whose data counts"));
    }
    Ok(())
}

/// Returns whether the logs may not be of one history.
pub(super) fn is_forked(draft: &Draft<'_>) -> bool {
    first_conflict(draft).is_some()
}

/// Returns the newest log that conflicts with another one, the newest of those others, and the conflict.
pub(super) fn first_conflict(draft: &Draft<'_>) -> Option<([usize; 2], String)> {
    let logs = newest_first(draft);
    let mut pairs = logs
        .iter()
        .enumerate()
        .flat_map(|(n, &one)| logs[n + 1..].iter().map(move |&other| [one, other]));
    pairs.find_map(|[a, b]| Some(([a, b], conflict(draft, a, b)?)))
}

/// Returns the agents that have an intact log.
fn newest_first(draft: &Draft<'_>) -> Vec<usize> {
    let mut logs = draft.logs();
    logs.sort_by_key(|(_, log)| std::cmp::Reverse(log.last));
    logs.into_iter().map(|(at, _)| at).collect()
}

/// Returns the side on which this log counts. The logs that conflict with it must go, and those that would win over it.
fn side(draft: &Draft<'_>, tip: usize) -> Side {
    let last = draft.agents[tip].log.map(|log| log.last);
    let must_go = |&(at, log): &(usize, &Log)| {
        at != tip && (Some(log.last) > last || conflict(draft, tip, at).is_some())
    };
    let (gone, keep): (Vec<_>, Vec<_>) = draft.logs().into_iter().partition(must_go);
    Side {
        keep: keep.iter().map(|(at, _)| draft.agents[*at].number).collect(),
        lost: gone.iter().map(|(at, _)| lost::word_for_agent(draft, *at)).collect(),
        back_to: None,
    }
}

/// Describes why two logs may not be of one history. A trace of a fork comes first, because it rules out a mere tail.
pub(super) fn conflict(draft: &Draft<'_>, a: usize, b: usize) -> Option<String> {
    [trace_of_fork, replaced_tail, run_since_restore]
        .into_iter()
        .find_map(|trace| trace(draft, a, b).or_else(|| trace(draft, b, a)))
}

/// Returns whether checksums show that the log of `newer` has followed the last leader of the log of `older`.
pub(super) fn has_followed(draft: &Draft<'_>, newer: usize, older: usize) -> bool {
    let both = History::of(&draft.agents[newer]).zip(History::of(&draft.agents[older]));
    both.is_some_and(|(newer, older)| older.shares_last_term(newer))
}

/// Describes why Raft alone cannot have written both logs, or why nothing shows that it has.
fn trace_of_fork(draft: &Draft<'_>, a: usize, b: usize) -> Option<String> {
    let (one, other) = (History::of(&draft.agents[a])?, History::of(&draft.agents[b])?);
    let (first, second) = (draft.title(a), draft.title(b));
    let is_newest = draft.newest().is_some_and(|newest| newest.last == one.log.last);
    let is_shared = |id: &String| other.log.ever_known().any(|server| server.id == *id);
    if has_begun_again_alone(one, other) {
        return Some(format!(
            "the logs of {first} and {second} may contradict each other: the terms of {first} have begun again, as \
             after a deleted raft.db or raft/wal, and nothing shows that {second} has its writes"
        ));
    }
    if is_newest && !one.log.ever_known().any(|server| is_shared(&server.id)) {
        return Some(format!(
            "{first} and {second} have no server in common, so they belong to two clusters"
        ));
    }
    if let Some(index) = one.other_entry_of_a_term(other).or_else(|| one.overwritten_commit(other))
    {
        return Some(format!(
            "the logs of {first} and {second} contradict each other at or before entry {index}"
        ));
    }
    if let Some(index) = one.unproven_after_peers_file(other) {
        let cause = if index == 1 && one.is_bootstrapped() && other.is_bootstrapped() {
            own_cluster(draft, [a, b])
        } else {
            format!(
                "{first} has applied a peers.json at or before entry {index}, and no checksum shows that {second} has \
                 followed it"
            )
        };
        return Some(format!(
            "the logs of {first} and {second} may contradict each other: {cause}"
        ));
    }
    if is_cut_off(draft, one, other) {
        return Some(format!(
            "the logs of {first} and {second} may contradict each other: {first} knows no server with a newer log, as \
             after a peers.json, and {second} no longer has the entries to compare"
        ));
    }
    if has_dropped(one, other, &draft.agents[b]) {
        return Some(format!(
            "the newer log of {first} has dropped {second} and the entries to compare: keep {first}, unless it was \
             recovered without {second} and lacks its writes"
        ));
    }
    if one.log.last != other.log.last && election::are_rivals(draft, a, b) {
        return Some(format!(
            "{first} and {second} can each be elected by other servers, as after a peers.json on only one side"
        ));
    }
    None
}

/// Describes two logs whose first entries have different servers. If only one server is its own only voter, it is named.
fn own_cluster(draft: &Draft<'_>, pair: [usize; 2]) -> String {
    let is_alone = |at: usize| {
        let agent = &draft.agents[at];
        agent.log.is_some_and(|log| log.voters().all(|voter| agent.has_id(&voter.id)))
    };
    let server = match pair.map(is_alone) {
        [true, false] => draft.title(pair[0]),
        [false, true] => draft.title(pair[1]),
        _ => "one of them".to_owned(),
    };
    format!(
        "they begin with different servers, so {server} has probably begun a cluster of its own, as a server with \
         bootstrap_expect = 1 does in an empty directory"
    )
}

fn replaced_tail(draft: &Draft<'_>, a: usize, b: usize) -> Option<String> {
    let (one, other) = (History::of(&draft.agents[a])?, History::of(&draft.agents[b])?);
    let (first, second) = (draft.title(a), draft.title(b));
    let (from, to) = (one.first_replaced(other)?, other.log.last.index);
    Some(format!(
        "the newer log of {first} would replace entries {from} to {to} of {second}: after an ordinary change of the \
         leader they were never confirmed, so keep {first}, unless it was restored from a backup and has run since"
    ))
}

/// Describes an older log that may have gone on after a restore, at entries that cannot be compared any more.
///
/// For example, s1 and s2 were restored from backups that end at entry 30, and wrote entries 31 to 50. The log of s3
/// has a higher term, and begins at entry 100. Only the times of the entries show that s1 and s2 are not just behind.
fn run_since_restore(draft: &Draft<'_>, a: usize, b: usize) -> Option<String> {
    let (older, newer) = (History::of(&draft.agents[a])?, History::of(&draft.agents[b])?);
    let end = older.log.last;
    if end >= newer.log.last || older.log.terms.is_empty() || older.shares_last_term(newer) {
        return None;
    }
    let snapshot = newer.details.snapshot.as_ref().filter(|it| it.at.index >= end.index);
    let is_later = |time: u64| older.details.last_time.is_some_and(|written| written > time);
    let (first, second) = (draft.title(a), draft.title(b));
    // A backup can make a snapshot at any time, so the time of a snapshot can show a fork, but cannot rule one out.
    let next_time = newer.time_after(end.index);
    if next_time.or_else(|| snapshot?.time).is_some_and(is_later) {
        return Some(format!(
            "the log of {first} ends before that of {second}, but was written later, as if {first} has run since it \
             was restored from a backup; each side may have writes that the other lacks"
        ));
    }
    let has_times = older.details.last_time.and(next_time).is_some();
    let is_open = !has_times && !copies::is_unused(draft, a);
    (is_open && is_majority_behind(draft, older.log, newer.log.snapshot?)).then(|| {
        format!(
            "most voters lack confirmed writes of {second}, as after a restore, and the logs have no times that show \
             whether {first} has taken other writes since: keep {second}, unless the restored servers have run"
        )
    })
}

/// Returns whether a majority of a log's voters ends before a snapshot, so that it could take writes on its own.
///
/// A log that this or an earlier plan has set aside counts, too, so each server of the side must be named as lost.
fn is_majority_behind(draft: &Draft<'_>, log: &Log, snapshot: Position) -> bool {
    let is_behind = |voter: &&Server| {
        draft.agents.iter().any(|agent| {
            let emptied = agent.facts.details.raft.emptied.as_ref();
            let is_voter = agent.has_id(&voter.id)
                || emptied.is_some_and(|it| it.address.as_ref() == Some(&voter.address));
            let end = agent.facts.log().map(|log| log.last).or_else(|| emptied?.kept);
            is_voter && end.is_some_and(|end| end.index < snapshot.index)
        })
    };
    log.last.index < snapshot.index && log.voters().filter(is_behind).count() >= log.majority()
}

/// Returns whether a log continues lowered snapshots, and the other one may win over it with the old terms.
fn has_begun_again_alone(one: History<'_>, other: History<'_>) -> bool {
    let is_lowered = |log: &Log| log.configurations.iter().any(|list| list.at.is_lowered());
    let has_entries = !one.log.terms.is_empty() || !one.log.last.is_lowered();
    is_lowered(one.log)
        && has_entries
        && !is_lowered(other.log)
        && one.log.last.term < other.log.last.term
        && other.log.term_at(one.log.last.index) != Some(one.log.last.term)
}

/// Returns whether an older log may have gone on in a group of its own, at entries that the newer one has compacted.
fn is_cut_off(draft: &Draft<'_>, older: History<'_>, newer: History<'_>) -> bool {
    let is_ahead = |server: &Server| {
        let log = draft.holder(server).and_then(|at| draft.agents[at].log);
        log.is_some_and(|log| log.last > older.log.last)
    };
    let since = older.log.configurations.first().map_or(0, |configuration| configuration.at.index);
    older.log.last < newer.log.last
        && since <= newer.log.last.index
        && newer.servers_at(since).is_none()
        && newer.log.servers() != older.log.servers()
        && !older.log.servers().iter().any(is_ahead)
}

/// Returns whether a newer log no longer has a server, and nothing shows that it has that server's entries.
///
/// A server that was down for long looks like this. So does a lost one that returns after a recovery without it, with
/// writes that the survivors never had.
fn has_dropped(newer: History<'_>, older: History<'_>, server: &Agent<'_>) -> bool {
    older.log.last < newer.log.last
        && !newer.log.servers().iter().any(|listed| server.has_id(&listed.id))
        && newer.log.beginning().is_none_or(|at| at < older.log.last)
        && newer.servers_at(older.log.last.index).is_none()
        && !newer.comparisons(older).any(|(_, is_equal)| is_equal)
}

impl<'a> History<'a> {
    fn of(agent: &Agent<'a>) -> Option<Self> {
        Some(Self { log: agent.log?, details: &agent.facts.details.raft })
    }

    /// Returns whether the servers of entry 1 are those of a bootstrap, and not of a `peers.json` at that entry.
    fn is_bootstrapped(self) -> bool {
        self.log.beginning().is_none_or(|end| end.index > 1)
    }

    /// Returns an index at which the logs have different entries of one term, so that the term had two leaders.
    ///
    /// For example, s1 was recovered alone and led term 3, while s2 had already followed another leader of term 3.
    fn other_entry_of_a_term(self, other: Self) -> Option<u64> {
        let differing = self.comparisons(other).filter(|(_, is_equal)| !is_equal);
        // The oldest stored term may have begun earlier, but the beginning of each later one is exact.
        let begins_earlier = |ours: &&Position| {
            other
                .log
                .terms
                .iter()
                .any(|theirs| theirs.term == ours.term && theirs.index < ours.index)
        };
        let beginnings = self.log.terms.iter().skip(1).filter(begins_earlier);
        differing.map(|(index, _)| index).chain(beginnings.map(|first| first.index)).min()
    }

    /// Returns the end of this snapshot if a later leader of the other log did not have it.
    ///
    /// A snapshot has only committed entries, and Raft guarantees that every later leader has those.
    fn overwritten_commit(self, other: Self) -> Option<u64> {
        let end = self.log.snapshot?;
        let overwrites = |entry: &Position| entry.term > end.term && entry.index <= end.index;
        let is_skipped = other.log.last.term > end.term
            && other.log.term_at(end.index).is_some_and(|term| term != end.term);
        (is_skipped || other.log.terms.iter().chain([&other.log.last]).any(overwrites))
            .then_some(end.index)
    }

    /// Returns the place of a `peers.json` in this log, if the other one went on and no checksums show that it followed.
    ///
    /// For example, s1 applied the file at entry 30 and wrote entries 31 to 38 of term 3. s2 has 60 entries, the last 30
    /// of term 3. It looks as if s2 were just ahead, but its term 3 had another leader unless the entries are equal.
    fn unproven_after_peers_file(self, other: Self) -> Option<u64> {
        let split = self.peers_file_unknown_to(other)?;
        let shorter_end = self.log.last.index.min(other.log.last.index);
        // The first entries of any two leaders are equal, so a few equal ones prove nothing if more follow.
        let needed = shorter_end.min(split.saturating_add(TermHead::MAX_ENTRIES as u64));
        let is_proven = |(index, is_equal): (u64, bool)| is_equal && index >= needed;
        let went_together = self.log.last.index > split && self.comparisons(other).any(is_proven);
        (!went_together).then_some(split)
    }

    /// Returns an index at or before which this server applied a `peers.json`, unless the other log had ended by then.
    ///
    /// The file leaves no entry. Its trace is that both logs have different servers at the same place.
    fn peers_file_unknown_to(self, other: Self) -> Option<u64> {
        let differs = |at: Position, ours: &[Server]| {
            other.log.term_at(at.index) == Some(at.term)
                && other.servers_at(at.index).is_some_and(|theirs| theirs != ours)
        };
        let mut oldest_first = self.log.configurations.iter().rev();
        let visible =
            oldest_first.find(|ours| ours.at < other.log.last && differs(ours.at, &ours.servers));
        // A snapshot far beyond the other log still shows the file: it claims that its servers never changed.
        let compacted = || {
            let snapshot = self.details.snapshot.as_ref()?;
            let is_unlogged = snapshot.servers_index == 1
                && other.log.last <= snapshot.at
                && other.log.servers() != snapshot.servers;
            (is_unlogged && self.log.beginning().is_none_or(|at| at < other.log.last))
                .then_some(snapshot.at.index)
        };
        visible.map(|ours| ours.at.index).or_else(compacted)
    }

    /// Returns the first index at which this log, of a newer term, is known to have replaced entries of the other.
    ///
    /// A leader that is cut off leaves such entries, which no client saw confirmed. But the files look the same if s1
    /// and s2 were restored from last night's backups and elected a leader. Their term is then the newest, and would
    /// replace the day of confirmed writes that only s3 has. Only the operator knows which of the two has happened.
    fn first_replaced(self, other: Self) -> Option<u64> {
        if self.log.last.term <= other.log.last.term {
            return None;
        }
        // Terms change only at these places.
        let places =
            [self, other].into_iter().flat_map(|one| one.log.terms.iter().chain([&one.log.last]));
        let differs = |index: &u64| match (self.log.term_at(*index), other.log.term_at(*index)) {
            (Some(ours), Some(theirs)) => ours != theirs,
            _ => false,
        };
        places.map(|at| at.index).filter(differs).min()
    }

    /// Returns whether both logs have equal entries of the last term of this one, so that they had the same leader.
    fn shares_last_term(self, other: Self) -> bool {
        let Some(first) = self.log.terms.last() else { return false };
        self.comparisons(other).any(|(index, is_equal)| is_equal && index >= first.index)
    }

    /// Returns the earliest known time of an entry after this index, which must be before the end of the log.
    fn time_after(self, index: u64) -> Option<u64> {
        let first = self.details.term_heads.first().filter(|head| head.first.index > index);
        first.and_then(|head| head.time).or(self.details.last_time)
    }

    /// Compares the checksums that both logs have for the same entries. Each result has the last of those entries.
    fn comparisons(self, other: Self) -> impl Iterator<Item = (u64, bool)> {
        let blocks = self.log.blocks.iter().filter_map(move |ours| {
            let mut blocks = other.log.blocks.iter();
            let theirs =
                blocks.find(|theirs| (theirs.first, theirs.last) == (ours.first, ours.last))?;
            Some((ours.last.index, ours.sum == theirs.sum))
        });
        let entries = self.single_sums().filter_map(move |(at, ours)| {
            let (_, theirs) = other.single_sums().find(|(place, _)| *place == at)?;
            Some((at.index, ours == theirs))
        });
        blocks.chain(entries)
    }

    fn single_sums(self) -> impl Iterator<Item = (Position, u32)> {
        self.details.term_heads.iter().flat_map(|head| {
            let places =
                (head.first.index..=u64::MAX).map(|index| Position { index, ..head.first });
            places.zip(head.sums.iter().copied())
        })
    }

    /// Returns the servers that were in force at an entry, unless a change may have been dropped from the log.
    fn servers_at(self, index: u64) -> Option<&'a [Server]> {
        let Log { snapshot, terms, configurations, .. } = self.log;
        let found = configurations.iter().find(|configuration| configuration.at.index <= index)?;
        let is_complete = snapshot.is_none_or(|end| end.index <= index)
            || terms.first().is_some_and(|first| first.index <= found.at.index.saturating_add(1));
        is_complete.then_some(&found.servers)
    }
}
