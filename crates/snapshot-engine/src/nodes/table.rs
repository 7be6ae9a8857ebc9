//! The alive nodes: an [arena](Arena) with their names and addresses, and an index by name.
//!
//! A single change waits for its cache misses. [`memory`](super::memory) makes many changes together.

use alloc::vec::Vec;
use core::hash::Hasher;

use foldhash::SharedSeed;
use foldhash::fast::FoldHasher;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use snapshot_format::{Addr, Name};

use super::arena::{self, Arena, Place};
use super::index::{Hash, Index};

/// A clone has every node at the same place, so that it is iterated and scanned in the same order.
#[derive(Clone, Debug)]
pub(crate) struct Table {
    /// Also has nodes that are not alive, until the arena removes them.
    pub(super) index: Index,
    pub(super) arena: Arena,
    pub(super) hasher: Seeds,
    /// Whether the run began with alive nodes. Otherwise each alive node has joined in it, and needs no mark.
    marks_joins: bool,
}

/// The secrets of the hash function.
///
/// Both come from the seed. With foldhash's fixed shared seed, a remote node could choose names that collide whatever the
/// other secret is.
#[derive(Clone, Debug)]
pub(super) struct Seeds {
    own: u64,
    shared: SharedSeed,
}

/// A node with its new address, or without one if it is no longer alive.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Change<'a> {
    pub(crate) name: Name<'a>,
    pub(super) addr: Option<Addr<'a>>,
    pub(crate) hash: Hash,
    /// The probable place of the node.
    pub(super) place: Option<Place>,
}

impl Table {
    pub(crate) fn new(seed: u64) -> Self {
        // foldhash makes weak secrets from a seed whose bits are all equal, such as 0.
        let [own, shared]: [u64; 2] = SmallRng::seed_from_u64(seed).random();
        Self::with(Seeds { own, shared: SharedSeed::from_u64(shared) })
    }

    fn with(hasher: Seeds) -> Self {
        Self { index: Index::new(), arena: Arena::new(), hasher, marks_joins: false }
    }

    /// Returns the change that sets or removes the address of a node.
    #[inline]
    pub(crate) fn to<'a>(&self, name: Name<'a>, addr: Option<Addr<'a>>) -> Change<'a> {
        Change { name, addr, hash: hash(&self.hasher, name.as_bytes()), place: None }
    }

    /// Makes a change. Returns whether it changed anything.
    pub(crate) fn change_one(&mut self, change: &Change<'_>) -> bool {
        // The guess is nearly always right, and checking it is as fast as a search.
        let guess = self.index.guess(change.hash);
        if let Some(changed) = guess.and_then(|place| self.change_at::<true>(place, change)) {
            return changed;
        }
        match (self.find(change.hash, change.name), change.addr) {
            (Some(place), _) => self.change_at::<true>(place, change) == Some(true),
            (None, Some(addr)) => {
                self.insert(change, addr);
                true
            }
            (None, None) => false,
        }
    }

    /// Makes a change if the node is at this place. Returns whether it changed anything, if `ASKS` is set.
    #[inline]
    pub(super) fn change_at<const ASKS: bool>(
        &mut self,
        place: Place,
        change: &Change<'_>,
    ) -> Option<bool> {
        match (self.arena.change::<ASKS>(place, change.name, change.addr), change.addr) {
            (arena::Change::Made, _) => {}
            (arena::Change::None, _) => return Some(false),
            (arena::Change::NoRoom, Some(addr)) => self.move_to(place, change, addr),
            _ => return None,
        }
        self.tidy();
        Some(true)
    }

    /// Moves a node to a place with room for its new address.
    #[cold]
    #[inline(never)]
    fn move_to(&mut self, place: Place, change: &Change<'_>, addr: Addr<'_>) {
        self.index.replace(change.hash, place, self.arena.add(change.name, addr));
        self.arena.leave(place);
    }

    fn insert(&mut self, change: &Change<'_>, addr: Addr<'_>) {
        self.index.insert(change.hash, self.arena.add(change.name, addr));
        self.tidy();
    }

    /// Empties chunks that are more than half unused.
    #[inline]
    fn tidy(&mut self) {
        if self.arena.is_sparse() {
            self.empty_some();
        }
    }

