//! Entries about agents that do not find each other.

use std::fs;

use rustix::process::Signal;

use crate::docs::runbook::scenario::{Machine, Scenario};

const NAMES: [&str; 3] = ["n1", "n2", "n3"];

#[test]
fn an_event_makes_every_agent_flush() {
    let Some(mut scenario) = Scenario::with_hosts(1, &NAMES) else { return };
    scenario.start_cluster();
    scenario.wait_idle();
    // On a busy machine n3 may learn of the others in two messages, and then it writes the first node. This repeats the
    // start until it has written only itself.
    while scenario.host("n3").snapshot_nodes() != 1 {
        scenario.host("n3").end(Signal::TERM);
        fs::remove_file(scenario.host("n3").snapshot()).unwrap();
        scenario.start_joining("n3", "n1");
        scenario.host("n3").wait_alive(&NAMES);
        scenario.wait_idle();
    }
    scenario.run_blocks(3);
    // Kills all agents right after the event, so that they cannot write any more.
    scenario.end(&NAMES, Signal::KILL);
    scenario.run_blocks(1);
    scenario.finish();
}

#[test]
fn islands_after_an_outage() {
    let Some(mut scenario) = Scenario::with_hosts(11, &NAMES) else {
        return;
    };
    shut_down_one_by_one(&mut scenario);
    scenario.start(&NAMES);
    scenario.run_blocks(4);
    scenario.finish();
}

#[test]
fn islands_before_the_start() {
    let Some(mut scenario) = Scenario::with_hosts(16, &NAMES) else {
        return;
    };
    shut_down_one_by_one(&mut scenario);
    scenario.run_blocks(3);
    scenario.finish();
}

/// Stops the agents one by one, so that each remaining one records the failure.
fn shut_down_one_by_one(scenario: &mut Scenario) {
    scenario.start_cluster();
    scenario.flush();
    scenario.host("n1").end(Signal::KILL);
    for other in ["n2", "n3"] {
        scenario.host(other).wait_for_log("EventMemberFailed: n1");
    }
    scenario.wait_idle();
    scenario.host("n2").end(Signal::KILL);
    scenario.host("n3").wait_for_log("EventMemberFailed: n2");
    scenario.host("n3").end(Signal::TERM);
}

#[test]
fn no_known_node_answers() {
    let Some(mut scenario) = Scenario::with_hosts(21, &NAMES) else {
        return;
    };
    scenario.start_cluster();
    scenario.flush();
    scenario.end(&["n3", "n2", "n1"], Signal::TERM);
    // Two agents return at other addresses.
    scenario.host("n1").addr = "127.0.65.26".to_owned();
    scenario.host("n2").addr = "127.0.65.27".to_owned();
    scenario.start_cluster_of(&["n1", "n2"]);
    scenario.host("n3").start();
    scenario.run_blocks(4);
    scenario.finish();
}

#[test]
fn a_network_that_moved() {
    let Some(mut scenario) = Scenario::with_hosts(33, &NAMES) else {
        return;
    };
    scenario.start_cluster();
    scenario.flush();
    scenario.end(&NAMES, Signal::TERM);
    for (name, last) in NAMES.into_iter().zip(49..) {
        scenario.host(name).addr = format!("127.0.65.{last}");
        scenario.host(name).start();
    }
    scenario.run_blocks(4);
    scenario.finish();
}

#[test]
fn an_agent_that_left_comes_back_alone() {
    let Some(mut scenario) = Scenario::with_hosts(41, &["n1", "n2"]) else { return };
    scenario.start_cluster();
    scenario.wait_idle();
    // Serf leaves when it is interrupted.
    scenario.host("n2").end(Signal::INT);
    scenario.run_blocks(3);
    scenario.finish();
}
