//! The record of a recovery in a data directory, from which an interrupted one continues.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use cluster_recovery::{AppliedMap, Emptied, Facts, Log, PeersFile, Raft, Server};
use serde::{Deserialize, Serialize};
use serfsnap_files::failure::{Cause, Failure};
use serfsnap_files::layout::{JOURNAL, UNDO_FOLDER};
use serfsnap_files::tree;

use super::LongLists;
use super::old_facts::OldFacts;
use super::progress::Progress;

/// The maximum size of a journal, which is eight times that of the largest facts that `doctor` reads.
const MAX_BYTES: u64 = 256 << 20;

/// The newest recovery of a directory.
#[derive(Clone, Serialize, Deserialize)]
pub struct Journal {
    /// The id of the plan.
    pub plan: String,
    /// The facts from which the plan was made.
    pub before: Facts,
    /// The facts of other machines that the plan makes outdated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub old_facts: Vec<OldFacts>,
    /// The checksum of each server from which the plan was made. Version 0.7.0 has none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub servers: Vec<u32>,
    /// Whether the plan had servers that were only given as facts. Version 0.7.0 does not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub has_other_machines: Option<bool>,
    /// The servers of the `peers.json` that the plan gives this directory.
    pub peers: Option<Vec<Server>>,
    /// The number of servers in the plan's `peers.json`, also if only others get it, or 0. Version 0.7.0 has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer_count: Option<usize>,
    /// Set if this recovery or an earlier one has emptied the log. Without a folder, it was this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub emptied: Option<Emptied>,
    /// The names of servers by id, which the edited snapshots may no longer show. `--lost` still needs them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub server_names: BTreeMap<String, String>,
    /// The names and addresses that the plan gives the servers. Version 0.6.0 and older ones do not keep that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub applied_map: Option<AppliedMap>,
    /// The facts after the last step; `None` until then.
    pub after: Option<Facts>,
    /// What an undo needs. Version 0.2.0 has it only in `undo.sh`.
    pub undo: Option<super::undo_record::Record>,
    /// How far the server had run when an undo began, so that a repeated undo gives up no later writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before_undo: Option<Progress>,
    /// The folder with the journal and the old files.
    #[serde(skip)]
    pub folder: PathBuf,
}

impl Journal {
    /// Reads the newest journal. A folder without one is from a recovery that was undone, or that changed nothing.
    pub fn newest(directory: &Path) -> Result<Option<Self>, Failure> {
        Self::newest_first(directory)?.next().transpose()
    }

