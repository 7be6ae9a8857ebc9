//! `readdress` moves no node in a second run, whatever the map is.

use std::fs;
use std::path::Path;

use crate::common::{check_in, contents};

const READDRESS: &str = "readdress --yes --assume-stopped snapshot";
const NODES: &str =
    "alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\n#@failed: c=3 it's 10.0.1.3:1 1763867000000\n";

fn addresses(root: &Path) -> String {
    let text = fs::read_to_string(root.join("snapshot")).unwrap();
    let mut lines: Vec<_> = text
        .lines()
        .filter_map(|line| line.strip_prefix("alive: ").or(line.strip_prefix("#@failed: ")))
        .collect();
    lines.sort_unstable();
    let words = lines.iter().flat_map(|line| line.split(' '));
    words.filter(|word| word.contains(':')).collect::<Vec<_>>().join(" ")
}

/// Checks that a map is refused, and that the flags of the refusal make its moves exactly once.
#[track_caller]
fn check(map: &str, expect: &str) {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path();
    fs::write(root.join("snapshot"), NODES).unwrap();
    fs::write(root.join("moves"), map.replace(' ', "\n")).unwrap();
    for flags in [format!("--map {}", map.replace(' ', " --map ")), "--map-file moves".to_owned()] {
        fs::write(root.join("snapshot"), NODES).unwrap();
        let (command, before) = (format!("{READDRESS} {flags}"), contents(root));
        let refusal = check_in(root, &command, 2, &["is also an old one"]);
        assert_eq!(contents(root), before);
        let pasted = format!("{command} {}", refusal.split('`').nth(1).unwrap());
        check_in(root, &pasted, 0, &[]);
        let after = contents(root);
        assert_eq!(addresses(root), expect);
        check_in(root, &pasted, 0, &["nothing to move"]);
        check_in(root, &command, 2, &["leave out these entries"]);
        assert_eq!(contents(root), after);
    }
}

#[test]
fn a_chain_is_refused_with_the_same_moves_by_name() {
    check("10.0.0.1=10.0.0.2 10.0.0.2=10.0.0.1", "10.0.0.2:1 10.0.0.1:1 10.0.1.3:1");
    check(
        "10.0.0.1=10.0.0.2 10.0.0.2=10.0.1.3 10.0.1.3=10.0.0.1",
        "10.0.0.2:1 10.0.1.3:1 10.0.0.1:1",
    );
    check("10.0.0.1=10.0.0.2 10.0.0.2=10.0.0.9", "10.0.0.2:1 10.0.0.9:1 10.0.1.3:1");
    check("10.0.0.1=10.0.0.7 10.0.0.7=10.0.0.8", "10.0.0.7:1 10.0.0.2:1 10.0.1.3:1");
    check("10.0.0.1:1=10.0.0.1:2 10.0.0.1:2=10.0.0.1:3", "10.0.0.1:2 10.0.0.2:1 10.0.1.3:1");
    check("10.0.0.0/24=10.0.1.0/24 10.0.1.0/24=10.0.2.0/24", "10.0.1.1:1 10.0.1.2:1 10.0.2.3:1");
    check("10.0.0.0/24=10.0.2.0/24 10.0.0.1=10.0.0.9", "10.0.0.9:1 10.0.2.2:1 10.0.1.3:1");
}

#[test]
fn a_chain_without_a_node_of_the_file_is_no_reason_to_refuse() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("snapshot"), NODES).unwrap();
    let map = "--map 10.9.0.1=10.9.0.2 --map 10.9.0.2=10.9.0.1 --map 10.0.0.1=10.0.0.7";
    check_in(&folder, &format!("{READDRESS} {map}"), 0, &[]);
    assert_eq!(addresses(folder.path()), "10.0.0.7:1 10.0.0.2:1 10.0.1.3:1");
}

#[test]
fn too_many_nodes_for_a_command_move_by_a_file_of_names() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path();
    let lines = |line: &dyn Fn(u8) -> String| (1..=250).map(line).collect::<String>();
    fs::write(root.join("snapshot"), lines(&|at| format!("alive: web-{at} 10.0.0.{at}:1\n")))
        .unwrap();
    let shift = "--map 10.0.0.0/24=10.0.1.0/24 --map 10.0.1.0/24=10.0.2.0/24";
    check_in(root, &format!("{READDRESS} {shift}"), 2, &["a line `@NAME=NEW`"]);
    let names = lines(&|at| format!("@web-{at}=10.0.1.{at}\n")) + "@wep-1=10.0.3.1\n";
    fs::write(root.join("names"), names).unwrap();
    check_in(root, &format!("{READDRESS} --map-file names"), 0, &["wep-1", "web-1"]);
    assert_eq!(addresses(root).matches("10.0.1.").count(), 250);
}
