//! A file gets the identity of its agent, even if nothing else is recorded.

use std::time::Duration;

use snapshot_io::sim::SimStorage;
use snapshot_io::{Event, Identity, Member, Options};

const PATH: &str = "/snapshot";
const DEADLINE: Duration = Duration::from_secs(60);
/// The rewrite of so many nodes takes longer than a close without it.
const NODES: usize = 20_000;

/// Returns a disk with a sealed file that names no owner.
fn nameless() -> SimStorage {
    let storage = SimStorage::new();
    let (log, _) = Options::new().storage(storage.clone()).open(PATH).unwrap();
    for number in 0..NODES {
        let name = format!("node-{number}");
        log.record(Event::MemberJoin(Member::new(name.as_bytes(), b"10.0.0.1:7946").unwrap()));
    }
    log.close().wait(DEADLINE).unwrap();
    storage
}

/// Opens and closes the file as the agent `me`, and returns whether it names it afterwards.
fn is_named_after_a_close(storage: &SimStorage) -> bool {
    let identity = Identity::new(None, Some(b"me")).unwrap();
    let (log, recovery) =
        Options::new().storage(storage.clone()).identity(identity).open(PATH).unwrap();
    assert_eq!(recovery.alive, NODES);
    log.close().wait(DEADLINE).unwrap();
    let file = storage.contents(PATH).unwrap();
    file.windows(11).any(|part| part == b"#@node: me\n")
}

#[test]
fn a_close_without_events_writes_the_identity() {
    assert!(is_named_after_a_close(&nameless()));
}

#[test]
fn a_close_succeeds_if_the_disk_has_no_room_for_the_identity() {
    let storage = nameless();
    let before = storage.contents(PATH).unwrap();
    storage.limit_space(Some(before.len() as u64 + 1000));
    assert!(!is_named_after_a_close(&storage));
    assert_eq!(storage.contents(PATH).unwrap(), before);
}

#[test]
fn an_empty_name_is_an_error() {
    use snapshot_io::InvalidIdentity::{EmptyCluster, EmptyNode};
    assert_eq!(Identity::of_node(""), Err(EmptyNode));
    assert_eq!(Identity::of_node("me").unwrap().in_cluster(""), Err(EmptyCluster));
    assert_eq!(Identity::new(Some(b"prod"), Some(b"")), Err(EmptyNode));
    assert!(serde_json::from_str::<Identity>(r#"{"cluster":"","node":"me"}"#).is_err());
}
