//! Runs sessions on the corpus, and compares the output with `tests/cmd/*.txt`.
//!
//! A shell runs each line that begins with `$ ` in a copy of the corpus.
//! The following lines are the expected output with errors, and `? N` is the exit code if it is not 0.
//! `$SERF` and similar are the addresses of servers that answer as agents do at their gossip ports.
//! `UPDATE_GOLDEN=1 cargo test -p serfsnap --test it golden` updates the files.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use test_support::{in_parallel, paths_with, transcript};

use crate::common::{gossip_agent, program, serfsnap};

/// Number of sessions that run at once.
const WORKERS: usize = 4;

#[test]
fn the_sessions_print_the_expected_output() {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let update = std::env::var_os("UPDATE_GOLDEN").is_some();
    let sessions = paths_with(package.join("tests/cmd"), "txt");
    assert!(!sessions.is_empty());
    let agents = gossip_agents();
    let programs = program::directory();
    let check = |path: PathBuf| {
        let expect = fs::read_to_string(&path).unwrap();
        let found = run(&expect, programs.path(), package, &copy_of_corpus(package), &agents);
        if program::is_same(&found, &expect) {
            return None;
        }
        if update {
            fs::write(&path, found).unwrap();
            return None;
        }
        Some(format!("{}:\n{}", path.display(), first_difference(&expect, &found)))
    };
    // A session mostly waits for its programs to start.
    let differ: Vec<_> = in_parallel(sessions, WORKERS, check).into_iter().flatten().collect();
    assert!(differ.is_empty(), "{}\nUPDATE_GOLDEN=1 updates the files", differ.join("\n"));
}

#[test]
fn the_sessions_use_every_command_and_flag() {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let sessions = fs::read_dir(package.join("tests/cmd")).unwrap();
    let sessions = sessions.map(|entry| fs::read_to_string(entry.unwrap().path()).unwrap());
    let sessions: String = sessions.collect();
    let lines: Vec<_> = sessions.lines().filter(|line| line.starts_with("$ ")).collect();
    let help = |arguments: &[&str]| {
        let output = serfsnap().args(arguments).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let all = help(&["-h"]);
    let commands = all.split_once("<COMMAND>\n").unwrap().1.split_once("Options:\n").unwrap().0;
    let commands = commands.lines().filter_map(|line| line.strip_prefix("  "));
    let commands =
        commands.filter_map(|line| line.split(' ').next().filter(|name| !name.is_empty()));
    let mut missing = Vec::new();
    for command in commands {
        let help = help(&[command, "-h"]);
        let flags = help.split_once("Options:\n").unwrap().1.split_once("\n\n").unwrap().0;
        let flags = flags.lines().filter(|line| line.trim_start().starts_with('-'));
        let flags = flags.flat_map(|line| {
            line.split([' ', '[', '=', ',']).filter(|word| word.starts_with("--")).take(1)
        });
        let runs = format!("serfsnap {command} ");
        let is_used =
            |flag: &str| lines.iter().any(|line| line.contains(&runs) && line.contains(flag));
        missing.extend(flags.filter(|flag| !is_used(flag)).map(|flag| runs.clone() + flag));
    }
    assert_eq!(missing, [""; 0]);
}

/// Runs every command of a session, and returns the session with the current output. `programs` is the directory of the
/// tool.
fn run(
    session: &str,
    programs: &Path,
    package: &Path,
    corpus: &TempDir,
    agents: &[(&str, String)],
) -> String {
    let mut found = String::new();
    let steps = transcript::steps(session);
    for (at, step) in steps.iter().enumerate() {
        let _ = writeln!(found, "$ {}", step.command);
        if program::needs_unix(step.command) || !step.can_run() {
            found += &step.expected;
            continue;
        }
        let line = format!("exec 2>&1; {}", step.command);
        let mut shell = transcript::shell(&line, corpus.path(), programs);
        shell.env("CORPUS", corpus_of(package)).envs(agents.iter().cloned());
        let outcome = transcript::run(&mut shell);
        let text = without_plan_ids(&program::as_on_unix(&outcome.stdout, corpus.path()));
        // Their ports differ in each run.
        let text =
            agents.iter().fold(text, |text, (name, addr)| text.replace(addr, &format!("${name}")));
        let separator = if at + 1 < steps.len() { "\n" } else { "" };
        let _ = write!(found, "{text}{}{separator}", outcome.status_line());
    }
    found
}

/// Replaces the ids of plans, which depend on the host name and the paths.
fn without_plan_ids(text: &str) -> String {
    let ids = text.split("(plan ").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
    ids.filter(|id| id.len() == 8).fold(text.to_owned(), |text, id| text.replace(id, "ID"))
}

/// Starts the agents that sessions can ask, and returns their addresses with the names of the variables for them.
fn gossip_agents() -> Vec<(&'static str, String)> {
    let answers = [
        ("SERF", "serf.bin"),
        ("CONSUL", "consul.bin"),
        ("RARE", "plain.bin"),
        ("ENCRYPTED", "encrypted-256-label.bin"),
    ];
    let agent =
        |(name, answer)| (name, gossip_agent::start(gossip_agent::recorded(answer)).to_string());
    let named = ("WEB", gossip_agent::start_with(gossip_agent::alone("web-1")).to_string());
    let closed = ("CLOSED", gossip_agent::closed().to_string());
    answers.map(agent).into_iter().chain([named, closed]).collect()
}

/// Returns the path of the corpus. Sessions copy files other than `*.snap` from `$CORPUS`.
fn corpus_of(package: &Path) -> PathBuf {
    package.join("../../corpus")
}

fn copy_of_corpus(package: &Path) -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    for path in paths_with(corpus_of(package), "snap") {
        fs::copy(&path, copy.path().join(path.file_name().unwrap())).unwrap();
    }
    copy
}

fn first_difference(expect: &str, found: &str) -> String {
    let pair =
        expect.lines().zip(found.lines()).enumerate().find(|(_, (a, b))| !program::is_same(a, b));
    match pair {
        Some((line, (expect, found))) => {
            format!("line {}\n  expected {expect}\n  found    {found}", line + 1)
        }
        None => {
            format!("{} lines expected, {} found", expect.lines().count(), found.lines().count())
        }
    }
}
