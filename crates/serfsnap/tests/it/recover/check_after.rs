//! `recover` writes only if `doctor` accepts the same flags after it, with new facts of every machine.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use test_support::in_parallel;

use crate::common::offers::{filled_in, offered_if};
use crate::common::{check_in, copy_directory, corpus, run_in, stdout};

/// What the third server has lost, below its folder `server`.
const LOSSES: [&str; 6] =
    ["", "raft", "node-id", "raft node-id", "raft node-id serf/snapshot", "raft serf/snapshot"];

/// Writes the facts of three machines, of which that of `sN` has only the host `hosts[N - 1]`.
fn collect(root: &Path, hosts: [&str; 3]) {
    for (number, host) in (1..).zip(hosts) {
        let mut facts: Value =
            serde_json::from_slice(&run_in(root, &format!("facts s{number}")).stdout).unwrap();
        (facts["host"], facts["machine_addresses"]) = (json!(format!("h{number}")), json!([host]));
        fs::write(root.join(format!("s{number}.json")), facts.to_string()).unwrap();
    }
}

/// Pastes the true offers, and returns the flags of the plan.
fn consult(root: &Path, flags: &str, hosts: [&str; 3]) -> String {
    let host = |name: &str| hosts[name[1..2].parse::<usize>().unwrap() - 1].to_owned();
    let mut flags = flags.to_owned();
    for _ in 0..4 {
        let output = run_in(root, &format!("doctor {flags} s1.json s2.json s3.json"));
        let text = stdout(&output);
        if output.status.code() != Some(2) {
            return flags;
        }
        let offer = offered_if(&text, |(name, at)| host(name) == *at).into_iter().next();
        let words = offer.or_else(|| filled_in(&text, host)).expect(&text);
        let words: Vec<_> = words.into_iter().filter(|word| word.starts_with("--")).collect();
        flags = words.join(" ");
    }
    panic!("no plan: {flags}")
}

#[test]
fn each_question_about_an_address_comes_before_the_first_write() {
    let moves = [
        (["10.0.2.11", "10.0.2.12", "10.0.2.13"], ""),
        (
            ["10.0.2.11", "10.0.2.12", "10.0.2.13"],
            "--map 10.0.1.11=10.0.2.11 --map 10.0.1.12=10.0.2.12",
        ),
        (["10.0.1.11", "10.0.1.12", "10.0.2.13"], ""),
        (["10.0.1.12", "10.0.1.13", "10.0.1.11"], ""),
    ];
    let cases = LOSSES.into_iter().flat_map(|lost| moves.map(|it| (lost, it)));
    in_parallel(cases.enumerate().collect::<Vec<_>>(), 2, |(number, (lost, (hosts, typed)))| {
        let folder = tempfile::tempdir().unwrap();
        let root = &folder.path().join("all");
        copy_directory(&corpus("nomad-servers"), root);
        for path in lost.split_whitespace().map(|name| root.join("s3/server").join(name)) {
            if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }.unwrap();
        }
        collect(root, hosts);
        let any_order = if number % 3 == 0 { "--any-order" } else { "" };
        let flags = consult(root, &format!("{any_order} {typed}"), hosts);
        check_in(root, &format!("recover --yes --assume-stopped {flags} s1 s2 s3"), 0, &[]);
        collect(root, hosts);
        let after = run_in(root, &format!("doctor --json {flags} s1.json s2.json s3.json"));
        let plan: Value = serde_json::from_slice(&after.stdout).unwrap();
        let found = [&plan["refusal"], &plan["machines"]];
        assert_eq!(found, [&Value::Null, &json!([])], "without {lost}: {flags}");
    });
}
