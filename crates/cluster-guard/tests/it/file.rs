//! The file of a guard: appended changes, damage, and the pool to which it belongs.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use cluster_guard::file::{Condition, Contents, Reader, Saved, with_pool};
use cluster_guard::{Node, Pool, Record, Status};
use proptest::prelude::*;
use snapshot_engine::{Document, DocumentReader, Identity, Mode, Policy, UnixMillis, Verdict};
use snapshot_format::{Blocks, Name, Record as Line, Sealer};

const STATUSES: [Status; 5] =
    [Status::Member, Status::Failed, Status::Left, Status::Removed, Status::Gone];
/// The time of all seals, and that of all nodes.
const NOW: UnixMillis = UnixMillis(1_700_000_000_000);

/// A file that is written as a guard writes it.
struct File {
    bytes: Vec<u8>,
    saved: Option<Saved>,
}

impl File {
    fn of(record: &Record) -> Self {
        let identity = Identity::new(None, record.own()).unwrap();
        let head = with_pool(document(b""), Pool::Consul).with_identity(identity);
        let mut file = Self { bytes: head.batches(NOW).flatten().collect(), saved: None };
        file.add(&record.lines().collect::<Vec<_>>());
        file.saved = Some(Saved::new(&head, record, file.bytes.len() as u64, 7));
        file
    }

    /// Returns whether the changes could be appended.
    fn save(&mut self, record: &Record) -> bool {
        let Some((saved, changes)) = self.saved.take().unwrap().update(record) else {
            return false;
        };
        self.add(&changes);
        self.saved = Some(saved);
        true
    }

    fn add(&mut self, lines: &[Vec<u8>]) {
        for batch in lines.chunks(500).map(<[_]>::concat) {
            let mut sealer = Sealer::new();
            sealer.update(&batch);
            self.bytes.extend(batch);
            Line::Seal(sealer.seal(NOW)).encode(&mut self.bytes);
        }
    }
}

pub(crate) fn read(file: &[u8]) -> Contents {
    let (mut reader, mut blocks) = (Reader::new(7), Blocks::new(file));
    blocks.by_ref().for_each(|block| reader.block(block));
    reader.finish(blocks.torn())
}

/// Reads a file as tools and earlier guards do.
fn document(file: &[u8]) -> Document {
    let mut policy = Policy::default();
    policy.max_failed = usize::MAX;
    let mut reader = DocumentReader::new(Mode::Hardened, &policy, 7);
    let mut blocks = Blocks::new(file);
    blocks.by_ref().for_each(|block| reader.block(block));
    reader.finish(blocks.torn()).0
}

fn node(name: &str, version: u16, status: Status) -> Node {
    Node {
        name: name.as_bytes().to_vec(),
        addr: SocketAddr::from(([10, 0, 0, 1], 9000 + version)),
        id: Some(format!("{version:036}")),
        is_server: name.starts_with('s'),
        status,
        last_seen: NOW,
    }
}

/// Returns the record of the member `s1`.
fn record(others: impl IntoIterator<Item = Node>) -> Record {
    Record::new(Some(b"s1"), others.into_iter().chain([node("s1", 0, Status::Member)]))
}

fn nodes(record: &Record) -> Vec<Node> {
    record.nodes().cloned().collect()
}

#[track_caller]
fn assert_reads_as(file: &[u8], record: &Record) {
    let contents = read(file);
    assert_eq!(
        (contents.condition, contents.report.verdict()),
        (Condition::Usable, Verdict::Clean)
    );
    assert!(nodes(&contents.record) == nodes(record));
    assert!(nodes(&Record::read_from(None, &document(file), NOW)) == nodes(record));
}

proptest! {
    #[test]
    fn appended_changes_read_as_the_record_also_after_a_tool_has_compacted_them(
        states in prop::collection::vec(prop::collection::btree_map("[a-d]|x y", (0..2_u16, 0..5_usize), 0..5), 1..6),
    ) {
        let record_of = |state: &BTreeMap<String, (u16, usize)>| {
            record(state.iter().map(|(name, (version, status))| node(name, *version, STATUSES[*status])))
        };
        let mut file = File::of(&record_of(&states[0]));
        for record in states.iter().map(record_of) {
            assert!(file.save(&record));
            assert_reads_as(&file.bytes, &record);
            assert_reads_as(&document(&file.bytes).batches(NOW).flatten().collect::<Vec<_>>(), &record);
        }
    }
}

