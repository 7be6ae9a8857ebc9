//! Finds out whether the undo of one directory can lose confirmed writes.
//!
//! Each server is undone alone, often on a machine of its own. The kind of the plan decides what is possible:
//!
//! - A plan with a `peers.json`, lowered terms, `--back-to` or `--any-order` may begin a new history, and every server
//!   keeps its whole `raft`. All can return to the old history at any time, but after a start only with consent.
//!   For example, s1 is recovered alone, and the wiped s3 then fetches its log.
//!   The undo gives s1 its old log, and leaves s3 empty again.
//! - Any other plan continues the history, and copies no log. It can be undone only until Raft runs again.
//!   For example, the damaged log of s3 moves away, and s3 then fetches and confirms new entries.
//!   With its old files, s3 would forget what it has confirmed, while s1 and s2 cannot go back.
//!
//! A server that has not run has no writes to lose. But its old log can win an election, and so erase the writes of
//! servers on other machines, whose files cannot be read here. Such an undo needs consent, too.
//!
//! An emptied server votes for any log. So a stale log that returns before the better ones can also erase writes from
//! before the recovery. The servers must be undone in the reverse order of their steps.

use std::cmp::Reverse;
use std::path::Path;

use cluster_recovery::read::{self, DirectoryError};
use cluster_recovery::{Facts, Log, Position, Raft};
use serfsnap_files::failure::{Cause, Failure};
use serfsnap_files::output::escape::{shown, shown_path};

use super::input_summary::time_text;
use super::journal::Journal;
use super::progress::checksum;
use super::undo_record::Record;

/// The writes that an undo gives up. All text from files is escaped.
pub struct Loss {
    /// Why the undo can lose writes.
    pub cause: String,
    /// The line above the offered command, which says which writes these are.
    pub condition: String,
    /// The value of `--give-up-writes`. It is another one for another recovery, and after further writes.
    pub consent: String,
}

/// The undo of one data directory.
pub struct Undo<'a> {
    pub journal: &'a Journal,
    pub record: &'a Record,
    /// The data directory.
    pub path: &'a Path,
    /// Its present facts.
    pub now: &'a Facts,
    /// Whether the folder has all old files. An interrupted recovery may not have moved them there.
    pub is_complete: bool,
}

