//! The alive nodes of a state in order, and its size as a log.

use std::array;
use std::hint::black_box;

use snapshot_engine::State;
use snapshot_format::{Addr, Name, Record};

/// Returns the alive nodes, sorted by the bytes of their names.
///
/// The names are scattered in memory, so that cache misses cost more than printing. They are therefore sorted by keys,
/// and then prefetched in groups.
pub fn sorted(state: &State) -> impl ExactSizeIterator<Item = (Name<'_>, Addr<'_>)> {
    const AT_ONCE: usize = 64;
    /// Enough for names with a role, a zone and a number between constant parts.
    const KEYS: usize = 4;
    let mut nodes = Vec::with_capacity(state.len());
    state.alive().for_each(|node| nodes.push(node));
    let mut order: Vec<_> = (0..nodes.len()).map(|node| (0, node)).collect();
    sort(&mut order, &|node| nodes[node].0.as_bytes(), KEYS);
    (0..order.len()).map(move |at| {
        if at % AT_ONCE == 0 {
            let next = order[at..].iter().take(AT_ONCE).map(|&(_, node)| nodes[node]);
            let ends =
                next.flat_map(|(name, addr)| [name.as_bytes().first(), addr.as_bytes().last()]);
            black_box(ends.flatten().fold(0, |all, byte| all ^ byte));
        }
        nodes[order[at].1]
    })
}

/// Sorts nodes by a key: the first bytes after the common prefix of their names. Nodes with equal keys get new ones.
fn sort<'a>(order: &mut [(u64, usize)], name: &impl Fn(usize) -> &'a [u8], keys: usize) {
    /// Fewer names are compared faster than their keys are made.
    const MIN_NODES: usize = 8;
    if keys == 0 || order.len() < MIN_NODES {
        return order.sort_unstable_by_key(|&(_, node)| name(node));
    }
    let mut alike = name(order[0].1);
    for &(_, node) in order.iter() {
        alike = shared_start(alike, name(node));
    }
    for (key, node) in order.iter_mut() {
        let rest = &name(*node)[alike.len()..];
        let padded = || array::from_fn(|at| rest.get(at).copied().unwrap_or(0));
        *key = u64::from_be_bytes(rest.first_chunk().copied().unwrap_or_else(padded));
    }
    // Stable, so that the next keys are read in the order of the memory.
    order.sort_by_key(|&(key, _)| key);
    order.chunk_by_mut(|one, other| one.0 == other.0).for_each(|tied| sort(tied, name, keys - 1));
}

/// Returns the common prefix.
fn shared_start<'a>(one: &'a [u8], other: &[u8]) -> &'a [u8] {
    if other.starts_with(one) {
        return one;
    }
    let alike = one.iter().zip(other).take_while(|(one, other)| one == other).count();
    &one[..alike]
}

/// Returns the size of the shortest log of the state, in bytes.
pub fn live_bytes(state: &State) -> u64 {
    let mut others = Vec::new();
    // The alive nodes come last.
    let records = state.records().take_while(|record| !matches!(record, Record::Alive { .. }));
    records.for_each(|record| record.encode(&mut others));
    others.len() as u64 + state.alive_bytes()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;
    use snapshot_engine::Policy;

    proptest! {
        #[test]
        fn nodes_are_sorted_by_all_bytes_of_their_names(
            alike in vec(any::<u8>(), 0..10),
            // Includes zeros, because the keys of short names are padded with them.
            ends in btree_set(vec(prop_oneof![Just(0), Just(b'a'), Just(0xff)], 0..12), 0..200),
            // Many names then have the same key.
            roles in vec(vec(0..2_u8, 0..20), 1..4),
        ) {
            let names = ends.iter().zip(roles.iter().cycle());
            let names: BTreeSet<_> = names.map(|(end, role)| [&*alike, role, end].concat()).collect();
            let names: Vec<_> = names.iter().filter_map(|name| Name::new(name).ok()).collect();
            let mut state = State::new(&Policy::default(), 1);
            for &name in names.iter().rev() {
                state.apply(&Record::Alive { name, addr: Addr::new(b"h:1").unwrap() });
            }
            let sorted: Vec<_> = sorted(&state).map(|(name, _)| name).collect();
            prop_assert_eq!(sorted, names);
        }
    }
}
