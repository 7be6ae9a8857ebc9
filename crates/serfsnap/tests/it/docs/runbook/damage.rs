//! Entries about snapshots that are damaged or have wrong contents.

use std::path::Path;

use rustix::process::Signal;

use crate::common::kernel::{Case, fill, run};
use crate::common::serf::reserve_network;
use crate::common::{append, wait_until};
use crate::docs::runbook::scenario::{Machine, Scenario};

#[test]
fn a_torn_tail_after_a_power_cut() {
    let Some(mut scenario) = Scenario::with_hosts(91, &["n1", "n2"]) else { return };
    scenario.start_cluster();
    scenario.flush();
    scenario.host("n2").end(Signal::KILL);
    // Simulates a last line that has only partly reached the disk.
    truncate(&scenario.host("n2").snapshot(), 6);
    scenario.run_blocks(3);
    scenario.finish();
}

#[test]
fn an_unrecognized_snapshot_line() {
    let Some(mut scenario) = Scenario::with_hosts(96, &["n1", "n2"]) else { return };
    scenario.start_cluster();
    scenario.flush();
    scenario.host("n2").end(Signal::KILL);
    truncate(&scenario.host("n2").snapshot(), 8);
    // The agent appends to the torn line, and warns of it at its next start.
    scenario.host("n2").start();
    scenario.host("n2").wait_alive(&["n1", "n2"]);
    scenario.host("n2").end(Signal::TERM);
    scenario.host("n2").start();
    scenario.run_blocks(4);
    scenario.finish();
}

#[test]
fn a_poisoned_clock() {
    let names = ["n1", "n2"];
    let Some(mut scenario) = Scenario::with_hosts(101, &names) else { return };
    scenario.start_cluster();
    scenario.flush();
    // One snapshot has a poisoned clock, which its agent sends to the other.
    scenario.host("n2").end(Signal::TERM);
    let path = scenario.host("n2").snapshot();
    append(&path, "event-clock: 18446744073709551614\n");
    scenario.host("n2").start();
    scenario.host("n1").wait_alive(&names);
    scenario.wait_idle();
    // The last event for which the clock has a time.
    scenario.host("n1").serf(&["event", "-coalesce=false", "last"]);
    for name in names {
        scenario.host(name).wait_for_log("user-event: last");
    }
    scenario.wait_idle();
    scenario.run_blocks(2);
    // Events are ignored, not just delayed: the later query arrives.
    scenario.host("n1").serf(&["query", "-timeout=500ms", "later"]);
    for name in names {
        scenario.host(name).wait_for_log("query: later");
        assert!(!scenario.host(name).log_text().contains("user-event: deploy"));
    }
    scenario.run_blocks(2);
    scenario.finish();
}

#[test]
fn the_disk_was_full() {
    reserve_network();
    Case("runbook").in_namespace(&[], |_| fill_the_disk_of_an_agent());
}

fn fill_the_disk_of_an_agent() {
    let Some(mut scenario) = Scenario::with_hosts(81, &["n1", "n2", "n3"]) else { return };
    let disk = scenario.host("n3").dir.clone();
    run("mount", &["-t", "tmpfs", "-o", "size=1m", "tmpfs", disk.to_str().unwrap()]).unwrap();
    // Fills the last block almost completely, because an agent can still write to it when the disk is full.
    scenario.host("n3").add_event_history(235);
    scenario.start_cluster_of(&["n1", "n3"]);
    scenario.flush();
    fill(&disk);
    wait_until("the disk is full for the agent", || {
        scenario.host("n1").serf(&["event", "while-full"]);
        scenario.host("n3").log_text().contains("no space left on device")
    });
    // n3 cannot record what happens from now on.
    scenario.start_joining("n2", "n1");
    scenario.host("n3").wait_alive(&["n1", "n2", "n3"]);
    scenario.run_blocks(4);
    scenario.host("n3").wait_alive(&["n1", "n2", "n3"]);
    scenario.wait_idle();
    scenario.run_blocks(1);
    scenario.finish();
}

fn truncate(path: &Path, bytes: u64) {
    let size = format!("--size=-{bytes}");
    assert!(test_support::command("truncate").arg(size).arg(path).status().unwrap().success());
}
