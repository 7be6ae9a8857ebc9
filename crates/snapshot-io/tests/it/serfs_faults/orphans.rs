//! The files that a crash leaves in a compaction of Serf.
//!
//! Serf writes `PATH.compact` with the nodes and the three clocks, removes PATH, and then renames the new file. From 0.7.0
//! to 0.8.1 it adds its coordinate, if it has one, and syncs nothing. From 0.8.2 on, it syncs before the removal.

use snapshot_io::sim::{Attributes, SimStorage};
use snapshot_io::{Options, Recovery, Verdict};

use super::{NEXT, ORPHAN, PATH, record_durably};
use crate::common::{START, alive, join, read, stepper};

/// A complete compaction of Serf.
const WHOLE: &str =
    "alive: a 10.0.0.1:7946\nalive: b 10.0.0.2:7946\nclock: 7\nevent-clock: 0\nquery-clock: 3\n";

const COORDINATE: &str =
    "coordinate: {\"Vec\":[0.01,0,0,0,0,0,0,0],\"Error\":0.2,\"Adjustment\":0,\"Height\":1e-05}\n";

/// The log that `WHOLE` replaces. Serf's buffer had the rest of its last line.
const OLD: &str = "alive: a 10.0.0.1:7946\nalive: gone 10.0.0.3:7946\nalive: b 10.0.0.2:7946\n\
                   not-alive: gone\nclock: 7\nquery-clock: 3\nclock: ";

/// Returns the compactions of Serf: without a coordinate, with one, and with one of other dimensions than ours.
fn compactions() -> [String; 3] {
    ["", COORDINATE, &COORDINATE.replace("0,0,0,", "")].map(|end| format!("{WHOLE}{end}"))
}

/// Returns what a crash can leave of a file that was not synced, with the number of intact bytes: each start of it, also
/// with zeros for the rest.
fn remains(file: &str) -> impl Iterator<Item = (usize, String)> {
    (0..=file.len()).flat_map(|len| {
        [0, file.len() - len].map(|zeros| (len, file[..len].to_owned() + &"\0".repeat(zeros)))
    })
}

/// Opens a disk with these files, and checks that the agent can continue there.
#[track_caller]
fn open_and_continue(files: &[(&str, &str)]) -> Recovery {
    let storage = SimStorage::new();
    for (path, bytes) in files {
        storage.plant(path, *bytes);
    }
    let (mut log, recovery) = stepper(&storage, PATH, Options::new());
    record_durably(&mut log, &[join("c")]);
    let (_, next) = stepper(&storage.process_crash(), PATH, Options::new());
    let expected = (recovery.alive + 1, recovery.clocks, Verdict::Clean);
    assert_eq!((next.alive, next.clocks, next.report.verdict()), expected, "{files:?}");
    recovery
}

fn has_everything(recovery: &Recovery) -> bool {
    (recovery.alive, recovery.clocks.clock.0, recovery.clocks.query_clock.0) == (2, 7, 3)
}

#[test]
fn a_crash_before_the_removal_leaves_the_old_log_in_use() {
    for (_, new) in compactions().iter().flat_map(|file| remains(file)) {
        let recovery = open_and_continue(&[(PATH, OLD), (ORPHAN, &new)]);
        assert!(has_everything(&recovery) && !recovery.adopted_orphan, "{new:?}");
    }
}

#[test]
fn after_the_removal_the_new_file_is_adopted_if_it_has_its_clocks() {
    for (intact, new) in compactions().iter().flat_map(|file| remains(file)) {
        let recovery = open_and_continue(&[(ORPHAN, &new)]);
        let expected = intact >= WHOLE.len();
        let found = (recovery.adopted_orphan, has_everything(&recovery));
        assert_eq!(found, (expected, expected), "{new:?}");
        assert_eq!(recovery.ignored_orphan, (!expected).then(|| ORPHAN.into()), "{new:?}");
        assert_eq!(recovery.coordinate.is_some(), new.ends_with(COORDINATE), "{new:?}");
    }
}

#[test]
fn after_the_rename_every_complete_line_is_recovered() {
    for (intact, new) in compactions().iter().flat_map(|file| remains(file)) {
        let recovery = open_and_continue(&[(PATH, &new)]);
        assert_eq!(recovery.alive, new[..intact].matches(":7946\n").count(), "{new:?}");
        assert_eq!(has_everything(&recovery), intact >= WHOLE.len(), "{new:?}");
    }
}

#[test]
fn a_complete_orphan_of_serf_is_adopted() {
    let storage = SimStorage::new();
    storage.plant(ORPHAN, WHOLE);
    storage.set_attributes(ORPHAN, Attributes { mode: 0o755, uid: 7, gid: 8 });
    let (mut stepper, recovery) = stepper(&storage, PATH, Options::new());
    assert!(recovery.adopted_orphan);
    assert_eq!((recovery.alive, recovery.clocks.clock.0, recovery.clocks.query_clock.0), (2, 7, 3));
    // It is our file now, even after a power failure.
    for image in storage.crash_images(1, 500) {
        let file = image.storage.contents(PATH).unwrap_or_else(|| panic!("no file: {image}"));
        assert_eq!(file, WHOLE.as_bytes(), "{image}");
    }
    record_durably(&mut stepper, &[join("c")]);
    assert_eq!(alive(&read(&storage.contents(PATH).unwrap())), ["a", "b", "c"]);
    let expected = Attributes { mode: 0o644, uid: 7, gid: 8 };
    assert_eq!(
        storage.attributes(PATH),
        Some(expected),
        "the owner stays, the execute bits do not"
    );
    assert_eq!(storage.contents(ORPHAN), None);
}

