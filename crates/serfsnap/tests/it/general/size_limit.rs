//! A snapshot past the limit of bytes or nodes is refused by name and stays as it is; one flag lifts the limit.

use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::Output;

use test_support::{command, names_in};

use crate::common::{program, run_with_input, stderr};

/// Runs a shell command in which `serfsnap` is the tool.
fn run(directory: &Path, script: &str) -> Output {
    let script = script.replace("serfsnap", &program::command_line());
    run_with_input(command("sh").args(["-c", &script]).current_dir(directory), b"")
}

#[track_caller]
fn check_refused(directory: &Path, script: &str, limit: &str) {
    let output = run(directory, script);
    let said = stderr(&output) + &String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(2), "{script}: {said}");
    for part in ["local.snapshot", limit, "--no-size-limit"] {
        assert!(said.contains(part), "{script}: {said}");
    }
}

#[test]
fn a_snapshot_of_too_many_bytes_is_refused_by_each_command() {
    let directory = tempfile::tempdir().unwrap();
    let (data, serf) = (directory.path().join("data"), directory.path().join("data/serf"));
    fs::create_dir_all(&serf).unwrap();
    fs::write(data.join("node-id"), "2f7b3c1e-0000-4000-8000-000000000001").unwrap();
    let mut file = File::create(serf.join("local.snapshot")).unwrap();
    file.write_all(b"alive: a 10.0.0.1:8301\n").unwrap();
    let bytes = (1 << 30) + 1;
    file.set_len(bytes).unwrap();
    let of_file = [
        "inspect",
        "check",
        "dump",
        "history",
        "follow",
        "report -o page.html",
        "export --to retry-join",
        "import",
        "record",
        "repair --yes",
        "compact",
        "revive --yes",
        "diff data/serf/local.snapshot",
    ];
    let of_file = of_file.map(|command| format!("serfsnap {command} data/serf/local.snapshot"));
    let of_directory = ["fleet", "facts", "doctor"].map(|it| format!("serfsnap {it} data"));
    for script in of_file.iter().chain(&of_directory) {
        check_refused(directory.path(), script, "more than 1024 MiB");
    }
    check_refused(directory.path(), "tar -cf - data | serfsnap inspect -", "more than 1024 MiB");
    assert_eq!(names_in(&serf), ["local.snapshot"]);
    assert_eq!(file.metadata().unwrap().len(), bytes);

    let lifted = run(&serf, "serfsnap inspect --json --no-size-limit - < local.snapshot");
    assert!(String::from_utf8_lossy(&lifted.stdout).contains(&format!("\"bytes\":{bytes},")));
}

#[test]
fn a_snapshot_of_too_many_nodes_is_refused_without_the_flag() {
    let directory = tempfile::tempdir().unwrap();
    let (directory, name) = (directory.path(), "local.snapshot");
    let mut file = BufWriter::new(File::create(directory.join(name)).unwrap());
    (0..=4_000_000).for_each(|node| writeln!(file, "alive: n{node} 10.0.0.1:1").unwrap());
    file.flush().unwrap();
    // One command that only replays the file, and one that looks at each line.
    for command in ["check", "dump"] {
        check_refused(directory, &format!("serfsnap {command} {name}"), "more than 4000000 nodes");
    }
    let lifted = run(directory, &format!("serfsnap dump --no-size-limit {name} | head -n 2"));
    assert!(String::from_utf8_lossy(&lifted.stdout).contains("n0"), "{}", stderr(&lifted));
}
