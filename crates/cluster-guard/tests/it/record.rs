//! Which nodes are to be found again.

use cluster_guard::{Changes, Node, Pool, Record, Status};
use snapshot_engine::{Document, DocumentReader, Mode, Policy, UnixMillis};
use snapshot_format::{Blocks, Name, Record as Line};

use crate::common::{addr, at, own_list, record};

/// Checks the statuses of `s2` and `c3` after a sequence of lists.
fn check(lists: &[&str], server: Status, client: Status) {
    let record = record(Pool::Consul, lists);
    let status = |name: &str| record.node(name.as_bytes()).unwrap().status;
    assert_eq!((status("s2"), status("c3")), (server, client), "{lists:?}");
}

#[test]
fn the_way_in_which_a_node_disappears_decides_whether_it_is_kept() {
    use Status::{Failed, Left, Member, Removed};
    check(&["s1 s2 c3"], Member, Member);
    check(&["s1 s2 c3", "s1 s2:failed c3:failed"], Failed, Failed);
    check(&["s1 s2 c3", "s1 s2:leaving c3:leaving", "s1 s2:left c3:left"], Left, Left);
    // Autopilot removes failed servers, and only servers.
    check(&["s1 s2 c3", "s1 s2:failed c3:failed", "s1 s2:left c3:left"], Removed, Left);
    check(&["s1 s2 c3", "s1 s2:failed c3", "s1 s2:left c3", "s1 s2:left c3"], Removed, Member);
    // The agent restarted, and a node may have left while it was down.
    check(&["s1 s2 c3", "s1"], Failed, Failed);
    check(&["s1 s2 c3", "s1", "s1 s2:left c3:left"], Left, Left);
    check(&["s1 s2 c3", "s1 s2:left c3:left", "s1 s2 c3"], Member, Member);
    check(&["s1 s2:left c3:left"], Left, Left);
    assert!([Member, Failed, Removed].into_iter().all(Status::is_kept));
    assert!(![Left, Status::Gone].into_iter().any(Status::is_kept));
}

#[test]
fn an_unseen_leave_of_a_server_is_unclear() {
    let mut record = record(Pool::Consul, &["s1 s2 c3"]);
    let changes = record.update(at(1), &own_list("s1 s2:left c3:left"));
    assert_eq!(changes.unclear, [b"s2"]);
    assert!(changes.is_changed);
    let changes = record.update(at(2), &own_list("s1 s2:left c3:left"));
    assert_eq!(changes, Changes::default());
}

#[test]
fn nodes_that_no_list_contains_are_dropped_after_three_days_in_company() {
    const HOUR: u64 = 3600;
    let mut record = record(Pool::Consul, &["s1 s2 s3"]);
    let mut check = |hours: u64, list: &str, is_known: bool| {
        record.update(at(hours * HOUR), &own_list(list));
        assert_eq!(record.node(b"s3").is_some(), is_known, "after {hours} hours");
    };
    check(1, "s1 s2", true);
    check(71, "s1 s2", true);
    // Alone, the agent cannot know who is gone.
    check(100, "s1", true);
    check(101, "s1 s2", true);
    check(124, "s1 s2", true);
    check(125, "s1 s2", false);
}

#[test]
fn a_list_without_the_agent_changes_nothing() {
    let mut record = record(Pool::Consul, &["s1 s2"]);
    let mut cut = own_list("s1 s2:failed");
    cut.name = b"s9".to_vec();
    assert_eq!(record.update(at(1), &cut), Changes::default());
    assert_eq!(record.node(b"s2").unwrap().status, Status::Member);
}

#[test]
fn new_ids_and_new_names_are_noticed() {
    let mut record = record(Pool::Consul, &["s1 s2 s3"]);
    let changes = record.update(at(1), &own_list("s1 s2#7 s4#3"));
    assert_eq!(changes.new_ids, [b"s2"]);
    assert_eq!(record.node(b"s2").unwrap().id.as_deref(), Some("7"));
    assert!(record.node(b"s3").is_none(), "s3 is called s4 now");
}

/// Reads a file, and returns its document.
fn document(text: &[u8]) -> Document {
    let mut reader = DocumentReader::new(Mode::Hardened, &Policy::default(), 7);
    let mut blocks = Blocks::new(text);
    blocks.by_ref().for_each(|block| reader.block(block));
    reader.finish(blocks.torn()).0
}

#[test]
fn a_record_survives_in_a_snapshot() {
    let lists = ["s1 s2 c3 s4 s5", "s1 s2:failed c3:failed s4 s5:leaving", "s1 s2:left c3 s5:left"];
    let before = record(Pool::Consul, &lists);
    let write = |record: &Record, old: &[u8]| -> Vec<u8> {
        record.write_to(document(old)).batches(UnixMillis(9)).flatten().collect()
    };
    let read = |file: &[u8]| Record::read_from(Some(b"s1"), &document(file), UnixMillis(5));

    let old = b"# by hand\nclock: 7\nalive: gone 10.0.0.9:1\n#@failed: s4 10.0.0.8:1 3\n";
    let file = write(&before, old);
    let nodes = |record: &Record| record.nodes().cloned().collect::<Vec<_>>();
    assert_eq!(nodes(&read(&file)), nodes(&before));
    let text = String::from_utf8_lossy(&file);
    assert!(text.contains("# by hand\n") && text.contains("\nclock: 7\n"), "{text}");
    assert_eq!(write(&before, &file), file, "writing it again changes nothing");

    // Without the comments, as from an agent's own snapshot: no ids, and no nodes that left.
    let bare: Vec<_> = text.lines().filter(|line| !line.starts_with("# ")).collect();
    let bare = read((bare.join("\n") + "\n").as_bytes());
    let names: Vec<_> = bare.nodes().map(|node| (&*node.name, node.id.as_deref())).collect();
    assert_eq!(names, [(&b"c3"[..], None), (b"s1", None), (b"s2", None), (b"s4", None)]);

    // A node that a tool has removed does not return, whatever its comment says.
    let mut pruned = document(&file);
    assert!(pruned.apply(&Line::NotAlive { name: Name::new(b"s2").unwrap() }));
    let after = Record::read_from(Some(b"s1"), &pruned, UnixMillis(5));
    assert!(after.node(b"s2").is_none());
    assert_eq!(after.node(b"s5").unwrap().status, Status::Left);
}

#[test]
fn names_may_contain_anything_but_a_newline() {
    for name in ["web 1", "a: b 10.0.0.1:1 member server 5 -", "\u{e4}", "#", "x\t"] {
        let node = Node {
            name: name.as_bytes().to_vec(),
            addr: addr("4"),
            id: None,
            is_server: false,
            status: Status::Left,
            last_seen: UnixMillis(1),
        };
        let file = Record::new(None, [node.clone()]).write_to(document(b""));
        let read = Record::read_from(None, &file, UnixMillis(5));
        assert_eq!(read.nodes().collect::<Vec<_>>(), [&node]);
    }
}
