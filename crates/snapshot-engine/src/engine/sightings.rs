//! Notes which nodes this run sees, and writes the `#@seen` lines for the next one.
//!
//! A join only notes the hash of its name. The entries are updated some time later, for many joins together.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::time::Duration;

use snapshot_format::{Name, Record, Runs};

use super::recorder::Recorder;
use crate::nodes::{CHOSEN, Entry, Hash};
use crate::{Cause, Instant, Now, Policy, State};

/// The time from a join until its update, at first and at most. It doubles, so that a short run stores its order, and a
/// long one writes little.
const FIRST_DELAY: Duration = Duration::from_secs(1);
const LAST_DELAY: Duration = Duration::from_secs(16);

/// Up to this many alive nodes need no order: with a timeout of 10 s, the host dials all others within a minute.
const FEW: usize = 7;

/// Number of recent joins that are noted. Some of their nodes are gone again before the update.
const RECENT: usize = 2 * CHOSEN;

/// The maximum length of a `#@seen` line and of a seal, without the name.
const MAX_OVERHEAD: usize = 128;

/// What this run has seen. It exists only if the file had a peer, because nodes of the same run are equally promising.
#[derive(Clone, Debug)]
pub(super) struct Sightings {
    /// The number of this run. A run that stores no line does not count.
    run: u64,
    /// The last nodes that have joined with a change, in a ring.
    joined: [Option<Hash>; RECENT],
    joins: usize,
    /// The nodes that had an entry at the start, sorted, and whether they were seen since.
    awaited: Vec<(Hash, bool)>,
    /// The first other nodes that were known already when they were seen.
    known: Vec<Hash>,
    /// Whether this run differs from the one before. Until then the order in the file is right, and nothing is written.
    has_news: bool,
    /// Whether some records wait until the write buffer has been written.
    has_backlog: bool,
    due_at: Option<Instant>,
    delay: Duration,
}

impl Sightings {
    /// Trims the entries of a recovered state. Returns `None` if it has no other node than the owner.
    pub(super) fn new(policy: &Policy, state: &mut State) -> Option<Box<Self>> {
        state.trim_seen(|_| true);
        let has_owner = policy.identity.node().is_some_and(|it| state.addr_of(it).is_some());
        if state.len() + state.failed_len() == usize::from(has_owner) {
            return None;
        }
        let last = state.seen.values().map(|entry| entry.runs.last).max().unwrap_or(0);
        let hashes = state.seen.keys().map(|name| state.alive.hash_of(Name::unchecked(name)));
        let mut awaited: Vec<_> = hashes.map(|hash| (hash, false)).collect();
        awaited.sort_unstable();
        Some(Box::new(Self {
            run: last.saturating_add(1),
            joined: [None; RECENT],
            joins: 0,
            awaited,
            known: Vec::new(),
            has_news: false,
            has_backlog: false,
            due_at: None,
            delay: FIRST_DELAY,
        }))
    }

    /// Notes a node that is alive. `is_new` says whether the state lacked it, or had another address.
    #[inline]
    pub(super) fn note(&mut self, now: Instant, hash: Hash, is_new: bool) {
        if is_new {
            self.joined[self.joins % RECENT] = Some(hash);
            self.joins = self.joins.wrapping_add(1);
        } else if !self.note_known(hash) {
            return;
        }
        if self.due_at.is_none() {
            self.due_at = Some(now + self.delay);
        }
    }

    /// Returns whether the node was noted for the first time.
    fn note_known(&mut self, hash: Hash) -> bool {
        if let Ok(at) = self.awaited.binary_search_by_key(&hash, |&(hash, _)| hash) {
            return !core::mem::replace(&mut self.awaited[at].1, true);
        }
        let is_noted = self.known.len() < CHOSEN && !self.known.contains(&hash);
        if is_noted {
            self.known.push(hash);
        }
        is_noted
    }

