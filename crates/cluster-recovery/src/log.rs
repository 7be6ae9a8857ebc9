//! What a Raft directory says about its server, without any stored data.

use serde::{Deserialize, Serialize};

/// A summary of the log and the snapshots that a server would load.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Log {
    /// The format of the log.
    pub store: Store,
    /// The newest term of which the server has heard. It does not show which log is newest.
    pub current_term: u64,
    /// The last entry, or the newest snapshot if no entry follows it.
    pub last: Position,
    /// The end of the newest snapshot. All entries up to it were committed.
    pub snapshot: Option<Position>,
    /// The first stored entry of each of the newest terms, oldest first.
    pub terms: Vec<Position>,
    /// The newest configurations, the one in force first.
    pub configurations: Vec<Configuration>,
    /// Checksums of ranges of entries, to compare with those of other servers.
    pub blocks: Vec<Block>,
}

/// The format in which a server keeps its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Store {
    /// `raft/raft.db`.
    Bolt,
    /// `raft/wal`.
    Wal,
}

/// The place of an entry in a log. Positions compare as in an election: by term, then by index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Position {
    /// The term of the leader that wrote the entry.
    pub term: u64,
    /// The number of the entry, from 1.
    pub index: u64,
}

/// The servers of a cluster at some time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    /// The entry that has this configuration, or the end of the snapshot that has it.
    pub at: Position,
    /// The servers, sorted by id.
    pub servers: Vec<Server>,
}

/// A server as Raft knows it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Server {
    /// The node id.
    pub id: String,
    /// The host and the RPC port.
    pub address: String,
    /// Whether the server votes.
    pub is_voter: bool,
}

/// A checksum of consecutive entries.
///
/// Raft guarantees that two logs with the same entry at `last` are equal up to it, so their sums must be equal, too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    /// The index of the first entry.
    pub first: u64,
    /// The last entry.
    pub last: Position,
    /// The checksum of the index, term, type and data of the entries.
    pub sum: u32,
}

impl Position {
    /// The lowest term of an entry. A new cluster has only its first entry in it, and is first led in the next one.
    pub(crate) const FIRST_TERM: u64 = 1;

    /// Returns whether this can only be of a cluster whose terms have begun again, or of a snapshot lowered for that.
    pub(crate) const fn is_lowered(self) -> bool {
        self.term == Self::FIRST_TERM && self.index > 1
    }
}

impl Log {
    /// Returns the servers of the configuration in force.
    #[must_use]
    pub fn servers(&self) -> &[Server] {
        self.configurations.first().map_or(&[], |configuration| &configuration.servers)
    }

    /// Returns the servers of the configuration in force that vote.
    pub fn voters(&self) -> impl Iterator<Item = &Server> {
        self.servers().iter().filter(|server| server.is_voter)
    }

    /// Returns the number of votes that an election or a write needs.
    pub(crate) fn majority(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    /// Returns the servers of all configurations, the newest first.
    pub fn ever_known(&self) -> impl Iterator<Item = &Server> {
        self.configurations.iter().flat_map(|configuration| &configuration.servers)
    }

    /// Returns whether the snapshot has a higher term than the last entry, or than the next entry may get.
    pub(crate) fn has_low_term(&self) -> bool {
        let lowest = self.last.term.min(self.current_term.max(Position::FIRST_TERM));
        self.snapshot.is_some_and(|end| end.term > lowest)
    }

    /// Returns the end of the snapshot that directly precedes the stored entries, as that of a `peers.json` does.
    pub(crate) fn beginning(&self) -> Option<Position> {
        let Some(first) = self.terms.first() else { return self.snapshot };
        let mut ends = self.configurations.iter().map(|configuration| configuration.at);
        ends.find(|at| at.index.checked_add(1) == Some(first.index))
    }

    /// Returns the term of an entry, unless the log ends before it or has dropped it.
    pub(crate) fn term_at(&self, index: u64) -> Option<u64> {
        let Self { last, snapshot, terms, .. } = self;
        let exact = [Some(*last), *snapshot].into_iter().flatten().find(|at| at.index == index);
        let stored = terms.iter().rfind(|first| first.index <= index && index <= last.index);
        exact.or(stored.copied()).map(|at| at.term)
    }
}
