//! `open` keeps a file before it drops text from it, and ends whatever the disk answers.

use std::path::Path;
use std::time::Duration;

use proptest::prelude::*;
use snapshot_io::sim::{At, Call, Fault, SimStorage, Stepper, errno};
use snapshot_io::{Identity, OnForeignCluster, OpenError, Options};
use test_support::snapshots::sealed;

use crate::common::{RENAME_NOT_FOUND, START, stepper};

const PATH: &str = "/snapshot";
const KEPT: &str = "/snapshot.kept";
const SETTINGS: &[u8] = b"name: app\nclock: system\nport: 8080\n";
const DAMAGED: &[u8] = b"alive: a 10.0.0.1:1\nclock: 1alive: b 10.0.0.2:2\n";
const MINUTE: Duration = Duration::from_secs(60);

fn disk_with(file: &[u8]) -> SimStorage {
    let disk = SimStorage::new();
    disk.plant(PATH, file);
    disk
}

/// Opens a file and lets it be rewritten. Returns whether its bytes are still at its path, or at the one that `open` names.
fn survives(file: &[u8]) -> bool {
    let disk = disk_with(file);
    let place = match Stepper::open(&Options::new().storage(disk.clone()), PATH, START) {
        Ok((mut log, recovery)) => {
            log.run();
            assert!(log.health().is_good());
            assert_eq!(
                recovery.kept_for,
                recovery.kept_aside.as_ref().map(|_| snapshot_io::KeptFor::UnknownText)
            );
            recovery.kept_aside
        }
        Err(OpenError::NotASnapshot { .. }) => None,
        Err(error) => panic!("{error}"),
    };
    disk.contents(place.unwrap_or(PATH.into())).unwrap() == file
}

#[test]
fn documents_that_resemble_a_snapshot_survive() {
    let ours = sealed(b"#@format: 1\n");
    let documents: [&[u8]; 9] = [
        SETTINGS,
        b"# Only\n# comments.\n",
        b"#!/bin/sh",
        b"alive: true",
        b"clock: 5\nport: 8080",
        b"clock: 5\nevent-clock: system",
        b"\xff\xfec\0l\0o\0c\0k\0:\0 \0x\0\n\0",
        &[&vec![0; 2 << 20][..], b"an image of a disk"].concat(),
        &[&ours, SETTINGS].concat(),
    ];
    for document in documents {
        assert!(survives(document), "{:.80}", document.escape_ascii().to_string());
    }
}

