//! Lets every storage call of each workload fail in turn, with every error, once and for a while. On the path of a
//! rewrite, pairs of calls fail, too.
//!
//! The tests are deterministic and run in virtual time. `FAULTS=all` tries every combination; otherwise only some of
//! the rare ones are tried. Each test prints one line that starts with `proof: `.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails")]
#![expect(clippy::print_stdout, reason = "the figures are what the proof is read by")]

#[path = "../common/mod.rs"]
#[expect(dead_code, unused_imports, reason = "other programs use the rest")]
mod common;
mod lines;
mod plan;
mod run;
mod workloads;

use std::time::Duration;

use snapshot_io::sim::{SimStorage, Stepper};
use snapshot_io::{Event, Member, Options, UnixMillis, Warning};

use plan::{Tally, each_call, pairs};

fn report(tallies: impl IntoIterator<Item = (&'static str, Tally)>) {
    for (workload, tally) in tallies {
        println!("proof: faults workload={workload} {tally}");
    }
}

#[test]
fn each_call_of_a_rewrite_may_fail() {
    report(workloads::REWRITES.iter().map(|workload| (workload.name, each_call(workload))));
}

#[test]
fn each_call_of_an_overflow_may_fail() {
    let workload = &workloads::OVERFLOW;
    report([(workload.name, each_call(workload))]);
    // It takes the same path as other rewrites, and takes long.
    if plan::all() {
        report([(workload.pairs, pairs(workload))]);
    }
}

#[test]
fn each_call_of_recording_may_fail() {
    report(workloads::RECORDING.iter().map(|workload| (workload.name, each_call(workload))));
}

#[test]
fn each_call_of_opening_may_fail() {
    report(workloads::OPENING.iter().map(|workload| (workload.name, each_call(workload))));
}

#[test]
fn any_two_calls_of_a_rewrite_may_fail() {
    report(workloads::REWRITES.iter().map(|workload| (workload.pairs, pairs(workload))));
}

/// Other programs can use the space of the incomplete new file while we wait to retry.
#[test]
fn an_incomplete_file_is_removed_if_the_disk_is_full() {
    let (path, next) = ("/data/snapshot", "/data/snapshot.rewrite");
    let storage = SimStorage::new();
    storage.create_dir("/data");
    let options = Options::new().storage(storage.clone());
    let (mut stepper, _) = Stepper::open(&options, path, UnixMillis(1)).unwrap();
    for number in 0..3000 {
        let name = format!("a-node-with-quite-a-long-name-{number}");
        let member = Member::new(name.as_bytes(), b"10.0.0.1:7946").unwrap();
        stepper.record(Event::MemberJoin(member));
    }
    stepper.advance(Duration::from_secs(1));
    stepper.engine().request_rewrite();
    let before = storage.contents(path).unwrap();
    storage.limit_space(Some(before.len() as u64 + 70_000));
    let journal = storage.journal().to_string().lines().count();
    stepper.run();
    assert!(
        stepper.health().warnings().any(|warning| warning == Warning::NoSpace),
        "{}",
        stepper.health()
    );
    let calls = storage.journal().to_string();
    assert!(calls.lines().skip(journal).any(|call| call.contains("write")), "{calls}");
    assert_eq!(storage.contents(next), None);
    assert_eq!(storage.contents(path).unwrap(), before);
    println!("proof: faults workload=full-disk injected=1");
}
