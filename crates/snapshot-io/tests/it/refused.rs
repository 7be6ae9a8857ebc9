//! Files that cannot be used: `open` leaves nothing beside them, and keeps a limited number of copies.

use std::fs;

use snapshot_io::sim::{At, Call, Fault, SimStorage};
use snapshot_io::{Identity, OpenError, Options, UnixMillis};
use test_support::names_in;
use test_support::snapshots::sealed_at;

fn of_cluster(cluster: &str) -> Options {
    let identity = Identity::of_node("web-1").unwrap().in_cluster(cluster).unwrap();
    Options::new().identity(identity)
}

#[test]
fn a_refused_path_gets_no_lock_file() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir(dir.path().join("folder")).unwrap();
    fs::write(dir.path().join("text"), "Dear reader,\n").unwrap();
    drop(of_cluster("east").open(dir.path().join("east")).unwrap());
    fs::remove_file(dir.path().join("east.lock")).unwrap();
    let before = names_in(dir.path());
    for name in ["folder", "text", "east"] {
        let result = of_cluster("west").open(dir.path().join(name));
        assert!(result.is_err(), "{name}");
        assert_eq!(names_in(dir.path()), before, "{name}");
    }
}

#[test]
fn a_refused_path_keeps_a_lock_file_that_was_there() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("text"), "Dear reader,\n").unwrap();
    // Perhaps another program takes this file for its own lock.
    fs::write(dir.path().join("text.lock"), "").unwrap();
    let result = Options::new().open(dir.path().join("text"));
    assert!(matches!(result, Err(OpenError::NotASnapshot { .. })), "{result:?}");
    assert_eq!(names_in(dir.path()), ["text", "text.lock"]);
}

#[test]
fn a_file_that_cannot_be_created_gets_no_lock_file() {
    let disk = SimStorage::new();
    disk.fail(At::Nth(Call::Sync, 1), Fault::error(5));
    let options = Options::new().storage(disk.clone());
    assert!(options.clone().open("/snapshot").is_err());
    assert!(disk.paths().iter().all(|path| path.extension().is_none()), "{:?}", disk.paths());
    disk.clear_faults();
    drop(options.open("/snapshot").unwrap());
}

/// Opens a file of a later format, whose only node has this name, as an agent that ends before it can rewrite the file.
fn open_newer(disk: &SimStorage, node: usize) -> String {
    disk.plant("/snapshot", newer(node));
    let (_, recovery) = Options::new().storage(disk.clone()).open("/snapshot").unwrap();
    assert_eq!(recovery.kept_for, Some(snapshot_io::KeptFor::NewerFormat));
    let aside = recovery.kept_aside.unwrap();
    assert_eq!(disk.contents(&aside).unwrap(), newer(node));
    aside.to_str().unwrap().to_owned()
}

fn newer(node: usize) -> Vec<u8> {
    sealed_at(format!("#@format: 2\nalive: {node} 10.0.0.1:7946\n").as_bytes(), UnixMillis(1))
}

#[test]
fn at_most_ten_files_are_kept_and_the_first_one_stays() {
    let disk = SimStorage::new();
    let kept = |number: usize| match number {
        0 => "/snapshot.newer".to_owned(),
        _ => format!("/snapshot.newer.{number}"),
    };
    for node in 0..10 {
        assert_eq!(open_newer(&disk, node), kept(node));
    }
    for node in 10..13 {
        assert_eq!(open_newer(&disk, node), kept(9));
        let found: Vec<_> = (0..1000).map_while(|number| disk.contents(kept(number))).collect();
        let expect: Vec<_> = [0].into_iter().chain(node - 8..=node).map(newer).collect();
        assert_eq!(found, expect);
    }
}
