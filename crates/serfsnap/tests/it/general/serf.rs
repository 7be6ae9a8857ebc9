//! Starts agents from snapshots that our tool has written, and runs the tool on the snapshot of a running agent.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::process::Stdio;

use crate::common::recorder::Recorder;
use crate::common::serf::{Case, SnapshotState};
use crate::common::{inspect, serfsnap, stderr};

const REJOINED: &str = "serf: Re-joined to previously known node";

#[test]
fn an_agent_rejoins_after_a_compaction() {
    let Some(case) = Case::begin() else { return };
    let [first, second, third] = case.cluster();
    let path = third.snapshot.clone();
    let addresses = third.stop();
    let before = SnapshotState::of(&path);
    case.check("the snapshot has all three nodes", before.alive.len() == 3);
    let output = serfsnap().args(["compact", "--yes"]).arg(&path).output().unwrap();
    case.check(&stderr(&output), output.status.code() == Some(0));
    case.check("nothing is lost", SnapshotState::of(&path) == before);
    case.check("the snapshot is sealed", inspect(&path, &[]).unwrap()["sealed"] == true);
    for agent in [&first, &second] {
        case.wait("its failure is noticed", || agent.knows(&["n1", "n2"]));
    }
    let third = case.restart("n3", &path, addresses);
    case.wait("it rejoins a node of its snapshot", || third.has_logged(REJOINED));
    case.wait_for_all_members(&[first, second, third]);
    case.proof("");
}

#[test]
fn an_agent_rejoins_from_a_recorded_snapshot() {
    let Some(case) = Case::begin() else { return };
    let [first, second, third] = case.cluster();
    let ours = case.path("ours.snap");
    let recorder = Recorder::of_agent(&ours, &first.rpc(), &["--node", "n3"]);
    for number in 0..5 {
        first.serf("event", &["-coalesce=false", "deploy", &number.to_string()]).unwrap();
    }
    first.serf("query", &["-timeout=200ms", "uptime"]).unwrap();
    let mut state = SnapshotState::of(&ours);
    case.wait("all nodes and clocks are recorded", || {
        state = SnapshotState::of(&ours);
        state.alive.len() == 3 && state.clocks == first.clocks()
    });
    case.check(
        "the events and the query are recorded",
        state.clocks[1] >= 5 && state.clocks[2] >= 1,
    );
    assert_eq!(recorder.stop(), "");
    let addresses = third.stop();
    let (first_addresses, second_addresses) = (first.stop(), second.stop());

    // The agent is alone, so its clocks can only come from the snapshot.
    let copy = case.path("copy.snap");
    fs::copy(&ours, &copy).unwrap();
    let third = case.restart("n3", &copy, addresses);
    let [clock, events, queries] = third.clocks();
    case.check("the clock continues", clock >= state.clocks[0]);
    case.check("old events would be ignored", [events, queries] == state.clocks[1..]);
    third.stop();

    // The other agents restart with empty snapshots.
    let first = case.restart("n1", &case.path("new-1.snap"), first_addresses);
    let second = case.restart("n2", &case.path("new-2.snap"), second_addresses);
    let third = case.restart("n3", &ours, addresses);
    case.wait("it rejoins a node of our snapshot", || third.has_logged(REJOINED));
    case.check(
        "there is no warning",
        !third.has_logged("[WARN] serf: Failed to") && !third.has_logged("[ERR]"),
    );
    second.serf("join", &[&first.node("").replace(' ', "")]).unwrap();
    case.wait_for_all_members(&[first, second, third]);
    case.proof(&format!(" clocks={}", state.clocks.map(|clock| clock.to_string()).join("/")));
}

#[test]
fn the_snapshot_of_a_running_agent_is_refused() {
    let Some(case) = Case::begin() else { return };
    let path = case.path("n1.snap");
    let agent = case.start("n1", &path, None);
    // An empty file is already compact, so nothing would be refused.
    case.wait("the agent writes its first line", || fs::metadata(&path).unwrap().len() > 0);
    let inode = fs::metadata(&path).unwrap().ino();
    let rpc = agent.rpc();
    for arguments in [&["compact", "--yes"][..], &["record"], &["record", "--serf-rpc", &rpc]] {
        let mut command = serfsnap();
        command.args(arguments).arg(&path).stdin(Stdio::null());
        let output = command.output().unwrap();
        let expect = format!("process {} (serf) has it open", agent.daemon.id());
        let printed = stderr(&output);
        let refused = output.status.code() == Some(2) && printed.contains(&expect);
        case.check(&format!("{arguments:?}: {printed}"), refused);
        case.check("the file is not replaced", fs::metadata(&path).unwrap().ino() == inode);
    }
    agent.stop();
    case.check("the snapshot can be compacted once the agent has stopped", {
        let output = serfsnap().args(["compact", "--yes"]).arg(&path).output().unwrap();
        output.status.code() == Some(0)
    });
    case.proof("");
}
