//! The details of made-up Raft directories, and what is left of them after damage.

use std::fs;

use cluster_recovery::read::{self, RaftError};
use cluster_recovery::{Position, Raft, RaftDetails, Store, empty_log};
use test_support::raft_db::{Entry, Extras, RaftDb};

use crate::oracle::assert_heads;
use crate::raft_db::{DB, Files, commands, db, file, snapshot, voters, write};

const CHUNK: &[u8] = b"\x08\x01\x18\x02";
const CHECKPOINT: &[u8] = b"\x03\xA5\x92\x03\xD6\xF9\xD1\xAF0123456701234567";

#[test]
fn the_heads_of_terms_do_not_depend_on_the_pages() {
    for term_len in [1, 31, 32, 33, 700, 5000] {
        let mut entries = log(3000);
        for entry in &mut entries {
            entry.term = 1 + entry.index / term_len;
        }
        for page_bytes in [1024, 16384] {
            let bytes = RaftDb { page_bytes, term: 4000, ..DB }.file(entries.clone());
            assert_heads(&facts(&[raft_db(bytes)]).1.term_heads, &entries);
        }
    }
}

#[test]
fn entries_that_a_snapshot_has_replaced_have_no_head_and_no_time() {
    let (old, new) = (commands(5..=40, 1), commands(301..=400, 2));
    let details = facts(&[db(&[old.clone(), new.clone()].concat()), snapshot(300, 2)]).1;
    assert_heads(&details.term_heads, &new);
    let details = facts(&[db(&old), snapshot(300, 2)]).1;
    assert_eq!((details.term_heads, details.last_time), (Vec::new(), None));
}

#[test]
fn the_head_of_a_term_has_the_time_of_its_first_entry() {
    let extras = Extras { last_time: Some(b"\xA4\x65\x53\xF1\0".into()), ..Extras::default() };
    let file = DB.file_with([log(500), commands(501..=501, 2)].concat(), &extras);
    let heads = facts(&[raft_db(file)]).1.term_heads;
    assert!(heads[0].time.is_some_and(|time| time < 1_700_000_000), "{heads:?}");
    assert_eq!(heads[1].time, Some(1_700_000_000));
}

#[test]
fn the_time_has_many_encodings() {
    let check = |time: &[u8], expect: Option<u64>| {
        let extras = Extras { last_time: Some(time.into()), ..Extras::default() };
        let (raft, details) = facts(&[raft_db(DB.file_with(log(500), &extras))]);
        assert!(matches!(raft, Raft::Log(_)));
        assert_eq!(details.last_time, expect, "{time:x?}");
    };
    let time = Some(1_700_000_000);
    check(b"\xAF\x01\0\0\0\x0E\xDC\xE5\xE8\0\0\0\0\x07\xFF\xFF", time);
    check(b"\xC4\x10\x02\0\0\0\x0E\xDC\xE5\xE8\0\0\0\0\x07\0\x3C\x05", time);
    check(b"\xA4\x65\x53\xF1\0", time);
    check(b"\xA8\x12\x34\x56\x7C\x65\x53\xF1\0", time);
    check(b"\xAC\0\0\0\x07\0\0\0\0\x65\x53\xF1\0", time);
    check(b"\xD6\xFF\x65\x53\xF1\0", time);
    check(b"\xD7\xFF\x12\x34\x56\x7C\x65\x53\xF1\0", time);
    check(b"\xC7\x0C\xFF\0\0\0\x07\0\0\0\0\x65\x53\xF1\0", time);
    check(b"\xC0", None);
    check(b"\xAF\x01\0\0\0\0\0\0\0\0\0\0\0\0\xFF\xFF", None);
    check(b"\xAF\x01\x40\0\0\x0E\xDC\xE5\xE8\0\0\0\0\0\xFF\xFF", None);
}

#[test]
fn the_last_chunk_is_found_at_any_place_of_a_leaf() {
    let last_chunk = |extensions: &[(u64, &[u8])]| {
        let extensions = extensions.iter().map(|&(index, bytes)| (index, bytes.into())).collect();
        let extras = Extras { extensions, ..Extras::default() };
        facts(&[raft_db(DB.file_with(log(2000), &extras))]).1.last_chunk
    };
    assert_eq!(last_chunk(&[(50, CHECKPOINT), (60, b"")]), None);
    for at in (600..610).chain([3, 1998]) {
        assert_eq!(last_chunk(&[(at - 1, CHUNK), (at, CHUNK), (at + 1, CHECKPOINT)]), Some(at));
    }
}

