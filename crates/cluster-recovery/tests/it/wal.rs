//! Write-ahead logs that the real library has written, see `wal/README.md`.
//!
//! The results after a change of these files follow from the source of the library. No agent has run on them.

use std::fs;
use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine};
use cluster_recovery::{Position, Raft, Server, Store, WalFaults, read};
use serde::Deserialize;
use test_support::raft_db::Entry;

use crate::details::facts;
use crate::oracle::{assert_heads, assert_sums_up};
use crate::raft_db::{Files, check, db, file, snapshot, voters};

const SEALED: &str = "wal/00000000000000000024-0000000000000002.wal";
const TAIL: &str = "wal/00000000000000000036-0000000000000004.wal";
const META: &str = "wal/wal-meta.db";

#[derive(Deserialize)]
struct Library {
    current_term: u64,
    snapshot: Option<Position>,
    servers: Vec<Server>,
    entries: Vec<(u64, u64, u8, Option<String>)>,
}

#[test]
fn the_log_is_what_the_library_reads() {
    for name in ["truncated", "torn", "emptied"] {
        let dir = folder(name);
        let mut library: Library =
            serde_json::from_slice(&fs::read(dir.join("library.json")).unwrap()).unwrap();
        let entry = |(index, term, kind, data): (_, _, _, Option<String>)| Entry {
            index,
            term,
            kind,
            data: BASE64_STANDARD.decode(data.unwrap_or_default()).unwrap(),
        };
        let entries: Vec<_> = library.entries.into_iter().map(entry).collect();
        let last = entries.last().map(|entry| Position { term: entry.term, index: entry.index });
        library.servers.sort();

        let log = read::raft(&dir).unwrap().unwrap();
        assert_eq!((log.store, log.current_term), (Store::Wal, library.current_term));
        assert_eq!((Some(log.last), log.snapshot), (last.or(library.snapshot), library.snapshot));
        assert_eq!(log.configurations[0].servers, library.servers);
        assert_sums_up(&log, &entries);
        let details = facts(&[files(name)]).1;
        assert_heads(&details.term_heads, &entries);
        assert_eq!(details.snapshot.map(|snapshot| snapshot.at), library.snapshot);
        assert_eq!(details.last_time, last.map(|_| 1_700_000_000));
    }
}

#[test]
fn the_details_of_a_write_ahead_log() {
    let details = facts(&[files("truncated")]).1;
    assert_eq!((details.store, details.last_chunk), (Some(Store::Wal), Some(37)));
    let snapshot = details.snapshot.clone().unwrap();
    assert_eq!(snapshot.folder, "raft/snapshots/2-34-1798222786508");
    assert_eq!(snapshot.time, Some(1_798_222_786));
    for lost in [META, SEALED] {
        let rest = facts(&[without(lost)]).1;
        assert_eq!((rest.store, &rest.snapshot), (details.store, &details.snapshot));
    }
}

#[test]
fn the_list_of_segments_must_not_be_on_a_free_page() {
    let files = changed(META, |bytes| {
        let number = |at: usize| usize::from(bytes[at]);
        let newest = if number(64) > number(4096 + 64) { 0 } else { 4096 };
        let list = 4096 * number(newest + 48);
        bytes.copy_within(newest + 32..newest + 40, list + 16);
    });
    check(&[files], "is in use, but in the list of free pages");
}

#[test]
fn only_the_last_batch_may_be_torn() {
    let id = "00000000-0000-0000-0000-000000000001";
    check(&[without(TAIL)], &format!("35 {id}"));
    check(&[changed(TAIL, Vec::clear)], &format!("35 {id}"));
    check(
        &[changed(TAIL, |bytes| bytes[50] ^= 1)],
        "damaged: the batch at byte 0 has a wrong checksum",
    );
    check(&[changed(SEALED, |bytes| bytes[880] ^= 1)], "at byte 864 has a wrong checksum");
    check(&[changed(SEALED, |bytes| bytes.truncate(1100))], "damaged: the segment is cut");
    check(&[without(SEALED)], "0002.wal is damaged: it is missing");
    check(&[without(META)], "wal-meta.db is damaged: it is missing");
    let other = fs::read(folder("truncated").join(SEALED)).unwrap();
    check(
        &[changed(TAIL, |bytes| *bytes = other)],
        "damaged: the header is not that of this segment",
    );
}