#[test]
fn other_files_with_that_name_are_not_adopted() {
    let cases = [
        ("nothing", ""),
        ("without clocks", "alive: a 10.0.0.1:7946\n"),
        ("without the last clock", "alive: a 10.0.0.1:7946\nclock: 7\nevent-clock: 0\n"),
        ("cut inside the last line", WHOLE.trim_end()),
        ("continued after the clocks", &format!("{WHOLE}alive: c 10.0.0.3:7946\n")),
        ("torn after the clocks", &format!("{WHOLE}ali")),
        ("continued after the coordinate", &format!("{WHOLE}{COORDINATE}clock: 8\n")),
        ("torn after the coordinate", &format!("{WHOLE}{COORDINATE}coord")),
        ("two coordinates", &format!("{WHOLE}{COORDINATE}{COORDINATE}")),
        ("only a coordinate", COORDINATE),
        ("clocks in another order", "event-clock: 0\nclock: 7\nquery-clock: 3\n"),
        ("one clock invalid", "alive: a 10.0.0.1:7946\nclock: 7\nevent-clock: x\nquery-clock: 3\n"),
        ("a line of ours at the begin", &format!("#@format: 1\n{WHOLE}")),
        (
            "a line of ours inside",
            &WHOLE.replace("alive: b", "#@failed: c 10.0.0.3:7946 1\nalive: b"),
        ),
    ];
    for (what, bytes) in cases {
        let storage = SimStorage::new();
        storage.plant(ORPHAN, bytes);
        let (_, recovery) = stepper(&storage, PATH, Options::new());
        assert!(!recovery.adopted_orphan, "{what}");
        assert_eq!(recovery.alive, 0, "{what}");
        assert_eq!(storage.contents(ORPHAN).unwrap(), bytes.as_bytes(), "{what}: it is not ours");
        assert_eq!(
            read(&storage.contents(PATH).unwrap()),
            snapshot_model::Model::default(),
            "{what}"
        );
    }
}

#[test]
fn directories_and_links_with_that_name_are_not_adopted() {
    let directory = SimStorage::new();
    directory.create_dir(ORPHAN);
    let link = SimStorage::new();
    link.plant("/elsewhere", WHOLE);
    link.plant_link("/elsewhere", ORPHAN);
    for storage in [directory, link] {
        let (_, recovery) = stepper(&storage, PATH, Options::new());
        assert!(!recovery.adopted_orphan);
        assert_eq!(recovery.alive, 0);
    }
}

#[test]
fn an_orphan_beside_the_file_is_left_alone() {
    for file in ["", "alive: main 10.0.0.9:7946\n"] {
        let storage = SimStorage::new();
        storage.plant(PATH, file);
        storage.plant(ORPHAN, WHOLE);
        let (mut stepper, recovery) = stepper(&storage, PATH, Options::new());
        assert!(!recovery.adopted_orphan);
        record_durably(&mut stepper, &[join("c")]);
        let expected: &[&str] = if file.is_empty() { &["c"] } else { &["c", "main"] };
        assert_eq!(alive(&read(&storage.contents(PATH).unwrap())), expected);
        assert_eq!(storage.contents(ORPHAN).unwrap(), WHOLE.as_bytes());
    }
}

#[test]
fn our_own_leftover_is_removed_if_it_has_no_seals_or_is_beside_the_file() {
    // Without a main file, the rewrite is that of the creation.
    let storage = SimStorage::new();
    storage.plant(NEXT, WHOLE);
    let (_, recovery) = stepper(&storage, PATH, Options::new());
    assert_eq!((recovery.alive, recovery.adopted_orphan), (0, false));
    assert_eq!(storage.contents(NEXT), None);

    // With a good main file, no rewrite is due.
    let storage = storage.process_crash();
    let (mut first, _) = stepper(&storage, PATH, Options::new());
    record_durably(&mut first, &[join("c")]);
    drop(first);
    storage.plant(NEXT, WHOLE);
    let (mut second, recovery) = stepper(&storage, PATH, Options::new());
    assert_eq!((recovery.alive, recovery.report.verdict()), (1, Verdict::Clean));
    record_durably(&mut second, &[join("d")]);
    assert_eq!(second.engine().stats().rewrites, 0);
    assert_eq!(storage.contents(NEXT), None);
    assert_eq!(alive(&read(&storage.contents(PATH).unwrap())), ["c", "d"]);
    assert_eq!(second.now().wall, START, "no time was needed");
}
