//! Checks the entries of a log one by one, and keeps what a [`Log`] needs of them.

use std::collections::VecDeque;
use std::num::NonZeroU16;

use super::entry::{Entry, Servers};
use super::key_search::KeySearch;
use super::window::{Fault, damaged, unknown};
use crate::{Block, Configuration, Entries, Log, Position, Store, TermHead};

/// The number of configurations that are kept. It covers the replacement of five servers, and keeps facts small.
const MAX_CONFIGURATIONS: usize = 16;
/// The number of terms that are kept. Only an election that a server wins adds one.
const MAX_TERMS: usize = 64;
/// The size of the largest configuration that is decoded. A server needs about 100 bytes.
const MAX_CONFIGURATION_BYTES: usize = 64 << 10;
/// The types of the entries with which Raft protocol 2 and older add and remove a server.
const OLD_CONFIGURATIONS: [u64; 2] = [2, 3];
/// The types of the entries that need no further look: a command, a no-op and a barrier.
const PLAIN: [u64; 3] = [0, 1, 4];
/// The type of an entry with a configuration.
const CONFIGURATION: u64 = 5;

/// The state of a pass over a log, oldest entry first.
pub(super) struct Summary<'a> {
    /// The search that must see the data of every entry, if there is one.
    pub(super) search: Option<&'a KeySearch>,
    /// The usable snapshots, the one that the server loads first.
    snapshots: Vec<Configuration>,
    snapshot: Position,
    /// The index before the entries that follow the last gap.
    before_entries: u64,
    /// The term of the first of those entries.
    first_term: u64,
    /// Whether entries may be missing, so that the pass only shows which ones are stored.
    pub(super) allows_gaps: bool,
    /// The term of the entry at the end of the snapshot, if that is another entry than the snapshot has.
    replaced_term: Option<u64>,
    last: Position,
    configurations: VecDeque<Configuration>,
    run: Run,
    last_time: Option<u64>,
    last_chunk: Option<u64>,
}

/// The result of a pass: the log, and its part of [`RaftDetails`](crate::RaftDetails).
pub(super) struct SummedLog {
    pub(super) log: Log,
    /// The stored entries after the last gap. Their terms begin at one that the snapshot has replaced, if there is one.
    pub(super) entries: Option<Entries>,
    pub(super) before_low_term: Option<u64>,
    pub(super) has_deposed_tail: bool,
    pub(super) term_heads: Vec<TermHead>,
    pub(super) last_time: Option<u64>,
    pub(super) last_chunk: Option<u64>,
}

/// Consecutive entries of one term, none of which changes the servers.
#[derive(Clone, Copy)]
pub(super) struct Stretch {
    pub(super) last: Position,
    count: NonZeroU16,
    /// The place of the last chunk among them, from 1.
    last_chunk: Option<NonZeroU16>,
    sum: u32,
}

/// The newest consecutive entries.
///
/// A follower that is sent a snapshot keeps its old entries, which need not be those of the leader.
/// So only the entries after the last gap can be compared with other logs.
#[derive(Default)]
struct Run {
    terms: VecDeque<Position>,
    heads: VecDeque<TermHead>,
    /// The sum of the checksums of all entries so far.
    total: u32,
    /// For each `k`, the last three positions whose index is a multiple of `2^k`, each with the total at it.
    marks: Vec<[Option<(Position, u32)>; 3]>,
}

