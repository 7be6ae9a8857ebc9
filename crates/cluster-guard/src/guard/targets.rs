//! The nodes that the guard looks for, in the order in which they are due.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::net::SocketAddr;

use snapshot_engine::Instant;

use super::target::{Outcome, Purpose, Target};

/// The targets, and a queue for each lane.
#[derive(Clone, Debug, Default)]
pub(super) struct Targets {
    nodes: BTreeMap<Vec<u8>, Entry>,
    seeds: BTreeMap<SocketAddr, Entry>,
    queues: Queues,
}

/// Identifies a target.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    /// The name of a node of the record.
    Node(Vec<u8>),
    /// A configured address.
    Seed(SocketAddr),
}

/// A kind of question. Each has its own limit of questions in progress, so silent nodes of one kind delay no other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    Servers,
    /// Servers that were removed. Most of them never return.
    Removed,
    Seeds,
    /// Clients that have just answered, or were joined.
    Answered,
    /// Clients, and the agents of Serf.
    Others,
}

#[derive(Clone, Debug)]
struct Entry {
    target: Target,
    /// Its place in a queue; `None` while it is asked or joined, or waits for another event.
    place: Option<(Lane, Instant)>,
}

#[derive(Clone, Debug, Default)]
struct Queues([BTreeSet<(Instant, Key)>; Lane::ALL.len()]);

impl Lane {
    /// The lanes in the order in which they are served.
    pub(super) const ALL: [Self; 5] =
        [Self::Servers, Self::Removed, Self::Seeds, Self::Answered, Self::Others];
}

impl Targets {
    pub(super) fn get(&self, key: &Key) -> Option<&Target> {
        match key {
            Key::Node(name) => self.node(name),
            Key::Seed(addr) => self.seeds.get(addr).map(|entry| &entry.target),
        }
    }

    pub(super) fn get_mut(&mut self, key: &Key) -> Option<&mut Target> {
        self.entry(key).map(|entry| &mut entry.target)
    }

    pub(super) fn node(&self, name: &[u8]) -> Option<&Target> {
        self.nodes.get(name).map(|entry| &entry.target)
    }

    pub(super) fn node_mut(&mut self, name: &[u8]) -> Option<&mut Target> {
        self.nodes.get_mut(name).map(|entry| &mut entry.target)
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = (&[u8], &Target)> {
        self.nodes.iter().map(|(name, entry)| (name.as_slice(), &entry.target))
    }

    pub(super) fn seeds(&self) -> impl Iterator<Item = &Target> {
        self.seeds.values().map(|entry| &entry.target)
    }

    /// Adds a target, which is not due until it is [scheduled](Self::schedule).
    pub(super) fn insert(&mut self, key: Key, target: Target) {
        self.remove(&key);
        let entry = Entry { target, place: None };
        match key {
            Key::Node(name) => self.nodes.insert(name, entry),
            Key::Seed(addr) => self.seeds.insert(addr, entry),
        };
    }

    pub(super) fn remove(&mut self, key: &Key) {
        let entry = match key {
            Key::Node(name) => self.nodes.remove(name),
            Key::Seed(addr) => self.seeds.remove(addr),
        };
        self.queues.remove(key.clone(), entry.and_then(|entry| entry.place));
    }

    pub(super) fn retain_nodes(&mut self, mut keeps: impl FnMut(&[u8], &Target) -> bool) {
        self.nodes.retain(|name, entry| {
            let is_kept = keeps(name, &entry.target);
            if !is_kept {
                self.queues.remove(Key::Node(name.clone()), entry.place);
            }
            is_kept
        });
    }

    pub(super) fn retain_seeds(&mut self, mut keeps: impl FnMut(SocketAddr) -> bool) {
        self.seeds.retain(|addr, entry| {
            let is_kept = keeps(*addr);
            if !is_kept {
                self.queues.remove(Key::Seed(*addr), entry.place);
            }
            is_kept
        });
    }

    /// Sets when a target is asked next.
    pub(super) fn schedule(&mut self, key: &Key, due: Instant) {
        let Some(entry) = self.entry(key) else { return };
        let Target { lane, purpose, was_asked, ref servers_to_ask, outcome, .. } = entry.target;
        // These must not wait behind thousands of silent clients.
        let has_answered = purpose == Purpose::Confirm
            || !servers_to_ask.is_empty()
            || (!was_asked && outcome == Outcome::Fit)
            || (entry.target.runs_since.is_some() && outcome == Outcome::Open);
        let lane = if lane == Lane::Others && has_answered { Lane::Answered } else { lane };
        let old = entry.place.replace((lane, due));
        self.queues.remove(key.clone(), old);
        self.queues.0[lane as usize].insert((due, key.clone()));
    }

    /// Returns when the first target of a lane is due.
    pub(super) fn first_due(&self, lane: Lane) -> Option<Instant> {
        self.queues.0[lane as usize].first().map(|(due, _)| *due)
    }

    /// Takes the first target from the queue of a lane.
    pub(super) fn pop(&mut self, lane: Lane) -> Option<Key> {
        let (_, key) = self.queues.0[lane as usize].pop_first()?;
        self.entry(&key)?.place = None;
        Some(key)
    }

    fn entry(&mut self, key: &Key) -> Option<&mut Entry> {
        match key {
            Key::Node(name) => self.nodes.get_mut(name),
            Key::Seed(addr) => self.seeds.get_mut(addr),
        }
    }
}

impl Queues {
    fn remove(&mut self, key: Key, place: Option<(Lane, Instant)>) {
        if let Some((lane, due)) = place {
            self.0[lane as usize].remove(&(due, key));
        }
    }
}