/// The batches of the last segment begin at the bytes 32, 216, 392 and 816.
#[test]
fn a_hole_before_a_whole_batch_is_damage_and_a_torn_end_is_none() {
    let id = "00000000-0000-0000-0000-000000000001";
    for byte in [0, 1, 0xA5, 0xFF] {
        let filled =
            |range: std::ops::Range<usize>| [changed(TAIL, |bytes| bytes[range].fill(byte))];
        check(
            &filled(216..224),
            "the log goes on to entry 44; a plain start would keep only the entries up to 38",
        );
        check(
            &filled(0..816),
            "up to 35, and entries 36 to 44 are lost unless another server has them",
        );
        // The commit frame before the last batch is gone, too.
        check(&filled(400..816), "up to 41, and entries 42 to 44 are lost");
        for torn in [816..824, 816..848, 848..904] {
            check(&filled(torn), &format!("42 {id}"));
        }
    }
    let covered = changed(TAIL, |bytes| bytes[216..224].fill(0));
    let faults = facts(std::slice::from_ref(&covered)).1.wal;
    assert_eq!((faults.before_hole, faults.hole.unwrap().kept_bytes), (Some(38), 216));
    check(&[covered.clone(), snapshot(42, 3)], "up to 42, and entries 43 to 44 are lost");
    check(&[covered, snapshot(44, 4)], "its snapshot has all these entries");
}

#[cfg(target_os = "linux")]
#[test]
fn the_command_for_a_hole_does_nothing_after_new_writes() {
    use cluster_recovery::{Circumstances, Plan, Product};

    let dir = tempfile::tempdir().unwrap();
    let raft = dir.path().join("raft");
    crate::raft_db::write(&raft, &[changed(TAIL, |bytes| bytes[216..224].fill(0))]);
    let mut facts = read::directory(dir.path(), None).unwrap();
    (facts.product, facts.has_peers_info) = (Some(Product::Consul), true);
    let servers = facts.details.raft.snapshot.as_ref().unwrap().servers.iter();
    let mut ids: Vec<_> = servers.map(|server| server.id.clone()).collect();
    facts.id = ids.pop();
    let nothing = Circumstances { lost: &ids, now: 0, moved: &|_| None, reach: &|_, _| Vec::new() };
    let refusal = Plan::new(&[("s1", &facts)], nothing).refusal.unwrap().text;
    let line = refusal.split('`').find(|part| part.contains("truncate")).expect(&refusal);
    let paste = || {
        let mut shell = test_support::command("sh");
        shell.args(["-c", line]).current_dir(&dir).output().unwrap().status.success()
    };
    assert!(paste() && fs::read(raft.join(TAIL)).unwrap()[216..].iter().all(|byte| *byte == 0));
    let grown = fs::read(folder("truncated").join(TAIL)).unwrap();
    fs::write(raft.join(TAIL), &grown).unwrap();
    assert!(!paste() && fs::read(raft.join(TAIL)).unwrap() == grown);
}

#[test]
fn a_whole_batch_with_older_entries_proves_no_hole() {
    let leftover = changed(TAIL, |bytes| {
        bytes.resize(1024, 0);
        bytes.extend_from_within(216..392);
    });
    assert_eq!(facts(&[leftover]), facts(&[files("truncated")]));
}

