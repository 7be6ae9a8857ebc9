//! Finds the writes that a server still has on its disk.
//!
//! This is the witness against which the tool is judged, so it shares no code with the tool. It knows only the damage
//! that the outages cause.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::load::PREFIX;

/// The size of a page of `raft.db` on the machines that run these tests.
pub(super) const PAGE_BYTES: usize = 4096;
/// The size of the header of a page, of each of its elements, and of the header of a bucket.
const UNIT_BYTES: usize = 16;

/// The intact parts of a directory `raft`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Remains {
    /// Whether the log is intact, and begins with the first entry or continues an intact snapshot.
    pub(super) has_log: bool,
    /// The term and the index of the last entry in that log or in an intact snapshot.
    pub(crate) end: Option<(u64, u64)>,
    /// The keys of the load in that log and in the intact snapshots.
    pub(super) keys: BTreeSet<String>,
    /// The number of intact snapshots that have keys of the load.
    pub(super) snapshots: usize,
}

impl Remains {
    /// Reads only the snapshots, which is safe beside a running agent.
    pub(super) fn read_snapshots(raft: &Path) -> Self {
        let mut remains = Self::default();
        for (end, state) in snapshots(raft).iter().filter_map(|folder| snapshot(folder)) {
            let keys = keys_in(&state);
            remains.snapshots += usize::from(!keys.is_empty());
            remains.keys.extend(keys);
            remains.end = remains.end.max(Some(end));
        }
        remains
    }

    /// Reads the snapshots and the log of a stopped agent.
    pub(crate) fn read(raft: &Path) -> Self {
        let mut remains = Self::read_snapshots(raft);
        let file = fs::read(raft.join("raft.db")).unwrap_or_default();
        let Some(mut after) = entries(&file) else { return remains };
        let mut reached = remains.end.map_or(0, |(_, index)| index);
        after.retain(|(index, _)| *index > reached);
        for (index, _) in &after {
            if *index != reached + 1 {
                return remains;
            }
            reached = *index;
        }
        remains.keys.extend(after.iter().flat_map(|(_, entry)| keys_in(entry)));
        remains.end = after.last().map(|(index, entry)| (term(entry), *index)).or(remains.end);
        remains.has_log = remains.end.is_some();
        remains
    }
}

/// Returns the folders of the finished snapshots, the newest last.
pub(crate) fn snapshots(raft: &Path) -> Vec<PathBuf> {
    let folders = fs::read_dir(raft.join("snapshots")).into_iter().flatten();
    let mut folders: Vec<_> = folders.map(|folder| folder.unwrap().path()).collect();
    // An unfinished one ends in `.tmp`. The others are named `TERM-INDEX-TIME`.
    folders.retain(|folder| folder.extension().is_none());
    folders.sort_by_key(|folder| {
        let name = folder.file_name().unwrap().to_str().unwrap();
        name.split('-').map(|number| number.parse().unwrap()).collect::<Vec<u64>>()
    });
    folders
}

/// Returns the term, the index and the state of a snapshot, if its checksum is right.
fn snapshot(folder: &Path) -> Option<((u64, u64), Vec<u8>)> {
    let meta: Value = serde_json::from_slice(&fs::read(folder.join("meta.json")).ok()?).ok()?;
    let state = fs::read(folder.join("state.bin")).ok()?;
    // CRC-64/XZ.
    let shift = |sum: u64, _| (sum >> 1) ^ ((sum & 1) * 0xC96C_5795_D787_0F42);
    let sum = !state.iter().fold(!0, |sum, &byte| (0..8).fold(sum ^ u64::from(byte), shift));
    let digits: Vec<_> = ('A'..='Z').chain('a'..='z').chain('0'..='9').chain(['+', '/']).collect();
    let digit = |place: u32| digits[(u128::from(sum) << 2 >> (6 * place)) as usize % 64];
    let base64: String = (0..11).rev().map(digit).chain(['=']).collect();
    (meta["CRC"] == base64).then_some(((meta["Term"].as_u64()?, meta["Index"].as_u64()?), state))
}

/// Returns the entries of a `raft.db` with their indexes, as of its newest header with the right checksum.
fn entries(file: &[u8]) -> Option<Vec<(u64, &[u8])>> {
    let fnv = |sum: u64, byte: &u8| (sum ^ u64::from(*byte)).wrapping_mul(0x100_0000_01B3);
    let header = |page: usize| {
        let (fields, sum) = file.get(page * PAGE_BYTES + UNIT_BYTES..)?.get(..64)?.split_at(56);
        (fields.iter().fold(0xCBF2_9CE4_8422_2325, fnv).to_le_bytes() == sum).then_some(fields)
    };
    let header = (0..2).filter_map(header).max_by_key(|fields| number(&fields[48..]))?;
    let file = file.get(..number(&header[40..48]) * PAGE_BYTES)?;
    let buckets = pairs(file, &file[number(&header[16..24]) * PAGE_BYTES..]);
    let (_, logs) = buckets.into_iter().find(|(name, _)| name == b"logs")?;
    let root = match number(&logs[..8]) {
        0 => &logs[UNIT_BYTES..],
        page => &file[page * PAGE_BYTES..],
    };
    let index = |key: &[u8]| u64::from_be_bytes(key.try_into().unwrap());
    Some(pairs(file, root).into_iter().map(|(key, entry)| (index(key), entry)).collect())
}

/// Returns the keys and the values in a page and below it.
fn pairs<'a>(file: &'a [u8], page: &'a [u8]) -> Vec<(&'a [u8], &'a [u8])> {
    let is_branch = page[8] == 1;
    let below = |place: usize| {
        let element = &page[place * UNIT_BYTES..];
        if is_branch {
            return pairs(file, &file[number(&element[8..16]) * PAGE_BYTES..]);
        }
        let [offset, key_bytes, value_bytes] = [4, 8, 12].map(|at| number(&element[at..at + 4]));
        vec![element[offset..][..key_bytes + value_bytes].split_at(key_bytes)]
    };
    (1..=number(&page[10..12])).flat_map(below).collect()
}

/// Returns the term of an entry, which follows its data.
fn term(entry: &[u8]) -> u64 {
    let name = entry.windows(5).rposition(|bytes| bytes == b"\xA4Term").unwrap();
    match entry[name + 5..] {
        [term @ 0..0x80, ..] | [0xCC, term, ..] => term.into(),
        [0xCD, high, low, ..] => u16::from_be_bytes([high, low]).into(),
        _ => panic!("no outage has so many elections"),
    }
}

/// Returns the keys of the load, which both products store as short strings of MessagePack.
fn keys_in(bytes: &[u8]) -> Vec<String> {
    let key = |at: usize| {
        let length = bytes[at].checked_sub(0xA0).filter(|length| *length < 32)?;
        let key = bytes[at + 1..].get(..length.into())?;
        key.starts_with(PREFIX.as_bytes()).then(|| String::from_utf8_lossy(key).into_owned())
    };
    (0..bytes.len()).filter_map(key).collect()
}

/// Returns a little-endian number.
fn number(bytes: &[u8]) -> usize {
    bytes.iter().rev().fold(0, |number, byte| number << 8 | usize::from(*byte))
}
