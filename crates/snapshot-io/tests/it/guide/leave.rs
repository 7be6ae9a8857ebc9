use std::time::Duration;

use snapshot_io::{NotDurable, Snapshotter};

/// Leaves the cluster for good.
pub fn leave(log: Snapshotter, engine_leaves: impl FnOnce()) -> Result<(), NotDurable> {
    const PATIENCE: Duration = Duration::from_secs(5);
    // First the file: a node that other agents take for gone must not come back.
    let left = log.leave().wait(PATIENCE);
    // A broken disk does not keep the agent in the cluster.
    engine_leaves();
    log.close().wait(PATIENCE).and(left)
}
