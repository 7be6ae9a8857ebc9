//! Makes a `raft.db` without entries.

use crate::read::bolt::{FREELIST, LEAF, MAGIC, UNIT_BYTES, VERSION, checksum};

/// The page size of most machines. The others take it from the header.
const PAGE_BYTES: usize = 4096;
/// The type of the two pages with which a file begins.
const HEADER: u64 = 4;
const FREELIST_PAGE: u64 = 2;
const ROOT_PAGE: u64 = 3;
const PAGES: u64 = 4;

/// Returns the bytes of a new `raft.db` that has no entries, and `term` as the current term.
///
/// A server whose log is lost starts from its snapshot if it gets this file with the term of that snapshot.
/// Without any file, its terms would begin at 1 again, and each new snapshot would count as older than the last.
///
/// The server forgets its vote and all entries after the snapshot. So it can help a stale server to win an election,
/// and the file is safe only if no server has newer data.
///
/// ```
/// # let dir = tempfile::tempdir()?;
/// # std::env::set_current_dir(&dir)?;
/// let raft_dir = std::path::Path::new("new-raft");
/// std::fs::create_dir(raft_dir)?;
/// std::fs::write(raft_dir.join("raft.db"), cluster_recovery::empty_log(7))?;
/// assert_eq!(cluster_recovery::read::raft(raft_dir)?, None);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[must_use]
pub fn empty_log(term: u64) -> Vec<u8> {
    // A small bucket lies within its value: a header that names no root page, and then its only leaf.
    let bucket = |pairs| [numbers(&[0, 0]), leaf(0, false, pairs)].concat();
    let settings = [("CurrentTerm", term.to_be_bytes().to_vec())];
    let root = leaf(ROOT_PAGE, true, &[("conf", bucket(&settings)), ("logs", bucket(&[]))]);
    let mut pages = [header(0), header(1), numbers(&[FREELIST_PAGE, FREELIST]), root];
    for page in &mut pages {
        page.resize(PAGE_BYTES, 0);
    }
    pages.concat()
}

/// Returns one of the two headers. Its id is also the number of its transaction.
fn header(id: u64) -> Vec<u8> {
    let format = u64::from(MAGIC) | VERSION << 32;
    let fields = numbers(&[format, PAGE_BYTES as u64, ROOT_PAGE, 0, FREELIST_PAGE, PAGES, id]);
    let sum = numbers(&[checksum(&fields)]);
    [numbers(&[id, HEADER]), fields, sum].concat()
}

/// Returns a leaf with these keys, which must be sorted, and their values.
fn leaf(id: u64, has_buckets: bool, pairs: &[(&str, Vec<u8>)]) -> Vec<u8> {
    let count = pairs.len() as u64;
    let (mut page, mut data) = (numbers(&[id, LEAF | count << 16]), Vec::new());
    for (place, (key, value)) in (0..).zip(pairs) {
        let distance = (count - place) * UNIT_BYTES + data.len() as u64;
        let lengths = key.len() as u64 | (value.len() as u64) << 32;
        page.extend(numbers(&[u64::from(has_buckets) | distance << 32, lengths]));
        data.extend(key.bytes().chain(value.iter().copied()));
    }
    [page, data].concat()
}

/// Returns numbers in little-endian order, in which a shift puts a small field after another one.
fn numbers(numbers: &[u64]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
}
