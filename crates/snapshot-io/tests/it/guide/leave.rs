use std::{fs::File, io, path::Path, time::Duration};

use snapshot_io::tools::{Mode, Replay, replay};
use snapshot_io::{NotDurable, Policy, Snapshotter};

/// Leaves the cluster.
pub fn leave(log: Snapshotter, engine_leaves: impl FnOnce()) -> Result<(), NotDurable> {
    const PATIENCE: Duration = Duration::from_secs(5);
    // First the file: a node that other agents take for gone must not come back.
    let left = log.leave().wait(PATIENCE);
    // A broken disk does not keep the agent in the cluster.
    engine_leaves();
    log.close().wait(PATIENCE).and(left)
}

/// Call this before `open`, which may rewrite the file without the leave.
pub fn has_left(path: &Path) -> io::Result<bool> {
    let reader = Replay::new(Mode::Hardened, &Policy::default(), 0);
    Ok(path.try_exists()? && replay(File::open(path)?, reader)?.1.left)
}
