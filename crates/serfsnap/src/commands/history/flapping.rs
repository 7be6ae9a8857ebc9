//! Counts how often nodes return.

use std::collections::HashMap;

/// The maximum number of nodes in the summary.
const LISTED: usize = 20;
/// The maximum size of the names and their counts, in bytes.
const MAX_BYTES: usize = 64 * 1024 * 1024;
/// The approximate size of an entry without its name.
const OVERHEAD: usize = 64;

/// How often each node has returned after it was removed.
#[derive(Debug, Default)]
pub(crate) struct Flapping {
    nodes: HashMap<Box<[u8]>, Count>,
    bytes: usize,
    dropped: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Count {
    gone: bool,
    back: u64,
}

impl Flapping {
    /// Notes that the node is no longer alive.
    pub(crate) fn removed(&mut self, name: &[u8]) {
        if let Some(count) = self.nodes.get_mut(name) {
            count.gone = true;
            return;
        }
        if self.bytes + name.len() + OVERHEAD > MAX_BYTES {
            self.dropped = true;
            return;
        }
        self.bytes += name.len() + OVERHEAD;
        self.nodes.insert(name.into(), Count { gone: true, back: 0 });
    }

    /// Notes that the node is alive, and was not before.
    pub(crate) fn returned(&mut self, name: &[u8]) {
        if let Some(count) = self.nodes.get_mut(name)
            && std::mem::take(&mut count.gone)
        {
            count.back += 1;
        }
    }

    /// Returns how often the node has returned.
    pub(crate) fn of(&self, name: &[u8]) -> u64 {
        self.nodes.get(name).map_or(0, |count| count.back)
    }

    /// Returns the nodes that have returned most often, most first.
    pub(crate) fn most(&self, wanted: impl Fn(&[u8]) -> bool) -> Vec<(&[u8], u64)> {
        let nodes = self.nodes.iter().map(|(name, count)| (&**name, count.back));
        let mut nodes: Vec<_> = nodes.filter(|(name, back)| *back > 0 && wanted(name)).collect();
        nodes.sort_unstable_by_key(|(name, back)| (std::cmp::Reverse(*back), *name));
        nodes.truncate(LISTED);
        nodes
    }

    /// Returns whether all removed nodes were counted.
    pub(crate) const fn is_complete(&self) -> bool {
        !self.dropped
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_returns_are_counted() {
        let mut flapping = Flapping::default();
        flapping.returned(b"a");
        flapping.removed(b"a");
        flapping.removed(b"a");
        flapping.returned(b"a");
        flapping.returned(b"a");
        for _ in 0..3 {
            flapping.removed(b"b");
            flapping.returned(b"b");
        }
        flapping.removed(b"c");
        assert_eq!(flapping.most(|_| true), [(&b"b"[..], 3), (b"a", 1)]);
        assert_eq!(flapping.most(|name| name == b"a"), [(&b"a"[..], 1)]);
        assert_eq!(flapping.of(b"c"), 0);
    }

    #[test]
    fn memory_is_bounded_and_missing_counts_are_reported() {
        let mut flapping = Flapping::default();
        for number in 0..5000_u32 {
            let mut name = vec![b'x'; 16 * 1024];
            name[..4].copy_from_slice(&number.to_le_bytes());
            flapping.removed(&name);
        }
        assert!(flapping.bytes <= MAX_BYTES && flapping.nodes.len() < 5000);
        assert!(!flapping.is_complete());
    }
}
