//! Made-up directories with a `raft.db` and snapshots.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use cluster_recovery::read::{self, RaftError};
use cluster_recovery::{Log, Position};
use serde_json::json;
use test_support::raft_db::{Entry, RaftDb};

use crate::oracle::assert_sums_up;

pub(crate) const DB: RaftDb = RaftDb { page_bytes: 1024, is_shuffled: true, term: 200 };

#[test]
fn a_log_is_summed_up_whatever_its_pages_are() {
    for last in [1, 2, 63, 64, 65, 1000, 9000] {
        for (page_bytes, is_shuffled) in [(1024, true), (4096, false), (16384, true)] {
            let entries = [vec![voters(1, 1, "a")], commands(2..=last, 2)].concat();
            let log = read_log(&[db_as(RaftDb { page_bytes, is_shuffled, term: 3 }, &entries)]);
            assert_eq!((log.current_term, log.last.index), (3, last));
            assert_sums_up(&log, &entries);
        }
    }
}

#[test]
fn only_the_newest_terms_and_configurations_are_kept() {
    let entry = |index: u64| match index % 150 {
        1 => voters(index, 1 + index / 50, "a"),
        _ => commands(index..=index, 1 + index / 50).remove(0),
    };
    let entries: Vec<_> = (1..=5000).map(entry).collect();
    let log = read_log(&[db(&entries)]);
    assert_sums_up(&log, &entries);
    let indexes: Vec<_> = log.configurations.iter().map(|c| c.at.index).collect();
    assert_eq!(indexes, (0..16).map(|age| 4951 - 150 * age).collect::<Vec<_>>());
}

#[test]
fn an_entry_may_be_larger_than_many_pages() {
    let mut entries = [vec![voters(1, 1, "a")], commands(2..=9, 1)].concat();
    entries[3].data = vec![7; 3 << 20];
    assert_sums_up(&read_log(&[db(&entries)]), &entries);
}

#[test]
fn only_entries_that_are_the_leaders_are_summed_up() {
    // The follower was sent a snapshot, and kept its old entries.
    let new = commands(301..=4000, 2);
    for old in [commands(5..=40, 1), commands(5..=300, 1)] {
        assert_sums_up(
            &read_log(&[db(&[old.clone(), new.clone()].concat()), snapshot(300, 2)]),
            &new,
        );
        let log = read_log(&[db(&old), snapshot(300, 2)]);
        assert_eq!(log.last, Position { term: 2, index: 300 });
        assert_sums_up(&log, &[]);
    }
    let all = commands(5..=4000, 2);
    assert_sums_up(&read_log(&[db(&all), snapshot(300, 2)]), &all);
}

#[test]
fn the_voters_are_those_that_raft_would_use() {
    let log =
        |last| db(&[vec![voters(1, 1, "a"), voters(2, 1, "b")], commands(3..=last, 1)].concat());
    check(&[log(9)], "9 b");
    check(&[log(9), snapshot(1, 1)], "9 b");
    check(&[log(9), snapshot(2, 1)], "9 snapshot-2");
    check(&[log(9), snapshot(4, 1), snapshot(20, 1)], "20 snapshot-20");
    // A recovery with peers.json leaves a snapshot and no entries.
    check(&[db(&[]), snapshot(9, 1)], "9 snapshot-9");
}

#[test]
fn a_directory_without_entries_has_no_log() {
    check(&[], "none");
    check(&[file("peers.info", "text"), file("snapshots/1-2-3.tmp/meta.json", "")], "none");
    check(&[file("raft.db", "")], "none");
    check(&[db(&[])], "none");
    assert!(matches!(read::raft(Path::new("no such folder")), Ok(None)));
}

#[test]
fn lost_and_impossible_entries_are_damage() {
    let log = |parts: &[Vec<Entry>]| db(&[vec![voters(1, 1, "a")], parts.concat()].concat());
    check(&[db(&commands(5..=9, 1))], "damaged: entries 1 to 4 are missing");
    check(&[db(&commands(5..=9, 1)), snapshot(3, 1)], "damaged: entries 4 to 4 are missing");
    check(&[snapshot(3, 1)], "damaged: it is missing, but there are snapshots");
    check(&[file("raft.db", ""), snapshot(3, 1)], "damaged: it is empty, but there are snapshots");
    check(&[file("raft.db", "text")], "damaged: it has no valid BoltDB header");
    check(&[log(&[commands(2..=2, 201)])], "damaged: the last entry has a higher term");
    check(&[log(&[vec![Entry { data: vec![0x80], ..voters(2, 1, "") }]])], "invalid configuration");
    // The fault is at each place of a leaf, far from the end of the log.
    for at in 600..610 {
        let (before, after) = (commands(2..=at, 2), |first, term| commands(first..=2000, term));
        check(&[log(&[before.clone(), after(at + 2, 2)])], "are missing");
        check(&[log(&[before.clone(), after(at, 2)])], "is out of order");
        check(&[log(&[before, after(at + 1, 1)])], "has a lower term");
    }
}

