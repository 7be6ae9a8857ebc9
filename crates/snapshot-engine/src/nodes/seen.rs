//! The runs in which some nodes were seen, which order the contacts after a start.
//!
//! No event reports a node that goes while the host is off, so a file can have any number of alive nodes that are dead.
//! One live peer is enough to rejoin. So only the few most promising nodes have an entry, however many nodes there are.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;

use snapshot_format::{Name, Record, Runs};

use crate::State;

/// Number of nodes that each of the [`ORDERS`] chooses. More would take over five minutes to dial.
pub(crate) const CHOSEN: usize = 32;

/// Returns how promising a node is, or `None` if the order does not apply to it.
type Order = fn(&Ranked<'_>) -> Option<[u64; 3]>;

/// The orders that take turns in the ranking, because each of them fails in some cluster.
const ORDERS: [Order; 3] = [
    // The nodes that were seen last: the servers among workers that come and go.
    |it| Some([it.runs.last, it.is_alive.into(), it.tenure()]),
    // The newest nodes: the only live ones if every node is replaced after a while.
    |it| (!it.has_returned()).then_some([it.runs.last, 0, 0]),
    // The nodes that have stayed longest: the other side of a partition that has lasted for many runs.
    |it| it.has_returned().then_some([it.tenure(), it.runs.last, 0]),
];

/// The entries by name. The entry of a node that has gone stays until the next [`State::trim_seen`].
pub(crate) type Seen = BTreeMap<Box<[u8]>, Entry>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) runs: Runs,
    /// Whether its record was read or accepted.
    pub(crate) is_stored: bool,
}

/// A node with an entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ranked<'a> {
    pub(crate) name: Name<'a>,
    pub(crate) runs: Runs,
    pub(crate) is_stored: bool,
    pub(crate) is_alive: bool,
}

impl<'a> Ranked<'a> {
    /// Returns whether the node was seen in more than one run.
    pub(crate) const fn has_returned(&self) -> bool {
        self.tenure() > 0
    }

    const fn tenure(&self) -> u64 {
        self.runs.last.saturating_sub(self.runs.first)
    }

    pub(crate) const fn record(&self) -> Record<'a> {
        Record::Seen { name: self.name, runs: self.runs }
    }
}

impl State {
    /// Returns the most promising nodes, the best first. `arrange` gets all nodes before, and so decides between equals.
    pub(crate) fn ranking(&self, arrange: impl FnOnce(&mut Vec<Ranked<'_>>)) -> Vec<Ranked<'_>> {
        let mut nodes = self.entries().collect();
        arrange(&mut nodes);
        let chosen = ORDERS.map(|order| {
            let keys = nodes.iter().zip(0..).filter_map(|(it, at)| Some((Reverse(order(it)?), at)));
            let mut keys: Vec<(_, usize)> = keys.collect();
            keys.sort_unstable();
            keys
        });
        let mut places = Vec::new();
        for turn in 0..CHOSEN {
            for &(_, place) in chosen.iter().filter_map(|keys| keys.get(turn)) {
                if !places.contains(&place) {
                    places.push(place);
                }
            }
        }
        places.into_iter().map(|place| nodes[place]).collect()
    }

    /// Returns the records of the nodes in the ranking, by name.
    pub(crate) fn seen_records(&self) -> impl Iterator<Item = Record<'_>> {
        let mut ranking = self.ranking(|_| {});
        ranking.sort_unstable_by_key(|it| it.name);
        ranking.into_iter().map(|it| it.record())
    }

    /// Drops the entries that are not in the ranking. Of equal ones it keeps those that `is_preferred`.
    pub(crate) fn trim_seen(&mut self, is_preferred: impl Fn(&Ranked<'_>) -> bool) {
        let ranking = self.ranking(|nodes| nodes.sort_by_key(|it| !is_preferred(it)));
        let entry = |Ranked { name, runs, is_stored, .. }: Ranked<'_>| {
            (name.as_bytes().into(), Entry { runs, is_stored })
        };
        self.seen = ranking.into_iter().map(entry).collect();
        self.seen_bytes =
            self.seen.keys().map(|name| "#@seen:  1000 1000\n".len() + name.len()).sum();
    }

    /// Returns the entries of the alive nodes, and of the failed ones that have returned before.
    fn entries(&self) -> impl Iterator<Item = Ranked<'_>> {
        self.seen.iter().filter_map(|(name, &Entry { runs, is_stored })| {
            let name = Name::unchecked(name);
            let node = Ranked { name, runs, is_stored, is_alive: self.addr_of(name).is_some() };
            (node.is_alive || node.has_returned() && self.failed.contains(name)).then_some(node)
        })
    }
}
