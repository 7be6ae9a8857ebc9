//! Kills all agents of a cluster at once. Serf's own snapshots then lack the nodes that were not flushed.

use crate::common::recorder::Recorder;
use crate::common::serf::{Case, SnapshotState};

#[test]
fn recorded_snapshots_survive_a_kill_of_all_agents() {
    let Some(case) = Case::begin() else { return };
    let agents = case.cluster();
    let ours = ["1", "2", "3"].map(|n| case.path(&format!("ours-{n}.snap")));
    let recorders: Vec<_> = agents
        .iter()
        .zip(&ours)
        .map(|(agent, path)| Recorder::of_agent(path, &agent.rpc(), &[]))
        .collect();
    for (agent, path) in agents.iter().zip(&ours) {
        case.wait("all three and the clocks are recorded", || {
            let state = SnapshotState::of(path);
            state.alive.len() == 3 && state.clocks == agent.clocks()
        });
    }
    let snapshots = agents.each_ref().map(|agent| agent.snapshot.clone());
    let addresses = agents.map(crate::common::serf::Agent::kill);
    for recorder in recorders {
        recorder.kill();
    }
    let kept = |paths: &[std::path::PathBuf]| -> usize {
        paths.iter().map(|path| SnapshotState::of(path).alive.len()).sum()
    };
    let (of_serf, of_ours) = (kept(&snapshots), kept(&ours));
    case.check("our snapshots have every node", of_ours == 9);
    case.check("Serf's snapshots have at most as many nodes", of_serf <= 9);

    // Each agent tries its known nodes only once, so the cluster is complete when the last one has started.
    let mut addresses = addresses.into_iter().zip(&ours).zip(["n1", "n2", "n3"]);
    let agents = [(); 3].map(|()| {
        let ((addresses, path), name) = addresses.next().unwrap();
        case.restart(name, path, addresses)
    });
    case.wait_for_all_members(&agents);
    case.proof(&format!(" nodes=9 serf_kept={of_serf} ours_kept={of_ours}"));
}