    /// Reads the journals of a directory one by one.
    pub(super) fn newest_first(
        directory: &Path,
    ) -> Result<impl Iterator<Item = Result<Self, Failure>> + use<>, Failure> {
        let all = directory.join(UNDO_FOLDER);
        let folders = match tree::entries(&all) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            entries => entries.map_err(|error| not_read(&all, error.into()))?,
        };
        let journals = folders.iter().map(|folder| folder.join(JOURNAL));
        let paths: BTreeSet<_> = journals.filter(|path| tree::is_file(path)).collect();
        Ok(paths
            .into_iter()
            .rev()
            .map(|path| Self::read(&path).map_err(|why| not_read(&path, why))))
    }

    fn read(path: &Path) -> Result<Self, Cause> {
        if tree::size_bytes(path) > MAX_BYTES {
            let why = format!("it has more than {} MiB; restore it from a backup", MAX_BYTES >> 20);
            return Err(why.into());
        }
        let journal: Self = serde_json::from_reader(io::BufReader::new(tree::open(path)?))?;
        Ok(Self { folder: path.with_file_name(""), ..journal })
    }

    /// Adds what the files alone do not show: that a wiped directory is a server's, whose `peers.json` it has, where
    /// its old log is, and the names of lost servers.
    pub fn complete(&self, facts: &mut Facts) {
        facts.details.gossip.server_names.clone_from(&self.server_names);
        facts.is_server |= self.before.is_server && facts.raft == Raft::Empty;
        let lacks_kept = |emptied: &&Emptied| match &facts.raft {
            Raft::Log(log) => Some(log.last) < emptied.kept && log.last < emptied.newest,
            raft => *raft == Raft::Empty,
        };
        if let Some(mut emptied) = self.emptied.as_ref().filter(lacks_kept).cloned() {
            if emptied.folder.is_empty() {
                let name = self.folder.file_name().unwrap_or_default().to_string_lossy();
                emptied.folder = format!("{UNDO_FOLDER}/{name}");
            }
            facts.details.raft.emptied = Some(emptied);
        }
        // A second recovery keeps the file of the first one, if that is still right.
        let is_inherited = |servers: &Vec<Server>| matches!(&self.before.peers_file, Some(PeersFile::Planned(planned)) if planned == servers);
        if let Some(PeersFile::Servers(servers)) = &facts.peers_file
            && (self.peers.as_ref() == Some(servers) || is_inherited(servers))
            && self.has_same_log(facts)
        {
            facts.peers_file = Some(PeersFile::Planned(servers.clone()));
        }
    }

    /// Returns whether another version has begun this recovery and not finished it, so that it can only be undone.
    ///
    /// To continue it, this version would need a plan for the facts from before, which are of another edition.
    pub fn needs_undo(&self) -> bool {
        self.after.is_none() && !self.before.is_current()
    }

    /// Returns whether the agent has not run since the recovery. A step by hand, such as the copy of a keyring, is no run.
    pub(super) fn has_left(&self, now: &Facts) -> bool {
        self.after
            .as_ref()
            .is_some_and(|after| after.raft == now.raft && after.gossip == now.gossip)
    }

    /// Returns whether nothing but this recovery has changed the directory since `before`.
    ///
    /// The facts of a finished recovery of another edition never match, so its directory gets a new plan.
    pub(super) fn explains(&self, now: &Facts) -> bool {
        let is_untouched = || {
            !now.is_running
                && !self.has_new_vote(now)
                && (self.has_same_log(now) || now.raft == Raft::Empty)
        };
        self.after.as_ref().map_or_else(is_untouched, |after| after.matches(now))
    }

    /// Returns whether an undo has begun to change files, and has not ended.
    pub(super) fn is_undoing(&self) -> bool {
        self.undo.as_ref().is_some_and(|record| record.is_begun)
    }

    /// Returns whether Raft has run in the directory since the recovery began, or since an interrupted undo began.
    pub fn has_run(&self, now: &Facts) -> bool {
        if let Some(after) = self.after.as_ref().filter(|_| !self.is_undoing()) {
            // Another edition can describe the same log in other words.
            let has_other_log = if after.is_current() {
                now.raft != after.raft
            } else {
                Progress::of(now).log != Progress::of(after).log
            };
            // A server without entries may still have voted. It creates `peers.info` at its first start.
            let has_started = now.has_peers_info && !after.has_peers_info;
            return has_other_log || has_started || self.has_new_vote(now);
        }
        // Halfway, the log can be missing or lack a part. Only one that has advanced shows a run.
        let log = Progress::of(now).log;
        let has_advanced = log.is_some() && self.known_progress().all(|known| known.log != log);
        (has_advanced && !self.has_same_log(now)) || self.has_new_vote(now)
    }

    /// Returns whether the server has taken part in an election, which shows also if its log is empty or damaged.
    ///
    /// The logs that a recovery writes have no vote, and the facts of some other editions leave it out.
    fn has_new_vote(&self, now: &Facts) -> bool {
        let ballot = &now.details.raft.ballot;
        self.before.is_current()
            && ballot.as_ref().is_some_and(|ballot| ballot.vote_term > 0)
            && self.known_progress().all(|known| known.ballot != *ballot)
    }

    /// Returns the states that the directory has had without a run of its server.
    fn known_progress(&self) -> impl Iterator<Item = Progress> {
        self.after.iter().chain([&self.before]).map(Progress::of).chain(self.before_undo.clone())
    }

    /// Returns whether the log is the one from before, or the empty one with which the server goes back to a snapshot.
    fn has_same_log(&self, now: &Facts) -> bool {
        let snapshot = self.before.details.raft.snapshot.as_ref().map(|snapshot| snapshot.at);
        let is_at_snapshot =
            |log: &Log| Some(log.last) == snapshot && log.current_term == log.last.term;
        // Until all damaged snapshots have moved away, the reason of the damage can change.
        let is_salvaged = matches!(self.before.raft, Raft::Damaged(_))
            && now.details.raft.snapshot == self.before.details.raft.snapshot
            && now.log().map_or(snapshot.is_some(), is_at_snapshot);
        now.raft == self.before.raft || is_salvaged || self.has_other_snapshots(now)
    }

    /// Returns whether only the snapshots differ, of a server whose terms have begun again.
    fn has_other_snapshots(&self, now: &Facts) -> bool {
        let before = &self.before.details.raft;
        let Some(restart) = &before.restart else { return false };
        let is_known = |log: &Log| {
            let stored = restart.entries.iter().map(|entries| entries.last);
            let mut ends = stored.chain(restart.readings.iter().map(|reading| reading.end));
            ends.any(|end| end.index == log.last.index)
        };
        let is_emptied =
            |log: &Log| log.snapshot == Some(log.last) && log.current_term == log.last.term;
        let has_same_vote = now.details.raft.ballot == before.ballot;
        now.log().map_or(has_same_vote, |log| is_known(log) && (has_same_vote || is_emptied(log)))
    }

    pub fn to_bytes(&self, lists: &LongLists) -> Result<Vec<u8>, Failure> {
        let mut whole = self.clone();
        for facts in whole.after.iter_mut().chain([&mut whole.before]) {
            *facts = lists.unpacked(facts).into_owned();
        }
        serde_json::to_vec(&whole).map_err(|error| {
            Failure::new(error).context("the record of the recovery cannot be made")
        })
    }
}

fn not_read(path: &Path, cause: Cause) -> Failure {
    Failure::at(path, cause).context("cannot read the record of an earlier recovery")
}
