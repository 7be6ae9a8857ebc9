//! The names and addresses of many nodes, in few allocations.
//!
//! One allocation for each node would waste time and memory, and spread the nodes over more pages than the TLB covers.
//! Here they follow each other in chunks. A node that goes keeps its place, since names come back; only its state
//! changes.
//!
//! A chunk that is more than half unused is emptied: its alive nodes move to others, and its memory is freed. All
//! chunks together therefore take at most 2.7 times the bytes of the alive nodes, plus one chunk, plus those that a
//! [scan] has still to read.

use alloc::vec::Vec;
use core::hint::select_unpredictable;
use core::mem::take;
use core::num::NonZeroU32;

use snapshot_format::{Addr, Name};

use super::frame::{Frame, NodeState, UNIT};
use super::memory::{SPAN, Spans};

mod scan;

/// Size of a chunk. Emptying one moves at most half of it, so no removal takes long.
const CHUNK: usize = SPAN;

/// Unused bytes at which a chunk is emptied. This is more than half, so that a chunk is not emptied repeatedly if every
/// other node is alive.
const SPARSE: usize = CHUNK / 16 * 9;

#[derive(Debug)]
pub(crate) struct Arena {
    memory: Spans,
    books: Books,
    scan: scan::Scan,
    /// The number of chunks that were emptied.
    moves: u64,
}

/// What is in the memory.
#[derive(Clone, Debug, Default)]
struct Books {
    /// Indexed by the number of the span.
    chunks: Vec<Chunk>,
    /// The chunk that is being filled.
    open: Option<usize>,
    /// Chunks that may have to be [emptied](Arena::empty).
    sparse: Vec<usize>,
    /// The number of alive nodes, and their bytes.
    len: usize,
    live: usize,
}

#[derive(Clone, Copy, Debug, Default)]
struct Chunk {
    /// The bytes in use from the start of the chunk, and how many of them belong to alive nodes.
    taken: usize,
    live: usize,
}

/// The location of a node: its address, divided by the size of a unit. No node is at 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Place(NonZeroU32);

/// The result of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Made,
    /// The node already had this address.
    None,
    /// The node must move, since this address does not fit.
    NoRoom,
    /// The place does not have this node.
    OtherNode,
}

impl Arena {
    pub(crate) fn new() -> Self {
        let (memory, books) = (Spans::default(), Books::default());
        Self { memory, books, scan: scan::Scan::default(), moves: 0 }
    }

    #[inline]
    fn node(&self, place: Place) -> (Frame, &[u8]) {
        let node = self.memory.at(place.address());
        (Frame::read(node), node)
    }

    pub(crate) fn name(&self, place: Place) -> &[u8] {
        let (frame, node) = self.node(place);
        frame.name(node)
    }

    /// Returns the address of a node, or `None` if it is not alive.
    pub(crate) fn addr(&self, place: Place) -> Option<&[u8]> {
        let (frame, node) = self.node(place);
        frame.addr(node)
    }

    /// Prefetches the memory that is needed to read a node.
    #[inline]
    pub(crate) fn prefetch(&self, place: Option<Place>) {
        // Without a place, prefetch an unused address: a branch would have to wait for the value.
        self.memory.prefetch(place.map_or(0, Place::address));
    }

    /// Prefetches the rest of a node whose name is so long that the node takes more than a cache line.
    #[inline]
    pub(crate) fn prefetch_rest(&self, place: Option<Place>, name: Name<'_>) {
        /// With this name, the header and an IPv4 address, a node still fits [`prefetch`](Self::prefetch).
        const SHORT_NAME: usize = 40;
        let rest = name.as_bytes().len().saturating_sub(SHORT_NAME);
        if rest > 0 {
            self.memory.prefetch(place.map_or(0, Place::address) + rest);
        }
    }

    /// Returns how often nodes have been moved. While this is the same, no place gets another node.
    pub(crate) const fn moves(&self) -> u64 {
        self.moves
    }

