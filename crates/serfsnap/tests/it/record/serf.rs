//! Compares a recorded snapshot with the agent's own one after each kind of event.

use std::path::Path;

use crate::common::recorder::Recorder;
use crate::common::serf::{Addresses, Agent, Case, SnapshotState};
use crate::common::{inspect, nodes};

/// Waits until both snapshots have the same state.
///
/// Our recorder flushes by itself. Serf flushes only when a further event arrives, so this sends some.
#[track_caller]
fn wait_equal(case: &Case, what: &str, agent: &Agent, ours: &Path, alive: &[String]) {
    case.wait(&format!("{what}, in our snapshot"), || SnapshotState::of(ours).alive == alive);
    case.wait(&format!("{what}, in the agent's snapshot"), || {
        agent.serf("event", &["-coalesce=false", "tick"]).unwrap();
        SnapshotState::of(&agent.snapshot).alive == alive
    });
    // Without further events, which would keep the agent's clock ahead of ours.
    case.wait(&format!("{what}, in both snapshots"), || {
        SnapshotState::of(ours).is_at_least(&SnapshotState::of(&agent.snapshot))
    });
}

#[test]
fn a_recorded_snapshot_equals_the_one_of_the_agent() {
    let Some(case) = Case::begin() else { return };
    let ours = case.path("ours.snap");
    let first = case.start("n1", &case.path("n1.snap"), None);
    let recorder = Recorder::of_agent(&ours, &first.rpc(), &["--node", "n1"]);
    let own = first.node("n1");
    let equal = |what: &str, agent: &Agent, alive: &[&String]| {
        let alive: Vec<_> = alive.iter().copied().cloned().collect();
        wait_equal(&case, what, agent, &ours, &alive);
    };
    equal("the agent itself", &first, &[&own]);
    let second = case.start("n2", &case.path("n2.snap"), Some(&first));
    let third = case.start("n3 \u{e9} x", &case.path("n3.snap"), Some(&first));
    let (second_is, third_is) = (second.node("n2"), third.node("n3 \u{e9} x"));
    equal("two joins", &first, &[&own, &second_is, &third_is]);
    first.serf("query", &["-timeout=200ms", "uptime"]).unwrap();
    second.serf("event", &["deploy", "one"]).unwrap();
    second.serf("event", &["deploy", "two"]).unwrap();
    third.serf("tags", &["-set", "role=db"]).unwrap();
    equal("events, a query and tags", &first, &[&own, &second_is, &third_is]);
    case.wait("the query is recorded", || SnapshotState::of(&ours).clocks[2] >= 1);

    third.kill();
    equal("a failure", &first, &[&own, &second_is]);
    let failed = nodes(&inspect(&ours, &[]).unwrap(), "failed");
    case.check("the failed node is kept", failed == [third_is.clone()]);
    first.serf("force-leave", &["n3 \u{e9} x"]).unwrap();
    case.wait("the failed node is removed", || {
        let object = inspect(&ours, &[]).unwrap();
        nodes(&object, "failed").is_empty()
    });
    equal("a forced leave", &first, &[&own, &second_is]);
    second.serf("leave", &[]).unwrap();
    second.wait_for_exit();
    equal("a leave", &first, &[&own]);
    // A node returns at another address.
    let second = case.start("n2", &case.path("new-2.snap"), Some(&first));
    let second_is = second.node("n2");
    equal("a return elsewhere", &first, &[&own, &second_is]);

    // The agent stops, and starts at the same address.
    let snapshot = first.snapshot.clone();
    let addresses = first.stop();
    recorder.wait_for_message("trying again");
    let first = case.restart("n1", &snapshot, addresses);
    recorder.wait_for_message("connected");
    let fourth = case.start("n4", &case.path("n4.snap"), Some(&first));
    let fourth_is = fourth.node("n4");
    equal("a join after a restart", &first, &[&own, &second_is, &fourth_is]);

    // The agent leaves, and starts again.
    first.serf("leave", &[]).unwrap();
    first.wait_for_exit();
    case.wait("the leave is recorded", || {
        SnapshotState::of(&ours).is_at_least(&SnapshotState::of(&snapshot))
    });
    case.check(
        "the snapshot ends with a leave",
        SnapshotState::of(&ours).left && SnapshotState::of(&ours).alive.is_empty(),
    );
    let first = case.restart("n1", &snapshot, addresses);
    second.serf("join", &[own.split_once(' ').unwrap().1]).unwrap();
    equal("a start after the leave", &first, &[&own, &second_is, &fourth_is]);
    recorder.stop();
    case.check("the snapshot is undamaged", inspect(&ours, &[]).unwrap()["verdict"] == "clean");
    let clocks = SnapshotState::of(&ours).clocks.map(|clock| clock.to_string()).join("/");
    case.proof(&format!(" clocks={clocks}"));
}

