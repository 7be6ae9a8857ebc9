//! Copies of blocks, so that one thread can read a file while another processes it.

use alloc::vec::Vec;
use core::ops::Range;

use crate::lines::Ends;
use crate::{Block, Lines, Trust};

/// Copies of some blocks, which stay valid when their [`Decoder`](crate::Decoder) goes on.
#[derive(Clone, Default)]
pub struct BlockCopies {
    blocks: Vec<Copied>,
    bytes: Vec<u8>,
    /// The positions of the newlines, each from the start of its block.
    newlines: Vec<u32>,
}

#[derive(Clone, Debug)]
struct Copied {
    trust: Trust,
    number: u64,
    offset: u64,
    bytes: Range<usize>,
    ends: CopiedEnds,
}

/// [`Ends`] without its reference.
#[derive(Clone, Debug)]
enum CopiedEnds {
    Unknown,
    Newlines(Range<usize>),
    LongLine(u64),
}

impl BlockCopies {
    /// Adds a copy of the lines that a block has not returned yet.
    #[expect(clippy::cast_possible_truncation, reason = "the start is before a 32-bit position")]
    pub fn push(&mut self, block: &Block<'_>) {
        let Block { trust, lines } = block;
        let ends = match lines.ends() {
            (_, Ends::Unknown) => CopiedEnds::Unknown,
            (_, &Ends::LongLine(len)) => CopiedEnds::LongLine(len),
            (start, Ends::Newlines(newlines)) => {
                let first = self.newlines.len();
                self.newlines.extend(newlines.iter().map(|newline| newline - start as u32));
                CopiedEnds::Newlines(first..self.newlines.len())
            }
        };
        let first = self.bytes.len();
        self.bytes.extend_from_slice(lines.remainder());
        let (number, offset, bytes) = (lines.number(), lines.offset(), first..self.bytes.len());
        self.blocks.push(Copied { trust: *trust, number, offset, bytes, ends });
    }

    /// Returns the blocks in the order in which they were added.
    pub fn blocks(&self) -> impl Iterator<Item = Block<'_>> {
        self.blocks.iter().map(|copied| {
            let &Copied { trust, number, offset, .. } = copied;
            let bytes = &self.bytes[copied.bytes.clone()];
            let lines = match copied.ends.clone() {
                CopiedEnds::Unknown => Lines::part(bytes, number, offset),
                CopiedEnds::LongLine(len) => Lines::of_long(bytes, number, offset, len),
                CopiedEnds::Newlines(newlines) => {
                    Lines::ending(bytes, 0, &self.newlines[newlines], number, offset)
                }
            };
            Block { trust, lines }
        })
    }

    /// Returns the length of all copied lines, in bytes.
    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Removes all blocks, and keeps the memory for the next ones.
    pub fn clear(&mut self) {
        self.blocks.clear();
        self.bytes.clear();
        self.newlines.clear();
    }
}