    #[cold]
    #[inline(never)]
    fn empty_some(&mut self) {
        /// Maximum number of chunks emptied by one change. A change makes only one or two sparse; there are more after
        /// a scan has ended, and no change should wait for all of them.
        const AT_ONCE: usize = 4;
        let Self { index, arena, hasher, .. } = self;
        for _ in 0..AT_ONCE {
            let Some(chunk) = arena.sparse() else { return };
            arena.empty(chunk, |name, from, to| {
                let hash = hash(hasher, name.as_bytes());
                match to {
                    Some(to) => index.replace(hash, from, to),
                    None => index.remove(hash, from),
                }
            });
        }
    }

    /// Begins a run, in which no node has joined yet.
    pub(crate) fn begin_run(&mut self) {
        // The table may be a clone from another run.
        if self.marks_joins {
            for place in self.places().collect::<Vec<_>>() {
                self.arena.unmark(place);
            }
        }
        self.marks_joins = self.len() > 0;
    }

    /// Notes that the node of a change that was just made has joined. That is no part of the state, and takes no memory.
    #[inline]
    pub(crate) fn note_join(&mut self, change: &Change<'_>) {
        if self.marks_joins
            && let Some(place) = self.find(change.hash, change.name)
        {
            self.arena.mark(place);
        }
    }

    /// Returns the alive nodes that have joined in this run.
    pub(crate) fn joined(&self) -> impl Iterator<Item = (Name<'_>, Addr<'_>)> {
        let places = self.places().filter(|&it| !self.marks_joins || self.arena.is_marked(it));
        places.filter_map(|place| self.at(place))
    }

    pub(crate) fn clear(&mut self) {
        *self = Self::with(self.hasher.clone());
    }

    pub(crate) fn addr_of(&self, name: Name<'_>) -> Option<Addr<'_>> {
        let place = self.find(hash(&self.hasher, name.as_bytes()), name)?;
        self.arena.addr(place).map(Addr::unchecked)
    }

    pub(crate) fn hash_of(&self, name: Name<'_>) -> Hash {
        hash(&self.hasher, name.as_bytes())
    }

    /// Returns an alive node whose name has this hash. Rarely, that is another node than the one that was hashed.
    pub(crate) fn name_with(&self, hash: Hash) -> Option<Name<'_>> {
        let is_it = |place| self.at(place).is_some_and(|(name, _)| self.hash_of(name) == hash);
        Some(self.at(self.index.find(hash, is_it)?)?.0)
    }

    pub(crate) const fn len(&self) -> usize {
        self.arena.len()
    }

    /// Returns the length of all names and addresses.
    pub(crate) const fn text_bytes(&self) -> usize {
        self.arena.text_bytes()
    }

    /// Returns the places of the alive nodes, which are valid until the next change.
    pub(crate) fn places(&self) -> impl Iterator<Item = Place> {
        self.arena.alive()
    }

    /// Returns the alive node at this place.
    pub(crate) fn at(&self, place: Place) -> Option<(Name<'_>, Addr<'_>)> {
        Some((Name::unchecked(self.arena.name(place)), Addr::unchecked(self.arena.addr(place)?)))
    }

    #[inline]
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Name<'_>, Addr<'_>)> {
        self.arena
            .alive_nodes()
            .map(|(_, name, addr)| (Name::unchecked(name), Addr::unchecked(addr)))
    }

    /// Returns the arena, for a scan that goes on while nodes change.
    pub(crate) const fn arena_mut(&mut self) -> &mut Arena {
        &mut self.arena
    }

    fn find(&self, hash: Hash, name: Name<'_>) -> Option<Place> {
        self.index.find(hash, |place| name.is(self.arena.name(place)))
    }
}

/// Hashes a name like the hasher does, but without a function call for names of 16 bytes or more.
#[inline]
pub(super) fn hash(seeds: &Seeds, name: &[u8]) -> Hash {
    let mut hasher = FoldHasher::with_seed(seeds.own, &seeds.shared);
    if let Some(last) = name.last_chunk() {
        let (parts, _) = name.as_chunks();
        for part in parts {
            hasher.write_u128(u128::from_le_bytes(*part));
        }
        // The last part may overlap the one before, so the length is hashed, too.
        hasher.write_u128(u128::from_le_bytes(*last));
        hasher.write_usize(name.len());
    } else {
        hasher.write(name);
    }
    // Use the upper half of the 64-bit hash.
    Hash::new((hasher.finish() >> 32) as u32).unwrap_or(Hash::MIN)
}

#[cfg(test)]
mod tests;