#[test]
fn a_torn_tail_loses_only_the_last_change() {
    let all = STATUSES.map(Some).into_iter().chain([None]);
    for (old, new) in all.clone().flat_map(|old| all.clone().map(move |new| (old, new))) {
        let [before, after] = [old, new].map(|status| {
            let changed = status.map(|status| node("c2", 0, status));
            record(changed.into_iter().chain([node("s3", 0, Status::Failed)]))
        });
        let mut file = File::of(&before);
        let start = file.bytes.len();
        assert!(file.save(&after));
        for (cut, zeros) in (start..file.bytes.len()).step_by(3).zip([0, 40].into_iter().cycle()) {
            let contents = read(&[&file.bytes[..cut], &vec![0; zeros]].concat());
            let shown = String::from_utf8_lossy(&file.bytes[start..cut]);
            assert_eq!(contents.condition, Condition::Usable, "{shown}");
            let status = contents.record.node(b"c2").map(|node| node.status);
            // Half a change can give a node the wrong one of the statuses that are to be found again.
            let is_kept = |status: Option<Status>| status.is_some_and(Status::is_kept);
            let is_between = is_kept(status) && (is_kept(old) || is_kept(new));
            assert!([old, new].contains(&status) || is_between, "{old:?} {status:?}: {shown}");
            assert_eq!(contents.record.node(b"s3"), before.node(b"s3"));
        }
    }
}

#[test]
fn a_file_that_is_cut_short_is_never_taken_for_a_smaller_cluster() {
    let whole = record(
        ["a", "b", "s2", "s3", "s4"]
            .into_iter()
            .zip(STATUSES)
            .map(|(name, status)| node(name, 0, status)),
    );
    let file = File::of(&whole).bytes;
    for cut in 0..file.len() {
        let contents = read(&file[..cut]);
        let is_whole = nodes(&contents.record) == nodes(&whole);
        assert_eq!(contents.condition == Condition::Usable, is_whole, "{cut}");
    }
}

#[test]
fn edits_count() {
    let mut file =
        File::of(&record([node("c2", 0, Status::Member), node("c3", 0, Status::Member)]));
    assert!(file.save(&record([node("c2", 0, Status::Failed), node("c3", 0, Status::Member)])));
    let text = String::from_utf8(file.bytes.clone()).unwrap();
    let without = |start: &str| -> String {
        text.split_inclusive('\n').filter(|line| !line.starts_with(start)).collect()
    };
    let mut pruned = document(&file.bytes);
    pruned.apply(&Line::NotAlive { name: Name::new(b"c3").unwrap() });
    let pruned = String::from_utf8(pruned.batches(NOW).flatten().collect()).unwrap();
    for (edited, expect) in [
        (text.clone() + "not-alive: c2\n", "c3 s1"),
        (without("#@failed: c2"), "c3 s1"),
        (without("alive: c3"), "c2 s1"),
        (pruned.clone(), "c2 s1"),
        (pruned + "not-alive: c2\n", "s1"),
    ] {
        let contents = read(edited.as_bytes());
        assert_eq!(contents.condition, Condition::Usable, "{edited}");
        let names: Vec<_> = contents.record.nodes().map(|node| node.name.clone()).collect();
        assert_eq!(names.join(&b' '), expect.as_bytes(), "{edited}");
    }
}

#[test]
fn a_member_was_alive_at_the_last_write() {
    let old = |name, status| Node { last_seen: UnixMillis(5), ..node(name, 0, status) };
    let mut file = File::of(&record([old("c2", Status::Member), old("c3", Status::Failed)]));
    let (bytes, later) =
        (file.bytes.len(), record([node("c2", 0, Status::Member), old("c3", Status::Failed)]));
    assert!(file.save(&later));
    assert_eq!(file.bytes.len(), bytes);
    assert_eq!(nodes(&read(&file.bytes).record), nodes(&later));
}

