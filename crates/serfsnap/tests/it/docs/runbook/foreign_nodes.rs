//! Entries about agents that find nodes of other clusters.

use std::fs;

use rustix::process::Signal;

use crate::common::append;
use crate::common::guard::{Guard, has_metrics};
use crate::docs::runbook::scenario::{Machine, Scenario};

#[test]
fn nodes_of_another_cluster_keep_coming_back() {
    let names = ["n1", "n2", "x1"];
    let Some(mut scenario) = Scenario::with_hosts(61, &names) else { return };
    scenario.start_cluster_of(&["n1", "n2"]);
    scenario.host("x1").start();
    scenario.wait_idle();
    // n2 gets the snapshot of the other cluster, and its configuration still names n1.
    scenario.host("n2").end(Signal::TERM);
    copy(&mut scenario, "x1", "n2");
    scenario.start_joining("n2", "n1");
    for name in names {
        scenario.host(name).wait_alive(&names);
    }
    scenario.wait_idle();
    scenario.run_blocks(3);
    // The name of a backup has the time in seconds. Within the same second it would get a number, too.
    scenario.wait_idle();
    let guards = names.map(|name| {
        let host = scenario.host(name);
        Guard::start(
            &host.dir,
            &["--serf", &host.rpc()],
            &["--trust-names", "--metrics", host.dir.to_str().unwrap()],
        )
    });
    for guard in &guards {
        guard.wait_for("no node is missing");
    }
    scenario.run_blocks(3);
    // The last line of a guard's log does not show its state, because the self-check prints from another thread.
    for (name, nodes) in names.into_iter().zip([2, 2, 1]) {
        let metrics = scenario.host(name).dir.join("serfsnap-guard-serf.prom");
        let whole = [("able_to_join", 1), ("known", nodes), ("members", nodes), ("missing", 0)];
        test_support::wait_until(
            "the guard knows only its own cluster, and misses no node",
            || has_metrics(&fs::read_to_string(&metrics).unwrap(), "serf", &whole),
        );
    }
    // The agents have tried their known nodes, so the clusters stay separate.
    scenario.host("n2").wait_alive(&["n1", "n2"]);
    scenario.host("x1").wait_alive(&["x1"]);
    scenario.finish();
}

#[test]
fn a_cloned_image() {
    let Some(mut scenario) = Scenario::with_hosts(71, &["n1", "n2", "n3"]) else {
        return;
    };
    // A snapshot with some history, like that of an agent that has run for weeks.
    append(&scenario.host("n1").snapshot(), "alive: n1 127.0.65.71:7946\n");
    scenario.host("n1").add_event_history(300);
    scenario.start_cluster_of(&["n1", "n2"]);
    scenario.flush();
    copy(&mut scenario, "n1", "n3");
    scenario.host("n3").start();
    scenario.host("n1").wait_alive(&["n1", "n2", "n3"]);
    scenario.wait_idle();
    scenario.run_blocks(3);
    // A new address, as the runbook says. The other agents still contact the old one for a while.
    scenario.host("n3").addr = "127.0.65.78".to_owned();
    scenario.run_blocks(1);
    scenario.host("n1").wait_alive(&["n1", "n2"]);
    scenario.finish();
}

fn copy(scenario: &mut Scenario, from: &str, to: &str) {
    let (from, to) = (scenario.host(from).snapshot(), scenario.host(to).snapshot());
    assert!(test_support::command("cp").args([from, to]).status().unwrap().success());
}
