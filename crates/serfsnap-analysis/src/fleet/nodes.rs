//! Gives each node of a fleet a number, and keeps sets of such numbers.
//!
//! Five thousand files with five thousand nodes each have 25 million records, but only about five thousand different
//! nodes. So each name with its address is stored once.

use std::collections::HashMap;
use std::sync::{PoisonError, RwLock};

use snapshot_engine::State;

/// Assigns numbers to nodes; several threads can use it at once.
#[derive(Debug, Default)]
pub(crate) struct NodeInterner {
    /// The key is the name, a space and the address. Addresses contain no spaces, so the last space ends the name.
    numbers: RwLock<HashMap<Box<[u8]>, u32>>,
}

impl NodeInterner {
    /// Returns the numbers of the alive nodes.
    pub(crate) fn alive(&self, state: &State) -> Ids {
        self.numbers_of(state.alive().map(|(name, addr)| (name.as_bytes(), addr.as_bytes())))
    }

    /// Returns the numbers of the failed nodes.
    pub(crate) fn failed(&self, state: &State) -> Ids {
        self.numbers_of(state.failed().map(|(name, addr, _)| (name.as_bytes(), addr.as_bytes())))
    }

    /// Returns the numbers of nodes, each given as a name and an address without a space.
    pub(crate) fn numbers_of<'a>(&self, nodes: impl Iterator<Item = (&'a [u8], &'a [u8])>) -> Ids {
        let (mut numbers, mut new) = (Vec::new(), Vec::new());
        let mut key = Vec::new();
        let known = self.numbers.read().unwrap_or_else(PoisonError::into_inner);
        for (name, addr) in nodes {
            key.clear();
            key.extend_from_slice(name);
            key.push(b' ');
            key.extend_from_slice(addr);
            match known.get(&*key) {
                Some(number) => numbers.push(*number),
                None => new.push(key.as_slice().into()),
            }
        }
        drop(known);
        if !new.is_empty() {
            let mut known = self.numbers.write().unwrap_or_else(PoisonError::into_inner);
            for key in new {
                let next = u32::try_from(known.len()).unwrap_or(u32::MAX);
                numbers.push(*known.entry(key).or_insert(next));
            }
        }
        Ids::new(numbers)
    }

    /// Returns a copy of the nodes so far.
    pub(crate) fn so_far(&self) -> Nodes {
        let numbers = self.numbers.read().unwrap_or_else(PoisonError::into_inner).clone();
        Self { numbers: RwLock::new(numbers) }.finish()
    }

    pub(crate) fn finish(self) -> Nodes {
        let numbers = self.numbers.into_inner().unwrap_or_else(PoisonError::into_inner);
        let mut keys = vec![Box::default(); numbers.len()];
        for (key, number) in numbers {
            keys[number as usize] = key;
        }
        Nodes { keys }
    }
}

/// All nodes of a fleet by number.
#[derive(Debug)]
pub struct Nodes {
    keys: Vec<Box<[u8]>>,
}

impl Nodes {
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    pub fn name(&self, number: usize) -> &[u8] {
        &self.keys[number][..self.space(number)]
    }

    pub fn addr(&self, number: usize) -> &[u8] {
        &self.keys[number][self.space(number) + 1..]
    }

    /// Returns all numbers, sorted by name and then by address.
    pub fn by_name(&self) -> Vec<u32> {
        let mut numbers: Vec<u32> = (0..).take(self.len()).collect();
        // With cached keys, the end of each name is searched once instead of in every comparison.
        numbers.sort_by_cached_key(|number| {
            (self.name(*number as usize), self.addr(*number as usize))
        });
        numbers
    }

    fn space(&self, number: usize) -> usize {
        memchr::memrchr(b' ', &self.keys[number]).unwrap_or(0)
    }
}

/// An immutable, sorted set, stored as an array or as bits, whichever is smaller.
///
/// In a fleet whose agents all know each other, each contact takes a bit instead of four bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ids {
    Few(Box<[u32]>),
    Many(Box<[u64]>),
}

/// Number of bits in a word.
const WORD: usize = u64::BITS as usize;

impl Ids {
    pub fn new(mut ids: Vec<u32>) -> Self {
        ids.sort_unstable();
        ids.dedup();
        let words = ids.last().map_or(0, |last| *last as usize / WORD + 1);
        // Two numbers are as large as one word.
        if ids.len().div_ceil(2) <= words {
            return Self::Few(ids.into());
        }
        let mut bits = vec![0; words];
        for id in ids {
            bits[id as usize / WORD] |= 1 << (id as usize % WORD);
        }
        Self::Many(bits.into())
    }

