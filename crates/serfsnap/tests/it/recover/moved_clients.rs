//! A client takes the old address of another one, so that a second use of the map would move it on.

use std::fs;
use std::path::Path;

use tempfile::TempDir;
use test_support::fleet::Fleet;
use test_support::{Cluster, Product, wait_until};

use crate::common::offers::for_chain;
use crate::common::{append, check_in, run_in};

const ALL: &str = "node-0 node-1 node-2";
const EXCHANGE: &str = "--map 10.1.0.2=10.1.0.3 --map 10.1.0.3=10.1.0.2";
const BY_NAME: &str = "--map @node-1=10.1.0.3 --map @node-2=10.1.0.2";
const RECOVER: &str = "recover --yes --assume-stopped";

/// Returns the directories of a server and two clients. `node-N` is at the host `N + 1`.
fn fleet(nodes: usize) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    Fleet { servers: 1, directories: 3, nodes }.write(root.path()).unwrap();
    root
}

fn snapshot(root: &Path, agent: usize) -> String {
    fs::read_to_string(root.join(format!("node-{agent}/serf/local.snapshot"))).unwrap()
}

/// Appends what an agent records in a run after the exchange.
fn run_exchanged(root: &Path, agent: usize) {
    let host = [1, 3, 2][agent];
    let lines = format!("alive: node-{agent} 10.1.0.{host}:8301\nclock: 99\n");
    append(&root.join(format!("node-{agent}/serf/local.snapshot")), &lines);
}

/// Gathers the facts of these directories, and returns the names of their files.
fn facts(root: &Path, directories: &str) -> String {
    let gather = |name: &str| {
        let file = format!("{name}.json");
        fs::write(root.join(&file), run_in(root, &format!("facts {name}")).stdout).unwrap();
        file
    };
    directories.split(' ').map(gather).collect::<Vec<_>>().join(" ")
}

/// Checks that `recover` refuses a chain, and returns the arguments of its offer.
#[track_caller]
fn pasted(root: &Path, arguments: &str, is_done: bool) -> String {
    for_chain(&check_in(root, &format!("{RECOVER} {arguments}"), 2, &[]), is_done).join(" ")
}

#[test]
fn the_offer_for_a_chain_moves_each_client_once() {
    // The long lists of 600 nodes are packed, and reach into the networks 10.1.1 and 10.1.2.
    let maps = [
        (3, EXCHANGE, "node-1 10.1.0.3"),
        (3, "--map 10.1.0.2=10.1.0.3 --map 10.1.0.3=10.1.0.4", "node-1 10.1.0.3"),
        (600, "--map-file moves.csv", "node-1 10.1.0.3"),
        (600, "--map 10.1.2.0/24=10.1.3.0/24 --map 10.1.3.0/24=10.1.4.0/24", "node-599 10.1.3.100"),
    ];
    for (nodes, map, moved) in maps {
        for given in [ALL, "node-0"] {
            let folder = fleet(nodes);
            let root = folder.path();
            fs::write(root.join("moves.csv"), "10.1.0.2,10.1.0.3\n10.1.0.3,10.1.0.2\n").unwrap();
            let arguments = pasted(root, &format!("{map} {given}"), false);
            let flags = arguments.strip_suffix(given).unwrap();
            check_in(root, &format!("{RECOVER} {arguments}"), 0, &["Done"]);
            for inputs in [given, &facts(root, given)] {
                check_in(root, &format!("doctor {flags} {inputs}"), 0, &["just start the agents"]);
                check_in(root, &format!("{RECOVER} {flags} {inputs}"), 0, &["Nothing to change"]);
                check_in(root, &format!("{RECOVER} {map} {inputs}"), 2, &["is also an old one"]);
            }
            for agent in 0..given.split(' ').count() {
                let text = snapshot(root, agent);
                assert!(text.contains(&format!("alive: {moved}:8301\n")), "{map} {given}");
            }
        }
    }
}

