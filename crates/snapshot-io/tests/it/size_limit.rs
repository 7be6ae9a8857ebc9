//! A file past the limit of bytes or nodes is refused untouched, and opens with a higher limit.

use std::time::Duration;

use snapshot_io::sim::SimStorage;
use snapshot_io::{OpenError, Options, SizeLimit, TooLarge, UnixMillis};
use test_support::snapshots::sealed_at;

const THREE_NODES: SizeLimit = SizeLimit { nodes: 3, ..SizeLimit::NONE };

/// Returns a sealed file with one line for each number, which replaces the `N` of the pattern.
fn file(pattern: &str, lines: usize) -> Vec<u8> {
    let lines: String = (0..lines).map(|it| pattern.replace('N', &it.to_string())).collect();
    sealed_at(lines.as_bytes(), UnixMillis(1))
}

/// Opens `/snapshot` on a disk that has only this file, which must exceed `expect` and no other limit.
#[track_caller]
fn check(name: &str, bytes: &[u8], limit: SizeLimit, expect: Option<TooLarge>) {
    let disk = SimStorage::new();
    disk.plant(name, bytes);
    let before = disk.paths();
    let open = |limit| Options::new().storage(disk.clone()).size_limit(limit).open("/snapshot");
    match open(limit) {
        Err(OpenError::TooLarge { path, limit }) => {
            assert_eq!((path.to_str(), Some(limit)), (Some(name), expect));
            assert_eq!((disk.paths(), disk.contents(name).as_deref()), (before, Some(bytes)));
            assert_eq!(open(SizeLimit::NONE).unwrap().1.report.bytes, bytes.len() as u64);
        }
        opened => assert_eq!(opened.map(|_| None).unwrap(), expect),
    }
}

#[test]
fn a_file_may_reach_its_limit_but_not_exceed_it() {
    for pattern in ["alive: nN 10.0.0.1:1\n", "#@failed: nN 10.0.0.1:1 1\n", "#@seen: nN 1 1\n"] {
        check("/snapshot", &file(pattern, 3), THREE_NODES, None);
        check("/snapshot", &file(pattern, 4), THREE_NODES, Some(TooLarge::Nodes(3)));
    }
    let churn = file("alive: nN 10.0.0.1:1\nnot-alive: nN\n", 100);
    let bytes = churn.len() as u64;
    check("/snapshot", &churn, SizeLimit { bytes, ..THREE_NODES }, None);
    let less = SizeLimit { bytes: bytes - 1, ..THREE_NODES };
    check("/snapshot", &churn, less, Some(TooLarge::Bytes(bytes - 1)));
}

#[test]
fn an_orphan_past_the_limit_keeps_its_name() {
    let ours = file("alive: nN 10.0.0.1:1\n", 4);
    let of_serf =
        b"alive: a h:1\nalive: b h:1\nalive: c h:1\nalive: d h:1\nclock: 1\nevent-clock: 0\nquery-clock: 0\n";
    for (name, bytes) in [("/snapshot.rewrite", &*ours), ("/snapshot.compact", of_serf)] {
        check(name, bytes, THREE_NODES, Some(TooLarge::Nodes(3)));
        check(name, bytes, SizeLimit { bytes: 9, ..SizeLimit::NONE }, Some(TooLarge::Bytes(9)));
    }
}

// Windows would allocate the hole.
#[cfg(unix)]
#[test]
fn a_huge_file_is_refused_by_default() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("huge");
    std::fs::File::create(&path).unwrap().set_len(50 << 30).unwrap();
    let message = Options::new().open(&path).unwrap_err().to_string();
    for part in ["huge: it has more than 1024 MiB", "`size_limit`", "--no-size-limit"] {
        assert!(message.contains(part), "{message}");
    }
    assert_eq!(test_support::names_in(dir.path()), ["huge"]);
    assert_eq!(std::fs::metadata(path).unwrap().len(), 50 << 30);
}

/// Returns a log with four nodes that has grown to a MiB, because its rewrites fail.
fn outgrown(limit: SizeLimit) -> Vec<u8> {
    let disk = SimStorage::new();
    let (log, _) =
        Options::new().storage(disk.clone()).size_limit(limit).open("/snapshot").unwrap();
    disk.create_dir("/snapshot.rewrite");
    let worker = "w".repeat(4000);
    for name in ["a", "b", "c", "d"].iter().cycle().take(150) {
        log.record_alive(name, "10.0.0.1:1").unwrap();
        log.record_alive(&worker, "10.0.0.1:1").unwrap();
        log.record_gone(&worker).unwrap();
    }
    log.close().wait(Duration::from_secs(60)).unwrap();
    disk.contents("/snapshot").unwrap()
}

#[test]
fn a_log_that_has_grown_past_the_limit_opens_with_the_same_options() {
    let limit = SizeLimit { bytes: 1000, nodes: 3 };
    let file = outgrown(limit);
    assert!(file.len() > 1 << 20);
    let mut flipped = file.clone();
    flipped[file.len() / 2] ^= 1;
    // A kill may tear its end, and a disk may damage it.
    for bytes in [&file, &file[..file.len() - 9], &flipped] {
        for name in ["/snapshot", "/snapshot.rewrite"] {
            check(name, bytes, limit, None);
        }
    }
}

#[test]
fn what_another_program_appends_to_our_log_counts() {
    let file = outgrown(SizeLimit::NONE);
    let appended = |lines: String| [&file, lines.as_bytes()].concat();
    let nodes =
        |count| (0..count).map(|it| format!("alive: n{it} h:1\n")).collect::<Vec<_>>().concat();
    check("/snapshot", &appended(nodes(3)), THREE_NODES, None);
    check("/snapshot", &appended(nodes(4)), THREE_NODES, Some(TooLarge::Nodes(3)));
    let limit = SizeLimit { bytes: 1000, ..SizeLimit::NONE };
    check("/snapshot", &appended("clock: 1\n".repeat(40_000)), limit, Some(TooLarge::Bytes(1000)));
}
