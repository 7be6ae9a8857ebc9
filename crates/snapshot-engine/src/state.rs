//! The state that a snapshot records.

use alloc::sync::Arc;

use snapshot_format::{Addr, Coordinate, LamportTime, Name, Record, Runs, UnixMillis};

use crate::Policy;
use crate::nodes::{Change, Entry, Failed, FailedNode, Failure, Queue, Seen, Table};

/// The alive and failed nodes, the clocks, and the owner's coordinate.
#[derive(Clone)]
pub struct State {
    pub(crate) alive: Table,
    pub(crate) failed: Failed,
    pub(crate) seen: Seen,
    /// The approximate length of their lines when they were last trimmed.
    pub(crate) seen_bytes: usize,
    pub(crate) clocks: Clocks,
    pub(crate) zero_seen: ZeroSeen,
    coordinate: Option<Coordinate>,
}

/// The three Lamport clocks: the highest times seen, or 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_structs, reason = "Serf has these three")]
pub struct Clocks {
    /// The clock of membership messages.
    pub clock: LamportTime,
    /// The clock of user events.
    pub event_clock: LamportTime,
    /// The clock of queries.
    pub query_clock: LamportTime,
}

/// Whether a user event and a query with the Lamport time 0 were recorded. A clock of 0 does not show that.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ZeroSeen {
    pub(crate) event: bool,
    pub(crate) query: bool,
}

impl ZeroSeen {
    /// Handles a record that was applied. A clock of 0 counts only if this project has written it, because Serf writes
    /// one in every compaction before the first event.
    pub(crate) const fn handle(&mut self, record: &Record<'_>, is_ours: bool) {
        match record {
            Record::EventClock(time) => self.event = is_ours && time.0 == 0,
            Record::QueryClock(time) => self.query = is_ours && time.0 == 0,
            _ => {}
        }
    }
}

impl State {
    /// Creates an empty state that keeps at most [`Policy::max_failed`] failed nodes.
    ///
    /// Use a different seed in each process: it prevents hash collisions by names that a remote node has chosen.
    #[must_use]
    pub fn new(policy: &Policy, seed: u64) -> Self {
        Self::with_room(policy.max_failed, seed)
    }

    pub(crate) fn with_room(max_failed: usize, seed: u64) -> Self {
        let failed = Failed::new(max_failed);
        let (clocks, zero_seen) = Default::default();
        Self {
            alive: Table::new(seed),
            failed,
            seen: Seen::new(),
            seen_bytes: 0,
            clocks,
            zero_seen,
            coordinate: None,
        }
    }

    /// Applies a record whatever the settings are, and returns whether it changed anything.
    ///
    /// `leave` removes all nodes and clocks. Do not apply it if the node rejoins after a leave.
    /// `#@failed` has no effect on an alive node, since a Serf agent ignores that line.
    ///
    /// # Panics
    /// Panics if the alive nodes need more than 64 GiB of memory, or 30,000 of them more than 64 KiB each.
    pub fn apply(&mut self, record: &Record<'_>) -> bool {
        match *record {
            Record::Alive { name, addr } => self.change_one(&self.alive.to(name, Some(addr))),
            Record::NotAlive { name } => self.change_one(&self.alive.to(name, None)),
            Record::Clock(time) => replace(&mut self.clocks.clock, time),
            Record::EventClock(time) => replace(&mut self.clocks.event_clock, time),
            Record::QueryClock(time) => replace(&mut self.clocks.query_clock, time),
            Record::Coordinate(coordinate) => replace(&mut self.coordinate, Some(coordinate)),
            Record::Failed { name, addr, at } => {
                self.fail(name, addr, Failure { seen: None, at }).0
            }
            Record::Seen { name, runs } => {
                let old = self.seen.insert(name.as_bytes().into(), Entry { runs, is_stored: true });
                old.is_none_or(|old| old.runs != runs)
            }
            Record::Leave => {
                let changed =
                    !self.is_empty() || self.failed.len() > 0 || self.clocks != Clocks::default();
                self.alive.clear();
                self.failed.clear();
                (self.seen, self.seen_bytes, self.clocks, self.zero_seen) = Default::default();
                changed
            }
            _ => false,
        }
    }

