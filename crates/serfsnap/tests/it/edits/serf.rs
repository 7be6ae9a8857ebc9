//! Starts agents from edited snapshots; a revived one rejoins the cluster after an outage.

use std::fs;
use std::path::Path;

use crate::common::serf::{Addresses, Agent, Case, SnapshotState};
use crate::common::{inspect, serfsnap, stderr};

/// Returns the names of the nodes that are alive by the rules of Serf.
fn names(snapshot: &Path) -> Vec<String> {
    let name = |node: String| node.split(' ').next().unwrap_or_default().to_owned();
    SnapshotState::of(snapshot).alive.into_iter().map(name).collect()
}

#[test]
fn an_isolated_agent_rejoins_after_a_revive() {
    let Some(case) = Case::begin() else { return };
    let snapshots = ["e1", "e2", "e3"].map(|name| case.path(name));
    let addresses = [(); 3].map(|()| Addresses::unused());
    let start = |at: usize, join: Option<&Agent>| {
        case.start_at(&format!("e{}", at + 1), &snapshots[at], addresses[at], join)
    };
    let has_seen =
        |agent: &Agent, what: &str| agent.has_logged(&format!("serf: EventMember{what}"));
    let first = start(0, None);
    let (second, third) = (start(1, Some(&first)), start(2, Some(&first)));
    case.wait("the third agent knows the others", || {
        has_seen(&third, "Join: e1") && has_seen(&third, "Join: e2")
    });
    // The agents are killed one by one, and the last one records both failures.
    first.kill();
    case.wait("the failure of the first is noticed", || has_seen(&third, "Failed: e1"));
    second.kill();
    case.wait("the failure of the second is noticed", || has_seen(&third, "Failed: e2"));
    third.stop();
    let [forgetful, _, snapshot] = &snapshots;
    case.check("the snapshot has only the agent itself", names(snapshot) == ["e3"]);

    let output =
        serfsnap().args(["revive", "--yes"]).arg(snapshot).args(["e1", "e2"]).output().unwrap();
    case.check(&stderr(&output), output.status.code() == Some(0));
    case.check("all nodes are revived", names(snapshot) == ["e1", "e2", "e3"]);
    let sealed = &inspect(snapshot, &[]).unwrap()["sealed"];
    case.check("the snapshot is sealed", *sealed == true);

    // The first agent restarts with an empty snapshot; the second one stays down.
    fs::remove_file(forgetful).unwrap();
    let (first, third) = (start(0, None), start(2, None));
    case.wait("the third agent rejoins", || {
        third.has_logged("serf: Re-joined to previously known node")
    });
    case.wait("the agents know each other", || {
        has_seen(&first, "Join: e3") && has_seen(&third, "Join: e1")
    });
    case.check("Serf knows every line", !third.has_logged("Unrecognized snapshot line"));
    case.proof("");
}

#[test]
fn an_agent_starts_after_every_edit() {
    let Some(case) = Case::begin() else { return };
    let (addresses, snapshot) = (Addresses::unused(), case.path("e4"));
    for edit in [
        &["repair"][..],
        &["prune", "--name", "x"],
        &["readdress", "--map", "127.0.61.9=127.0.61.8"],
        &["revive"],
        &["set-clock", "--event-clock", "3"],
        &["compact"],
    ] {
        let addr = addresses.bind;
        fs::write(
            &snapshot,
            format!("# by hand\nalive: e4 {addr}\nalive: x 127.0.61.9:1\nalive: y 127.0.61.9:2\nnot-alive: y\n#@failed: y 127.0.61.9:2 5\nclock: 7\nevent-clock: 9\nalive: to"),
        )
        .unwrap();
        let output = serfsnap().args(edit).arg("--yes").arg(&snapshot).output().unwrap();
        case.check(&stderr(&output), output.status.code() == Some(0));
        let before = SnapshotState::of(&snapshot);
        let agent = case.start_at("e4", &snapshot, addresses, None);
        case.check("Serf knows every line", !agent.has_logged("[WARN] serf: Unrecognized"));
        case.check("no error", !agent.has_logged("[ERR]"));
        agent.stop();
        let after = SnapshotState::of(&snapshot);
        case.check(&format!("{edit:?}: {before:?} {after:?}"), after.is_at_least(&before));
        for lock in fs::read_dir(case.dir.path()).unwrap().map(|entry| entry.unwrap().path()) {
            fs::remove_file(lock).unwrap();
        }
    }
    case.proof("");
}