impl Summary<'_> {
    pub(super) fn new(snapshots: Vec<Configuration>) -> Self {
        Self {
            search: None,
            snapshot: snapshots.first().map(|snapshot| snapshot.at).unwrap_or_default(),
            snapshots,
            before_entries: 0,
            first_term: 0,
            allows_gaps: false,
            replaced_term: None,
            last: Position::default(),
            configurations: VecDeque::new(),
            run: Run::default(),
            last_time: None,
            last_chunk: None,
        }
    }

    pub(super) fn has_entries(&self) -> bool {
        self.last.index > 0
    }

    /// Returns the index of the last entry so far, or 0.
    pub(super) fn last_index(&self) -> u64 {
        self.last.index
    }

    /// Returns the term of the last entry so far, or 0.
    pub(super) fn last_term(&self) -> u64 {
        self.last.term
    }

    /// Returns the index of the last entry of the snapshot that the server loads, or 0.
    pub(super) fn snapshot_index(&self) -> u64 {
        self.snapshot.index
    }

    pub(super) fn add(&mut self, entry: &Entry<'_>) -> Result<(), Fault> {
        if let Some(search) = self.search {
            search.add(entry.data);
        }
        let Position { term, index } = entry.at;
        if index <= self.last.index {
            return Err(damaged(format!("entry {index} is out of order")));
        }
        let known = self.last.index.max(self.snapshot.index);
        if index - 1 > known && !self.allows_gaps {
            return Err(damaged(format!("entries {} to {} are missing", known + 1, index - 1)));
        }
        let is_replaced = self.last.index == self.snapshot.index && self.last != self.snapshot;
        let follows_gap = !self.has_entries() || index - 1 != self.last.index;
        if follows_gap || is_replaced {
            if follows_gap {
                (self.before_entries, self.first_term) = (index - 1, term);
            } else {
                self.replaced_term = Some(self.last.term);
            }
            self.run = Run { marks: vec![[None; 3]; 64], ..Run::default() };
            self.run.mark(Position { term, index: index - 1 });
        } else if term < self.last.term {
            return Err(damaged(format!("entry {index} has a lower term than the one before it")));
        }
        self.last = entry.at;
        self.last_time = entry.time();
        if entry.is_chunk() {
            self.last_chunk = Some(index);
        }
        self.run.add(entry);
        if entry.kind == CONFIGURATION {
            let servers = Some(entry.data)
                .filter(|data| data.len() <= MAX_CONFIGURATION_BYTES)
                .and_then(Servers::from_msgpack)
                .ok_or_else(|| damaged(format!("entry {index} has an invalid configuration")))?;
            self.add_configuration(Configuration { at: entry.at, servers: servers.sorted() });
        } else if OLD_CONFIGURATIONS.contains(&entry.kind) {
            self.add_configuration(Configuration { at: entry.at, servers: Vec::new() });
        } else if !PLAIN.contains(&entry.kind) {
            return Err(unknown(format!("entry {index} has the unknown type {}", entry.kind)));
        }
        Ok(())
    }

    /// Adds entries without reading them, if that gives the same result; returns whether it did.
    ///
    /// The log must reach at least the index `end`. Its last entry is never skipped, so its time is known.
    pub(super) fn try_skip(&mut self, stretch: Stretch, end: u64) -> bool {
        let (before, last) = (self.last.index, stretch.last.index);
        let continues = self.has_entries()
            && before.checked_add(stretch.count.get().into()) == Some(last)
            && stretch.last.term == self.last.term
            && self.run.open_head().is_none()
            && !(before..last).contains(&self.snapshot.index);
        // An index among them is a multiple of `2^k`. Its mark does not matter if three more follow.
        let can_skip = continues && (end - last) >> (before ^ last).ilog2() >= 3;
        if can_skip {
            self.last = stretch.last;
            self.run.total = self.run.total.wrapping_add(stretch.sum);
            if let Some(place) = stretch.last_chunk {
                self.last_chunk = Some(before + u64::from(place.get()));
            }
        }
        can_skip
    }

    fn add_configuration(&mut self, configuration: Configuration) {
        self.configurations.push_front(configuration);
        self.configurations.truncate(MAX_CONFIGURATIONS);
    }

    /// Returns the end of the snapshot after which the entries begin, if it is from before their terms began again.
    fn continued_old_snapshot(&self) -> Option<Position> {
        let mut ends = self.snapshots.iter().map(|snapshot| snapshot.at);
        let end = ends.find(|end| end.index == self.before_entries)?;
        (end.term > self.last.term || end.is_lowered()).then_some(end)
    }

    /// Returns the log, or `None` if there is neither an entry nor a snapshot.
    pub(super) fn finish(
        self,
        store: Store,
        current_term: u64,
    ) -> Result<Option<SummedLog>, Fault> {
        let snapshot = self.snapshots.first().map(|snapshot| snapshot.at);
        if !self.has_entries() && snapshot.is_none() {
            return Ok(None);
        }
        // A server stores a term before any entry of that term.
        if self.last.term > current_term {
            return Err(damaged("the last entry has a higher term than the server"));
        }
        let continued = self.continued_old_snapshot();
        let replaced = self.replaced_term.map(|term| Position { term, ..self.snapshot });
        let replaced = replaced.filter(|it| it.index > self.before_entries);
        let entries = self.has_entries().then(|| Entries {
            first: Position { term: self.first_term, index: self.before_entries + 1 },
            last: self.last,
            terms: replaced.into_iter().chain(self.run.terms.iter().copied()).collect(),
            last_time: self.last_time,
        });
        let is_old =
            |it: &Configuration| it.at.index <= self.before_entries && it.at.term > self.first_term;
        // The leader that sent the snapshot has also passed on its term.
        let has_deposed_tail = self.replaced_term == Some(self.last.term)
            && self.last.term < self.snapshot.term
            && self.snapshot.term <= current_term
            && !self.snapshots.iter().any(is_old);
        let last = if self.last.index > self.snapshot.index { self.last } else { self.snapshot };
        let last_time = self.last_time.filter(|_| last == self.last);
        let run = if last == self.last { self.run } else { Run::default() };

        // The sort is stable, so a snapshot comes before an entry with its index.
        let mut configurations = self.snapshots;
        configurations.retain(|older| older.at.index <= self.snapshot.index);
        configurations.extend(self.configurations);
        configurations.sort_by_key(|configuration| std::cmp::Reverse(configuration.at.index));
        configurations.dedup_by_key(|configuration| configuration.at.index);
        // A `peers.json` with addresses as ids leaves no entries. With Raft protocol 2, a leader would have added some.
        let has_ids = |c: &Configuration| {
            let is_modern = c.servers.iter().all(|server| server.id != server.address);
            !c.servers.is_empty() && (is_modern || self.last.index == 0)
        };
        if !configurations.first().is_some_and(has_ids) {
            return Err(unknown(
                "it has no list of server ids, as with Raft protocol 2 or older; if the agents now use protocol 3 \
                 and elect no leader, give each server a raft/peers.json with the node-id and the RPC address of all",
            ));
        }
        configurations.retain(|configuration| !configuration.servers.is_empty());
        configurations.truncate(MAX_CONFIGURATIONS);
        let (blocks, terms) = (run.blocks(), run.terms.into());
        let log = Log { store, current_term, last, snapshot, terms, configurations, blocks };
        Ok(Some(SummedLog {
            before_low_term: continued.filter(|_| log.has_low_term()).map(|end| end.index),
            has_deposed_tail,
            entries,
            log,
            term_heads: run.heads.into(),
            last_time,
            last_chunk: self.last_chunk,
        }))
    }
}

