//! Tests that `record` keeps every event that it has accepted, however it ends.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::common::{
    assert_code, contents, corpus, program, run_with_input, serfsnap, start, stderr, stdout,
    temporary, wait_until,
};
use rustix::process::{Pid, Signal, kill_process};

const JOINS: &str = r#"{"event":"member-join","members":[{"name":"a","addr":"10.0.0.1","port":7946}]}
{"event":"member-join","members":[{"name":"b","addr":"10.0.0.2","port":7946},{"name":"c","addr":"::1","port":7946}]}
"#;

/// Returns the JSON output of `inspect`.
fn inspect(path: &Path) -> serde_json::Value {
    let output = serfsnap().args(["inspect", "--format", "json"]).arg(path).output().unwrap();
    assert_code(&output, 0);
    serde_json::from_slice(&output.stdout).unwrap()
}

fn names(path: &Path) -> Vec<String> {
    let object = inspect(path);
    let alive = object["alive"].as_array().unwrap();
    alive.iter().map(|node| node["name"].as_str().unwrap().to_owned()).collect()
}

fn recorder(path: &Path, options: &[&str]) -> Command {
    let mut command = serfsnap();
    command.arg("record").arg(path).args(options);
    command
}

fn send(child: &Child, signal: Signal) {
    kill_process(Pid::from_child(child), signal).unwrap();
}

#[test]
fn a_flood_of_bad_lines_is_counted() {
    let (_directory, path) = temporary("flood.snap");
    let input = "a line of a log\n".repeat(500) + JOINS;
    let output = run_with_input(&mut recorder(&path, &[]), input.as_bytes());
    assert_code(&output, 1);
    let errors = stderr(&output);
    assert_eq!(errors.lines().count(), 102, "{errors}");
    assert!(errors.ends_with("400 more errors in the input, not shown\n"), "{errors}");
    assert_eq!(names(&path), ["a", "b", "c"]);
}

#[test]
fn recorded_events_survive_a_kill_of_an_idle_recorder() {
    let (_directory, path) = temporary("idle.snap");
    let mut child = start(&mut recorder(&path, &[]));
    let mut stdin = child.stdin.take().unwrap();
    stdin.write_all(JOINS.as_bytes()).unwrap();
    // Nothing follows, and the pipe stays open, so only the periodic flush can write the joins.
    wait_until("the joins are in the file", || {
        fs::read_to_string(&path).is_ok_and(|file| file.contains("alive: c [::1]:7946\n"))
    });
    send(&child, Signal::KILL);
    assert_eq!(test_support::wait_for_exit(&mut child).code(), None);
    drop(stdin);
    assert_eq!(names(&path), ["a", "b", "c"]);
}