    /// Sets or removes the address of the node with this name. Without `ASKS` it does not check whether that changes
    /// anything, which is faster.
    #[inline]
    pub(crate) fn change<const ASKS: bool>(
        &mut self,
        place: Place,
        name: Name<'_>,
        addr: Option<Addr<'_>>,
    ) -> Change {
        let node = self.memory.at_mut(place.address());
        let was = Frame::read(node);
        let is_it = was.name_len == name.as_bytes().len() && was.state != NodeState::Moved;
        if !is_it || !name.is(was.name(node)) {
            return Change::OtherNode;
        }
        if ASKS && was.addr(node) == addr.map(|addr| addr.as_bytes()) {
            return Change::None;
        }
        // Whether a node comes or goes is unpredictable, so there is no branch on it. A node that goes gets an address,
        // too, which is ignored.
        let text = addr.map_or(&b""[..], |addr| addr.as_bytes());
        let text = select_unpredictable(addr.is_none(), &b"nowhere!"[..], text);
        let state = select_unpredictable(addr.is_none(), NodeState::Gone, NodeState::Alive);
        let frame = match was.with_addr(text, state) {
            Some(frame) => {
                copy_short(frame.addr_mut(node), text);
                frame
            }
            None if addr.is_none() => was.with_state(state),
            None => return Change::NoRoom,
        };
        frame.update(node);
        self.books.count(place.chunk(), was.live(), frame.live());
        Change::Made
    }

    /// Adds a node. No other node moves.
    pub(crate) fn add(&mut self, name: Name<'_>, addr: Addr<'_>) -> Place {
        let (name, addr) = (name.as_bytes(), addr.as_bytes());
        let frame = Frame::new(name, addr);
        let number = self.chunk_for(frame.room);
        let chunk = &mut self.books.chunks[number];
        let address = number * CHUNK + chunk.taken;
        chunk.taken += frame.room;
        let node = self.memory.at_mut(address);
        frame.write(node);
        frame.name_mut(node).copy_from_slice(name);
        copy_short(frame.addr_mut(node), addr);
        self.books.count(number, 0, frame.live());
        Place::new(address)
    }

    /// Gives a node a mark, which it keeps until its next change.
    pub(crate) fn mark(&mut self, place: Place) {
        Frame::mark(self.memory.at_mut(place.address()));
    }

    pub(crate) fn unmark(&mut self, place: Place) {
        let node = self.memory.at_mut(place.address());
        Frame::read(node).update(node);
    }

    pub(crate) fn is_marked(&self, place: Place) -> bool {
        Frame::is_marked(self.memory.at(place.address()))
    }

    /// Notes that the node of a place has moved.
    pub(crate) fn leave(&mut self, place: Place) {
        let node = self.memory.at_mut(place.address());
        let was = Frame::read(node);
        was.with_state(NodeState::Moved).update(node);
        self.books.count(place.chunk(), was.live(), 0);
    }

    /// Returns whether there may be a chunk to [empty](Self::empty).
    #[inline]
    pub(crate) const fn is_sparse(&self) -> bool {
        !self.books.sparse.is_empty()
    }

    /// Returns a chunk that has this much room after its nodes.
    fn chunk_for(&mut self, room: usize) -> usize {
        let Books { chunks, open, .. } = &mut self.books;
        let fits = |open: &usize| chunks[*open].taken + room <= CHUNK;
        if let Some(open) = open.filter(fits) {
            return open;
        }
        let number = self.memory.take(room);
        if number >= chunks.len() {
            chunks.resize(number + 1, Chunk::default());
        }
        // A longer node gets its own chunk.
        if room <= CHUNK
            && let Some(left) = open.replace(number)
        {
            self.books.look_at(left);
        }
        number
    }