impl Stretch {
    /// Returns the entries `before` with one more, or `None` if they are no stretch.
    pub(super) fn of(before: Option<Self>, entry: &Entry<'_>) -> Option<Self> {
        let (count, sum, last_chunk) = match before {
            None => (NonZeroU16::MIN, 0, None),
            Some(Self { last, count, last_chunk, sum }) => {
                let next = Position { term: last.term, index: last.index.checked_add(1)? };
                (count.checked_add(1).filter(|_| entry.at == next)?, sum, last_chunk)
            }
        };
        let sum = sum.wrapping_add(entry.sum());
        let last_chunk = if entry.is_chunk() { Some(count) } else { last_chunk };
        PLAIN.contains(&entry.kind).then_some(Self { last: entry.at, count, last_chunk, sum })
    }
}

impl Run {
    fn add(&mut self, entry: &Entry<'_>) {
        if self.terms.back().is_none_or(|first| first.term != entry.at.term) {
            if self.terms.len() == MAX_TERMS {
                self.terms.pop_front();
            }
            self.terms.push_back(entry.at);
            if self.heads.len() == TermHead::MAX_TERMS {
                self.heads.pop_front();
            }
            self.heads.push_back(TermHead {
                first: entry.at,
                sums: Vec::new(),
                time: entry.time(),
            });
        }
        let sum = entry.sum();
        if let Some(head) = self.open_head() {
            head.sums.push(sum);
        }
        self.total = self.total.wrapping_add(sum);
        self.mark(entry.at);
    }

    /// Returns the head of the newest term, if it needs more entries.
    fn open_head(&mut self) -> Option<&mut TermHead> {
        self.heads.back_mut().filter(|head| head.sums.len() < TermHead::MAX_ENTRIES)
    }

    fn mark(&mut self, at: Position) {
        for marks in self.marks.iter_mut().take(at.index.trailing_zeros() as usize + 1) {
            *marks = [marks[1], marks[2], Some((at, self.total))];
        }
    }

    fn blocks(&self) -> Vec<Block> {
        let pairs = self.marks.iter().flat_map(|marks| marks.windows(2));
        pairs
            .filter_map(|pair| pair[0].zip(pair[1]))
            .map(|((before, start), (last, end))| Block {
                first: before.index + 1,
                last,
                sum: end.wrapping_sub(start),
            })
            .collect()
    }
}
