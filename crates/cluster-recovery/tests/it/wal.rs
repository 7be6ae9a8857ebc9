//! Write-ahead logs that the real library has written, see `wal/README.md`.

use std::fs;
use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine};
use cluster_recovery::{Position, Server, Store, read};
use serde::Deserialize;
use test_support::raft_db::Entry;

use crate::details::facts;
use crate::oracle::{assert_heads, assert_sums_up};
use crate::raft_db::{Files, check, db, file, voters};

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
    check(&[changed(SEALED, |bytes| bytes[50] ^= 1)], "has a wrong checksum");
    check(&[changed(SEALED, |bytes| bytes.truncate(1100))], "damaged: the segment is cut");
    check(&[without(SEALED)], "0002.wal is damaged: it is missing");
    check(&[without(META)], "wal-meta.db is damaged: it is missing");
    let other = fs::read(folder("truncated").join(SEALED)).unwrap();
    check(
        &[changed(TAIL, |bytes| *bytes = other)],
        "damaged: the header is not that of this segment",
    );
}

#[test]
fn other_formats_are_unknown() {
    let edited = |old: &str, new: &str| {
        changed(META, |bytes| {
            for at in 0..bytes.len() {
                if bytes[at..].starts_with(old.as_bytes()) {
                    bytes[at..at + new.len()].copy_from_slice(new.as_bytes());
                }
            }
        })
    };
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

fn changed(name: &str, change: impl FnOnce(&mut Vec<u8>)) -> Files {
    let mut files = files("truncated");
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