#[test]
fn too_many_clients_for_a_command_move_by_a_file_of_names() {
    let folder = fleet(600);
    let root = folder.path();
    let shift = "--map 10.1.1.0/24=10.1.2.0/24 --map 10.1.2.0/24=10.1.3.0/24";
    check_in(
        root,
        &format!("{RECOVER} {shift} {ALL}"),
        2,
        &["`@NAME=ADDRESS` for the other nodes"],
    );
    let line = |node| format!("@node-{node}=10.1.{}.{}\n", node / 250 + 1, node % 250 + 1);
    fs::write(root.join("names"), (250..600).map(line).collect::<String>()).unwrap();
    for done in ["Done", "Nothing to change"] {
        check_in(root, &format!("{RECOVER} --map-file names {ALL}"), 0, &[done]);
        assert!(snapshot(root, 2).contains("alive: node-499 10.1.2.250:8301\n"));
    }
    check_in(root, &format!("doctor --map @nobody=10.1.9.1 {ALL}"), 2, &["no node in the files"]);
}

#[test]
fn the_same_map_changes_nothing_if_other_snapshots_had_missed_the_move_of_a_client() {
    let hosts = "--map 10.1.0.1=10.1.0.9 --map 10.1.0.2=10.1.0.7";
    let shift = format!("{hosts} --map @node-2=10.1.0.2");
    for map in ["--map 10.1.0.0/24=10.2.0.0/24", hosts, &shift] {
        for host in ["10.1.0.50", "10.3.0.2", "10.1.0.3", "10.2.0.7"] {
            let folder = fleet(3);
            let (root, recover) = (folder.path(), format!("{RECOVER} {map} {ALL}"));
            let moved = format!("alive: node-1 {host}:8301\nclock: 99\n");
            append(&root.join("node-1/serf/local.snapshot"), &moved);
            check_in(root, &recover, 0, &["Done"]);
            check_in(root, &recover, 0, &["Nothing to change"]);
        }
    }
}

#[test]
fn another_map_moves_a_client_on_before_its_start() {
    let folder = fleet(3);
    for map in ["--map 10.1.0.2=10.1.0.7 --map 10.1.0.3=10.1.0.9", "--map 10.1.0.7=10.1.0.8"] {
        check_in(folder.path(), &format!("{RECOVER} {map} {ALL}"), 0, &["Done"]);
    }
    for agent in [0, 2] {
        assert!(snapshot(folder.path(), agent).contains("alive: node-1 10.1.0.8:8301\n"));
    }
}

#[test]
fn a_shift_whose_second_entry_was_forgotten_is_completed_by_name() {
    let folder = fleet(3);
    let (root, first) = (folder.path(), format!("{RECOVER} --map 10.1.0.2=10.1.0.3 {ALL}"));
    check_in(root, &first, 0, &["Done"]);
    check_in(root, &format!("{first} --map 10.1.0.3=10.1.0.4"), 2, &["@NAME=ADDRESS"]);
    let by_name = format!("{RECOVER} --map @node-1=10.1.0.3 --map @node-2=10.1.0.4 {ALL}");
    check_in(root, &by_name, 0, &["Done"]);
    for moved in ["alive: node-1 10.1.0.3:8301\n", "alive: node-2 10.1.0.4:8301\n"] {
        assert!(snapshot(root, 0).contains(moved), "{}", snapshot(root, 0));
    }
}

#[test]
fn a_corrected_map_for_a_client_alone_asks_for_an_undo() {
    let network = "--map 10.1.0.0/24=10.2.0.0/24";
    let corrections = [
        (network.to_owned(), format!("{network} --map 10.1.0.3=10.2.0.9")),
        (format!("{BY_NAME} --map-file wrong.csv"), format!("{BY_NAME} --map-file right.csv")),
    ];
    for (wrong, right) in corrections {
        let folder = fleet(3);
        let root = folder.path();
        fs::write(root.join("wrong.csv"), "10.1.0.1,10.2.0.1\n").unwrap();
        fs::write(root.join("right.csv"), "10.1.0.1,10.2.0.5\n").unwrap();
        check_in(root, &format!("{RECOVER} {wrong} node-1"), 0, &["Done"]);
        check_in(root, &format!("doctor {wrong} node-1"), 0, &[]);
        check_in(root, &format!("{RECOVER} {right} node-1"), 2, &["undo that recovery"]);
    }
}

