//! The failed nodes, kept as a last resort. Their number is limited, and the oldest are dropped first.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::hash::BuildHasher;
use core::ops::Bound;

use snapshot_format::{Addr, Name, UnixMillis};

use crate::Instant;

#[derive(Clone, Debug)]
pub(crate) struct Failed {
    nodes: BTreeMap<Arc<[u8]>, Last>,
    by_age: BTreeSet<(Failure, Arc<[u8]>)>,
    filter: Filter,
    max: usize,
    /// The length of all names and addresses.
    text: usize,
}

#[derive(Clone, Debug)]
struct Last {
    addr: Box<[u8]>,
    failure: Failure,
}

/// A bit for the hash of each name that has failed since there was no failed node.
///
/// Each join removes its name from the failed nodes, and nearly always finds none. A clear bit shows that without a search.
#[derive(Clone, Debug)]
struct Filter(Vec<u64>);

/// The time of a failure. The order is that of the failures, even if the wall clock was set between them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Failure {
    /// `None` if the file reported the failure, which was then before all that this process has seen.
    pub(crate) seen: Option<Instant>,
    /// What the wall clock showed.
    pub(crate) at: UnixMillis,
}

/// One failed node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FailedNode<'a> {
    pub(crate) name: Name<'a>,
    pub(crate) addr: Addr<'a>,
    pub(crate) failure: Failure,
}

impl Failed {
    pub(crate) const fn new(max: usize) -> Self {
        Self {
            nodes: BTreeMap::new(),
            by_age: BTreeSet::new(),
            filter: Filter(Vec::new()),
            max,
            text: 0,
        }
    }

    /// Inserts or replaces a node. Returns whether that changed anything, and the name of the node that was dropped for
    /// it.
    pub(crate) fn insert(&mut self, node: FailedNode<'_>) -> (bool, Option<Arc<[u8]>>) {
        let (name, addr) = (node.name.as_bytes(), node.addr.as_bytes());
        if self.filter.may_have(name) {
            let is_same = |last: &Last| last.failure == node.failure && *last.addr == *addr;
            if self.nodes.get(name).is_some_and(is_same) {
                return (false, None);
            }
            self.remove_bytes(name);
        }
        if self.nodes.is_empty() {
            self.filter.0.clear();
        }
        self.filter.add(name);
        let name: Arc<[u8]> = name.into();
        self.text += name.len() + addr.len();
        self.by_age.insert((node.failure, Arc::clone(&name)));
        self.nodes.insert(name, Last { addr: addr.into(), failure: node.failure });
        (true, if self.nodes.len() > self.max { self.remove_oldest() } else { None })
    }

    /// Corrects the wall clock time of a failure.
    pub(crate) fn correct(&mut self, name: Name<'_>, at: UnixMillis) {
        let Some((name, last)) = self.nodes.remove_entry(name.as_bytes()) else { return };
        self.by_age.remove(&(last.failure, Arc::clone(&name)));
        let failure = Failure { at, ..last.failure };
        self.by_age.insert((failure, Arc::clone(&name)));
        self.nodes.insert(name, Last { failure, ..last });
    }

    /// Sets the maximum number of nodes, and returns how many were dropped for it.
    pub(crate) fn limit(&mut self, max: usize) -> usize {
        let before = self.nodes.len();
        self.max = max;
        while self.nodes.len() > max && self.remove_oldest().is_some() {}
        before - self.nodes.len()
    }

    fn remove_oldest(&mut self) -> Option<Arc<[u8]>> {
        let (_, name) = self.oldest()?;
        self.remove_bytes(&name);
        Some(name)
    }

    pub(crate) fn remove(&mut self, name: Name<'_>) -> bool {
        self.filter.may_have(name.as_bytes()) && self.remove_bytes(name.as_bytes())
    }

    /// Removes a node, and returns whether there was one.
    fn remove_bytes(&mut self, name: &[u8]) -> bool {
        let Some((name, last)) = self.nodes.remove_entry(name) else { return false };
        self.text -= name.len() + last.addr.len();
        self.by_age.remove(&(last.failure, name));
        true
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::new(self.max);
    }

    pub(crate) fn contains(&self, name: Name<'_>) -> bool {
        self.nodes.contains_key(name.as_bytes())
    }

    pub(crate) fn of(&self, name: Name<'_>) -> Option<FailedNode<'_>> {
        self.nodes.get_key_value(name.as_bytes()).and_then(node)
    }

    pub(crate) fn len(&self) -> usize {
        self.nodes.len()
    }

    #[cfg(feature = "serde")]
    pub(crate) const fn max(&self) -> usize {
        self.max
    }

    pub(crate) const fn text_bytes(&self) -> usize {
        self.text
    }

    /// Returns the node that failed first, and when.
    pub(crate) fn oldest(&self) -> Option<(Failure, Arc<[u8]>)> {
        self.by_age.first().cloned()
    }

    /// Returns the nodes by name.
    pub(crate) fn iter(&self) -> impl Iterator<Item = FailedNode<'_>> {
        self.nodes.iter().filter_map(node)
    }

    /// Returns the last node by name.
    pub(crate) fn last(&self) -> Option<Arc<[u8]>> {
        self.nodes.last_key_value().map(|(name, _)| Arc::clone(name))
    }

    /// Returns the nodes whose names are above `after` and at most `last`, in the order of their names.
    ///
    /// To resume a scan, pass the last name that it has read as `after`. That works even if nodes have changed since.
    pub(crate) fn between(
        &self,
        after: Option<&[u8]>,
        last: &[u8],
    ) -> impl Iterator<Item = FailedNode<'_>> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.nodes.range::<[u8], _>((from, Bound::Included(last))).filter_map(node)
    }

    /// Returns the nodes by age, the newest first.
    pub(crate) fn newest_first(&self) -> impl Iterator<Item = FailedNode<'_>> {
        self.by_age
            .iter()
            .rev()
            .filter_map(|(_, name)| self.nodes.get_key_value(name).and_then(node))
    }
}

impl Filter {
    /// Number of words, which take 4 KiB. With the default maximum of failed nodes, three in four bits stay clear.
    const WORDS: usize = 512;

    fn add(&mut self, name: &[u8]) {
        let (word, bit) = Self::place(name);
        self.0.resize(Self::WORDS, 0);
        self.0[word] |= bit;
    }

    fn may_have(&self, name: &[u8]) -> bool {
        let (word, bit) = Self::place(name);
        self.0.get(word).is_some_and(|word| word & bit != 0)
    }

    /// Needs no secret seed, because a collision only costs the search that the filter would have saved.
    fn place(name: &[u8]) -> (usize, u64) {
        let [.., bit, low, high] =
            foldhash::fast::FixedState::default().hash_one(name).to_le_bytes();
        (usize::from(u16::from_le_bytes([low, high])) % Self::WORDS, 1 << (bit % 64))
    }
}

fn node<'a>((name, last): (&'a Arc<[u8]>, &'a Last)) -> Option<FailedNode<'a>> {
    // Both were valid when the node was inserted.
    let (name, addr) = (Name::new(name).ok()?, Addr::new(&last.addr).ok()?);
    Some(FailedNode { name, addr, failure: last.failure })
}
