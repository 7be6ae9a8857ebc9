//! Computes the terms and blocks of a log slowly, from all of its entries.

use cluster_recovery::{Block, Log, Position, TermHead};
use test_support::raft_db::Entry;

/// Checks the terms and blocks of a log against the consecutive entries at its end.
#[track_caller]
pub(crate) fn assert_sums_up(log: &Log, entries: &[Entry]) {
    let at = |entry: &Entry| Position { term: entry.term, index: entry.index };
    let terms: Vec<_> =
        entries.chunk_by(|a, b| a.term == b.term).map(|term| at(&term[0])).collect();
    assert_eq!(log.terms, terms[terms.len().saturating_sub(64)..]);

    let sums: Vec<_> = entries.iter().map(sum).collect();
    let mut blocks = Vec::new();
    for len in (0..32).map(|k| 1_usize << k) {
        let is_end = |&end: &usize| end >= len && entries[end - 1].index.is_multiple_of(len as u64);
        let ends: Vec<_> = (1..=entries.len()).rev().filter(is_end).take(2).collect();
        blocks.extend(ends.into_iter().rev().map(|end| Block {
            first: entries[end - len].index,
            last: at(&entries[end - 1]),
            sum: sums[end - len..end].iter().fold(0, |total, &sum| sum.wrapping_add(total)),
        }));
    }
    assert_eq!(log.blocks, blocks);
}

/// Checks the heads of the terms against the consecutive entries at the end of a log.
#[track_caller]
pub(crate) fn assert_heads(heads: &[TermHead], entries: &[Entry]) {
    let head = |term: &[Entry]| {
        let first = Position { term: term[0].term, index: term[0].index };
        (first, term.iter().take(32).map(sum).collect::<Vec<_>>())
    };
    let all: Vec<_> = entries.chunk_by(|a, b| a.term == b.term).map(head).collect();
    let heads: Vec<_> = heads.iter().map(|head| (head.first, head.sums.clone())).collect();
    assert_eq!(heads, all[all.len().saturating_sub(8)..]);
}

/// Returns the checksum of an entry. Machines exchange it in their facts, so it must never change.
fn sum(entry: &Entry) -> u32 {
    let mut state = 0_u64;
    for field in [entry.index, entry.term, entry.kind.into()] {
        state = (state.rotate_left(32) ^ field).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    }
    let data = if entry.index == 1 { &[][..] } else { &entry.data };
    crc32c::crc32c_append((state >> 32) as u32, data)
}