impl Undo<'_> {
    /// Returns the writes that the operator must give up, if there can be any. Fails if no consent is enough.
    pub fn loss(&self) -> Result<Option<Loss>, Cause> {
        let since = self.loss_since()?;
        let first = self.must_come_first()?;
        let Some(old) = self.journal.before.log().filter(|_| !first.is_empty()) else {
            return Ok(since.or_else(|| self.loss_elsewhere()));
        };
        let order = format!(
            "the old log of this server can win an election before the others have theirs, and erase writes from \
             before the recovery; first undo it on {}",
            first.join(", then on ")
        );
        let only = "Only after the undo on each of these servers that still exists";
        let otherwise =
            format!("otherwise this gives up the writes after entry {}", old.last.index);
        Ok(Some(match since {
            Some(Loss { cause, condition, consent }) => Loss {
                cause: format!("{cause}; also, {order}"),
                condition: format!("{only}; {otherwise}. {condition}"),
                consent,
            },
            None => Loss {
                cause: order,
                condition: format!(
                    "{only}, and if none has started since the recovery; {otherwise}"
                ),
                consent: self.consent(self.now),
            },
        }))
    }

    /// Names the servers that must get their old files back before this one, in their order, unless they have.
    fn must_come_first(&self) -> Result<Vec<String>, Cause> {
        let Journal { before, emptied, old_facts, plan, .. } = self.journal;
        let is_due = before.raft != self.now.raft && !self.record.is_begun;
        let Some((old, emptied)) = before.log().zip(emptied.as_ref()).filter(|_| is_due) else {
            return Ok(Vec::new());
        };
        let is_here = |facts: &Facts| {
            facts.host == before.host
                && self.neighbours().any(|it| it == Path::new(&facts.directory))
        };
        let remote = old_facts.iter().map(|it| &it.facts).filter(|facts| !is_here(facts));
        let mut changed: Vec<_> = remote.cloned().collect();
        for other in self.neighbours() {
            let journals = Journal::newest_first(other)?.collect::<Result<Vec<_>, _>>()?;
            changed.extend(journals.into_iter().find(|it| it.plan == *plan).map(|it| it.before));
        }
        let rank = |facts: &Facts| match &facts.raft {
            // With its `peers.json`, it would lead beside the old voters.
            Raft::Log(log) if log.last == emptied.newest => {
                self.has_majority().then_some((2, None))
            }
            // It had no vote.
            Raft::Damaged(_) => Some((1, None)),
            Raft::Log(log) if log.last > old.last && log.last < emptied.newest => {
                Some((0, Some(log.last)))
            }
            _ => None,
        };
        changed.retain(|facts| rank(facts).is_some());
        changed.sort_by_key(|facts| Reverse(rank(facts)));
        Ok(changed.iter().map(|it| shown_path(format!("{}:{}", it.host, it.directory))).collect())
    }

    /// Returns the loss if a server on this machine has run since the recovery.
    fn loss_since(&self) -> Result<Option<Loss>, Cause> {
        if self.journal.has_run(self.now) {
            return self.after_run("this server", self.journal, self.now).map(Some);
        }
        // The undo has had its consent, and must end.
        if self.record.is_begun {
            return Ok(None);
        }
        for other in self.neighbours() {
            if let Some((journal, now)) = run_since(other, &self.journal.plan)? {
                return self.after_run(&shown_path(other), &journal, &now).map(Some);
            }
        }
        Ok(None)
    }

    /// Returns the loss if the old log can erase what servers on other machines may have written.
    fn loss_elsewhere(&self) -> Option<Loss> {
        let can_erase = !self.record.is_begun
            && self.has_unseen_servers()
            && (self.has_higher_term() || self.has_majority());
        can_erase.then(|| Loss {
            cause: "this server has not run since the recovery, but its old log can win an election and erase the \
                    writes of servers on other machines, which may have run"
                .to_owned(),
            condition: "If no server has started since the recovery, or to give up all writes since then".to_owned(),
            consent: self.consent(self.now),
        })
    }

    /// Describes the loss after a run of the server that has this journal and these facts.
    fn after_run(&self, server: &str, journal: &Journal, now: &Facts) -> Result<Loss, Cause> {
        // Damage changes a log, too, and hides whether the server has run.
        let has = if matches!(now.raft, Raft::Log(_) | Raft::Empty) { "has" } else { "may have" };
        let has_all_logs = self.record.keeps_logs && self.is_complete;
        if !has_all_logs && !self.has_needed_log() {
            return Err(format!(
                "{server} {has} run since, and this recovery has no copy of every server's log; old files do not fit a \
                 cluster that has moved on, so run `serfsnap doctor` on all servers instead"
            )
            .into());
        }
        Ok(Loss {
            cause: format!(
                "{server} {has} run since the recovery, so the undo can lose confirmed writes"
            ),
            condition: format!(
                "To give up all writes since the recovery: {}",
                writes(server, journal, now)
            ),
            consent: self.consent(now),
        })
    }

    /// Returns whether the recovery has set a log aside that the server has not got back, as `doctor` may find.
    fn has_needed_log(&self) -> bool {
        let own = self.journal.emptied.as_ref().filter(|emptied| emptied.folder.is_empty());
        let is_readable = matches!(self.now.raft, Raft::Empty | Raft::Log(_));
        let last = self.now.log().map(|log| log.last);
        self.is_complete
            && is_readable
            && own.is_some_and(|it| last < it.kept && last < Some(it.newest))
    }

    /// Returns the directories of the plan's other servers that are on this machine.
    fn neighbours(&self) -> impl Iterator<Item = &Path> {
        // A copy of a directory does not belong to the neighbours of the original.
        let is_original = Path::new(&self.journal.before.directory) == self.path;
        let all = self.record.neighbours.iter().map(Path::new);
        all.filter(move |other| is_original && other.is_dir())
    }

    /// Returns whether the plan had servers on other machines, whose files cannot be read here.
    fn has_unseen_servers(&self) -> bool {
        let Journal { has_other_machines, old_facts, .. } = self.journal;
        let guessed = || !old_facts.is_empty() || self.servers() > 1 + self.record.neighbours.len();
        has_other_machines.unwrap_or_else(guessed) && self.servers() > 1 + self.neighbours().count()
    }

    /// Returns whether the old log ends in a later term than the one that has replaced it, so that it gets every vote.
    fn has_higher_term(&self) -> bool {
        let newest = self.journal.emptied.as_ref().map(|emptied| emptied.newest);
        let ends = end(&self.journal.before).zip(end(self.now).or(newest));
        ends.is_some_and(|(old, new)| old.term > new.term)
    }

    /// Returns whether a `peers.json` lets some servers take writes, while the others are a majority of the old voters.
    ///
    /// For example, s1 is the only voter after the recovery. After their undo, s2 and s3 elect a leader without it.
    fn has_majority(&self) -> bool {
        let Journal { before, after, peers, peer_count, .. } = self.journal;
        let is_unchanged = after.is_none() && before.raft == self.now.raft;
        let Some(old) = before.log().filter(|_| self.record.keeps_logs && !is_unchanged) else {
            return false;
        };
        let own = peers.as_ref().map(Vec::len);
        let voters = own.or(*peer_count).unwrap_or_else(|| self.newest_elsewhere());
        // Each of one or two voters has every write.
        let is_needed = own.is_some_and(|voters| majority(voters) == voters);
        voters > 0
            && !is_needed
            && self.servers() >= majority(voters) + majority(old.voters().count())
    }

    /// Returns the number of servers on other machines that had the newest log, which a `peers.json` lists.
    fn newest_elsewhere(&self) -> usize {
        let Some(emptied) = &self.journal.emptied else { return 0 };
        self.journal.old_facts.iter().filter(|it| end(&it.facts) == Some(emptied.newest)).count()
    }

    /// Returns the number of servers in the plan, which is a guess for the journals of version 0.7.0 and older ones.
    fn servers(&self) -> usize {
        let Journal { servers, before, peers, old_facts, .. } = self.journal;
        if !servers.is_empty() {
            return servers.len();
        }
        let listed = peers.as_deref().or_else(|| before.log().map(Log::servers));
        listed.map_or(0, <[_]>::len).max(1 + old_facts.len())
    }

    fn consent(&self, shown: &Facts) -> String {
        let name = self.journal.folder.file_name().unwrap_or_default();
        let recovery = [name.as_encoded_bytes(), self.journal.plan.as_bytes()].concat();
        format!("{:08x}", crc32c::crc32c_append(checksum(shown), &recovery))
    }
}

