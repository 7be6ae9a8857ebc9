//! The list of the free pages of a BoltDB file.

use cluster_recovery::read;
use test_support::raft_db::Extras;

use crate::details::log;
use crate::raft_db::DB;

#[test]
fn only_an_unused_page_may_be_free() {
    let pages = (file(3, &[]).len() / DB.page_bytes) as u64;
    for id in (0..pages + 2).chain([u64::MAX]) {
        let expect = match id {
            2..5 => "intact".to_owned(),
            _ if id < pages => format!("page {id} is in use"),
            _ => format!("the free page {id} is after the end"),
        };
        check(&file(3, &[id]), &expect);
    }
    check(&file(3, &[4, 2, 3]), "intact");
    check(&file(3, &[2, 3, 2]), "page 2 is twice");
}

#[test]
fn a_list_may_have_several_pages() {
    for count in [200, 0xFFFE, 0xFFFF] {
        let mut ids: Vec<_> = (2..).take(count).collect();
        let whole = file(count, &ids);
        check(&whole, "intact");
        let last_page = (whole.len() / DB.page_bytes - 1) as u64;
        ids[count - 1] = last_page;
        check(&file(count, &ids), &format!("page {last_page} is in use"));
    }
}

#[test]
fn the_count_must_fit_into_the_list() {
    let with_count = |short: u16, first: u64| {
        let mut file = file(200, &(2..128).collect::<Vec<_>>());
        let list = file.len() - DB.page_bytes;
        file[list + 10..list + 12].copy_from_slice(&short.to_le_bytes());
        file[list + 16..list + 24].copy_from_slice(&first.to_le_bytes());
        file
    };
    check(&with_count(126, 2), "intact");
    check(&with_count(127, 2), "has no room for 127 pages");
    check(&with_count(0xFFFF, 0), "intact");
    check(&with_count(0xFFFF, 125), "intact");
    check(&with_count(0xFFFF, 126), "has no room for 126 pages");
    check(&with_count(0xFFFF, u64::MAX), "has no room");
}

#[track_caller]
fn check(file: &[u8], expect: &str) {
    match read::raft_db_bytes(file) {
        Ok(log) => assert_eq!((log.unwrap().last.index, "intact"), (200, expect)),
        Err(error) => {
            assert!(matches!(error, read::RaftError::Damaged { .. }), "{error}");
            assert!(error.to_string().contains(expect), "{error}");
        }
    }
}

/// Returns a file with pages of each kind: branches, leaves, overflow pages, and those of other buckets.
fn file(unused_pages: usize, free: &[u64]) -> Vec<u8> {
    let mut entries = log(200);
    entries[70].data = vec![7; 3000];
    let free_pages = Some(free.into());
    DB.file_with(
        entries,
        &Extras { unused_pages, free_pages, has_other_bucket: true, ..Extras::default() },
    )
}
