//! Stores each node of a fleet once, as a name and an address, and gives it a number.
//!
//! Five thousand files with five thousand nodes each have 25 million records, but only about five thousand different
//! nodes.

use std::collections::HashMap;
use std::sync::{PoisonError, RwLock};

use snapshot_engine::State;

use crate::fleet::ids::Ids;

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
