//! Runs the examples and checks their output. The README shows `restart.rs`.

#[path = "../../examples/embed.rs"]
#[expect(dead_code, reason = "its `main` is for `cargo run`")]
mod embed;
#[path = "../../examples/embed_tokio.rs"]
#[expect(dead_code, reason = "its `main` is for `cargo run`")]
mod embed_tokio;
#[path = "../../examples/restart.rs"]
mod restart;
#[path = "../../examples/snapshotter.rs"]
#[expect(dead_code, reason = "its `main` is for `cargo run`")]
mod snapshotter;
#[path = "../../examples/foca.rs"]
#[expect(dead_code, reason = "its `main` is for `cargo run`")]
mod swim;

use std::fs;
use std::net::UdpSocket;
use std::path::Path;

use snapshot_io::{LamportTime, Options, Recovery};

use self::swim::scenario;
use crate::common::{DEADLINE, FAR, child, incarnation_file};

#[test]
fn an_agent_finds_its_cluster_again_and_handles_no_event_twice() {
    let dir = tempfile::tempdir().unwrap();
    let mut out = Vec::new();
    embed::run(&dir.path().join("serf.snapshot"), &mut out).unwrap();
    let expect = "\
web-1 starts at Lamport time 2
  handles deploy 41
web-1 starts at Lamport time 3
  tries web-2 at 10.0.0.2:7946
  tries web-3 at 10.0.0.3:7946, a last resort: it had failed
  has handled deploy 41
  handles deploy 43
  handles deploy 42
";
    assert_eq!(String::from_utf8(out).unwrap(), expect);
}

#[test]
fn the_whole_snapshotter_of_serf_has_a_counterpart() {
    let dir = tempfile::tempdir().unwrap();
    let mut out = Vec::new();
    snapshotter::run(&dir.path().join("serf.snapshot"), &mut out).unwrap();
    let expect = "\
starts after event 0 and query 0
  the application gets 5 events
starts after event 41 and query 7
  knows web-2 at 10.0.0.2:7946
  has a coordinate of height 0.001
  leaves
starts after event 0 and query 0
  has a coordinate of height 0.001
";
    assert_eq!(String::from_utf8(out).unwrap(), expect);
}

