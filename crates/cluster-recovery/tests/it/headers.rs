//! A `raft.db` with a damaged header.

use cluster_recovery::{Position, Raft};
use test_support::raft_db::Extras;

use crate::details::{facts, log};
use crate::raft_db::DB;

/// The offsets of the fields of the two headers, and their size with the checksum.
const OLDER: usize = 16;
const NEWER: usize = DB.page_bytes + 16;
const HEADER_BYTES: usize = 64;

/// Returns the last index of a log whose last write has added entries 8 to 10, and what a lost header shows.
fn read(damage: impl FnOnce(&mut [u8])) -> (u64, Vec<Option<Position>>) {
    let before = DB.file(log(7));
    let extras = Extras { unused_pages: before.len() / DB.page_bytes - 2, ..Extras::default() };
    let mut file = DB.file_with(log(10), &extras);
    for range in [0..DB.page_bytes, 2 * DB.page_bytes..before.len()] {
        file[range.clone()].copy_from_slice(&before[range]);
    }
    damage(&mut file);
    let (Raft::Log(log), details) = facts(&[vec![("raft.db".into(), file)]]) else {
        panic!("no log")
    };
    (log.last.index, details.lost_header.iter().map(|header| header.last).collect())
}

#[test]
fn each_flipped_bit_of_the_newer_header_shows_the_dropped_entries() {
    assert_eq!(read(|_| {}), (10, Vec::new()));
    for bit in 0..8 * HEADER_BYTES {
        let flipped = |header: usize| read(|file| file[header + bit / 8] ^= 1 << (bit % 8));
        assert_eq!(flipped(NEWER), (7, vec![Some(Position { term: 1, index: 10 })]), "{bit}");
        assert_eq!(flipped(OLDER), (10, Vec::new()), "{bit}");
    }
}

#[test]
fn a_header_with_larger_damage_may_be_the_newer_one() {
    let filled = |at: usize, len: usize| read(|file| file[at..at + len].fill(0xA5));
    assert_eq!(filled(NEWER, HEADER_BYTES), (7, vec![None]));
    assert_eq!(filled(OLDER, HEADER_BYTES), (10, vec![None]));
    // The number of the transaction is still there.
    assert_eq!(filled(NEWER, 40), (7, vec![None]));
    assert_eq!(filled(OLDER, 40), (10, Vec::new()));
}
