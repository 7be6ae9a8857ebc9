//! What the folder `raft` has beside the summary of its log: its history, its vote and its faults.

use serde::{Deserialize, Serialize};

use crate::log::{Log, Position, Server, Store};

/// Further facts of the folder `raft`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct RaftDetails {
    /// The format of the log, also of a damaged one, if a file shows it.
    pub store: Option<Store>,
    /// The newest snapshot whose checksum is right, also if the log is damaged.
    pub snapshot: Option<Snapshot>,
    /// The damaged snapshots that must move away, such as `raft/snapshots/2-34-1798`, so that the server loads and
    /// sends an intact one.
    pub damaged_snapshots: Vec<String>,
    /// Whether the intact snapshot has a higher term than the server, than a later entry, or than a snapshot with more
    /// entries, as after a deleted `raft.db`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_low_term: bool,
    /// With a low term: the last entry of the old snapshot after which the log begins, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before_low_term: Option<u64>,
    /// The end of a snapshot with more entries than the intact one, which Raft does not load because of its lower term.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outranked: Option<Position>,
    /// Whether the entries after the snapshot are unconfirmed ones of a deposed leader, which was sent that snapshot.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_deposed_tail: bool,
    /// What else the files can mean, if the terms have begun again, or if they look like that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restart: Option<Restart>,
    /// The beginnings of the newest terms, oldest first.
    pub term_heads: Vec<TermHead>,
    /// The Unix time, in seconds, at which the leader wrote the last entry, if the log has it.
    pub last_time: Option<u64>,
    /// The damaged header of a BoltDB file, if the server may silently drop its last write because of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_header: Option<LostHeader>,
    /// The index of the last entry that has only a part of a large value of Consul.
    pub last_chunk: Option<u64>,
    /// The term and the vote, also of a store without entries. `None` if they cannot be read.
    pub ballot: Option<Ballot>,
    /// What a recovery has moved away, while the server has not got it back. The caller fills this in.
    pub emptied: Option<Emptied>,
    /// A BoltDB file that is much larger than its pages.
    pub oversized: Option<Oversized>,
    /// The faults of `raft/wal` in spite of which the log can be read.
    pub wal: WalFaults,
}

/// The parts of a `raft` that may be of two histories.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Restart {
    /// The stored entries after the last gap, whether or not a snapshot leads up to them.
    pub entries: Option<Entries>,
    /// The log with each single snapshot, and without any if it begins at the first entry.
    pub readings: Vec<Reading>,
}

/// Consecutive entries of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Entries {
    /// The first one.
    pub first: Position,
    /// The last one.
    pub last: Position,
    /// The first one of each of the newest terms, oldest first.
    pub terms: Vec<Position>,
    /// The Unix time, in seconds, at which the leader wrote the last one, if the log has it.
    pub last_time: Option<u64>,
}

/// What a server would have if all its snapshots but one moved away.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Reading {
    /// The folder of that snapshot; `None` if all move away.
    pub folder: Option<String>,
    /// Its last entry.
    pub end: Position,
    /// The Unix time, in milliseconds, in its name.
    pub time_ms: Option<u64>,
    /// The log, unless it would be damaged.
    pub log: Option<Log>,
    /// The further facts. They have no `snapshot` if it is damaged.
    pub details: RaftDetails,
}

impl Entries {
    /// Returns the term of one of these entries.
    pub(crate) fn term_at(&self, index: u64) -> Option<u64> {
        let first = self.terms.iter().rfind(|first| first.index <= index)?;
        (index <= self.last.index).then_some(first.term)
    }

    pub(crate) fn has(&self, entry: Position) -> bool {
        self.term_at(entry.index) == Some(entry.term)
    }

    /// Returns whether they begin directly after a snapshot.
    pub(crate) fn follow(&self, end: Position) -> bool {
        end.index.checked_add(1) == Some(self.first.index)
    }

    /// Returns whether those after a snapshot cannot build on it: the next has a lower term, or follows another entry.
    pub(crate) fn contradict(&self, end: Position) -> bool {
        let next = end.index.saturating_add(1);
        let term =
            if next <= self.first.index { Some(self.first.term) } else { self.term_at(next) };
        term.is_some_and(|term| {
            term < end.term || (term > end.term && self.term_at(end.index) == Some(term))
        })
    }
}

