//! Group prefetching of the nodes that are about to change.

use snapshot_format::Name;

use crate::nodes::index::Hash;
use crate::nodes::table::{Change, Table, hash};

/// Number of changes made together: enough for the memory to answer, few enough for the L1 cache to hold the answers.
pub(crate) const GROUP: usize = 64;

/// Number of prefetches in a row. A processor handles several TLB misses at once only without other work in between.
const IN_A_ROW: usize = 16;

/// Prefetches the cache line of an item, which may be beyond the end.
#[inline]
pub(in crate::nodes) fn prefetch<T>(items: &[T], at: usize) {
    #[cfg(feature = "std")]
    prefetch_index::prefetch_index(items, at);
    #[cfg(not(feature = "std"))]
    let _ = (items, at);
}

/// Changes that wait for their prefetched memory.
#[derive(Debug)]
pub(crate) struct Queue<'a> {
    changes: [Change<'a>; GROUP],
    len: usize,
}

impl Default for Queue<'_> {
    fn default() -> Self {
        let none = Change { name: Name::unchecked(b""), addr: None, hash: Hash::MIN, place: None };
        Self { changes: [none; GROUP], len: 0 }
    }
}

impl Table {
    /// Queues a change. It is made after all changes before it, at the latest by [`finish`](Self::finish).
    #[inline]
    pub(crate) fn push<'a>(&mut self, queue: &mut Queue<'a>, change: Change<'a>) {
        if queue.len == GROUP {
            self.finish(queue);
        }
        queue.changes[queue.len % GROUP] = change;
        queue.len += 1;
        if queue.len.is_multiple_of(IN_A_ROW) {
            for change in &queue.changes[queue.len - IN_A_ROW..queue.len] {
                self.index.prefetch(change.hash);
            }
        }
    }

    /// Makes all queued changes.
    #[inline(never)]
    pub(crate) fn finish(&mut self, queue: &mut Queue<'_>) {
        let changes = &mut queue.changes[..queue.len.min(GROUP)];
        for changes in changes.chunks_mut(IN_A_ROW) {
            for change in &mut *changes {
                change.place = self.index.guess(change.hash);
            }
            for change in changes {
                self.arena.prefetch(change.place);
                self.arena.prefetch_rest(change.place, change.name);
            }
        }
        let moves = self.arena.moves();
        for change in changes {
            // If nodes have moved since, the place may belong to another node.
            if self.arena.moves() != moves {
                change.place = None;
            }
            self.change_located(change);
        }
        queue.len = 0;
    }

    /// Makes a change of a node whose place was looked up.
    #[inline]
    fn change_located(&mut self, change: &Change<'_>) {
        if change.place.and_then(|place| self.change_at::<false>(place, change)).is_none() {
            self.change_one(change);
        }
    }

    /// Prefetches what [`change_one`](Self::change_one) will read for the first [`GROUP`] of these names.
    pub(crate) fn prefetch<'a>(&self, names: impl Iterator<Item = &'a [u8]>) {
        let mut hashes = [Hash::MIN; GROUP];
        let mut count = 0;
        for (to, name) in hashes.iter_mut().zip(names) {
            *to = hash(&self.hasher, name);
            self.index.prefetch(*to);
            count += 1;
        }
        for hash in &hashes[..count] {
            self.arena.prefetch(self.index.guess(*hash));
        }
    }
}