    /// Returns the change that a record makes to a member, if it is about one.
    pub(crate) fn member<'a>(&self, record: &Record<'a>) -> Option<Change<'a>> {
        match *record {
            Record::Alive { name, addr } => Some(self.alive.to(name, Some(addr))),
            Record::NotAlive { name } => Some(self.alive.to(name, None)),
            _ => None,
        }
    }

    pub(crate) fn change_one(&mut self, member: &Change<'_>) -> bool {
        let failed = self.failed.len() > 0 && self.failed.remove(member.name);
        self.alive.change_one(member) || failed
    }

    /// Queues a change. It has the same effect as [`apply`](Self::apply), at the latest when the queue is finished.
    #[inline]
    pub(crate) fn push<'a>(&mut self, queue: &mut Queue<'a>, change: Change<'a>) {
        if self.failed.len() > 0 {
            self.failed.remove(change.name);
        }
        self.alive.push(queue, change);
    }

    /// Records a failed node unless it is alive. Returns whether that changed anything, and the name of the node that
    /// was dropped for it.
    pub(crate) fn fail(
        &mut self,
        name: Name<'_>,
        addr: Addr<'_>,
        failure: Failure,
    ) -> (bool, Option<Arc<[u8]>>) {
        if self.alive.addr_of(name).is_some() {
            return (false, None);
        }
        self.failed.insert(FailedNode { name, addr, failure })
    }

    /// Returns the number of alive nodes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.alive.len()
    }

    /// Returns whether no node is alive.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the alive nodes, in arbitrary order.
    pub fn alive(&self) -> impl Iterator<Item = (Name<'_>, Addr<'_>)> {
        self.alive.iter()
    }

    /// Returns the address of an alive node.
    #[must_use]
    pub fn addr_of(&self, name: Name<'_>) -> Option<Addr<'_>> {
        self.alive.addr_of(name)
    }

    /// Returns the failed nodes by name, with their last address and the time of their failure.
    pub fn failed(&self) -> impl Iterator<Item = (Name<'_>, Addr<'_>, UnixMillis)> {
        self.failed.iter().map(|node| (node.name, node.addr, node.failure.at))
    }

    /// Returns the last address of a failed node, and the time of its failure.
    #[must_use]
    pub fn failure_of(&self, name: Name<'_>) -> Option<(Addr<'_>, UnixMillis)> {
        self.failed.of(name).map(|node| (node.addr, node.failure.at))
    }

    /// Returns the number of failed nodes.
    #[must_use]
    pub fn failed_len(&self) -> usize {
        self.failed.len()
    }

    /// Returns the number of nodes that take memory: the alive and failed ones, or those with a `#@seen` line.
    #[doc(hidden)]
    #[must_use]
    pub fn held_nodes(&self) -> usize {
        self.seen.len().max(self.len() + self.failed_len())
    }

    /// Returns the runs of the last `#@seen` line of each name, by name. Some of these nodes may have gone since.
    ///
    /// They only order the [contacts](Self::rejoin_candidates). Equality, [`records`](Self::records) and serde ignore them.
    pub fn seen(&self) -> impl Iterator<Item = (Name<'_>, Runs)> {
        self.seen.iter().map(|(name, entry)| (Name::unchecked(name), entry.runs))
    }

    /// Returns the highest Lamport times seen.
    #[must_use]
    pub const fn clocks(&self) -> Clocks {
        self.clocks
    }

    /// Returns the highest time of a user event that was recorded. Unlike the clock, it tells time 0 from no event.
    ///
    /// Only the engine and its file keep that difference. Equality, [`apply`](Self::apply) and serde ignore it.
    #[must_use]
    pub fn last_event(&self) -> Option<LamportTime> {
        Some(self.clocks.event_clock).filter(|time| time.0 > 0 || self.zero_seen.event)
    }

    /// Returns the highest time of a query that was recorded, as [`last_event`](Self::last_event) does.
    #[must_use]
    pub fn last_query(&self) -> Option<LamportTime> {
        Some(self.clocks.query_clock).filter(|time| time.0 > 0 || self.zero_seen.query)
    }

    /// Returns the owner's network coordinate.
    #[must_use]
    pub const fn coordinate(&self) -> Option<Coordinate> {
        self.coordinate
    }

    /// Returns the shortest sequence of records that replays to this state.
    pub fn records(&self) -> impl Iterator<Item = Record<'_>> {
        let failed = self.failed.iter();
        self.clock_records()
            .chain(self.coordinate.map(Record::Coordinate))
            .chain(failed.map(|node| Record::Failed {
                name: node.name,
                addr: node.addr,
                at: node.failure.at,
            }))
            .chain(self.alive().map(|(name, addr)| Record::Alive { name, addr }))
    }

    /// Returns the clocks that have seen a time.
    pub(crate) fn clock_records(&self) -> impl Iterator<Item = Record<'_>> {
        let clock = Some(self.clocks.clock).filter(|time| time.0 > 0).map(Record::Clock);
        let (event, query) = (self.last_event(), self.last_query());
        [clock, event.map(Record::EventClock), query.map(Record::QueryClock)].into_iter().flatten()
    }

    /// Returns the approximate length of the [`records`](Self::records) and of the order of contacts, in bytes.
    #[must_use]
    pub fn live_bytes(&self) -> u64 {
        const FAILED: usize = "#@failed:   \n".len() + 13;
        const CLOCKS: usize = 3 * "event-clock: 1000000\n".len();
        /// Length of eleven numbers with up to 20 digits, and their names.
        const COORDINATE: usize = 300;
        let coordinate = self.coordinate.map_or(0, |_| COORDINATE);
        let failed = self.failed.len() * FAILED + self.failed.text_bytes();
        self.alive_bytes() + (failed + self.seen_bytes + coordinate + CLOCKS) as u64
    }

    /// Returns the exact length of the `alive` lines among the [`records`](Self::records), in bytes.
    #[must_use]
    pub const fn alive_bytes(&self) -> u64 {
        const ALIVE: usize = "alive:  \n".len();
        (self.alive.len() * ALIVE + self.alive.text_bytes()) as u64
    }
}

/// States are equal if they record the same, whatever the order and the seeds.
impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.clocks == other.clocks
            && self.coordinate == other.coordinate
            && self.len() == other.len()
            && self.alive().all(|(name, addr)| other.addr_of(name) == Some(addr))
            && self.failed().eq(other.failed())
    }
}

impl Eq for State {}

/// [Applies](State::apply) the records in their order.
impl<'a> Extend<Record<'a>> for State {
    fn extend<I: IntoIterator<Item = Record<'a>>>(&mut self, records: I) {
        for record in records {
            self.apply(&record);
        }
    }
}

fn replace<T: PartialEq>(slot: &mut T, value: T) -> bool {
    let changed = *slot != value;
    *slot = value;
    changed
}