#[test]
fn only_the_snapshots_in_the_way_are_given_up() {
    let (whole, tail) = (|| db(&log(9)), || db(&commands(5..=9, 1)));
    check(&[whole(), cut(8)], "from 0, without [8]");
    check(&[whole(), cut(9)], "from 0, without [9]");
    check(&[whole(), cut(2), cut(4), cut(8)], "from 0, without [8, 4, 2]");
    check(&[whole(), cut(4), edited(8, "{", "")], "from 0, without [4]");
    check(&[tail(), snapshot(4, 1), cut(6), cut(8)], "from 4, without [8, 6]");
    check(&[tail(), snapshot(2, 1), snapshot(4, 1), cut(6), cut(8)], "from 4, without [8, 6]");
    // The server starts, but would send the damaged snapshot as a leader.
    check(&[tail(), snapshot(4, 1), cut(8)], "from 4, without [8], but starts");
    // The server skips these itself.
    check(&[whole(), edited(8, "{", "")], "from 0, without []");
    check(&[tail(), cut(4), snapshot(8, 1)], "from 8, without []");
    check(&[whole(), file("snapshots/notes/text", "")], "from 0, without []");
}

#[test]
fn metadata_must_agree_with_the_name_of_its_folder() {
    let whole = || db(&log(9));
    check(&[whole(), edited(8, r#""Index":8"#, r#""Index":9"#)], "from 0, without [8]");
    check(
        &[whole(), snapshot(4, 1), edited(8, r#""Term":1"#, r#""Term":3"#)],
        "from 4, without [8]",
    );
    check(&[whole(), edited(8, "1-8-0", "1-8-1")], "from 0, without [8]");
    let mut copy = snapshot(8, 1);
    for (path, _) in &mut copy {
        *path = path.to_str().unwrap().replace("1-8-0", "1-8-0.old").into();
    }
    check(&[whole(), copy.clone()], "from 0, without [8]");
    check(&[whole(), snapshot(4, 1), cut(8), copy.clone()], "from 4, without [8, 8]");
    let (raft, details) = facts(&[whole(), snapshot(8, 1), copy]);
    assert!(matches!(raft, Raft::Log(_)) && details.damaged_snapshots.is_empty());
    assert_eq!(details.snapshot.unwrap().folder, "raft/snapshots/1-8-0");
}

#[test]
fn a_log_must_have_all_that_a_damaged_snapshot_had() {
    check(&[db(&log(7)), cut(8)], "1-8-0/state.bin, back to 0");
    check(&[db(&log(7)), cut(4), edited(8, "{", "")], "1-8-0/meta.json, back to 0");
    check(&[db(&commands(2..=9, 1)), cut(8)], "1-8-0/state.bin, back to 0");
    check(&[db(&commands(6..=9, 1)), snapshot(4, 1), cut(6), cut(8)], "1-8-0/state.bin, back to 4");
    check(&[db(&[]), cut(8)], "1-8-0/state.bin, back to 0");
    // The follower was sent the snapshot, because its entries up to 8 are not those of the leader.
    let other = || db(&[log(8), commands(9..=12, 2)].concat());
    let sent = || [snapshot(8, 2), file("snapshots/2-8-0/state.bin", "")].concat();
    check(&[other(), sent()], "2-8-0/state.bin, back to 0");
    check(&[other(), snapshot(4, 1), sent()], "2-8-0/state.bin, back to 4");
}

#[test]
fn an_intact_snapshot_is_named_whatever_the_log_is() {
    for (log, store) in [
        (file("raft.db", "text"), Some(Store::Bolt)),
        (file("raft.db", ""), Some(Store::Bolt)),
        (file("wal/wal-meta.db", "text"), Some(Store::Wal)),
        (file("mdb/data.mdb", "text"), None),
        (edited(9, r#""Version":1"#, r#""Version":2"#), None),
        (Files::new(), None),
    ] {
        let (raft, details) = facts(&[log, snapshot(2, 1), snapshot(4, 1), cut(6), cut(8)]);
        assert!(matches!(raft, Raft::Damaged(_) | Raft::Unknown(_)), "{raft:?}");
        assert_eq!(details.store, store);
        assert_eq!(details.damaged_snapshots, ["raft/snapshots/1-8-0", "raft/snapshots/1-6-0"]);
        let found = details.snapshot.unwrap();
        assert_eq!((&*found.folder, found.at.index), ("raft/snapshots/1-4-0", 4));
        assert_eq!((&*found.servers[0].id, found.servers_index), ("snapshot-4", 1));
    }
}

#[test]
fn an_empty_log_continues_a_snapshot() {
    assert_eq!(facts(&[raft_db(empty_log(7))]).0, Raft::Empty);
    for term in [1, 7, u64::MAX] {
        let (raft, _) = facts(&[raft_db(empty_log(term)), snapshot(9, term)]);
        let Raft::Log(log) = raft else { panic!("{raft:?}") };
        assert_eq!((log.current_term, log.last), (term, Position { term, index: 9 }));
    }
}

/// Checks the snapshot that a log continues and those that must move away, or the damaged file and the intact snapshot.
#[track_caller]
fn check(files: &[Files], expect: &str) {
    let dir = tempfile::tempdir().unwrap();
    let raft_dir = dir.path().join("raft");
    write(&raft_dir, files);
    let facts = read::directory(dir.path(), None).unwrap();
    let RaftDetails { snapshot, damaged_snapshots: folders, .. } = facts.details.raft;
    let intact = snapshot.unwrap_or_default().at;
    let starts_anyway = expect.ends_with(", but starts");
    let starts = matches!(facts.raft, Raft::Log(_)) && (folders.is_empty() || starts_anyway);
    assert_eq!(matches!(read::raft(&raft_dir), Err(RaftError::Damaged { .. })), !starts);
    let found = match facts.raft {
        Raft::Log(log) => {
            for folder in &folders {
                fs::remove_dir_all(dir.path().join(folder)).unwrap();
            }
            assert_eq!(log.snapshot.unwrap_or_default(), intact);
            assert_eq!(read::raft(&raft_dir).unwrap(), Some(log));
            let indexes: Vec<_> =
                folders.iter().filter_map(|name| name.split('-').nth(1)).collect();
            format!("from {}, without [{}]", intact.index, indexes.join(", "))
        }
        Raft::Damaged(cause) => {
            // With an empty log, and without these folders, the server loads the intact snapshot.
            for folder in &folders {
                fs::remove_dir_all(dir.path().join(folder)).unwrap();
            }
            fs::write(raft_dir.join("raft.db"), empty_log(intact.term)).unwrap();
            assert_eq!(
                read::raft(&raft_dir).unwrap().map(|log| log.last).unwrap_or_default(),
                intact
            );
            let file = cause.trim_start_matches("raft/snapshots/").split(':').next().unwrap();
            format!("{file}, back to {}", intact.index)
        }
        other => panic!("{other:?}"),
    };
    assert_eq!(found, expect.trim_end_matches(", but starts"));
}

/// Returns the facts of a data directory with these files in `raft`.
pub(crate) fn facts(files: &[Files]) -> (Raft, RaftDetails) {
    let dir = tempfile::tempdir().unwrap();
    write(&dir.path().join("raft"), files);
    let facts = read::directory(dir.path(), None).unwrap();
    (facts.raft, facts.details.raft)
}

/// Returns the entries from 1 on, all of term 1.
pub(crate) fn log(last: u64) -> Vec<Entry> {
    [vec![voters(1, 1, "a")], commands(2..=last, 1)].concat()
}

fn raft_db(bytes: Vec<u8>) -> Files {
    vec![("raft.db".into(), bytes)]
}

/// Returns a snapshot whose `state.bin` is cut.
fn cut(index: u64) -> Files {
    [snapshot(index, 1), file(&format!("snapshots/1-{index}-0/state.bin"), "1234")].concat()
}

/// Returns a snapshot whose `meta.json` is changed.
fn edited(index: u64, old: &str, new: &str) -> Files {
    let mut files = snapshot(index, 1);
    files[0].1 = String::from_utf8_lossy(&files[0].1).replace(old, new).into();
    files
}
