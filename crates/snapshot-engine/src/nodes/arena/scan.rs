//! Reads all nodes while they change.
//!
//! A rewrite must read every node that is alive at its start and stays alive, and anything may change between two
//! reads.
//! Nodes never move within a chunk, so it is enough to keep the chunks that are still to be read, even sparse ones.
//! There are never more of them than at the start of the scan.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::mem::take;

use super::{Arena, Books, CHUNK, Place};
use crate::nodes::frame::Frame;
use crate::nodes::memory::{Spans, prefetch};

/// The position of a scan.
#[derive(Clone, Debug, Default)]
pub(super) struct Scan {
    /// Chunks that are still to be read, in descending order, since they are taken from the end.
    chunks: Vec<usize>,
    /// The offset of the next node in the current chunk.
    at: usize,
    /// Sparse chunks that were not emptied because of the scan.
    kept: BTreeSet<usize>,
}

impl Arena {
    /// Starts to read all current nodes. Ends an earlier scan.
    pub(crate) fn begin_scan(&mut self) {
        self.end_scan();
        let chunks = self.books.chunks.iter().enumerate().rev();
        self.scan.chunks =
            chunks.filter(|(_, chunk)| chunk.taken > 0).map(|(number, _)| number).collect();
    }

    /// Returns whether the last scan has ended.
    pub(crate) const fn is_scanned(&self) -> bool {
        self.scan.chunks.is_empty()
    }

    /// Reads the next `count` nodes. Calls `each` with name and address of those that are alive, until it returns
    /// `false`.
    pub(crate) fn scan(&mut self, count: usize, mut each: impl FnMut(&[u8]) -> bool) {
        let Self { memory, books, scan, .. } = self;
        let mut left = count;
        while left > 0
            && let Some(&number) = scan.chunks.last()
        {
            let nodes = books.nodes(memory, number);
            while left > 0 && scan.at < nodes.len() {
                let node = &nodes[scan.at..];
                let frame = Frame::read(node);
                scan.at += frame.room;
                left -= 1;
                if frame.text(node).is_some_and(|text| !each(text)) {
                    left = 0;
                }
            }
            if scan.at >= nodes.len() {
                scan.chunks.pop();
                scan.at = 0;
                books.sparse.extend(scan.kept.take(&number));
            }
        }
    }

    /// Ends the scan.
    pub(crate) fn end_scan(&mut self) {
        let Scan { kept, .. } = take(&mut self.scan);
        self.books.sparse.extend(kept);
    }

    /// Returns a chunk that must be [emptied](Self::empty) and is not needed by the scan.
    pub(crate) fn sparse(&mut self) -> Option<usize> {
        while let Some(number) = self.books.sparse.pop() {
            // The chunk may have been listed twice, or emptied and filled again.
            if !self.books.is_sparse(number) {
                continue;
            }
            if self.scan.chunks.binary_search_by(|awaited| number.cmp(awaited)).is_err() {
                return Some(number);
            }
            self.scan.kept.insert(number);
        }
        None
    }

    /// Returns the places of the alive nodes.
    pub(crate) fn alive(&self) -> impl Iterator<Item = Place> {
        self.alive_nodes().map(|(address, ..)| Place::new(address))
    }

    /// Returns the alive nodes: the address of each in memory, its name and its network address.
    #[inline]
    pub(crate) fn alive_nodes(&self) -> impl Iterator<Item = (usize, &[u8], &[u8])> {
        /// The place of a node depends on the one before, so without prefetching each would wait for the memory.
        const AHEAD: usize = 2048;
        let mut chunks = 0..self.books.chunks.len();
        let (mut address, mut rest) = (0, &[][..]);
        core::iter::from_fn(move || {
            loop {
                while rest.is_empty() {
                    let number = chunks.next()?;
                    (address, rest) = (number * CHUNK, self.books.nodes(&self.memory, number));
                }
                prefetch(rest, AHEAD);
                let (at, node, frame) = (address, rest, Frame::read(rest));
                (address, rest) = (at + frame.room, &node[frame.room..]);
                if let Some(addr) = frame.addr(node) {
                    return Some((at, frame.name(node), addr));
                }
            }
        })
    }
}

impl Books {
    /// Returns the nodes of a chunk.
    fn nodes<'a>(&self, memory: &'a Spans, number: usize) -> &'a [u8] {
        let taken = self.chunks[number].taken;
        // An unused chunk may have no memory.
        if taken == 0 { &[] } else { &memory.at(number * CHUNK)[..taken] }
    }
}