    /// Enters the noted nodes into the state, and finds out whether that has changed the order.
    fn update(&mut self, state: &mut State, owner: Option<Name<'_>>) {
        let run = self.run;
        let before = state.seen.clone();
        // A host that records only changes must not seem to record known nodes, only because one of them has moved.
        let has_returns = before.values().any(|it| it.runs.first < it.runs.last);
        let joined = self.joined.iter().flatten().map(|&hash| (hash, true));
        let awaited = self.awaited.iter().filter(|it| it.1).map(|it| it.0);
        let known = awaited.chain(self.known.iter().copied()).map(|hash| (hash, false));
        for (hash, is_new) in joined.chain(known) {
            let Some(name) = state.alive.name_with(hash).filter(|it| Some(*it) != owner) else {
                continue;
            };
            let old = state.seen.get(name.as_bytes()).map(|entry| entry.runs);
            let first = match old {
                Some(old) if old.last == run => continue,
                Some(old) if has_returns || !is_new => old.first,
                _ => run - u64::from(!is_new),
            };
            let entry = Entry { runs: Runs { first, last: run }, is_stored: false };
            state.seen.insert(name.as_bytes().into(), entry);
        }
        state.trim_seen(|it| before.contains_key(it.name.as_bytes()));
        self.has_news |= state.seen.iter().any(|(name, entry)| {
            let Some(Entry { runs: old, .. }) = before.get(name) else { return true };
            let was_seen_last = old.last == run - 1;
            match (entry.runs.last == run, old.last == run) {
                (true, false) => !was_seen_last || old.first == old.last,
                (true, true) => false,
                (false, _) => was_seen_last,
            }
        });
    }
}

impl Recorder {
    /// Notes that an alive node has shown itself without an event.
    pub(super) fn handle_seen(&mut self, now: Instant, name: Name<'_>) {
        if let (Some(sightings), Some(_)) = (&mut self.sightings, self.state.addr_of(name)) {
            sightings.note(now, self.state.alive.hash_of(name), false);
        }
    }

    /// Returns when to store the nodes that were seen.
    pub(super) fn sightings_due_at(&self) -> Option<Instant> {
        let sightings = self.sightings.as_ref()?;
        let due_at = sightings.due_at?;
        if sightings.has_backlog && self.pending.has_sealed() {
            return None;
        }
        let needs_order = self.state.len() > FEW || !self.state.seen.is_empty();
        (needs_order && self.health.stale != Some(Cause::Disabled)).then_some(due_at)
    }

    /// Stores the nodes that were seen if that is due, and returns whether it was.
    pub(super) fn store_due_sightings(&mut self, now: Now) -> bool {
        let is_due = self.sightings_due_at().is_some_and(|at| at <= now.instant);
        if is_due {
            self.store_sightings(now);
        }
        is_due
    }

    /// Stores the nodes that were seen at once, and notes no more.
    pub(super) fn end_sightings(&mut self, now: Now) {
        if self.sightings_due_at().is_some() {
            self.store_sightings(now);
        }
        self.sightings = None;
    }

    /// Updates the entries, and accepts the records of those that have changed, the most promising first.
    fn store_sightings(&mut self, now: Now) {
        let Some(mut sightings) = self.sightings.take() else { return };
        sightings.update(&mut self.state, self.policy.identity.node());
        sightings.delay = (sightings.delay * 2).min(LAST_DELAY);
        // The rewrite of a stale log takes the entries from the state, and no request should fail for them.
        sightings.has_backlog =
            sightings.has_news && self.health.stale.is_none() && !self.accept_entries(now);
        sightings.due_at = sightings.has_backlog.then_some(now.instant);
        self.sightings = Some(sightings);
    }

    /// Returns `false` if some records must wait, because half of the write buffer stays free for the events of the host.
    fn accept_entries(&mut self, now: Now) -> bool {
        let room = self.policy.max_pending / 2;
        let fits =
            |name: Name<'_>, used: usize| used + name.as_bytes().len() + MAX_OVERHEAD <= room;
        let ranking = self.state.ranking(|_| {}).into_iter();
        let unstored = ranking.filter(|it| !it.is_stored && fits(it.name, 0));
        let unstored: Vec<(Box<[u8]>, _)> =
            unstored.map(|it| (it.name.as_bytes().into(), it.runs)).collect();
        for (name, runs) in &unstored {
            let name = Name::unchecked(name);
            if !fits(name, self.pending.bytes()) {
                self.pending.seal(now.wall);
                return false;
            }
            let record = Record::Seen { name, runs: *runs };
            self.state.apply(&record);
            self.accept(now, &record);
        }
        true
    }
}