    /// Moves the alive nodes of a chunk to others, and frees it. Calls `moved` for each node with its name, its old
    /// place and, if it is alive, its new one.
    #[cold]
    pub(crate) fn empty(
        &mut self,
        number: usize,
        mut moved: impl FnMut(Name<'_>, Place, Option<Place>),
    ) {
        let Chunk { taken, .. } = take(&mut self.books.chunks[number]);
        if taken == 0 {
            // The chunk was listed twice.
            return;
        }
        self.moves += 1;
        let bytes = self.memory.at(number * CHUNK)[..taken].to_vec();
        self.books.open = self.books.open.filter(|&open| open != number);
        // Moved nodes are already counted.
        let (len, live) = (self.books.len, self.books.live);
        let mut at = 0;
        while at < taken {
            let (node, from) = (&bytes[at..], Place::new(number * CHUNK + at));
            let frame = Frame::read(node);
            if frame.state != NodeState::Moved {
                let name = Name::unchecked(frame.name(node));
                let to = frame.addr(node).map(|addr| self.add(name, Addr::unchecked(addr)));
                if let Some(to) = to.filter(|_| Frame::is_marked(node)) {
                    self.mark(to);
                }
                moved(name, from, to);
            }
            at += frame.room;
        }
        (self.books.len, self.books.live) = (len, live);
        // Free the chunk last, so that its region is not freed and then needed again.
        self.memory.give_back(number);
    }

    /// Returns the number of alive nodes.
    pub(crate) const fn len(&self) -> usize {
        self.books.len
    }

    /// Returns the length of their names and addresses.
    pub(crate) const fn text_bytes(&self) -> usize {
        self.books.live - self.books.len * Frame::COUNTED
    }

    /// Returns the memory that the chunks take, in bytes.
    #[cfg(test)]
    pub(crate) fn bytes(&self) -> usize {
        self.memory.taken()
    }
}

/// Copies only the bytes in use: most pages of a small arena were never written, and take no memory.
impl Clone for Arena {
    fn clone(&self) -> Self {
        let mut memory = self.memory.blank_copy();
        for (number, &Chunk { taken, .. }) in self.books.chunks.iter().enumerate() {
            // An unused chunk may have no memory.
            if taken > 0 {
                let nodes = &self.memory.at(number * CHUNK)[..taken];
                memory.at_mut(number * CHUNK)[..taken].copy_from_slice(nodes);
            }
        }
        Self { memory, books: self.books.clone(), scan: self.scan.clone(), moves: self.moves }
    }
}

impl Books {
    /// Updates the counts after a node in this chunk has changed its number of alive bytes.
    #[inline]
    fn count(&mut self, number: usize, was: usize, live: usize) {
        let chunk = &mut self.chunks[number];
        chunk.live = chunk.live + live - was;
        self.live = self.live + live - was;
        self.len = self.len + usize::from(live > 0) - usize::from(was > 0);
        self.look_at(number);
    }

    /// Lists a chunk if it must be emptied. The open chunk still fills up, so it has a higher limit.
    #[inline]
    fn look_at(&mut self, number: usize) {
        if self.is_sparse(number) {
            self.sparse.push(number);
        }
    }

    #[inline]
    fn is_sparse(&self, number: usize) -> bool {
        let Chunk { taken, live } = self.chunks[number];
        live < CHUNK - SPARSE && (self.open != Some(number) || taken - live > SPARSE)
    }
}

impl Place {
    /// Returns the place of the node at this address.
    ///
    /// # Panics
    /// Panics if the address is 0 or beyond 64 GiB.
    pub(crate) fn new(address: usize) -> Self {
        let number = u32::try_from(address / UNIT).ok().and_then(Self::numbered);
        number.expect("the alive nodes take less than 64 GiB")
    }

    /// Returns the place with this number, or `None` for 0.
    #[inline]
    pub(crate) fn numbered(number: u32) -> Option<Self> {
        NonZeroU32::new(number).map(Self)
    }

    pub(crate) const fn number(self) -> u32 {
        self.0.get()
    }

    const fn address(self) -> usize {
        self.0.get() as usize * UNIT
    }

    const fn chunk(self) -> usize {
        self.address() / CHUNK
    }
}

/// Copies an address without a branch on its length, which is unpredictable.
///
/// Nearly all addresses have 8 to 24 bytes, so three copies of 8 bytes that may overlap are faster.
#[inline]
fn copy_short(to: &mut [u8], from: &[u8]) {
    const PART: usize = 8;
    let last = from.len().wrapping_sub(PART);
    if last > 2 * PART || to.len() != from.len() {
        return copy(to, from);
    }
    for at in [0, last / 2, last] {
        to[at..at + PART].copy_from_slice(&from[at..at + PART]);
    }
}

#[cold]
#[inline(never)]
fn copy(to: &mut [u8], from: &[u8]) {
    to.copy_from_slice(from);
}