    pub fn iter(&self) -> IdsIter<'_> {
        match self {
            Self::Few(ids) => IdsIter::Few(ids.iter()),
            Self::Many(words) => IdsIter::Many { words, next: 0, bits: 0 },
        }
    }

    pub fn len(&self) -> usize {
        match self {
            Self::Few(ids) => ids.len(),
            Self::Many(words) => words.iter().map(|word| word.count_ones() as usize).sum(),
        }
    }

    /// Returns the numbers of a sorted list that are in this set. The shorter one of both decides how long this takes.
    pub fn common(&self, sorted: &[usize]) -> Vec<usize> {
        if self.len() < sorted.len() {
            return self.iter().filter(|id| sorted.binary_search(id).is_ok()).collect();
        }
        sorted.iter().copied().filter(|id| self.has(*id)).collect()
    }

    pub fn has(&self, id: usize) -> bool {
        match self {
            Self::Few(ids) => ids.binary_search_by_key(&id, |id| *id as usize).is_ok(),
            Self::Many(words) => {
                words.get(id / WORD).is_some_and(|word| word & (1 << (id % WORD)) != 0)
            }
        }
    }

    /// Returns the smallest number that is in both sets.
    pub(crate) fn first_of(&self, bits: &Bits) -> Option<usize> {
        match self {
            Self::Few(ids) => ids.iter().map(|id| *id as usize).find(|id| bits.has(*id)),
            Self::Many(words) => {
                words.iter().zip(&bits.words).enumerate().find_map(|(at, pair)| {
                    let both = pair.0 & pair.1;
                    (both != 0).then(|| at * WORD + both.trailing_zeros() as usize)
                })
            }
        }
    }
}

/// An iterator over the numbers of [`Ids`], in ascending order.
#[derive(Clone, Debug)]
pub enum IdsIter<'a> {
    Few(std::slice::Iter<'a, u32>),
    /// `bits` are the remaining bits of the word before `next`.
    Many {
        words: &'a [u64],
        next: usize,
        bits: u64,
    },
}

impl Iterator for IdsIter<'_> {
    type Item = usize;

    fn next(&mut self) -> Option<usize> {
        match self {
            Self::Few(ids) => ids.next().map(|id| *id as usize),
            Self::Many { words, next, bits } => {
                while *bits == 0 {
                    *bits = *words.get(*next)?;
                    *next += 1;
                }
                let bit = bits.trailing_zeros() as usize;
                *bits &= *bits - 1;
                Some((*next - 1) * WORD + bit)
            }
        }
    }
}

/// A mutable set of numbers below a limit.
#[derive(Clone, Debug)]
pub struct Bits {
    words: Vec<u64>,
}

impl Bits {
    pub fn new(limit: usize) -> Self {
        Self { words: vec![0; limit.div_ceil(WORD)] }
    }

    /// Adds a number, and returns whether it was missing.
    pub fn add(&mut self, id: usize) -> bool {
        let (word, bit) = (&mut self.words[id / WORD], 1 << (id % WORD));
        let new = *word & bit == 0;
        *word |= bit;
        new
    }

    pub fn has(&self, id: usize) -> bool {
        self.words[id / WORD] & (1 << (id % WORD)) != 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(ids: &[u32], many: bool) {
        let set = Ids::new(ids.iter().rev().copied().chain(ids.first().copied()).collect());
        assert_eq!(matches!(set, Ids::Many(_)), many, "{ids:?}");
        let expect: Vec<_> = ids.iter().map(|id| *id as usize).collect();
        assert_eq!(set.iter().collect::<Vec<_>>(), expect);
        assert_eq!(set.len(), ids.len());
        let even: Vec<_> = expect.iter().copied().filter(|id| id % 2 == 0).collect();
        let all_even: Vec<_> = (0..2000).step_by(2).collect();
        for sorted in [&even, &all_even] {
            assert_eq!(set.common(sorted), even);
        }
        let mut bits = Bits::new(1000);
        assert_eq!(set.first_of(&bits), None);
        for id in expect.iter().rev() {
            assert!(bits.add(*id) && !bits.add(*id));
            assert_eq!(set.first_of(&bits), Some(*id));
        }
    }

    #[test]
    fn arrays_and_bits_hold_the_same_numbers() {
        check(&[], false);
        check(&[0], false);
        check(&[999], false);
        check(&[0, 1, 2], true);
        check(&[63, 64, 65, 66, 127], true);
        check(&[1, 500, 999], false);
        check(&(0..1000).collect::<Vec<_>>(), true);
    }
}