#[test]
fn a_torn_file_of_serf_or_of_ours_needs_no_copy() {
    let serfs = include_bytes!("../../../../corpus/06-a-after-c-left.snap");
    let ours = include_bytes!("../../../../corpus/released/8e5af45/failed.snap");
    for (file, first_lines) in [(&serfs[..], 1), (&ours[..], 2)] {
        let start = file.split_inclusive(|byte| *byte == b'\n').take(first_lines).map(<[u8]>::len);
        for (cut, zeros) in (start.sum()..=file.len()).flat_map(|cut| [(cut, 0), (cut, 20)]) {
            let disk = disk_with(&[&file[..cut], &vec![0; zeros]].concat());
            assert_eq!(stepper(&disk, PATH, Options::new()).1.kept_aside, None, "{cut} {zeros}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_support::rounds(3000)))]

    /// The file has one line that no agent writes, among any others.
    #[test]
    fn arbitrary_text_survives(
        mut lines in prop::collection::vec(prop_oneof![
            4 => "alive: [a-c] 10\\.0\\.0\\.[1-9]:1|not-alive: [a-c]|(event-)?clock: [0-9]|leave|",
            1 => "(#|#@|alive: |clock: | )?.{0,20}",
        ], 0..6),
        text in "(# |[d-k]|clock: [a-z]|leave [a-z]|coordinate: [a-z]| [d-k]).{0,30}",
        at in any::<prop::sample::Index>(),
        newline in prop_oneof![4 => Just("\n"), 1 => Just("\r\n")],
        has_last_newline in any::<bool>(),
    ) {
        // The full stop keeps a short text from being the start of a keyword.
        lines.insert(at.index(lines.len() + 1), text + ".");
        let file = lines.join(newline) + if has_last_newline { newline } else { "" };
        prop_assert!(survives(file.as_bytes()), "{:?}", file);
    }
}

#[test]
fn a_damaged_snapshot_opens_on_a_full_disk_and_is_replaced_only_after_its_copy() {
    for has_links in [true, false] {
        let disk = disk_with(DAMAGED);
        disk.limit_space(Some(0));
        if !has_links {
            disk.fail(At::Nth(Call::Link, 1), Fault::error(errno::ENOSPC).lasting());
        }
        for is_last_start in [false, false, true] {
            let (mut log, recovery) = stepper(&disk, PATH, Options::new());
            assert_eq!((recovery.alive, recovery.kept_aside), (2, Some(KEPT.into())));
            log.advance(MINUTE);
            assert_eq!(disk.contents(PATH).unwrap(), DAMAGED);
            disk.limit_space((!is_last_start).then_some(0));
            log.advance(MINUTE);
            assert_eq!(log.health().is_good(), is_last_start);
        }
        assert_eq!(disk.contents(KEPT).unwrap(), DAMAGED);
        assert_eq!(disk.paths(), [PATH, KEPT, "/snapshot.lock"].map(Path::new));
    }
}

#[test]
fn the_copies_are_bounded_and_the_first_one_stays() {
    let disk = SimStorage::new();
    for number in 0..30 {
        let file = format!("# {number}\n");
        disk.plant(PATH, file.clone());
        let kept = stepper(&disk, PATH, Options::new()).1.kept_aside.unwrap();
        assert_eq!(disk.contents(kept).unwrap(), file.as_bytes());
    }
    assert_eq!((disk.paths().len(), disk.contents(KEPT).unwrap()), (12, b"# 0\n".into()));
}

fn of_cluster(cluster: &str) -> Options {
    Options::new()
        .identity(Identity::new(Some(cluster.as_bytes()), None).unwrap())
        .on_foreign_cluster(OnForeignCluster::SetAside)
}

#[test]
fn open_ends_and_loses_no_file_if_any_call_keeps_failing() {
    use errno::{EACCES, EEXIST, EINTR, EIO, ENOSPC};
    test_support::watch();
    let orphan = b"alive: a h:1\nclock: 1\nevent-clock: 0\nquery-clock: 0\n";
    // The path, the bytes, and whether they must survive.
    let starts: [(&str, &[u8], bool); 6] = [
        ("/other", b"", false),
        ("/snapshot.compact", orphan, false),
        (PATH, &sealed(b"#@format: 1\n#@cluster: own\n"), true),
        (PATH, &sealed(b"#@format: 1\n#@cluster: other\n"), true),
        (PATH, &sealed(b"#@format: 2\n"), true),
        (PATH, SETTINGS, true),
    ];
    for ((path, file, must_survive), is_crowded) in
        starts.into_iter().flat_map(|it| [(it, false), (it, true)])
    {
        let run = |fault: Option<(At, Fault)>| {
            let disk = SimStorage::new();
            disk.plant(path, file);
            fault.inspect(|&(at, fault)| disk.fail(at, fault.lasting()));
            if is_crowded {
                crowd(&disk);
            }
            disk.kill_after(10_000);
            let opened = Stepper::open(&of_cluster("own").storage(disk.clone()), PATH, START);
            assert!(!disk.has_died(), "{fault:?}: an endless loop");
            let calls = disk.journal();
            disk.clear_faults();
            if let Ok((mut log, _)) = opened {
                log.run();
            }
            for image in disk.crash_images(1, 4).take(4).filter(|_| must_survive) {
                let has_it = |path| image.storage.contents(path).unwrap() == file;
                assert!(image.storage.paths().into_iter().any(has_it), "{fault:?}\n{calls}");
            }
            calls
        };
        let calls = run(None);
        for (index, entry) in calls.entries().iter().enumerate() {
            let nth = calls.entries()[..=index].iter().filter(|it| it.call == entry.call).count();
            for at in [At::Number(entry.number), At::Nth(entry.call, nth as u64)] {
                for error in [EIO, EINTR, EACCES, EEXIST, ENOSPC] {
                    run(Some((at, Fault::error(error))));
                }
            }
            for fault in RENAME_NOT_FOUND.into_iter().filter(|_| entry.call == Call::Rename) {
                run(Some((At::Nth(Call::Rename, nth as u64), fault)));
            }
        }
    }
}

/// Leads `open` into its rare paths: all names for copies are taken, links are not supported, and a read is short.
fn crowd(disk: &SimStorage) {
    for suffix in ["foreign", "newer", "kept"] {
        disk.plant(format!("{PATH}.{suffix}"), "old");
        (1..10).for_each(|number| disk.plant(format!("{PATH}.{suffix}.{number}"), "old"));
    }
    disk.fail(At::Nth(Call::Link, 1), Fault::error(errno::EPERM).lasting());
    disk.fail(At::Nth(Call::Read, 1), Fault::short(1));
}

#[test]
#[cfg(unix)]
fn a_name_without_room_for_a_number_is_an_error() {
    test_support::watch();
    let (_dir, path) = test_support::temporary(&"n".repeat(246));
    for cluster in ["one", "two"] {
        drop(of_cluster(cluster).open(&path).unwrap());
    }
    let before = std::fs::read(&path).unwrap();
    let error = of_cluster("three").open(&path).unwrap_err();
    assert_eq!(std::io::Error::from(error).kind(), std::io::ErrorKind::InvalidFilename);
    assert_eq!(std::fs::read(&path).unwrap(), before);
}
