//! A `recover` or an undo is killed at any change, servers boot and take writes, and the operator does what is printed.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};
use test_support::command;

use crate::common::kernel::Case;
use crate::common::{check_in, run_in, stderr, stdout};
use crate::recover::low_term::Site;

const RECOVER: &str = "recover --yes --assume-stopped";
const NEWEST: &str = "| 1-30@2 | 2";
const WRITTEN: &str = "51-40 51-60 | 61-90@2 | 2";

/// An outage whose plan has steps for s2, and what s1 and s3 write after their recovery.
struct Outage {
    servers: [&'static str; 3],
    flags: &'static str,
    entries: &'static str,
    term: u64,
}

const OUTAGES: [Outage; 4] = [
    Outage { servers: [WRITTEN; 3], flags: "", entries: "61-90@2 91-99@3", term: 3 },
    Outage {
        servers: [WRITTEN, "51-60 51-80 | 61-90@2 | 2", WRITTEN],
        flags: "--give-up-snapshot 80",
        entries: "61-90@2 91-99@3",
        term: 3,
    },
    Outage {
        servers: [NEWEST, "| 1-20@2 | 2", NEWEST],
        flags: "--any-order",
        entries: "1-30@2 31-99@4",
        term: 4,
    },
    Outage { servers: ["2-60 | | missing"; 3], flags: "--back-to 60", entries: "61-99@3", term: 3 },
];

#[test]
fn new_facts_lead_on_after_a_kill_on_one_machine_and_writes_on_the_others() {
    if !Case("recover-boot").can_trace() {
        return;
    }
    for outage in &OUTAGES {
        let mut kills = 0;
        for number in (0..).filter(|number| test_support::is_tried(*number)) {
            let site = Site::new(&outage.servers);
            let line = format!("{RECOVER} {} {}", outage.flags, collect_earlier(&site));
            for at in [0, 2] {
                site.on(at, || check_in(site.root(), &line, 0, &[]));
                site.boot(at, outage.entries, outage.term);
            }
            if !site.on(1, || is_killed(&site, &line, number)) {
                break;
            }
            kills += 1;
            let kept = logs_with_writes(&site);
            let flags = if number % 2 == 0 { outage.flags } else { "" };
            let pasted = follow_on_each_machine(&site, flags);
            // Only a stale log needs no step of a plan with a start order.
            assert!(!pasted || (outage.flags, flags) == ("--any-order", ""), "{line}: {number}");
            assert!(logs_with_writes(&site) == kept, "{line}: {number}");
            assert_is_ready(&site);
        }
        assert!(kills > 1, "{}: only {kills} kills", outage.flags);
    }
}

#[test]
fn the_same_command_leads_on_after_a_kill_and_writes_on_this_machine() {
    if !Case("recover-boot-here").can_trace() {
        return;
    }
    // In these outages, s1 and s3 can take writes whenever the recovery stops.
    for outage in &OUTAGES[..3] {
        for number in (0..).filter(|number| test_support::is_tried(*number)) {
            let site = Site::new(&outage.servers);
            if !is_killed(&site, &format!("{RECOVER} {} s1 s2 s3", outage.flags), number) {
                break;
            }
            // A server exits if its only change is half done.
            for at in [0, 2].into_iter().filter(|at| !is_half_lowered(&site, *at)) {
                site.boot(at, outage.entries, outage.term);
            }
            site.recover(outage.flags);
            let last = site.doctor("")["agents"].as_array().unwrap().iter().map(last_index).max();
            assert_eq!(last, Some(99), "{}: {number}", outage.flags);
        }
    }
}

#[test]
fn other_flags_for_unchanged_servers_do_not_replace_an_interrupted_recovery() {
    let site = Site::new(&OUTAGES[2].servers);
    let (before, facts) = (site.summary(), site.collect());
    site.on(1, || check_in(site.root(), &format!("{RECOVER} --any-order {facts}"), 0, &[]));
    mark_unfinished(&site, 1);
    let facts = site.collect();
    // The facts of s2 describe files that it no longer has, which every machine must know.
    for at in [0, 1] {
        let pieces = ["interrupted", "alone, with `serfsnap recover --yes --undo "];
        site.on(at, || check_in(site.root(), &format!("doctor {facts}"), 2, &pieces));
        site.on(at, || check_in(site.root(), &format!("doctor --any-order {facts}"), 1, &[]));
    }
    assert!(follow_on_each_machine(&site, ""));
    assert_eq!(site.summary(), before);
}

#[test]
fn a_vote_ends_an_interrupted_recovery() {
    let site = Site::new(&OUTAGES[2].servers);
    let line = format!("{RECOVER} --any-order {}", site.collect());
    site.on(1, || check_in(site.root(), &line, 0, &[]));
    mark_unfinished(&site, 1);
    site.boot(1, "", 7);
    let voted = site.files();
    site.on(1, || check_in(site.root(), &line, 2, &["`serfsnap facts` again"]));
    assert!(site.files() == voted, "the server has forgotten its vote");
}

#[test]
fn a_server_that_has_run_after_a_killed_undo_keeps_its_writes() {
    if !Case("undo-boot").can_trace() {
        return;
    }
    let site = Site::new(&[NEWEST]);
    site.recover("--lost s2,s3");
    site.boot(0, "1-30@2 31-40@3", 3);
    let offer = check_in(site.root(), &site.undo_line(0, 1), 2, &[]);
    let agreed = offer.lines().last().unwrap().strip_prefix("  serfsnap ").unwrap();
    assert!(is_killed(&site, agreed, 1));
    site.run("facts", 2, &["an undo was interrupted"]);
    site.boot(0, "1-30@2 31-50@3", 3);
    check_in(site.root(), agreed, 2, &["entries 31 to 50"]);
    site.recover("--lost s2,s3");
    assert_eq!(last_index(&site.doctor("")["agents"][0]), 50);
}

/// Collects facts that are a minute old. Within one second, new facts of an unchanged server would equal them.
fn collect_earlier(site: &Site) -> String {
    let names = site.collect();
    for path in names.split_whitespace().map(|name| site.root().join(name)) {
        let mut facts: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
        for time in ["time", "last_write"] {
            facts[time] = json!(facts[time].as_u64().map(|seconds| seconds - 60));
        }
        fs::write(path, facts.to_string()).unwrap();
    }
    names
}

/// Runs the tool, kills it after this number of renames, and returns whether it has come that far.
fn is_killed(site: &Site, line: &str, renames: usize) -> bool {
    let calls = "?rename,?renameat,renameat2";
    let inject = format!("inject={calls}:error=EIO:signal=KILL:when={}", renames + 1);
    let mut strace = command("strace");
    strace.args(["-o", "/dev/null", "-e", &format!("trace={calls}"), "-e", &inject]);
    strace.arg(env!("CARGO_BIN_EXE_serfsnap")).args(shlex::split(line).unwrap());
    let output = strace.current_dir(site.root()).output().unwrap();
    assert_ne!(output.status.code(), Some(2), "{line}: {}{}", stdout(&output), stderr(&output));
    !output.status.success()
}

/// Collects new facts, asks `doctor` on s1, and runs `recover` everywhere. Returns whether an undo had to be pasted.
#[track_caller]
fn follow_on_each_machine(site: &Site, flags: &str) -> bool {
    let line = format!("doctor {flags} {}", site.collect());
    let said = stdout(&site.on(0, || run_in(site.root(), &line)));
    let undo = said.split('`').find_map(|part| part.strip_prefix("serfsnap recover --yes --undo "));
    let undo = undo.filter(|_| said.contains("half done"));
    if let Some(folder) = undo {
        let pieces = ["only if none has started"];
        site.on(1, || check_in(site.root(), &format!("{RECOVER} --undo {folder}"), 0, &pieces));
    }
    // The operator pastes an offer to give up the old snapshot, and leaves out a flag that has no effect.
    let flags = match flags {
        "" if said.contains("--give-up-snapshot=80") => "--give-up-snapshot 80",
        "--back-to 60" if said.contains("has no effect") => "",
        _ => flags,
    };
    site.recover_by_facts(flags);
    undo.is_some()
}

#[track_caller]
fn assert_is_ready(site: &Site) {
    let plan = site.doctor("");
    assert!(plan["refusal"].is_null() && plan["steps"] == json!([]), "{plan}");
}

/// Returns the files in `raft` of s1 and s3.
fn logs_with_writes(site: &Site) -> Vec<(PathBuf, Vec<u8>)> {
    let mut files = site.files();
    files.retain(|(path, _)| [0, 2].iter().any(|at| path.starts_with(site.raft(*at))));
    files
}

/// Returns whether a snapshot has its new `meta.json` in its old folder.
fn is_half_lowered(site: &Site, at: usize) -> bool {
    let meta = fs::read_to_string(site.raft(at).join("snapshots/51-60-1000/meta.json"));
    meta.is_ok_and(|meta| meta.contains("\"1-60-1000\""))
}

/// Changes a journal as if its recovery was killed after the last step.
fn mark_unfinished(site: &Site, at: usize) {
    let line = site.undo_line(at, 1);
    let path = site.root().join(line.rsplit(' ').next().unwrap()).join("journal.json");
    let mut journal: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    journal["after"] = Value::Null;
    fs::write(path, journal.to_string()).unwrap();
}

fn last_index(agent: &Value) -> u64 {
    agent["last"]["index"].as_u64().unwrap_or_default()
}