/// The sealed segment has these batches: 24 to 26, 27 to 29, 30 and 31, 32 to 34, 35, and 36 to 38 with the index.
#[test]
fn a_flipped_bit_matters_only_if_raft_reads_the_entry() {
    let shorter = || edited(r#""MinIndex":26"#, r#""MinIndex":30"#);
    let whole = facts(&[shorter()]);
    assert_eq!(whole.1.wal, WalFaults::default());
    // No checksum covers the three unused bytes of a commit frame.
    let is_unused = |at: usize| {
        [256, 496, 640, 856, 896, 1152].iter().any(|commit| (commit + 1..commit + 4).contains(&at))
    };
    for at in (32..1160).filter(|at| !is_unused(*at)) {
        let flipped = changed_in(shorter(), SEALED, |bytes| bytes[at] ^= 1 << (at % 7));
        let (raft, details) = facts(&[flipped]);
        match (at, &raft) {
            (..504, _) => assert_eq!((raft, details), whole, "{at}"),
            (504..864, Raft::Log(log)) => {
                let batch = if at < 648 { (30, 31) } else { (32, 34) };
                assert_eq!((log.last.index, details.wal.covered_damage), (44, Some(batch)), "{at}");
                assert!(
                    matches!(&whole.0, Raft::Log(all) if all.configurations == log.configurations)
                );
            }
            _ => assert!(at >= 864 && matches!(raft, Raft::Damaged(_)), "{at}: {raft:?}"),
        }
    }
}

/// The last segment has these batches: 36 to 38, 39 to 41, 42, and 43 and 44.
#[test]
fn a_snapshot_can_cover_the_end_of_a_segment_but_not_that_of_the_log() {
    let covered = |index, files| {
        let (raft, details) = facts(&[files, snapshot(index, 3)]);
        (matches!(raft, Raft::Log(log) if log.last.index == 44), details.wal.covered_damage)
    };
    let flipped = |name, at: usize| changed(name, |bytes| bytes[at] ^= 1);
    assert_eq!(covered(38, flipped(SEALED, 1100)), (true, Some((35, 35))));
    assert_eq!(covered(38, changed(SEALED, |bytes| bytes.truncate(600))), (true, Some((30, 35))));
    assert_eq!(covered(38, flipped(TAIL, 100)), (true, Some((36, 38))));
    assert_eq!(covered(40, flipped(TAIL, 250)), (false, None));
    let sealed = changed_in(flipped(SEALED, 880), TAIL, Vec::clear);
    check(&[sealed, snapshot(35, 2)], "the batch with the last entry, 35, has a wrong checksum");
}

#[test]
fn a_missing_tail_is_damage_if_it_has_had_entries() {
    let name = TAIL.strip_prefix("wal/").map(Into::into);
    assert_eq!(facts(&[without(TAIL)]).1.wal.missing_tail, name);
    let used = || edited(r#""MinIndex":36"#, r#""MinIndex":37"#);
    let mut lost = used();
    lost.retain(|(path, _)| path != Path::new(TAIL));
    check(&[lost], "0004.wal is damaged: it is missing");
    check(
        &[changed_in(used(), TAIL, |bytes| bytes.fill(0))],
        "damaged: entries 36 to 37 are missing",
    );
}

#[test]
fn a_tail_with_an_index_counts_but_takes_no_more_entries() {
    let whole = facts(&[files("truncated")]);
    for is_committed in [true, false] {
        let (raft, details) = facts(&[sealed_tail(is_committed)]);
        assert_eq!((&raft, details.wal.is_tail_sealed), (&whole.0, true));
    }
    assert!(!whole.1.wal.is_tail_sealed);
}

#[test]
fn a_log_that_ends_before_its_snapshot_takes_no_more_entries() {
    let ends_before = |files: &[Files]| facts(files).1.wal.ends_before_snapshot;
    assert!(ends_before(&[files("truncated"), snapshot(45, 4)]));
    assert!(!ends_before(&[files("truncated"), snapshot(44, 4)]));
    // A log without entries begins wherever the next one does.
    assert!(!ends_before(&[files("emptied"), snapshot(900, 4)]));
}

#[test]
fn the_list_of_segments_can_lose_its_newest_header() {
    let is_lost = |is_newest: bool| {
        let flipped = changed(META, |bytes| {
            let is_first = (bytes[64] > bytes[4096 + 64]) == is_newest;
            bytes[if is_first { 72 } else { 4096 + 72 }] ^= 1;
        });
        facts(&[flipped]).1.lost_header.map(|header| header.last)
    };
    assert_eq!([is_lost(true), is_lost(false)], [Some(None), None]);
}

#[test]
fn other_formats_are_unknown() {
    check(&[edited(r#""Codec":1"#, r#""Codec":2"#)], "unknown layout: a segment has codec 2");
    check(&[edited("Segments", "Sections")], "unknown layout: the list of segments");
    check(&[changed(TAIL, |bytes| bytes[7] = 1)], "unknown layout: the segment has version 1");
    check(&[file("wal/index.v2", "text")], "unknown layout");
}

#[test]
fn two_stores_must_not_both_have_a_log() {
    check(&[files("torn"), db(&[voters(1, 1, "a")])], "unknown layout: it has both");
    check(&[files("torn"), file("raft.db", "")], "unknown layout: it has both");
    let mut empty = files("emptied");
    empty.retain(|(path, _)| path.starts_with("wal"));
    check(&[empty, db(&[voters(1, 1, "a")])], "1 a");
}

/// Appends the index of its entries to the last segment, as the library does before it lists the next one.
fn sealed_tail(is_committed: bool) -> Files {
    changed(TAIL, |bytes| {
        let offsets = [32_u32, 64, 144, 216, 304, 344, 392, 816, 848];
        let index = [&[2, 36][..], &offsets, &[0]].concat();
        let index: Vec<_> = index.into_iter().flat_map(u32::to_le_bytes).collect();
        let commit = [3, crc32c::crc32c(&index)].map(u32::to_le_bytes).concat();
        let batch = if is_committed { [index, commit].concat() } else { index };
        bytes[904..][..batch.len()].copy_from_slice(&batch);
    })
}

/// Replaces a text in the list of segments by one of the same length.
fn edited(old: &str, new: &str) -> Files {
    changed(META, |bytes| {
        for at in 0..bytes.len() {
            if bytes[at..].starts_with(old.as_bytes()) {
                bytes[at..at + new.len()].copy_from_slice(new.as_bytes());
            }
        }
    })
}

fn changed(name: &str, change: impl FnOnce(&mut Vec<u8>)) -> Files {
    changed_in(files("truncated"), name, change)
}

fn changed_in(mut files: Files, name: &str, change: impl FnOnce(&mut Vec<u8>)) -> Files {
    change(&mut files.iter_mut().find(|(path, _)| path == Path::new(name)).unwrap().1);
    files
}

fn without(name: &str) -> Files {
    files("truncated").into_iter().filter(|(path, _)| path != Path::new(name)).collect()
}

pub(crate) fn files(name: &str) -> Files {
    let (root, mut files) = (folder(name), Files::new());
    let mut paths = vec![root.clone()];
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        } else {
            files.push((path.strip_prefix(&root).unwrap().to_owned(), fs::read(path).unwrap()));
        }
    }
    files
}

fn folder(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/wal").join(name)
}
