//! Checks invalid files and paths: each has a defined result, and no file is changed that the host did not ask to
//! write.

use std::fs;
use std::path::{Path, PathBuf};

use snapshot_io::sim::{At, Call, Fault, SimStorage, Stepper, errno};
use snapshot_io::{Event, Identity, LamportTime, OnForeignCluster, OpenError, Options, Verdict};
use snapshot_model::{Model, Rules};
use test_support::{names_in, paths_with, temporary, unhex};

use crate::common::{ADDR, DEADLINE, START, alive, fail_next, join, model_of, read, read_at};

#[cfg(target_os = "linux")]
mod memory;
#[cfg(unix)]
mod unix;

fn place() -> (tempfile::TempDir, PathBuf) {
    temporary("serf.snapshot")
}

#[test]
fn other_documents_are_refused_and_unchanged() {
    let tar = [&b"meta.json\0\0\0\0\0\0\0\0\0\0\0\x000000644"[..], &[0; 400], b"{\"Version\":1}"]
        .concat();
    let documents: [(&str, &[u8]); 20] = [
        ("a text", b"Dear all,\nthe cluster is fine.\n"),
        ("a text without a last newline", b"Dear all,\nthe cluster is fine."),
        ("one word", b"hello"),
        ("empty lines", b"\n\n\n"),
        ("a configuration", b"# The agent's settings.\nnode_name = \"web\"\n# The end.\n"),
        ("a script", b"#!/bin/sh\n# Cleans up.\nrm -f x\n"),
        ("JSON", b"{\n  \"node_name\": \"web\",\n  \"leave_on_terminate\": true\n}\n"),
        ("a log", b"2026/01/02 [INFO] serf: EventMemberJoin: web 10.0.0.1\n2026/01/02 [INFO] agent: left\n"),
        ("gzip", b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03\xcb\x48\xcd\xc9\xc9\xe7\x02\x00\x20\x30\x3a\x36\x06\0\0\0"),
        ("gzip with lines", b"\x1f\x8b\x08\x08\x0a\x0b\x0a\xff\x00\x03tar\x00\x4b\x0a\x0a\xcc\x49"),
        ("an archive", &tar),
        ("a program", b"\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0\x02\0\x3e\0\x01\0\0\0"),
        ("a database", b"SQLite format 3\0\x10\0\x01\x01\0\x40\x20\x20\0\0\0\0\0\0\0\0\0\0\0\0"),
        ("UTF-16", b"\xff\xfeh\0e\0l\0l\0o\0\n\0"),
        ("a line after a byte order mark", b"\xef\xbb\xbfkey = value\r\n"),
        ("lines that end in CR LF", b"key = value\r\nleaves = 3\r\n"),
        ("a last word that starts like a record", b"yes\nno\nc"),
        ("a last sentence that begins as a record", b"hello\nalive: and well, they said"),
        ("a sentence that begins as a record", b"leave me alone"),
        ("a page about the format", b"A line `alive: NAME ADDR` is a node that lives.\n"),
    ];
    for (what, bytes) in documents {
        let (dir, path) = place();
        fs::write(&path, bytes).unwrap();
        let before = fs::metadata(&path).unwrap();
        let error = Options::new().open(&path).expect_err(what);
        assert!(matches!(error, OpenError::NotASnapshot { .. }), "{what}: {error}");
        let sentence = error.to_string();
        assert!(
            sentence.contains("serf.snapshot is no snapshot") && !sentence.contains('\n'),
            "{sentence}"
        );
        let after = fs::metadata(&path).unwrap();
        assert_eq!(fs::read(&path).unwrap(), bytes, "{what}");
        let when =
            |it: &fs::Metadata| (it.modified().unwrap(), it.created().ok(), it.permissions());
        assert_eq!(when(&before), when(&after), "{what}");
        assert_eq!(names_in(dir.path()), ["serf.snapshot"], "{what}");
    }
}

#[test]
fn damaged_files_are_read_as_far_as_possible() {
    // The bytes and the number of alive nodes. Each state is also compared with the oracle.
    let big =
        [&b"alive: big 10.0.0.1:1"[..], &vec![b'x'; (1 << 20) + 1], b"\nalive: a 10.0.0.2:2\n"]
            .concat();
    let files: [(&str, &[u8], &[&str]); 21] = [
        ("empty", b"", &[]),
        ("comments", b"# one\n# two\n", &[]),
        ("a byte order mark", b"\xef\xbb\xbfalive: a 10.0.0.1:1\nclock: 3\n", &["a"]),
        (
            "CR LF",
            b"alive: a 10.0.0.1:1\r\nalive: b 10.0.0.2:2\r\nnot-alive: a\r\nclock: 9\r\n",
            &["b"],
        ),
        ("glued", b"alive: a 10.0.0alive: b 10.0.0.2:2\n", &["b"]),
        ("glued to a clock", b"clock: 12alive: b 10.0.0.2:2\n", &["b"]),
        ("torn", b"alive: a 10.0.0.1:1\nalive: b 10.0.0", &["a"]),
        ("torn but apparently complete", b"alive: a 10.0.0.1:1\nnot-alive: a", &["a"]),
        ("torn at once", b"aliv", &[]),
        ("zeros", &[0; 5000], &[]),
        ("zeros and newlines", b"\0\0\0\0\0\0\0\0\0\n\0\0\0\0\0\0\0\0\0\n", &[]),
        ("zeros at the end", b"alive: a 10.0.0.1:1\n\0\0\0\0\0\0\0\0\0", &["a"]),
        (
            "zeros inside",
            b"alive: a 10.0.0.1:1\nalive: b 10\0\0\0\0\0\0\0\0\0alive: c 10.0.0.3:3\n",
            &["a", "c"],
        ),
        ("zeros in front", b"\0\0\0\0\0\0\0\0\0\0.0.1:1\nalive: b 10.0.0.2:2\n", &["b"]),
        (
            "clocks that are none",
            b"alive: a 10.0.0.1:1\nclock: -1\nevent-clock: 99999999999999999999\nquery-clock: x\n",
            &["a"],
        ),
        (
            "clocks beyond belief",
            b"alive: a 10.0.0.1:1\nevent-clock: 18446744073709551615\n",
            &["a"],
        ),
        (
            "addresses that are none",
            b"alive: a\nalive: b nowhere\nalive:  10.0.0.1:1\nalive: c 10.0.0.3:3\n",
            &["c"],
        ),
        ("a line beyond all limits", &big, &["a"]),
        (
            "a seal that does not hold",
            b"alive: a 10.0.0.1:1\nclock: 9\n#@seal: 29 1 00000000\n",
            &["a"],
        ),
        (
            "extensions that are broken",
            b"#@failed: a\n#@seal: x\n#@nonsense: y\n#@\nalive: a 10.0.0.1:1\n",
            &["a"],
        ),
        ("nonsense and one record", b"hello\nclock: 5\n", &[]),
    ];
    for (what, bytes, names) in files {
        let expected = read(bytes);
        assert_eq!(alive(&expected), names, "{what}: the oracle");
        let (_dir, path) = place();
        fs::write(&path, bytes).unwrap();
        check_continued(what, &path, false);
    }
}

#[test]
fn every_file_of_the_corpus_can_be_continued() {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../corpus");
    let files = paths_with(corpus, "snap");
    assert_eq!(files.len(), 44, "files were lost");
    for (file, rejoin) in files.iter().flat_map(|file| [(file, false), (file, true)]) {
        let (_dir, path) = place();
        fs::copy(file, &path).unwrap();
        check_continued(&format!("{} with rejoin {rejoin}", file.display()), &path, rejoin);
    }
}

/// Opens, records, closes and reopens. The result must be what the oracle reads plus what was recorded.
fn check_continued(what: &str, path: &Path, rejoin: bool) {
    let rules = Rules::hardened(rejoin);
    let original = fs::read(path).unwrap();
    let mut expected = snapshot_model::replay(&original, &rules);
    let options = || Options::new().rejoin_after_leave(rejoin);
    let (log, recovery) = options().open(path).unwrap_or_else(|error| panic!("{what}: {error}"));
    assert_eq!(log.with_state(model_of), expected, "{what}");
    assert_eq!(recovery.report.bytes, original.len() as u64, "{what}");
    log.record(join("brand-new"));
    log.record(Event::User(LamportTime(expected.event_clock + 1)));
    log.close().wait(DEADLINE).unwrap();
    expected.alive.insert(b"brand-new".to_vec(), ADDR.as_bytes().to_vec());
    expected.event_clock += 1;
    let written = fs::read(path).unwrap();
    assert_eq!(snapshot_model::replay(&written, &rules), expected, "{what}");
    // A Serf agent reads the same, except for the failed nodes.
    let serf = snapshot_model::replay(&written, &Rules::serf(rejoin));
    assert_eq!(serf, Model { failed: serf.failed.clone(), ..expected.clone() }, "{what}");
    let (log, recovery) = options().open(path).unwrap();
    assert_eq!(log.with_state(model_of), expected, "{what}");
    assert_eq!(recovery.report.verdict(), Verdict::Clean, "{what}: {:?}", recovery.report.findings);
}

#[test]
fn every_judged_input_can_be_continued_or_is_refused() {
    let rows = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../corpus/edge-cases.jsonl");
    let rows = fs::read_to_string(rows).unwrap();
    let (mut opened, mut refused) = (0, 0);
    for row in rows.lines() {
        let field = |name: &str| row.split(&format!("\"{name}\": ")).nth(1).unwrap();
        let input = unhex(field("input_hex").split('"').nth(1).unwrap());
        let rejoin = field("rejoin_after_leave").starts_with("true");
        let storage = SimStorage::new();
        storage.plant("/snapshot", input.clone());
        let options = Options::new().rejoin_after_leave(rejoin).storage(storage.clone());
        let mut expected = snapshot_model::replay(&input, &Rules::hardened(rejoin));
        match Stepper::open(&options, "/snapshot", START) {
            Ok((mut stepper, _)) => {
                opened += 1;
                assert_eq!(model_of(stepper.engine().state()), expected, "{row}");
                stepper.record(join("brand-new"));
                stepper.engine().request_sync();
                stepper.run();
                expected.alive.insert(b"brand-new".to_vec(), ADDR.as_bytes().to_vec());
                let written = storage.contents("/snapshot").unwrap();
                assert_eq!(
                    snapshot_model::replay(&written, &Rules::hardened(rejoin)),
                    expected,
                    "{row}"
                );
            }
            Err(error) => {
                refused += 1;
                assert!(matches!(error, OpenError::NotASnapshot { .. }), "{error}: {row}");
                assert_eq!(expected, Model::default(), "there was something in it: {row}");
                assert_eq!(storage.contents("/snapshot").unwrap(), input, "{row}");
            }
        }
    }
    assert_eq!((opened, refused), (240, 4));
}

#[test]
fn a_read_error_is_never_the_end_of_the_file() {
    let bytes: Vec<u8> = (0..3000)
        .flat_map(|node| format!("alive: node-{node} 10.0.0.1:1\n").into_bytes())
        .collect();
    let options = |storage: &SimStorage| Options::new().storage(storage.clone());
    for nth in 1..4 {
        for error in [errno::EIO, errno::EINTR, errno::ESTALE] {
            let storage = SimStorage::new();
            storage.plant("/snapshot", bytes.clone());
            // Each read returns a part of the file.
            storage.fail(At::Nth(Call::Read, nth), Fault::error(error));
            storage.fail(At::Nth(Call::Read, 1), Fault::short(40_000).lasting());
            let result = Stepper::open(&options(&storage), "/snapshot", START);
            if error == errno::EINTR {
                let (mut stepper, _) = result.unwrap();
                assert_eq!(stepper.engine().state().len(), 3000, "it is asked again");
                continue;
            }
            let why = result.expect_err("a part of the file is unknown");
            assert!(why.to_string().starts_with("cannot read /snapshot: "), "{why}");
            assert_eq!(storage.contents("/snapshot").unwrap(), bytes);
            assert_eq!(storage.paths().len(), 1, "{:?}", storage.paths());
            assert_eq!(storage.open_files(), 0);
            storage.clear_faults();
            assert_eq!(
                Stepper::open(&options(&storage), "/snapshot", START).unwrap().1.alive,
                3000
            );
        }
    }
    // The orphan of a compaction gets the same protection: it may be the only copy.
    let storage = SimStorage::new();
    storage.plant(
        "/snapshot.compact",
        "alive: a 10.0.0.1:1\nclock: 1\nevent-clock: 0\nquery-clock: 0\n",
    );
    storage.fail(At::Nth(Call::Read, 1), Fault::error(errno::EIO));
    Stepper::open(&options(&storage), "/snapshot", START).unwrap_err();
    assert_eq!(storage.contents("/snapshot"), None, "it was not replaced");
    storage.clear_faults();
    assert!(Stepper::open(&options(&storage), "/snapshot", START).unwrap().1.adopted_orphan);
}

fn of_cluster(cluster: &[u8]) -> Options {
    Options::new().identity(Identity::new(Some(cluster), None).unwrap())
}

#[test]
fn another_clusters_file_is_kept_byte_for_byte() {
    let (dir, path) = place();
    for (round, cluster) in (0..).zip([&b"blue"[..], b"green", b"red\x1b[31m", b"blue"]) {
        if round > 0 {
            let before = fs::read(&path).unwrap();
            let error = of_cluster(cluster).open(&path).unwrap_err();
            assert!(matches!(error, OpenError::ForeignCluster { .. }), "{error}");
            assert!(error.to_string().contains("belongs to cluster"), "{error}");
            assert!(!error.to_string().contains('\x1b'), "a terminal must not obey it: {error}");
            assert_eq!(fs::read(&path).unwrap(), before);
        }
        let before = fs::read(&path).unwrap_or_default();
        let set_aside = of_cluster(cluster).on_foreign_cluster(OnForeignCluster::SetAside);
        let (log, recovery) = set_aside.open(&path).unwrap();
        assert_eq!((recovery.alive, log.clocks().event_clock.0), (0, 0), "round {round}");
        // The log continues at the path, and the copy does not change.
        log.record(join(&format!("node-{round}")));
        log.record(Event::User(LamportTime(round + 7)));
        log.compact().wait(DEADLINE).unwrap();
        log.record(Event::User(LamportTime(round + 8)));
        log.close().wait(DEADLINE).unwrap();
        assert_eq!(alive(&read_at(&path)), [format!("node-{round}")]);
        assert_eq!(recovery.kept_aside.is_some(), round > 0);
        if let Some(aside) = recovery.kept_aside {
            assert_eq!(fs::read(aside).unwrap(), before, "round {round}");
        }
    }
    let kept = names_in(dir.path());
    assert_eq!(
        kept,
        [
            "serf.snapshot",
            "serf.snapshot.foreign",
            "serf.snapshot.foreign.1",
            "serf.snapshot.foreign.2",
            "serf.snapshot.lock"
        ]
    );
    // The cluster was renamed: everything is kept.
    let adopt = of_cluster(b"new name").on_foreign_cluster(OnForeignCluster::Adopt);
    let (log, recovery) = adopt.open(&path).unwrap();
    assert_eq!((recovery.alive, recovery.clocks.event_clock.0, recovery.kept_aside), (1, 11, None));
    log.close().wait(DEADLINE).unwrap();
    let (_, recovery) = of_cluster(b"new name").open(&path).unwrap();
    assert_eq!((recovery.alive, recovery.kept_aside), (1, None));
    assert_eq!(names_in(dir.path()), kept, "no copy was asked for");
}

#[test]
fn an_unsealed_cluster_line_is_ignored() {
    let (_dir, path) = place();
    fs::write(&path, "#@format: 1\n#@cluster: other\nalive: a 10.0.0.1:1\n").unwrap();
    let (log, recovery) = of_cluster(b"own").open(&path).unwrap();
    assert_eq!((recovery.alive, recovery.kept_aside), (1, None));
    log.close().wait(DEADLINE).unwrap();
    assert!(fs::read(&path).unwrap().starts_with(b"#@format: 1\n#@cluster: own\n"));
}

#[test]
fn a_file_of_a_newer_format_is_kept_byte_for_byte() {
    let (dir, path) = place();
    let newer = {
        let lines = b"#@format: 2\n#@shape: round\nalive: a 10.0.0.1:1\nclock: 4\n";
        let head = [&lines[..], b"#@seal: 56 1763867000000"].concat();
        assert_eq!(lines.len(), 56);
        let crc = format!(" {:08x}\n", snapshot_model::crc32c(&head));
        [&head[..], crc.as_bytes()].concat()
    };
    fs::write(&path, &newer).unwrap();
    let (log, recovery) = Options::new().open(&path).unwrap();
    let kinds: Vec<_> = recovery
        .report
        .findings
        .iter()
        .map(|finding| (finding.line, finding.kind.as_str()))
        .collect();
    assert_eq!(kinds, [(1, "newer-format")]);
    assert_eq!((recovery.alive, recovery.clocks.clock.0), (1, 4), "what is known of it is read");
    log.record(join("b"));
    log.close().wait(DEADLINE).unwrap();
    assert_eq!(fs::read(recovery.kept_aside.unwrap()).unwrap(), newer);
    assert!(fs::read(&path).unwrap().starts_with(b"#@format: 1\n"));
    assert_eq!(alive(&read_at(&path)), ["a", "b"]);
    let (_, recovery) = Options::new().open(&path).unwrap();
    assert_eq!((recovery.kept_aside, recovery.report.verdict()), (None, Verdict::Clean));
    assert_eq!(
        names_in(dir.path()),
        ["serf.snapshot", "serf.snapshot.lock", "serf.snapshot.newer"]
    );
}

#[test]
fn without_links_a_copy_is_made_and_without_a_copy_nothing_changes() {
    let foreign = || {
        let storage = SimStorage::new();
        let options = of_cluster(b"blue").storage(storage.clone());
        let (mut stepper, _) = Stepper::open(&options, "/snapshot", START).unwrap();
        stepper.record(join("a"));
        stepper.engine().request_sync();
        stepper.run();
        drop(stepper);
        (storage.contents("/snapshot").unwrap(), storage)
    };
    let (before, storage) = foreign();
    storage.fail(At::Nth(Call::Link, 1), Fault::error(errno::EPERM));
    let options = of_cluster(b"green")
        .on_foreign_cluster(OnForeignCluster::SetAside)
        .storage(storage.clone());
    let (_, recovery) = Stepper::open(&options, "/snapshot", START).unwrap();
    let aside = recovery.kept_aside.unwrap();
    assert_eq!(storage.contents(&aside).unwrap(), before);
    for image in storage.crash_images(1, 200) {
        assert_eq!(image.storage.contents(&aside).unwrap(), before, "{image}");
    }
    // If no copy can be made, the file is not replaced.
    let (before, storage) = foreign();
    storage.fail(At::Nth(Call::Link, 1), Fault::error(errno::EPERM));
    fail_next(&storage, Call::Create, Fault::error(errno::EROFS));
    let options = of_cluster(b"green")
        .on_foreign_cluster(OnForeignCluster::SetAside)
        .storage(storage.clone());
    let error = Stepper::open(&options, "/snapshot", START).unwrap_err();
    assert!(error.to_string().starts_with("cannot keep a copy at /snapshot.foreign: "), "{error}");
    assert_eq!(storage.contents("/snapshot").unwrap(), before);
}

#[test]
fn a_sealed_line_of_a_later_version_is_no_damage() {
    let (_dir, path) = place();
    let later = test_support::snapshots::sealed(b"#@format: 1\n#@later: 1\nalive: a 10.0.0.1:1\n");
    fs::write(&path, &later).unwrap();
    let (log, recovery) = Options::new().open(&path).unwrap();
    let (report, kept_aside) = (recovery.report, recovery.kept_aside);
    assert_eq!((report.verdict(), report.findings_total, kept_aside), (Verdict::Clean, 0, None));
    log.record(join("b"));
    log.close().wait(DEADLINE).unwrap();
    assert!(fs::read(&path).unwrap().starts_with(&later), "the file is continued");
    assert_eq!(alive(&read_at(&path)), ["a", "b"]);
}

#[test]
fn findings_have_a_position() {
    let (_dir, path) = place();
    fs::write(
        &path,
        b"alive: a 10.0.0.1:1\nnonsense\x1b[31m\nclock: x\nalive: b 10alive: c 10.0.0.3:3\ntorn",
    )
    .unwrap();
    let (_, recovery) = Options::new().open(&path).unwrap();
    let findings: Vec<_> = recovery
        .report
        .findings
        .iter()
        .map(|it| (it.line, it.offset, it.len, it.kind.as_str()))
        .collect();
    assert_eq!(
        findings,
        [(2, 20, 13, "unrecognized"), (3, 34, 8, "invalid-clock"), (4, 43, 30, "salvaged")]
    );
    assert_eq!(recovery.report.torn, Some(74..78));
    assert_eq!(recovery.report.verdict(), Verdict::Damaged);
}