#[test]
fn a_map_that_is_corrected_only_for_a_client_asks_for_an_undo() {
    let network = "--map 10.1.0.0/24=10.2.0.0/24";
    let corrections = [
        (network, format!("{network} --map 10.1.0.3=10.2.0.9")),
        ("--map-file wrong.csv", "--map-file right.csv".to_owned()),
    ];
    for (wrong, right) in corrections {
        for given in ["node-0", ALL] {
            let folder = fleet(3);
            let (root, corrected) = (folder.path(), format!("{RECOVER} {right} {given}"));
            for (file, host) in [("wrong.csv", 3), ("right.csv", 9)] {
                let moves = format!("10.1.0.1,10.2.0.1\n10.1.0.3,10.2.0.{host}\n");
                fs::write(root.join(file), moves).unwrap();
            }
            let done = check_in(root, &format!("{RECOVER} {wrong} {given}"), 0, &["Done"]);
            check_in(root, &format!("doctor {right} {given}"), 2, &["undo that recovery"]);
            check_in(root, &corrected, 2, &["puts it at 10.2.0.9:8301", "undo that recovery"]);
            for undo in done.lines().filter_map(|line| line.strip_prefix("  serfsnap ")) {
                check_in(root, &format!("{undo} --assume-stopped"), 0, &[]);
            }
            check_in(root, &corrected, 0, &["Done"]);
            assert!(snapshot(root, 0).contains("alive: node-2 10.2.0.9:8301\n"), "{right} {given}");
        }
    }
}

#[test]
fn a_map_counts_again_after_a_recovery_that_has_left_it_out() {
    for (of_clients, moved) in [("--map 10.1.0.2=10.1.0.7", "10.1.0.7"), (BY_NAME, "10.1.0.3")] {
        for given in [ALL, "node-0"] {
            let folder = fleet(3);
            let (root, map) = (folder.path(), format!("--map 10.1.0.1=10.1.0.9 {of_clients}"));
            for arguments in [format!("{map} node-0"), ALL.to_owned(), format!("{map} {given}")] {
                check_in(root, &format!("{RECOVER} {arguments}"), 0, &["Done"]);
            }
            let alive = format!("alive: node-1 {moved}:8301\n");
            assert!(snapshot(root, 0).contains(&alive), "{map} {given}: {}", snapshot(root, 0));
        }
    }
}

#[test]
fn an_exchange_is_not_repeated_once_a_client_has_run() {
    for started in [&[0, 1][..], &[2], &[0, 1, 2]] {
        let folder = fleet(3);
        let (root, recover) = (folder.path(), format!("{RECOVER} {BY_NAME} {ALL}"));
        check_in(root, &recover, 0, &["Done"]);
        for agent in started {
            run_exchanged(root, *agent);
        }
        for inputs in [ALL, "node-0", "node-1", &facts(root, ALL)] {
            let done = pasted(root, &format!("{EXCHANGE} {inputs}"), true);
            for arguments in [done, format!("{BY_NAME} {inputs}")] {
                check_in(root, &format!("{RECOVER} {arguments}"), 0, &["Nothing to change"]);
            }
        }
        let back = pasted(root, &format!("{EXCHANGE} {ALL}"), false);
        check_in(root, &format!("{RECOVER} {back}"), 0, &["Done"]);
        assert!(snapshot(root, 2).contains(&Fleet::alive(1)), "{}", snapshot(root, 2));
    }
}

#[test]
fn clients_serve_after_an_exchange_and_after_its_repetition() {
    const AGENTS: [&str; 3] = ["s1", "c1", "c2"];
    let Some(mut cluster) = Cluster::running(Product::Consul, 1, 2) else { return };
    let start_and_write = |cluster: &mut Cluster| {
        for name in AGENTS {
            cluster.start(&[name]);
        }
        cluster.assert_serves(&["s1"]);
        for client in ["c1", "c2"] {
            wait_until("a write works through the client", || cluster[client].put("new", client));
        }
    };
    cluster.kill(&AGENTS);
    let [first, second] = ["c1", "c2"].map(|name| cluster[name].addr.clone());
    let exchange = format!("--map {first}={second} --map {second}={first} s1 c1 c2");
    let arguments = pasted(cluster.root(), &exchange, false);
    (cluster["c1"].addr, cluster["c2"].addr) = (second, first);
    check_in(cluster.root(), &format!("{RECOVER} {arguments}"), 0, &["Done"]);
    check_in(cluster.root(), &format!("doctor {arguments}"), 0, &["just start the agents"]);
    start_and_write(&mut cluster);

    cluster.kill(&AGENTS);
    for arguments in [pasted(cluster.root(), &exchange, true), arguments] {
        check_in(cluster.root(), &format!("{RECOVER} {arguments}"), 0, &["Nothing to change"]);
    }
    start_and_write(&mut cluster);
}
