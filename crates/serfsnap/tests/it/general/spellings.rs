//! The spellings of Consul's and Nomad's command lines work, or the error names the right one.

use std::fs;
use std::process::Output;

use crate::common::{assert_code, check_in, serfsnap, stderr, stdout};

fn run(line: &str) -> Output {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("a"), "alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\n").unwrap();
    fs::create_dir(directory.path().join("data")).unwrap();
    serfsnap().current_dir(directory.path()).args(line.split(' ')).output().unwrap()
}

#[test]
fn other_spellings_have_the_same_result() {
    let check = |typed: &str, usual: &str| {
        let (found, expect) = (run(typed), run(usual));
        assert_code(&found, 0);
        assert_eq!((stdout(&found), stderr(&found)), (stdout(&expect), stderr(&expect)));
    };
    check("version", "--version");
    check("-version", "--version");
    check("-help", "--help");
    check("inspect -help", "inspect --help");
    check("inspect -format=json a", "inspect --format=json a");
    check("dump a -json", "dump a --json");
    check("export -to csv a", "export --to csv a");
}

#[test]
fn facts_take_the_flag_for_json() {
    let servers = concat!(env!("CARGO_MANIFEST_DIR"), "/../../corpus/nomad-servers");
    check_in(servers, "facts --json s1", 0, &["\"s1.global\""]);
}

#[test]
fn errors_name_the_right_spelling() {
    let check = |typed: &str, expect: &str| {
        let output = run(typed);
        assert_code(&output, 2);
        assert!(stderr(&output).contains(expect), "{typed}: {}", stderr(&output));
    };
    check("a", "serfsnap inspect a");
    check("data", "serfsnap doctor data");
    check("missing.snapshot", "serfsnap inspect missing.snapshot");
    check("inspct a", "'inspect'");
    check("inspect -fromat=json a", "'--format'");
    check("export --to csv -output missing.csv a", "write --output");
}