#[test]
fn signals_close_the_snapshot() {
    if program::lacks("signals") {
        return;
    }
    for signal in [Signal::TERM, Signal::INT, Signal::HUP] {
        let (_directory, path) = temporary("signal.snap");
        // This flush interval means never, so only the close can write the records.
        let mut child = start(&mut recorder(&path, &["--flush-interval", "1000000h"]));
        let mut stdin = child.stdin.take().unwrap();
        wait_until("the recorder has opened the file", || path.exists());
        stdin.write_all(JOINS.as_bytes()).unwrap();
        stdin.write_all(br#"{"event":"user","ltime":5"#).unwrap();
        send(&child, signal);
        let output = test_support::wait_with_output(child);
        assert_code(&output, 0);
        assert_eq!(stderr(&output), "");
        assert_eq!(names(&path), ["a", "b", "c"], "events that are still in the pipe are recorded");
        let object = inspect(&path);
        assert_eq!(object["verdict"], "clean");
        assert_eq!(object["event_clock"], 0, "an incomplete line is ignored");
    }
}

#[test]
fn a_recorder_under_nohup_survives_a_hangup() {
    if program::lacks("nohup") {
        return;
    }
    let (_directory, path) = temporary("nohup.snap");
    let mut command = test_support::command("nohup");
    command.args(program::words()).args(["record", "--ack", "--durability", "always"]).arg(&path);
    let mut child = start(&mut command);
    let mut stdin = child.stdin.take().unwrap();
    let mut acks = BufReader::new(child.stdout.take().unwrap()).lines();
    let (first, second) = JOINS.split_once('\n').unwrap();
    writeln!(stdin, "{first}").unwrap();
    assert_eq!(acks.next().unwrap().unwrap(), "{\"acked\":1}");
    send(&child, Signal::HUP);
    stdin.write_all(second.as_bytes()).unwrap();
    assert_eq!(acks.next().unwrap().unwrap(), "{\"acked\":2}");
    drop(stdin);
    assert_eq!(test_support::wait_for_exit(&mut child).code(), Some(0));
    assert_eq!(names(&path), ["a", "b", "c"]);
}

#[test]
fn a_lack_of_memory_is_an_error_and_loses_no_record() {
    if program::lacks("ulimit") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let program = program::command_line();
    let long = "head -c 33554432 /dev/zero | tr '\\0' x";
    // The test build takes about 45 MiB, so the limit is enough for the list, but not for a line of 32 MiB.
    let script =
        format!("ulimit -v 71680 && {{ cat; {long}; }} | {program} record --members - short.snap");
    let mut command = test_support::command("sh");
    command.args(["-c", &script]).current_dir(&directory);
    let list = b"[{\"Name\":\"a\",\"Addr\":\"10.0.0.1\",\"Port\":7946,\"Status\":1}]\n";
    let output = run_with_input(&mut command, list);
    assert_code(&output, 2);
    let expect = "not enough memory: a line or a JSON document may have 32 MiB";
    assert!(stderr(&output).contains(expect), "{}", stderr(&output));
    assert_eq!(names(&directory.path().join("short.snap")), ["a"]);
}

#[test]
fn writing_without_a_lock_is_reported() {
    for command in [&["record"][..], &["compact", "--yes"]] {
        let (directory, path) = temporary("unlocked.snap");
        fs::copy(corpus("12-a-just-before-compaction.snap"), &path).unwrap();
        let run = || {
            let output = serfsnap().args(command).arg(&path).stdin(Stdio::null()).output().unwrap();
            assert_code(&output, 0);
            stderr(&output)
        };
        // Nothing can be locked there.
        fs::create_dir(directory.path().join("unlocked.snap.lock")).unwrap();
        let printed = run();
        assert_eq!(
            printed.matches("unlocked.snap: the path cannot be locked").count(),
            1,
            "{printed}"
        );
        assert_eq!(printed.lines().count(), 1, "{printed}");
        fs::remove_dir(directory.path().join("unlocked.snap.lock")).unwrap();
        fs::copy(corpus("12-a-just-before-compaction.snap"), &path).unwrap();
        assert_eq!(run(), "");
    }
}

#[test]
fn acknowledged_events_survive_a_kill() {
    for level in ["always", "interval", "os"] {
        let (_directory, path) = temporary("acked.snap");
        let options = ["--ack", "--durability", level, "--sync-interval", "50ms"];
        let mut child = start(&mut recorder(&path, &options));
        let mut stdin = child.stdin.take().unwrap();
        stdin.write_all(JOINS.as_bytes()).unwrap();
        let mut acks = BufReader::new(child.stdout.take().unwrap()).lines();
        let last = acks.by_ref().map(Result::unwrap).find(|ack| ack == "{\"acked\":2}");
        assert!(last.is_some(), "{level}");
        send(&child, Signal::KILL);
        test_support::wait_for_exit(&mut child);
        assert_eq!(names(&path), ["a", "b", "c"], "{level}");
    }
}

#[test]
fn acknowledgements_increase_up_to_the_last_line() {
    let (_directory, path) = temporary("acked.snap");
    let lines = (1..=500).map(|time| format!("{{\"event\":\"user\",\"ltime\":{time}}}\n"));
    let input = lines.collect::<Vec<_>>().concat();
    let output = run_with_input(
        &mut recorder(&path, &["--ack", "--durability", "always"]),
        input.as_bytes(),
    );
    assert_code(&output, 0);
    let printed = stdout(&output);
    let acked = printed.lines().map(|line| {
        let ack: serde_json::Value = serde_json::from_str(line).unwrap();
        ack["acked"].as_u64().unwrap()
    });
    let acked: Vec<_> = acked.collect();
    assert!(acked.is_sorted_by(|a, b| a < b), "{acked:?}");
    assert_eq!(acked.last(), Some(&500));
}

#[test]
fn recording_continues_when_acknowledgements_are_not_read() {
    let (_directory, path) = temporary("closed.snap");
    let mut child = start(&mut recorder(&path, &["--ack", "--durability", "always"]));
    drop(child.stdout.take());
    let mut stdin = child.stdin.take().unwrap();
    let (first, second) = JOINS.split_once('\n').unwrap();
    writeln!(stdin, "{first}").unwrap();
    wait_until("the first join is in the file", || {
        fs::read_to_string(&path).is_ok_and(|file| file.contains("alive: a "))
    });
    stdin.write_all(second.as_bytes()).unwrap();
    drop(stdin);
    let output = test_support::wait_with_output(child);
    assert_code(&output, 0);
    assert_eq!(stderr(&output), "");
    assert_eq!(names(&path), ["a", "b", "c"]);
}

#[test]
fn invalid_lines_are_reported_and_the_others_recorded() {
    let (_directory, path) = temporary("bad.snap");
    let hostile = r#"{"event":"member-join","members":[{"name":"x\u001b[2J\nalive: y 6.6.6.6:6","addr":"10.0.0.9","port":1}]}"#;
    let input = format!("nonsense\n\n{hostile}\n{JOINS}{{\"event\":\"\u{9b}31m\"}}\n\u{1b}[2J\n");
    let output = run_with_input(&mut recorder(&path, &["--ack"]), input.as_bytes());
    assert_code(&output, 1);
    assert_eq!(names(&path), ["a", "b", "c"]);
    let printed = stderr(&output);
    let lines: Vec<_> = printed.lines().collect();
    assert_eq!(lines.len(), 4, "{printed}");
    for (line, number) in lines.iter().zip([1, 3, 6, 7]) {
        assert!(line.starts_with(&format!("serfsnap: line {number} of the input: ")), "{line}");
    }
    assert!(lines[1].contains("byte 5 is a newline"), "{}", lines[1]);
    assert!(!printed.chars().any(|c| c.is_control() && c != '\n'), "{printed:?}");
    assert!(stdout(&output).ends_with("{\"acked\":7}\n"), "{}", stdout(&output));
}

#[test]
fn a_long_line_needs_little_memory() {
    /// Half the length of the line, and enough for the threads and the program itself.
    const LIMIT_KIB: u32 = 128 * 1024;
    if program::lacks("ulimit") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let program = program::command_line();
    let script = format!(
        "ulimit -v {LIMIT_KIB} && {{ head -c 268435456 /dev/zero | tr '\\0' x; echo; cat; }} | {program} record long.snap"
    );
    let mut command = test_support::command("sh");
    let output =
        run_with_input(command.args(["-c", &script]).current_dir(&directory), JOINS.as_bytes());
    assert_code(&output, 1);
    assert!(stderr(&output).contains("line 1 of the input: longer than"), "{}", stderr(&output));
    assert_eq!(names(&directory.path().join("long.snap")), ["a", "b", "c"]);
}

#[test]
fn a_second_recorder_names_the_process_that_uses_the_file() {
    if program::lacks("/proc") {
        return;
    }
    let (directory, path) = temporary("busy.snap");
    let mut first = start(&mut recorder(&path, &["--ack", "--durability", "os"]));
    let mut stdin = first.stdin.take().unwrap();
    stdin.write_all(JOINS.as_bytes()).unwrap();
    // Adds records that a compaction can remove.
    for time in 1..10 {
        writeln!(stdin, "{{\"event\":\"user\",\"ltime\":{time}}}").unwrap();
    }
    wait_until("the first holds the lock", || {
        fs::read_to_string(&path).is_ok_and(|file| file.contains("event-clock: 9\n"))
    });
    let before = contents(directory.path());
    for command in [vec!["record"], vec!["compact", "--yes"]] {
        let output = serfsnap().args(&command).arg(&path).stdin(Stdio::null()).output().unwrap();
        assert_code(&output, 2);
        let who = format!("process {} (serfsnap) has it open", first.id());
        assert!(stderr(&output).contains(&who), "{command:?}: {}", stderr(&output));
        let mut assumed = serfsnap();
        assumed.args(&command).arg("--assume-stopped").arg(&path).stdin(Stdio::null());
        let output = assumed.output().unwrap();
        assert_code(&output, 2);
        assert!(stderr(&output).contains("holds its lock"), "{command:?}: {}", stderr(&output));
    }
    assert!(contents(directory.path()) == before);
    drop(stdin);
    assert_code(&test_support::wait_with_output(first), 0);
}

#[test]
fn record_continues_the_snapshot_of_an_agent() {
    for name in ["05-c-events-queries.snap", "40-synthetic-torn-tail-input.snap"] {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(name);
        fs::copy(corpus(name), &path).unwrap();
        let before = inspect(&path);
        let output = run_with_input(
            &mut recorder(&path, &["--node", "c"]),
            b"{\"event\":\"user\",\"ltime\":99}\n",
        );
        assert_code(&output, 0);
        assert_eq!(stderr(&output), "");
        let after = inspect(&path);
        assert_eq!(after["alive"], before["alive"]);
        assert_eq!(after["clock"], before["clock"]);
        assert_eq!((&after["event_clock"], &after["verdict"]), (&99.into(), &"clean".into()));
        assert_eq!(after["node"], "c");
        let files: Vec<_> = contents(directory.path()).into_iter().map(|(path, _)| path).collect();
        assert_eq!(
            files,
            [path.clone(), directory.path().join(format!("{name}.lock"))],
            "no backup"
        );
    }
}

#[test]
fn damaged_files_and_foreign_clusters_are_reported() {
    let (_directory, path) = temporary("found.snap");
    fs::copy(corpus("42-torn-alive-line-glued-by-real-serf.snap"), &path).unwrap();
    let output = run_with_input(&mut recorder(&path, &["--cluster", "blue"]), b"");
    assert_code(&output, 0);
    assert!(
        stderr(&output)
            .contains("1 finding in the existing file, the first in line 2 at byte 25: glued")
    );
    let output = run_with_input(&mut recorder(&path, &["--cluster", "green"]), b"");
    assert_code(&output, 2);
    let refusal = "belongs to cluster \"blue\", not to \"green\"; correct --cluster";
    assert!(stderr(&output).contains(refusal), "{}", stderr(&output));
    assert_eq!(names(&path), ["a"]);
    assert_eq!(inspect(&path)["cluster"], "blue");
}

#[test]
fn the_file_of_another_node_needs_the_name_of_its_cluster() {
    let (_directory, path) = temporary("copied.snap");
    let run = |flags: &[&str]| run_with_input(&mut recorder(&path, flags), b"");
    assert_code(&run(&["--node", "a", "--cluster", "blue"]), 0);
    let before = fs::read(&path).unwrap();
    let output = run(&["--node", "b"]);
    assert_code(&output, 2);
    let refusal = "belongs to the node \"a\" of cluster \"blue\"; correct --node, add --cluster";
    assert!(stderr(&output).contains(refusal), "{}", stderr(&output));
    assert_eq!(fs::read(&path).unwrap(), before);
    assert_code(&run(&["--node", "b", "--cluster", "blue"]), 0);
    assert_eq!(inspect(&path)["node"], "b");
}

#[test]
fn a_file_size_limit_is_an_error_and_not_a_crash() {
    if program::lacks("ulimit") {
        return;
    }
    let (directory, path) = temporary("limited.snap");
    let joins = |what: &str| {
        let join = |n| {
            let member = format!("{{\"name\":\"{what}-{n}\",\"addr\":\"10.0.0.1\",\"port\":1}}");
            format!("{{\"event\":\"member-join\",\"members\":[{member}]}}\n")
        };
        (0..5000).map(join).collect::<Vec<_>>().concat()
    };
    let limited = |input: &str| {
        let program = program::command_line();
        let script = format!("ulimit -f 16 && exec {program} record limited.snap");
        let mut command = test_support::command("sh");
        let output =
            run_with_input(command.args(["-c", &script]).current_dir(&directory), input.as_bytes());
        assert_code(&output, 2);
        let printed = stderr(&output);
        let lost = "limited.snap: the last records may be lost: not durable: ";
        assert!(printed.contains(lost) && printed.contains("stale: a write failed"), "{printed}");
        assert_eq!(inspect(&path)["findings_total"], 0);
    };
    // A write that crosses the limit is shortened.
    limited(&joins("early"));
    assert_code(&run_with_input(&mut recorder(&path, &[]), joins("more").as_bytes()), 0);
    // A write that begins beyond the limit also causes a signal.
    limited(&joins("late"));
    assert!(names(&path).len() >= 5000, "the old nodes are kept");
}