#[tokio::test]
async fn the_asynchronous_twin_does_the_same() {
    let dir = tempfile::tempdir().unwrap();
    let mut out = Vec::new();
    embed_tokio::run(&dir.path().join("serf.snapshot"), &mut out).await.unwrap();
    let expect = "\
starts and tries []
  handles deploy 41
starts and tries [\"10.0.0.2:7946\"]
  has handled deploy 41
  handles deploy 43
  handles deploy 42
";
    assert_eq!(String::from_utf8(out).unwrap(), expect);
}

#[test]
fn a_node_of_another_engine_finds_its_cluster_again() {
    let dir = tempfile::tempdir().unwrap();
    let mut out = Vec::new();
    scenario::run(dir.path(), &mut out).unwrap();
    let expect = "\
three nodes have found each other: [1, 1, 1]
node-3 hangs, and is declared down: [1, 1]
node-3 continues: [1, 1, 2]
node-3 restarts, and looks for 2 nodes
all three are together: [1, 1, 3]
node-3 restarts with a new id: [1, 1, 4]
node-2 is cut off, and looks for 2 nodes
";
    assert_eq!(String::from_utf8(out).unwrap(), expect);
    // Each id contains the byte of a newline. No earlier life and no replaced id is left.
    for (file, others) in [("node-1", [0x0a02, 0x0a0a]), ("node-3", [0x0a01, 0x0a02])] {
        let (log, recovery) = Options::new().open(dir.path().join(file)).unwrap();
        assert_eq!((recovery.alive, recovery.clocks.clock), (2, LamportTime(0)), "{file}");
        let mut names: Vec<_> = log.rejoin_candidates(9).into_iter().map(|it| it.name).collect();
        names.sort();
        assert_eq!(names, others.map(|id: u128| format!("{id:032x}").into_bytes()), "{file}");
    }
}

#[test]
fn a_node_of_another_engine_keeps_out_a_stranger_at_an_old_address() {
    let dir = tempfile::tempdir().unwrap();
    let [stranger, own, peer] = [11, 12, 13].map(|n| format!("127.0.67.{n}:7946"));
    let start = |node: u128, addr: &str, seeds: &[&str]| {
        swim::Node::start(node, addr, &dir.path().join(node.to_string()), seeds).unwrap()
    };
    // Captures what a node sends when it dials an old address.
    let (socket, mut packet) = (UdpSocket::bind(&own).unwrap(), [0; 1500]);
    socket.set_read_timeout(Some(DEADLINE)).unwrap();
    scenario::settle(&mut [start(1, &stranger, &[&own])]).unwrap();
    let len = socket.recv(&mut packet).unwrap();
    let message = packet[..len].strip_prefix(b"prod\n").expect("the name of the cluster");
    drop(socket);

    // Another node takes that address, and dials an old peer. It gets the message with the names of other clusters.
    fs::write(dir.path().join("2"), format!("alive: old {stranger}\n")).unwrap();
    let mut nodes = vec![start(2, &own, &[])];
    let socket = UdpSocket::bind(&stranger).unwrap();
    socket.set_read_timeout(Some(DEADLINE)).unwrap();
    scenario::settle(&mut nodes).unwrap();
    socket.recv(&mut [0; 1500]).unwrap();
    for cluster in ["test\n", "prod-2\n", "prod", ""] {
        socket.send_to(&[cluster.as_bytes(), message].concat(), &own).unwrap();
    }
    // The datagrams of the peer arrive after those, so the node has handled them when it knows the peer.
    nodes.push(start(3, &peer, &[&own]));
    scenario::settle(&mut nodes).unwrap();
    drop(nodes);
    let (log, _) = Options::new().open(dir.path().join("2")).unwrap();
    let mut known: Vec<_> = log.rejoin_candidates(9).into_iter().map(|it| it.name).collect();
    known.sort();
    assert_eq!(known, [format!("{:032x}", 3).into_bytes(), b"old".into()]);
}

/// Nodes of the foca example, whose addresses end in a number that no other test uses.
struct Swim(tempfile::TempDir);

impl Swim {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn start(&self, node: u128, addr: &str, seeds: &[&str]) -> swim::Node {
        swim::Node::start(node, addr, &self.0.path().join(node.to_string()), seeds).unwrap()
    }

    /// Returns the nodes in the file of a node that has stopped.
    fn known_to(&self, node: u128) -> Vec<String> {
        let (log, _) = Options::new().open(self.0.path().join(node.to_string())).unwrap();
        let nodes = log.rejoin_candidates(9).into_iter().map(|node| node.to_string());
        let mut nodes: Vec<_> = nodes.map(|node| node.trim_start_matches('0').to_owned()).collect();
        nodes.sort();
        nodes
    }
}

#[test]
fn a_node_of_another_engine_joins_a_seed_with_a_host_name() {
    let port = UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let swim = Swim::new();
    let seed = swim.start(1, &format!("127.0.0.1:{port}"), &[]);
    let node = swim.start(2, "127.0.67.21:7946", &["no-port", &format!("localhost:{port}")]);
    scenario::settle(&mut [seed, node]).unwrap();
    assert_eq!(swim.known_to(2), [format!("1 at 127.0.0.1:{port}")]);
}

#[test]
fn a_node_of_another_engine_outlives_a_peer_with_an_invalid_address() {
    let (swim, own) = (Swim::new(), "127.0.67.31:7946");
    let first = swim.start(1, own, &[]);
    // It announces port 0, before the other peer sends anything.
    scenario::settle(&mut [swim.start(2, "127.0.67.32:0", &[own])]).unwrap();
    scenario::settle(&mut [first, swim.start(3, "127.0.67.33:7946", &[own])]).unwrap();
    assert_eq!(swim.known_to(1), ["3 at 127.0.67.33:7946"]);
}

#[test]
fn a_node_of_another_engine_stores_a_peer_that_has_moved_as_alive() {
    let (swim, own) = (Swim::new(), "127.0.67.41:7946");
    let mut nodes = vec![swim.start(1, own, &[]), swim.start(2, "127.0.67.42:7946", &[own])];
    scenario::settle(&mut nodes).unwrap();
    drop(nodes.pop());
    nodes.push(swim.start(2, "127.0.67.43:7946", &[]));
    // This ends when the old address is declared down.
    scenario::settle(&mut nodes).unwrap();
    drop(nodes);
    assert_eq!(swim.known_to(1), ["2 at 127.0.67.43:7946"]);
}

#[test]
fn a_new_node_of_another_engine_replaces_a_dead_one_with_the_same_life() {
    let [own, other, taken] = [51, 52, 53].map(|n| format!("127.0.67.{n}:7946"));
    // With the lower id, the new node loses the tie, and needs its next life.
    for (dead, new, life) in [(3, 4, 1), (4, 3, 2)] {
        let swim = Swim::new();
        let start = |node: u128, addr: &str| {
            fs::write(swim.0.path().join(format!("{node}.incarnation")), incarnation_file(0))
                .unwrap();
            swim.start(node, addr, &[&own])
        };
        let mut nodes = vec![start(1, &own), start(2, &other), start(dead, &taken)];
        scenario::settle(&mut nodes).unwrap();
        drop(nodes.pop());
        nodes.push(start(new, &taken));
        assert_eq!(scenario::settle(&mut nodes).unwrap(), [1, 1, life].map(|it| FAR + it));
        drop(nodes);
        assert_eq!(swim.known_to(1), [format!("2 at {other}"), format!("{new} at {taken}")]);
    }
}

#[test]
fn a_node_of_another_engine_starts_and_renews_itself_without_a_stored_incarnation() {
    let (swim, own) = (Swim::new(), "127.0.67.61:7946");
    fs::create_dir(swim.0.path().join("2.incarnation.rewrite")).unwrap();
    let mut nodes = [swim.start(1, own, &[]), swim.start(2, "127.0.67.62:7946", &[own])];
    let first = scenario::settle(&mut nodes).unwrap()[1];
    // The second node hangs, and is declared down.
    scenario::settle(&mut nodes[..1]).unwrap();
    assert!(scenario::settle(&mut nodes).unwrap()[1] > first);
    assert!(!swim.0.path().join("2.incarnation").exists());
}

/// Returns what the next run of a node would recover.
fn read_back(path: &Path) -> Recovery {
    Options::new().open(path).unwrap().1
}

#[test]
fn the_readme_shows_the_example() {
    if let Some(dir) = child::given() {
        std::env::set_current_dir(dir).unwrap();
        return restart::main().unwrap();
    }
    let example = read("examples/restart.rs").replace("pub(crate) ", "");
    assert_eq!(readme_block("restart"), example.split_once("\n\n").unwrap().1);
    let dir = tempfile::tempdir().unwrap();
    child::run("examples::the_readme_shows_the_example", dir.path().to_str().unwrap());
    let recovery = read_back(&dir.path().join("serf.snapshot"));
    assert_eq!(recovery.alive, 1);
    assert_eq!(recovery.report.identity.node.as_deref(), Some(&b"web-1"[..]));
    assert_eq!(recovery.report.identity.cluster.as_deref(), Some(&b"prod"[..]));
}

#[test]
fn the_readme_has_a_real_snapshot_and_the_present_version() {
    let (readme, shown) = (read("../../README.md"), readme_block("snapshot"));
    let real = read("../../corpus/72-c1-consul-lan-autopilot-removed-s4.snap");
    assert!(shown.lines().count() >= 3 && real.contains(&shown), "{shown}");
    assert!(readme.contains(concat!("version ", env!("CARGO_PKG_VERSION"))));
}

#[test]
fn the_readme_is_short_and_begins_with_the_commands_and_the_program() {
    let readme = read("../../README.md");
    let first_screen: String = readme.split_inclusive('\n').take(25).collect();
    for part in ["\ncargo run -p quickstart ", "\ncargo test ", "\nfn main() "] {
        assert!(first_screen.contains(part), "the first 25 lines lack {part}");
    }
    let words = readme.split_whitespace().count();
    assert!(words <= 900, "{words} words");
}

#[test]
fn the_examples_are_short() {
    for (example, most) in [("embed.rs", 60), ("embed_tokio.rs", 60), ("foca.rs", 150)] {
        let text = read(&format!("examples/{example}"));
        let lines = text.lines().count();
        assert!(lines <= most, "{example} has {lines} lines, {most} are the most");
    }
}

/// Returns the code block after `<!-- NAME -->` in the README.
fn readme_block(name: &str) -> String {
    let readme = read("../../README.md");
    let (_, from) = readme.split_once(&format!("<!-- {name} -->\n```")).unwrap();
    let (_, text) = from.split_once('\n').unwrap();
    text.split("```").next().unwrap().to_owned()
}

fn read(path: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap()
}