#[test]
fn a_damaged_snapshot_matters_if_raft_needs_it() {
    let state = |index| file(&format!("snapshots/1-{index}-0/state.bin"), "123456780");
    let meta = |index| file(&format!("snapshots/1-{index}-0/meta.json"), "{");
    let (short, long) = (|| db(&commands(5..=6, 1)), || db(&commands(5..=9, 1)));
    check(&[long(), snapshot(8, 1), state(8)], "state.bin is damaged");
    check(&[long(), snapshot(4, 1), snapshot(8, 1), state(8)], "9 snapshot-4");
    check(&[long(), snapshot(4, 1), snapshot(8, 1), state(4)], "9 snapshot-8");
    check(&[long(), snapshot(4, 1), snapshot(8, 1), meta(8)], "9 snapshot-4");
    check(&[short(), snapshot(4, 1), snapshot(8, 1), state(8)], "state.bin is damaged");
    check(&[short(), snapshot(4, 1), snapshot(8, 1), meta(8)], "meta.json is damaged");
    check(&[db(&[]), snapshot(8, 1), meta(8)], "meta.json is damaged");
}

#[test]
fn other_formats_are_unknown() {
    let first = || voters(1, 1, "a");
    let address = Entry::configuration(1, 1, &[("10.0.0.1:8300", "10.0.0.1:8300")]);
    check(&[db(&[address])], "unknown layout: it has no list of server ids");
    check(&[db(&commands(1..=3, 1))], "unknown layout: it has no list of server ids");
    check(
        &[db(&[first(), Entry { index: 2, kind: 2, ..first() }])],
        "unknown layout: it has no list",
    );
    check(&[db(&[Entry { kind: 2, ..first() }, voters(2, 1, "b")])], "2 b");
    check(&[db(&[first(), Entry { index: 2, kind: 6, ..first() }])], "unknown layout: entry 2");
    check(&[db(&[]), file("snapshots/1-2-0/meta.json", r#"{"Term":1,"Index":2}"#)], "version 0");
    check(&[file("mdb/data.mdb", "text")], "mdb has an unknown layout");
    check(&[file("raft.db/file", "text")], "unknown layout: it is not a regular file");
    check(&[db(&[first()]), file("copy.db", "text")], "1 a");
    let mut swapped = db(&[first()]);
    swapped[0].1[16..20].reverse();
    check(&[swapped], "unknown layout: a big-endian machine");
}

#[test]
fn a_torn_header_is_ignored() {
    for header in [0, 1024] {
        let mut files = db(&[voters(1, 1, "a")]);
        files[0].1[header..header + 512].fill(0);
        check(&[files], "1 a");
    }
}

#[test]
fn a_branch_that_has_itself_as_a_child_is_damage() {
    let files = db(&[vec![voters(1, 1, "a")], commands(2..=20, 1)].concat());
    // The root of the log is the page before the last.
    let root = files[0].1.len() - 2 * 1024;
    for child in [root + 24, root + 40] {
        let mut files = files.clone();
        files[0].1.copy_within(root..root + 8, child);
        check(&[files], "raft.db is damaged");
    }
}

#[cfg(unix)]
#[test]
fn an_error_of_the_system_is_no_damage() {
    let dir = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink("raft.db", dir.path().join("raft.db")).unwrap();
    assert!(matches!(read::raft(dir.path()), Err(RaftError::Io { .. })));
}

/// The paths and contents of files in a Raft directory.
pub(crate) type Files = Vec<(PathBuf, Vec<u8>)>;

/// Checks the last index and the first voter of a log, or a part of the error.
#[track_caller]
pub(crate) fn check(files: &[Files], expect: &str) {
    match try_read(files) {
        Ok(None) => assert_eq!("none", expect),
        Ok(Some(log)) => {
            assert_eq!(
                format!("{} {}", log.last.index, log.configurations[0].servers[0].id),
                expect
            );
        }
        Err(error) => assert!(error.to_string().contains(expect) && expect.len() > 5, "{error}"),
    }
}

fn read_log(files: &[Files]) -> Log {
    try_read(files).unwrap().unwrap()
}

fn try_read(files: &[Files]) -> Result<Option<Log>, RaftError> {
    let dir = tempfile::tempdir().unwrap();
    write(dir.path(), files);
    read::raft(dir.path())
}

pub(crate) fn write(dir: &Path, files: &[Files]) {
    for (path, bytes) in files.iter().flatten() {
        test_support::write_file(dir.join(path), bytes);
    }
}

pub(crate) fn file(path: &str, text: &str) -> Files {
    vec![(path.into(), text.into())]
}

pub(crate) fn db(entries: &[Entry]) -> Files {
    db_as(DB, entries)
}

fn db_as(layout: RaftDb, entries: &[Entry]) -> Files {
    vec![("raft.db".into(), layout.file(entries.to_vec()))]
}

/// Returns a snapshot whose only voter is `snapshot-INDEX`.
pub(crate) fn snapshot(index: u64, term: u64) -> Files {
    let server = json!({ "ID": format!("snapshot-{index}"), "Address": "b:1", "Suffrage": 0 });
    let name = format!("{term}-{index}-0");
    // The checksum is the published test value of CRC-64/XZ.
    let meta = json!({
        "Version": 1, "ID": name, "Index": index, "Term": term, "CRC": "mV3Ju98ZOfo=",
        "Configuration": { "Servers": [server] }, "ConfigurationIndex": 1,
    });
    let path = |file| format!("snapshots/{name}/{file}");
    [file(&path("meta.json"), &meta.to_string()), file(&path("state.bin"), "123456789")].concat()
}

pub(crate) fn voters(index: u64, term: u64, id: &str) -> Entry {
    Entry::configuration(index, term, &[(id, "10.0.0.1:8300")])
}

pub(crate) fn commands(indexes: RangeInclusive<u64>, term: u64) -> Vec<Entry> {
    let data = |index: u64| index.to_string().repeat((index % 7) as usize).into();
    indexes.map(|index| Entry { index, term, kind: 0, data: data(index) }).collect()
}