/// Reads a data directory, also one without files.
pub fn present_facts(path: &Path) -> Result<Facts, Cause> {
    match read::directory(path, None) {
        // An interrupted undo may have moved all files of the agent.
        Err(DirectoryError::NoAgent) => Ok(Facts::default()),
        facts => facts.map_err(|error| {
            let words = shown(error.to_string().as_bytes());
            Failure::new(error).in_other_words(words).into()
        }),
    }
}

/// Returns the journal of a plan in a directory and the present facts, if the server has run since that plan.
fn run_since(directory: &Path, plan: &str) -> Result<Option<(Journal, Facts)>, Cause> {
    let mut journals = Vec::new();
    for journal in Journal::newest_first(directory)? {
        let journal = journal?;
        let is_wanted = journal.plan == plan;
        journals.push(journal);
        if is_wanted {
            let now = present_facts(directory)?;
            // What a later recovery has changed is no run.
            let next = std::iter::once(&now).chain(journals.iter().map(|later| &later.before));
            let has_run = journals.iter().zip(next).any(|(journal, next)| journal.has_run(next));
            return Ok(journals.pop().filter(|_| has_run).map(|journal| (journal, now)));
        }
    }
    Ok(None)
}

/// Names the entries that a server has got since its recovery.
fn writes(server: &str, journal: &Journal, now: &Facts) -> String {
    let newest = journal.emptied.as_ref().map(|emptied| emptied.newest);
    let start = journal.after.as_ref().and_then(end).or(newest).or_else(|| end(&journal.before));
    let first = start.unwrap_or_default().index.saturating_add(1);
    let time = now.details.raft.last_time.map(|time| format!(" (the last of {})", time_text(time)));
    match &now.raft {
        Raft::Log(log) if log.last.index >= first => format!(
            "entries {first} to {} of Raft{} on {server}, and any later ones on other servers",
            log.last.index,
            time.unwrap_or_default()
        ),
        Raft::Log(_) | Raft::Empty => {
            format!("any entries of Raft from {first} on, of which {server} has none")
        }
        _ => format!(
            "any entries of Raft from {first} on, which cannot be counted in the damaged log of {server}"
        ),
    }
}

/// Returns the last entry with which a server would stand for election, if it has any.
fn end(facts: &Facts) -> Option<Position> {
    let snapshot = facts.details.raft.snapshot.as_ref().map(|snapshot| snapshot.at);
    facts.log().map(|log| log.last).or(snapshot)
}

const fn majority(voters: usize) -> usize {
    voters / 2 + 1
}
