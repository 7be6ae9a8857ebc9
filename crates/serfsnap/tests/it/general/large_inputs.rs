//! Long lists on the command line and in files, for a file with many nodes.
//!
//! A command whose time is the product of both lengths would take minutes here.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;

use crate::common::{assert_code, serfsnap, stderr, stdout, temporary};
use serde_json::Value;

/// Number of nodes, and of entries in each list.
const MANY: usize = 20_000;

fn name(number: usize) -> String {
    format!("node-{number:05}")
}

/// Returns an address in the network `NET.0.0.0/8`.
fn ip(net: u8, number: usize) -> String {
    format!("{net}.0.{}.{}", number / 256, number % 256)
}

/// Writes a text with a line for each number.
fn write(path: &Path, line: impl Fn(usize) -> String) {
    let mut text = String::new();
    (0..MANY).for_each(|number| writeln!(text, "{}", line(number)).unwrap());
    fs::write(path, text).unwrap();
}

/// A snapshot in which all nodes are alive.
struct Snapshot {
    directory: tempfile::TempDir,
    path: PathBuf,
}

impl Snapshot {
    fn new() -> Self {
        let (directory, path) = temporary("large.snap");
        write(&path, |number| format!("alive: {} {}:7946", name(number), ip(10, number)));
        Self { directory, path }
    }

    /// Runs a command with a flag for each number.
    fn run(&self, command: &str, flag: &str, value: impl Fn(usize) -> String) -> Output {
        let mut run = serfsnap();
        run.args([command, "--format", "jsonl"]).arg(&self.path);
        run.args((0..MANY).flat_map(|number| [flag.to_owned(), value(number)]));
        run.output().unwrap()
    }
}

#[test]
fn history_of_many_names() {
    let snapshot = Snapshot::new();
    let output = snapshot.run("history", "--node", |number| name(number + 1));
    assert_code(&output, 0);
    assert_eq!(stdout(&output).lines().count(), MANY - 1);
    assert!(stderr(&output).contains("no node is called node-20000"), "{}", stderr(&output));
}

#[test]
fn history_of_many_networks() {
    let output = Snapshot::new().run("history", "--cidr", |number| ip(10, number + MANY - 1));
    assert_code(&output, 0);
    assert_eq!(stdout(&output).lines().count(), 1);
}

#[test]
fn prune_many_networks() {
    let output = Snapshot::new().run("prune", "--cidr", |number| ip(10, number + 1));
    assert_code(&output, 1);
    let plan: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(plan["kept"], 1);
}

#[test]
fn readdress_by_many_networks() {
    let snapshot = Snapshot::new();
    let map = snapshot.directory.path().join("moved");
    write(&map, |number| format!("{}/32={}/32", ip(10, number + 1), ip(11, number + 1)));
    let mut command = serfsnap();
    command.args(["readdress", "--yes", "--map-file"]).arg(&map).arg(&snapshot.path);
    assert_code(&command.output().unwrap(), 0);
    let after = fs::read_to_string(&snapshot.path).unwrap();
    assert_eq!(after.matches(" 11.0.").count(), MANY - 1);
    assert_eq!(after.matches(" 10.0.").count(), 1);
}

#[test]
fn a_fleet_that_knows_many_nodes_at_one_address() {
    let directory = tempfile::tempdir().unwrap();
    for agent in 0..3 {
        let path = directory.path().join(format!("agent-{agent}.snap"));
        write(&path, |number| match number {
            0..3 => format!("alive: agent-{number} 10.0.0.{number}:7946"),
            _ => format!("alive: {} 10.0.1.1:7946", name(number)),
        });
    }
    let output = serfsnap().args(["fleet", "--json"]).arg(directory.path()).output().unwrap();
    assert_code(&output, 1);
    let fleet: Value = serde_json::from_slice(&output.stdout).unwrap();
    let troubles = fleet["troubles"].as_array().unwrap();
    assert_eq!(troubles.len(), 1);
    assert_eq!(troubles[0]["kind"], "same-address");
}

#[test]
fn many_agents_that_advertise_one_address() {
    let directory = tempfile::tempdir().unwrap();
    let line = |number| match number % 2 {
        0 => format!("alive: {} 172.17.0.2:8301\n", name(number)),
        _ => format!("alive: {} {}:8301\n", name(number), ip(10, number)),
    };
    for number in 0..2000 {
        let path = directory.path().join(format!("{}.snap", name(number)));
        fs::write(path, [number, 0, 1, 2].map(line).concat()).unwrap();
    }
    let output = serfsnap().args(["fleet", "--json"]).arg(directory.path()).output().unwrap();
    assert_code(&output, 1);
    let fleet: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(fleet["troubles"][0]["kind"], "advertise-address");
    assert_eq!(fleet["hints"], serde_json::json!([]));
}

/// A file of this size is read and diagnosed on two threads, but not under a limit of memory.
#[test]
fn inspect_of_a_large_file_is_the_same_on_one_thread() {
    let Snapshot { path, directory: _directory } = Snapshot::new();
    let nodes = fs::read_to_string(&path).unwrap();
    let last = format!("alive: new {}:7946\nnot-alive: {}\n", ip(10, 7), name(9));
    fs::write(&path, [&*nodes, "leave\n", &nodes, &last].concat()).unwrap();
    let inspect = |limit: &str| {
        let script = format!("{limit} exec \"$0\" inspect --format json \"$1\"");
        let mut shell = test_support::command("sh");
        let output = shell.args(["-c", &script, env!("CARGO_BIN_EXE_serfsnap")]).arg(&path);
        let output = output.output().unwrap();
        assert_code(&output, 0);
        stdout(&output)
    };
    let found = inspect("");
    assert!(found == inspect("ulimit -v 4000000;"));
    let found: Value = serde_json::from_str(&found).unwrap();
    assert_eq!(found["alive"].as_array().unwrap().len(), MANY);
    assert_eq!(found["alive"][MANY - 1]["name"], name(MANY - 1));
    assert_eq!(found["owner"]["name"], name(0));
    let trouble = "new and node-00007 are both at 10.0.0.7:7946 (new was recorded last)";
    assert_eq!(found["troubles"][0]["text"], trouble);
}
