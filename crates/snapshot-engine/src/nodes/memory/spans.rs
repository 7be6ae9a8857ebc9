//! Spans of memory that are allocated and freed, each found by its address.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::pages::{HUGE, Memory};
use super::prefetch::prefetch;

/// Size of most spans, in bytes.
pub(in crate::nodes) const SPAN: usize = 64 * 1024;

/// Size of the regions that spans are cut from. Without an operating system, a large page is too much for a few nodes.
const REGION: usize = if cfg!(feature = "std") { HUGE } else { SPAN };

/// Spans of memory that are allocated and freed.
///
/// A span has a number and starts at that multiple of [`SPAN`]. An address is therefore found in two steps: the region,
/// and the offset in it. Address 0 is never used.
#[derive(Debug)]
pub(in crate::nodes) struct Spans {
    /// Each region starts at a multiple of [`REGION`], whatever its length.
    regions: Vec<Region>,
    /// Free spans. The lowest number is taken first, so that the last regions become completely free.
    free: BTreeSet<usize>,
    /// Regions without memory.
    unused: Vec<usize>,
}

#[derive(Debug)]
struct Region {
    memory: Memory,
    /// The number of its spans in use.
    taken: usize,
}

impl Default for Spans {
    fn default() -> Self {
        let nothing = Region { memory: Memory::new(0), taken: 1 };
        Self { regions: Vec::from([nothing]), free: BTreeSet::new(), unused: Vec::new() }
    }
}

impl Spans {
    /// Allocates a span of at least `len` bytes with arbitrary contents, and returns its number.
    pub(in crate::nodes) fn take(&mut self, len: usize) -> usize {
        if len > SPAN {
            return self.add(Memory::new(len));
        }
        if let Some(number) = self.free.pop_first() {
            self.regions[number * SPAN / REGION].taken += 1;
            return number;
        }
        // A few nodes are not worth a large page.
        let is_first = self.regions.len() == 1;
        let number = self.add(if is_first { Memory::new(REGION) } else { Memory::huge(REGION) });
        self.free.extend((number..).take(REGION / SPAN).skip(1));
        number
    }

    fn add(&mut self, memory: Memory) -> usize {
        let region = Region { memory, taken: 1 };
        let at = self.unused.pop().unwrap_or(self.regions.len());
        if at == self.regions.len() {
            self.regions.push(region);
        } else {
            self.regions[at] = region;
        }
        at * (REGION / SPAN)
    }

    /// Frees a span, and its region if no other span of it is in use.
    pub(in crate::nodes) fn give_back(&mut self, number: usize) {
        let at = number * SPAN / REGION;
        self.regions[at].taken -= 1;
        self.free.insert(number);
        if self.regions[at].taken == 0 {
            self.regions[at].memory = Memory::new(0);
            self.unused.push(at);
            self.free.retain(|number| number * SPAN / REGION != at);
        }
    }

    /// Returns spans with the same numbers and sizes, without their contents.
    pub(in crate::nodes) fn blank_copy(&self) -> Self {
        let regions = self.regions.iter().enumerate().map(|(at, Region { memory, taken })| {
            // As in `take`: neither the first region nor a long span gets large pages.
            let is_huge = at > 1 && memory.len() == REGION;
            let memory = if is_huge { Memory::huge(REGION) } else { Memory::new(memory.len()) };
            Region { memory, taken: *taken }
        });
        Self { regions: regions.collect(), free: self.free.clone(), unused: self.unused.clone() }
    }

    /// Returns the bytes from this address on.
    #[inline]
    pub(in crate::nodes) fn at(&self, address: usize) -> &[u8] {
        &self.regions[address / REGION].memory[address % REGION..]
    }

    /// Returns the bytes from this address on, for writing.
    #[inline]
    pub(in crate::nodes) fn at_mut(&mut self, address: usize) -> &mut [u8] {
        &mut self.regions[address / REGION].memory[address % REGION..]
    }

    /// Prefetches the cache lines of the first 64 bytes at this address.
    #[inline]
    pub(in crate::nodes) fn prefetch(&self, address: usize) {
        if let Some(region) = self.regions.get(address / REGION) {
            prefetch(&region.memory, address % REGION);
            prefetch(&region.memory, address % REGION + 63);
        }
    }

    /// Returns the number of bytes in use.
    #[cfg(test)]
    pub(in crate::nodes) fn taken(&self) -> usize {
        let taken = |region: &Region| match region.memory.len() {
            REGION => region.taken * SPAN,
            long => long,
        };
        self.regions.iter().map(taken).sum()
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::{REGION, SPAN, Spans};

    #[test]
    fn spans_do_not_overlap_and_unused_regions_are_freed() {
        let mut spans = Spans::default();
        let count = 3 * (REGION / SPAN);
        let lens = (0..count).map(|at| if at % 7 == 3 { 5 * SPAN / 2 } else { SPAN });
        let all: Vec<_> = lens.map(|len| (spans.take(len), len)).collect();
        for (byte, &(number, len)) in (1..).zip(&all) {
            spans.at_mut(number * SPAN)[..len].fill(byte);
        }
        for (byte, &(number, len)) in (1..).zip(&all) {
            assert!(spans.at(number * SPAN)[..len].iter().all(|found| *found == byte));
        }
        assert_eq!(spans.taken(), all.iter().map(|(_, len)| len).sum::<usize>());
        let regions = spans.regions.len();
        for (number, _) in &all {
            spans.give_back(*number);
        }
        assert!(spans.regions.iter().all(|region| region.memory.is_empty()));
        assert!(spans.free.is_empty());
        for _ in 1..regions {
            spans.take(SPAN + 1);
        }
        assert_eq!(spans.regions.len(), regions, "their numbers are used again");
    }
}