/// An intact snapshot of Raft.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Snapshot {
    /// Its folder, such as `raft/snapshots/2-34-1798`; see [`Facts::path`](crate::Facts::path).
    pub folder: String,
    /// Its last entry.
    pub at: Position,
    /// The Unix time, in seconds, in the name of its folder. A copy from the leader has the time of its arrival.
    pub time: Option<u64>,
    /// The servers, sorted by id.
    pub servers: Vec<Server>,
    /// The index of the entry that last changed the servers. It is 1 after a bootstrap or a `peers.json`.
    pub servers_index: u64,
}

/// The checksums of the first entries of a term.
///
/// After a `peers.json` or a restored backup, two leaders can have the same term. These sums tell their logs apart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TermHead {
    /// The first stored entry of the term.
    pub first: Position,
    /// The checksum of that entry and of each following one of the term, at most [`Self::MAX_ENTRIES`].
    pub sums: Vec<u32>,
    /// The Unix time, in seconds, at which the leader wrote the first of them, if the log has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<u64>,
}

impl TermHead {
    /// The maximum number of entries. The first few are the same for every leader; later ones have times and ids.
    pub const MAX_ENTRIES: usize = 32;
    /// The maximum number of terms of a log that get a head, which keeps facts small.
    pub const MAX_TERMS: usize = 8;
}

/// What a server has stored for elections.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Ballot {
    /// The newest term of which it has heard.
    pub term: u64,
    /// The term of its last vote, or 0.
    pub vote_term: u64,
    /// The RPC address of the candidate that got this vote.
    pub vote: Option<String>,
}

/// The trace of a recovery that has given a server an empty log, because the data remained on another one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Emptied {
    /// The folder of that recovery, from the data directory.
    pub folder: String,
    /// The last entry of the log that is kept there, if that is intact.
    pub kept: Option<Position>,
    /// The last entry of the log on which the recovery relied.
    pub newest: Position,
    /// Whether the recovery was one for any start order.
    pub is_any_order: bool,
    /// The RPC address that Raft had for the server, which the remaining logs may not list.
    pub address: Option<String>,
}

/// A damaged header of `raft.db` or `wal-meta.db`, which may be the newer of the two.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct LostHeader {
    /// The last entry that the log had with this header, if that can still be read.
    pub last: Option<Position>,
}

/// A BoltDB file that goes on far beyond its last page, as after damage to the file system.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Oversized {
    /// The path from the data directory.
    pub file: String,
    /// The size of the file.
    pub size_bytes: u64,
    /// The end of its last page.
    pub used_bytes: u64,
    /// Its beginning with both headers, which each write changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub head: Option<Head>,
}

impl Oversized {
    /// The size from which an agent is taken to exit. It maps the whole file, and a process has about twice this space.
    pub(crate) const UNMAPPABLE_BYTES: u64 = 64 << 40;
}

/// The faults of a write-ahead log with which a server still starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct WalFaults {
    /// The first and the last entry of the damaged batches that the snapshot covers.
    pub covered_damage: Option<(u64, u64)>,
    /// The name of the file of the last segment, if it is missing and may never have had an entry.
    pub missing_tail: Option<String>,
    /// Whether the last segment has its index, but no successor. The server then cannot add entries.
    pub is_tail_sealed: bool,
    /// Whether the entries end before the snapshot does. The server then cannot add entries.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ends_before_snapshot: bool,
    /// The last entry before a hole in the last segment. A start without a recovery drops all later ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before_hole: Option<u64>,
    /// Where that hole is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hole: Option<Hole>,
}

/// The place of a hole in the last segment of a write-ahead log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Hole {
    /// The name of the segment's file.
    pub file: String,
    /// The end of the last batch before the hole.
    pub kept_bytes: u64,
    /// The size of the file.
    pub size_bytes: u64,
    /// Its beginning with the place of the next write.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub head: Option<Head>,
}

/// The beginning of a file. A command that cuts the file compares it first, so that it never erases later writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Head {
    /// Its length.
    pub len_bytes: u64,
    /// The first 32 bits of its SHA-256.
    pub sum: u32,
}

impl Head {
    /// Returns a command that fails unless the file still has this beginning.
    pub(crate) fn check(self, file: &str) -> String {
        format!("head -c {} {file} | sha256sum | grep '^{:08x}'", self.len_bytes, self.sum)
    }
}