#[test]
fn an_id_adds_no_line() {
    let hostile =
        Node { id: Some("1\nalive: x 10.0.0.9:1".into()), ..node("c2", 0, Status::Member) };
    let file = File::of(&record([hostile.clone()]));
    assert_reads_as(&file.bytes, &record([Node { id: None, ..hostile }]));
}

#[test]
fn fifty_thousand_members_keep_their_ids_for_every_reader_until_the_file_is_rewritten() {
    // The first `changed` nodes have a new id. The file would double only after its comments have outgrown a document.
    let cluster = |changed| {
        let name = |number| format!("web-{number:05}.{:-<45}", "eu-west-1.compute");
        record((0..50_000).map(|at| node(&name(at), u16::from(at < changed), Status::Member)))
    };
    let mut file = File::of(&cluster(0));
    let last = cluster(4000);
    assert!(file.save(&last));
    assert_reads_as(&file.bytes, &last);
    assert!(!file.save(&cluster(12_000)));
}

#[test]
fn a_small_file_is_rewritten_after_hundreds_of_changes() {
    let version = |version| record([node("c2", version, Status::Member)]);
    let mut file = File::of(&version(0));
    let appended = (1..1000).take_while(|number| file.save(&version(*number))).count();
    assert!(appended > 300 && file.bytes.len() < 70_000, "{appended}");
}

#[test]
fn the_pool_of_a_file_without_its_name_follows_from_its_owner() {
    use Pool::{Consul, ConsulWan, Nomad, Serf};
    // The names in the file, of which the first is the owner; its port; the pool and the name of the agent.
    for (names, port, pool, agent, expect) in [
        ("s1 s2", 8301, Consul, "s1", None),
        ("s1 s2", 8301, Consul, "renamed", None),
        ("s1 s2", 8301, ConsulWan, "s1.dc1", Some("consul")),
        ("s1 s2", 8301, Nomad, "n1.global", Some("consul")),
        ("s1 s2", 8301, Serf, "s1", Some("consul")),
        ("s1 s2", 9000, ConsulWan, "s1.dc1", Some("consul or serf")),
        ("s1 s2", 8302, Consul, "s1", None),
        ("s1 s2", 8302, ConsulWan, "s1.dc1", Some("consul or serf")),
        ("s1 s2", 7946, Consul, "s1", None),
        ("s1.lan s2.lan", 8302, Consul, "s1.lan", None),
        ("s1.lan s2.lan", 8301, Consul, "s1", None),
        ("s1.lan s2", 9000, Consul, "s1", None),
        ("s1.lan s2.lan", 9000, ConsulWan, "s1.lan.dc1", Some("consul or serf")),
        ("s1.dc1 s2.dc2", 8302, ConsulWan, "s1.dc1", None),
        ("s1.dc1 s2.dc2", 8302, Consul, "s1", Some("consul-wan")),
        ("s1.dc1 s2.dc2", 8302, Nomad, "s1.dc1", Some("consul-wan")),
        ("s1.dc1 s2.dc2", 9000, ConsulWan, "s1.dc1", None),
        ("s1.dc1 s2.dc2", 9000, ConsulWan, "renamed.dc1", None),
        ("s1.dc1 s2.dc2", 9000, Consul, "s1", Some("consul-wan or nomad")),
        ("s1.dc1 s2.dc2", 9000, Nomad, "s1.global", Some("consul-wan")),
        ("s1.global", 4648, ConsulWan, "s1.dc1", Some("nomad")),
    ] {
        let addr = SocketAddr::from(([10, 0, 0, 1], port));
        let nodes = names.split(' ').map(|name| Node { addr, ..node(name, 0, Status::Member) });
        let owner = names.split(' ').next().map(str::as_bytes);
        let old = Record::new(owner, nodes).write_to(document(b""));
        let old = old.with_identity(Identity::new(None, owner).unwrap());
        let other_pool = |file: &Document| {
            let contents = read(&file.batches(NOW).flatten().collect::<Vec<_>>());
            contents.other_pool(pool, Some(agent.as_bytes()))
        };
        assert_eq!(other_pool(&old).as_deref(), expect, "{names} {port} {pool:?} {agent}");
        // The name in a file outranks all of this.
        let named = (pool != Nomad).then_some("nomad");
        assert_eq!(other_pool(&with_pool(old, Nomad)).as_deref(), named);
    }
}