#[test]
fn after_a_return_a_start_without_rejoin_finds_the_peers_as_with_the_agents_file() {
    let Some(case) = Case::begin() else { return };
    let [first, second, third] = case.cluster();
    let (ours, theirs) = (case.path("ours.snap"), first.snapshot.clone());
    let all = [first.node("n1"), second.node("n2"), third.node("n3")];
    let recorder = Recorder::of_agent(&ours, &first.rpc(), &[]);
    wait_equal(&case, "the cluster", &first, &ours, &all);
    first.serf("leave", &[]).unwrap();
    let addresses = first.wait_for_exit();
    case.wait("the leave is recorded", || SnapshotState::of(&ours).left);
    recorder.stop();
    case.check("the agent has left", SnapshotState::of(&theirs).left);

    let first = case.launch(&[], "n1", &theirs, addresses, &["-rejoin".into()]);
    case.wait("the agent returns", || first.knows(&["n1", "n2", "n3"]));
    let recorder = Recorder::of_agent(&ours, &first.rpc(), &["--rejoin-after-leave"]);
    // This reads both files without the option.
    wait_equal(&case, "the return", &first, &ours, &all);
    recorder.stop();
    first.stop();

    // No peer dials a new name at a new address, so only the file can lead to the cluster.
    for (name, file) in [("on-theirs", &theirs), ("on-ours", &ours)] {
        let agent = case.start(name, file, None);
        case.wait(&format!("{name} finds the peers"), || {
            agent.lists(&["n2", "n3"], &["-status=alive", "-name=n[23]"])
        });
    }
    case.proof("");
}

#[test]
fn a_failed_peer_stays_after_the_agent_has_reaped_it() {
    let Some(case) = Case::begin() else { return };
    let (ours, config) = (case.path("ours.snap"), case.path("serf.json"));
    std::fs::write(&config, r#"{"reconnect_timeout": "1s"}"#).unwrap();
    let flags = [format!("-config-file={}", config.display())];
    let first = case.launch(&[], "n1", &case.path("n1.snap"), Addresses::unused(), &flags);
    let [second, third] = ["n2", "n3"].map(|it| case.start(it, &case.path(it), Some(&first)));
    let all = [first.node("n1"), second.node("n2"), third.node("n3")];
    let recorder = Recorder::of_agent(&ours, &first.rpc(), &[]);
    wait_equal(&case, "the cluster", &first, &ours, &all);
    third.kill();
    case.wait("the agent reaps the peer", || first.has_logged("EventMemberReap: n3"));
    let failed = || nodes(&inspect(&ours, &[]).unwrap(), "failed");
    wait_equal(&case, "the reap", &first, &ours, &all[..2]);
    recorder.stop();
    case.check("the event keeps the peer", failed() == all[2..]);

    // A new recorder learns of the new member from a list, which lacks the reaped one.
    let fourth = case.start("n4", &case.path("n4"), Some(&first));
    let recorder = Recorder::of_agent(&ours, &first.rpc(), &[]);
    wait_equal(&case, "the list", &first, &ours, &[&all[..2], &[fourth.node("n4")]].concat());
    recorder.stop();
    case.check("the list keeps the peer", failed() == all[2..]);
    case.proof("");
}
