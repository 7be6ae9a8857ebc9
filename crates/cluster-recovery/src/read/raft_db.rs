//! Reads the log that hashicorp/raft-boltdb keeps in `raft.db`.
//!
//! The order of the pages is not that of their entries, and a disk is slow if it has to seek for each.
//! So a first pass sums up each leaf in the order of the file, and only a few leaves are read again.

use std::num::NonZero;
use std::sync::{Mutex, PoisonError};
use std::{iter, thread};

use super::ballot;
use super::bolt::{Bolt, Dropped, Pair};
use super::entry::Entry;
use super::key_search::KeySearch;
use super::summary::{Stretch, Summary, SummedLog};
use super::window::{Fault, Window, damaged};
use crate::{LostHeader, Position, Store};

/// The maximum number of threads of the first pass. More would only wait for the disk.
const MAX_THREADS: usize = 4;
/// The number of leaves that a thread takes at once. For fewer, a thread saves less time than its start takes.
const LEAVES_PER_SHARE: usize = 1024;

pub(super) fn read(file: Window<'_>, mut summary: Summary<'_>) -> Result<Option<SummedLog>, Fault> {
    // BoltDB treats an empty file as a new one.
    if file.file_bytes() == 0 {
        return match summary.finish(Store::Bolt, 0)? {
            Some(_) => Err(damaged("it is empty, but there are snapshots")),
            None => Ok(None),
        };
    }
    let mut bolt = Bolt::open(file)?;
    bolt.check_pages(Some(b"logs"))?;
    let term = ballot::term(&mut bolt, Store::Bolt)?;
    bolt.leaves(b"logs", &mut |bolt, leaves| {
        let stretches = stretches(bolt, leaves, summary.search);
        let end = stretches.iter().flatten().map(|stretch| stretch.last.index).max().unwrap_or(0);
        for (&leaf, stretch) in leaves.iter().zip(stretches) {
            if !stretch.is_some_and(|stretch| summary.try_skip(stretch, end)) {
                bolt.pairs(leaf, |pair| summary.add(&entry(&pair)?))?;
            }
        }
        Ok(())
    })?;
    summary.finish(Store::Bolt, term)
}

/// Returns what a damaged header of `raft.db` or `wal-meta.db` hides, if it may be the newer of the two.
pub(super) fn lost_header(bolt: &mut Bolt<'_>, store: Store) -> Result<Option<LostHeader>, Fault> {
    let last = match bolt.dropped()? {
        None => return Ok(None),
        Some(Dropped::Readable(mut newer)) if store == Store::Bolt => {
            match last_entry(&mut newer) {
                Err(Fault::Damaged(_) | Fault::Unknown(_)) => None,
                last => Some(last?),
            }
        }
        // The list of segments does not show where the last segment ends.
        Some(_) => None,
    };
    Ok(Some(LostHeader { last }))
}

/// Returns the position of the last entry, or the default one for a log without entries.
fn last_entry(bolt: &mut Bolt<'_>) -> Result<Position, Fault> {
    let mut last = Position::default();
    bolt.leaves(b"logs", &mut |bolt, leaves| {
        let Some(&leaf) = leaves.last() else { return Ok(()) };
        bolt.pairs(leaf, |pair| entry(&pair).map(|entry| last = entry.at))
    })?;
    Ok(last)
}

/// Sums up each leaf. `None` means that it must be read again, which also reports any error.
fn stretches(bolt: &Bolt<'_>, leaves: &[u64], search: Option<&KeySearch>) -> Vec<Option<Stretch>> {
    let mut stretches = vec![None; leaves.len()];
    let mut jobs: Vec<_> = leaves.iter().copied().zip(&mut stretches).collect();
    jobs.sort_unstable_by_key(|(leaf, _)| *leaf);
    let sum_up = |bolt: &mut Bolt<'_>, jobs: &mut [(u64, &mut Option<Stretch>)]| {
        let found = jobs.iter().map_while(|(leaf, _)| stretch_of(bolt, *leaf, search).ok());
        // The results are scattered in memory. In a loop of their own, their cache misses overlap.
        for (stretch, (_, result)) in found.collect::<Vec<_>>().into_iter().zip(jobs) {
            **result = stretch;
        }
    };
    let cores = thread::available_parallelism().map_or(1, NonZero::get);
    let threads = jobs.len().div_ceil(LEAVES_PER_SHARE).min(cores).min(MAX_THREADS);
    let shares = Mutex::new(jobs.chunks_mut(LEAVES_PER_SHARE));
    let next = || shares.lock().unwrap_or_else(PoisonError::into_inner).next();
    let work = || {
        let mut bolt = bolt.clone();
        iter::from_fn(next).for_each(|share| sum_up(&mut bolt, share));
    };
    thread::scope(|scope| {
        for _ in 1..threads {
            // If the system refuses a thread, the others take its shares.
            drop(thread::Builder::new().spawn_scoped(scope, work));
        }
        work();
    });
    stretches
}

/// Sums up a leaf, unless one of its entries needs a closer look.
fn stretch_of(
    bolt: &mut Bolt<'_>,
    leaf: u64,
    search: Option<&KeySearch>,
) -> Result<Option<Stretch>, Fault> {
    let (mut stretch, mut is_plain) = (None, true);
    let bytes = bolt.leaf(leaf, |pair| {
        stretch = Stretch::of(stretch, &entry(&pair)?);
        is_plain &= stretch.is_some();
        Ok(())
    })?;
    if let Some(search) = search {
        // One search in the leaf is faster than one in each small entry.
        let Some(bytes) = bytes else { return Ok(None) };
        search.add(bytes);
    }
    Ok(stretch.filter(|_| is_plain))
}

#[expect(clippy::inline_always, reason = "the entry then stays in registers")]
#[inline(always)]
fn entry<'a>(&Pair { key, value, .. }: &Pair<'a>) -> Result<Entry<'a>, Fault> {
    let index = u64::from_be_bytes(key.try_into().map_err(|_| damaged("a key is invalid"))?);
    let entry = Entry::from_msgpack(value).filter(|entry| entry.at.index == index);
    entry.ok_or_else(|| damaged(format!("entry {index} is invalid")))
}
