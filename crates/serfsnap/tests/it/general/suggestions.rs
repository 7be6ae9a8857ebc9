//! Gives the commands that the tool suggests to real shells, and compares the arguments that arrive.

use std::fs;
use std::path::Path;

use serde_json::Value;
use test_support::write_file;

use crate::common::{run_with_input, serfsnap, stderr, stdout};

/// Names and paths that a shell would split, expand or run.
const TEXTS: [&str; 12] = [
    "$(echo)",
    "a`echo`b",
    "a`b",
    "it's;echo",
    "a\\';echo;#",
    "a \"b\" <c>&d|e",
    "*",
    "[a-z]",
    "{a,b}!!",
    "=sh",
    "$HOME",
    "z\u{fc}rich",
];

/// Runs the tool in a directory with these files. The arguments are the words of the command, and then the files.
fn output(command: &str, files: &[(&str, &str)]) -> String {
    let directory = tempfile::tempdir().unwrap();
    for (path, text) in files {
        write_file(directory.path().join(path), text);
    }
    let mut tool = serfsnap();
    tool.args(command.split(' ')).arg("--").args(files.iter().map(|(path, _)| path));
    let output = run_with_input(tool.current_dir(&directory), b"");
    stdout(&output) + &stderr(&output)
}

#[track_caller]
fn between<'a>(text: &'a str, before: &str, after: &str) -> &'a str {
    let found = text.split_once(before).and_then(|(_, rest)| rest.split_once(after));
    found.unwrap_or_else(|| panic!("no {before}…{after} in {text}")).0
}

/// Returns what the buttons of a report copy.
fn copied(page: &str) -> Vec<String> {
    let entities = [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&amp;", "&")];
    let text = |html: &str| {
        let code = between(html, "<code>", "</code>").to_owned();
        entities.iter().fold(code, |code, (entity, text)| code.replace(entity, text))
    };
    page.split("<span class=\"command\">").skip(1).map(text).collect()
}

fn first_fix(json: &str) -> String {
    let object: Value = serde_json::from_str(json).unwrap();
    object["troubles"][0]["fix"].as_str().unwrap_or_else(|| panic!("{json}")).to_owned()
}

/// Checks that `sh`, and each other shell that is installed, splits a line into these words.
#[track_caller]
fn check(line: &str, words: &[&str]) {
    let directory = tempfile::tempdir().unwrap();
    // An unquoted pattern stays as it is unless a file matches.
    for name in ["x", "f:8301"] {
        fs::write(directory.path().join(name), "").unwrap();
    }
    for shell in [&["sh"][..], &["bash"], &["zsh", "-f"], &["fish", "-N"]] {
        let mut command = test_support::command(shell[0]);
        command.args(&shell[1..]).arg("-c").arg(format!("printf '%s\\n' {line}"));
        match command.current_dir(&directory).output() {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound && shell != ["sh"] => {}
            output => {
                let printed = stdout(&output.unwrap());
                assert_eq!(printed.lines().collect::<Vec<_>>(), words, "{shell:?}: {line}");
            }
        }
    }
}

const BOTH: &str = "alive: n1 10.0.0.1:8301\nalive: n2 10.0.0.2:8301\n";

#[test]
fn a_shell_passes_suggested_paths_unchanged() {
    let dotted = [("--yes", "./--yes"), ("~root", "./~root")];
    for (path, word) in TEXTS.map(|text| (text, text)).into_iter().chain(dotted) {
        let run = |command, end: &str| output(command, &[(path, &format!("{BOTH}{end}"))]);
        let (damage, repair) = ("odd\n".repeat(65), ["serfsnap", "repair", word]);
        check(between(&run("inspect", &damage), "Next: `", "` shows"), &repair);
        check(between(&run("check", "\0\0\0\0\0\0\0\0"), "fix: `", "`; 1 finding"), &repair);
        check(&copied(&run("report -o -", &damage))[0], &repair);
        check(between(&run("repair", &damage), "\n  `", "` shows"), &["serfsnap", "dump", word]);
        let compacted = run("fleet", "clock: 1\nevent-clock: 1\nquery-clock: 1\n");
        check(between(&compacted, "name it as ", "\n"), &[&format!("NODE={word}")]);
        let poisoned = run("inspect --json", "clock: 7\nclock: 18446744073709551615\n");
        check(&first_fix(&poisoned), &["serfsnap", "set-clock", "--clock", "7", word]);
    }
}

#[test]
fn a_shell_passes_suggested_names_unchanged() {
    for name in TEXTS.into_iter().chain(["--yes", "./a", "~"]) {
        let file = format!("{BOTH}alive: {name} 10.0.0.3:8301\nalive: n3 10.0.0.3:8301\n");
        let fix = first_fix(&output("inspect --json", &[("n1", &file)]));
        check(&fix, &["serfsnap", "prune", &format!("--name={name}"), "n1"]);
    }
}

#[test]
fn a_shell_passes_suggested_addresses_unchanged() {
    let hosts = TEXTS.into_iter().filter(|text| !text.contains(' '));
    for host in hosts.chain(["[fd00::1]", "[fe80::1%eth0]"]) {
        let addrs = [8301, 8311].map(|port| format!("{host}:{port}"));
        let [one, two] = [0, 1].map(|at| format!("alive: n{at} {}\n", addrs[at]));
        let files = [("n0/local.snapshot", &*one), ("n1/local.snapshot", &*two)];
        let table = output("fleet --as consul", &files);
        check(between(&table, "run `", "` on one agent"), &["consul", "join", &addrs[0]]);
        let commands = copied(&output("report --as consul -o -", &files));
        assert_ne!(commands.len(), 0);
        for command in commands {
            check(&command, &["consul", "join", &addrs[usize::from(command.contains(":8311"))]]);
        }
    }
}

#[test]
fn an_address_is_never_suggested_as_a_flag() {
    let files = [("n1", "alive: n1 -wan:8301\n"), ("n2", "alive: n2 -token:8301\n")];
    let table = output("fleet", &files);
    assert!(table.contains("`consul join ADDRESS`") && !table.contains("join -"), "{table}");
}

#[test]
fn only_the_files_of_a_clone_are_removed() {
    let clones =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/operators/files/fleet/clones-real");
    let [one, two] = ["asg-1", "asg-2"].map(|name| fs::read_to_string(clones.join(name)).unwrap());
    let files =
        [("-rf */asg-1/serf/local.snapshot", &*one), ("-rf */asg-2/serf/local.snapshot", &*two)];
    let fix = first_fix(&output("fleet --json", &files));
    let (first, _) = fix.split_once(" && ").unwrap();
    check(first, &["rm", "./-rf */asg-1/serf/local.snapshot", "./-rf */asg-1/node-id"]);
}

#[test]
fn a_name_cannot_add_a_command_to_the_report() {
    let file = "alive: `serf leave` 10.0.0.1:8301\n";
    let page = output("report -o -", &[("one", file), ("two", file)]);
    assert!(page.contains("belong to the node `serf leave`"), "{page}");
    assert!(!copied(&page).iter().any(|command| command.contains("leave")));
}
